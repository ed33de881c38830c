//! The feature level rises only on request, and only when every member supports it.

use antfarm_model::FeatureLevel;

use crate::cluster::{Cluster, http, raft, refused};

const V1: FeatureLevel = FeatureLevel::V1;
const V2: FeatureLevel = FeatureLevel::V2;
const V3: FeatureLevel = FeatureLevel::V3;
const NEW: FeatureLevel = FeatureLevel::LATEST;

async fn level(cluster: &Cluster) -> u16 {
    cluster.client_of(&[cluster.leader().await]).show_cluster().await.expect("it responds").feature_level
}

async fn assert_refused(cluster: &Cluster, reason: &str) {
    let before = level(cluster).await;
    let problem = refused(cluster.client().upgrade().await).expect_err("a member is in the way");
    assert!(problem.status == 409 && problem.detail.contains(reason), "{problem}");
    assert_eq!(level(cluster).await, before);
}

#[tokio::test(start_paused = true)]
async fn a_new_cluster_starts_at_the_highest_feature_level_that_all_members_support() {
    let mixed = [(&[V1, NEW, NEW][..], V1), (&[NEW, V2, V1], V1), (&[V2, NEW, NEW], V2), (&[NEW, NEW, V2], V2)];
    for (levels, expected) in [(&[NEW][..], NEW), (&[NEW; 3], NEW)].into_iter().chain(mixed) {
        assert_eq!(level(&Cluster::with_levels(levels, &[]).await).await, expected.0, "{levels:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_unreachable_member_or_any_member_on_an_old_build_blocks_a_cluster_upgrade() {
    for old in [V1, V2, V3] {
        let mut cluster = Cluster::with_levels(&[NEW, NEW, old], &[]).await;
        let versions = cluster.client().show_cluster().await.expect("it responds").versions;
        assert_eq!(versions.iter().map(|member| member.max_feature_level).collect::<Vec<_>>(), [NEW.0, NEW.0, old.0]);
        assert_refused(&cluster, &format!("queen 3 supports only feature level {old}")).await;
        cluster.stop(3).await;
        assert_refused(&cluster, "queen 3 is unreachable").await;
        cluster.start(3).await;

        let learner = cluster.join().await;
        cluster.client().add_member(4, &http(learner), &raft(learner)).await.expect("it is new");
        cluster.stop(learner).await;
        cluster.start_with_level(learner, old).await;
        assert_refused(&cluster, &format!("queen 4 supports only feature level {old}")).await;
        cluster.client().remove_member(4, false).await.expect("it has no vote");

        for previous in [old, NEW] {
            let upgraded = cluster.client().upgrade().await.expect("every member supports the latest level");
            assert_eq!((upgraded.previous_feature_level, upgraded.feature_level), (previous.0, NEW.0));
        }
        cluster.cut_power().await;
        cluster.submit("after").await;
        assert_eq!(level(&cluster).await, NEW.0);
    }
}

#[tokio::test(start_paused = true)]
async fn an_old_build_halts_on_a_log_entry_or_snapshot_in_a_newer_format() {
    for (build, graphs) in [(V1, 0), (V1, 100), (V2, 0), (V2, 100), (V3, 0), (V3, 100)] {
        let mut cluster = Cluster::of(3, &[("storage.snapshot_floor", "1KiB"), ("storage.entries_kept", "16")]).await;
        for number in 0..graphs {
            cluster.submit(&format!("g{number}")).await;
        }
        let old = cluster.join().await;
        cluster.stop(old).await;
        cluster.start_with_level(old, build).await;
        cluster.client().add_member(4, &http(old), &raft(old)).await.expect("it is new");
        let failure = cluster.failed(old).await;
        let cause = format!("format version {NEW}, but this build reads up to version {build}: run a newer version");
        assert!(failure.contains(&cause), "{failure}");
        cluster.submit("the-others-continue").await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_gets_its_unique_id_at_feature_level_2_and_keeps_it() {
    let uid = async |cluster: &Cluster| cluster.client().show_cluster().await.expect("it responds").cluster_uid;
    let mut cluster = Cluster::with_levels(&[V1], &[]).await;
    cluster.stop(1).await;
    cluster.start_with_level(1, V2).await;
    cluster.submit("before").await;
    assert_eq!(uid(&cluster).await, None);
    assert_eq!(cluster.client().upgrade().await.expect("the queen supports level 2").feature_level, 2);
    let upgraded = uid(&cluster).await.expect("the upgrade sets it");
    assert_ne!(upgraded, uid(&Cluster::of(1, &[]).await).await.expect("bootstrap sets it"));
    cluster.cut_power().await;
    cluster.submit("after").await;
    assert_eq!(cluster.client().upgrade().await.expect("the queen supports the latest level").feature_level, NEW.0);
    assert_eq!(uid(&cluster).await, Some(upgraded));
}

#[tokio::test(start_paused = true)]
async fn a_learner_cannot_become_a_spare_below_feature_level_3() {
    let cluster = Cluster::with_levels(&[V2], &[]).await;
    cluster.client().add_member(9, &http(9), &raft(9)).await.expect("it is added");
    let problem = refused(cluster.client().set_spare(9, true).await).expect_err("it is refused");
    assert_eq!(problem.kind(), "feature-level-too-low");
}

#[tokio::test(start_paused = true)]
async fn a_request_that_waits_for_the_first_election_finds_the_initial_feature_level() {
    let cluster = Cluster::starting(&[NEW; 3], &[], None).await;
    let digest = antfarm_model::ContentDigest([0; 32]);
    assert_eq!(cluster.client_of(&[1]).keep_bundle(digest).await, Ok(None));
}

#[tokio::test(start_paused = true)]
async fn a_schedule_that_an_older_leader_could_not_parse_waits_for_feature_level_3() {
    let (old, new) = (Cluster::with_levels(&[V2], &[]).await, Cluster::with_levels(&[NEW], &[]).await);
    let apply = async |cluster: &Cluster, day: &str, graph: &str| {
        let body = format!("{{cron: '0 0 * * {day}', graph: {{{graph}}}}}");
        refused(cluster.client().put_schedule("s", body, "application/yaml", None).await)
    };
    let plain = "nodes: {shell: {run: ls, args: {shell: bash}}}";
    apply(&old, "fri-sun", plain).await.expect("0.1.1 parses it");
    for (day, graph, cause) in [
        ("monday", plain, "\"0 0 * * mon\""),
        ("sat-mon", plain, "\"0 0 * * 6,0,1\""),
        ("*", "nodes: [{id: a, run: ls, shell: sh}]", "`shell`"),
        ("*", "params: {d: {shell: bash}}, defaults: {$param: d}, nodes: {a: {run: ls}}", "`shell`"),
    ] {
        let problem = apply(&old, day, graph).await.expect_err(cause);
        assert!(problem.r#type.ends_with("feature-level-too-low") && problem.detail.contains(cause), "{problem}");
        apply(&new, day, graph).await.expect(cause);
    }
}
