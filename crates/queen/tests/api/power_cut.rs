//! Recovery after all queens and a forager lose power at the same time.

use std::time::Duration;

use antfarm_client::views::ToolDefinition;
use antfarm_model::{CostClass, EffectClass, FeatureLevel, Manifest, Name};
use antfarm_protocol::{Assign, Hello, QueenMessage};
use antfarm_scheduler::State;
use antfarm_storage::LogEngine;
use tokio::time::Instant;

use crate::cluster::{Cluster, WAIT_TIMEOUT, tick};
use crate::forager::{Forager, hello};

const GRAPH: &str = r#"{"id": "g", "nodes": {"pay": {"tool": "pay"}, "write": {"tool": "write"}}}"#;

/// The hello of a forager with the tools `pay` and `write`.
fn hello_with_tools() -> Hello {
    let tools = ["pay", "write"].map(|name| Name::new(name).expect("a name"));
    Hello { slots: 2, tools: tools.to_vec(), ..hello("f") }
}

async fn cluster() -> Cluster {
    let cluster = Cluster::of(3, &[]).await;
    for (name, effects) in [("pay", EffectClass::Irrevocable), ("write", EffectClass::Guarded)] {
        let manifest = Manifest { effects, ..Manifest::new(Name::new(name).expect("a name"), CostClass::Io) };
        cluster.client().define_tool(&ToolDefinition::new(&manifest, None)).await.expect("it is valid");
    }
    cluster
}

async fn assigned(forager: &mut Forager) -> Assign {
    forager.receive_until(|message| if let QueenMessage::Assign(assign) = message { Some(assign) } else { None }).await
}

/// Waits until `node` of graph `g` is in `state`.
async fn wait_for_state(cluster: &Cluster, node: &str, state: &str) {
    let began = Instant::now();
    loop {
        let view = cluster.client().show_node("g", node).await.expect("it is there");
        if view.state == state {
            return;
        }
        assert!(began.elapsed() < WAIT_TIMEOUT, "{node} is {}", view.state);
        tick().await;
    }
}

#[tokio::test(start_paused = true)]
async fn unreported_attempts_are_treated_as_interrupted_after_a_forager_reboot() {
    let mut cluster = cluster().await;
    let (mut forager, incarnation) = Forager::registered(&cluster, hello_with_tools()).await;
    cluster.client().submit_graph(GRAPH, "application/json").await.expect("it is valid");
    let before = [assigned(&mut forager).await, assigned(&mut forager).await];
    // The forager may have started both attempts without reporting it, and its journal has lost its unsynced records.
    cluster.cut_power().await;
    let rebooted = Hello { former: Some(incarnation), rebooted: true, ..hello_with_tools() };
    let (mut forager, _) = Forager::registered(&cluster, rebooted).await;
    let again = assigned(&mut forager).await;
    assert_eq!(again.work.node_id.as_str(), "write", "what checks its fence is tried again");
    assert!(before.iter().all(|assign| assign.attempt.fence < again.attempt.fence), "under a higher one");
    wait_for_state(&cluster, "pay", "needs_decision").await;
    let attempts = cluster.client().list_attempts("g", "write").await.expect("it is there").attempts;
    assert_eq!(attempts.iter().map(|one| one.state.as_str()).collect::<Vec<_>>(), ["interrupted", "open"]);
}

#[tokio::test(start_paused = true)]
async fn unstarted_attempts_are_resent_to_a_forager_that_kept_its_journal() {
    let mut cluster = cluster().await;
    let (mut forager, incarnation) = Forager::registered(&cluster, hello_with_tools()).await;
    cluster.client().submit_graph(GRAPH, "application/json").await.expect("it is valid");
    let mut before = [assigned(&mut forager).await.attempt, assigned(&mut forager).await.attempt];
    cluster.cut_power().await;
    let returned = Hello { former: Some(incarnation), ..hello_with_tools() };
    let (mut forager, _) = Forager::registered(&cluster, returned).await;
    let mut again = [assigned(&mut forager).await.attempt, assigned(&mut forager).await.attempt];
    before.sort_unstable();
    again.sort_unstable();
    assert_eq!(before, again, "the same attempts are sent once more");
}

/// Starts a new cluster, waits for its first log entry and then for `steps` steps of 100 µs, and cuts the power.
/// Returns the feature level after the restart, and whether any queen had raised its level before the cut.
async fn level_after_first_start(
    before: &[FeatureLevel],
    steps: usize,
    after: &[FeatureLevel],
) -> (FeatureLevel, bool) {
    let mut cluster = Cluster::starting(before, &[], None).await;
    let step = || tokio::time::advance(Duration::from_micros(100));
    while cluster.engine(1).bounds().last.is_none() {
        step().await;
    }
    for _ in 0..steps {
        step().await;
    }
    let was_raised = (1..=before.len()).any(|id| cluster.queen(id).read(State::feature_level) > FeatureLevel::V1);
    cluster.cut_power_and_start(after).await;
    cluster.submit("first").await;
    (cluster.queen(cluster.leader().await).read(State::feature_level), was_raised)
}

#[tokio::test(start_paused = true)]
async fn a_cluster_killed_during_its_first_start_still_reaches_the_latest_feature_level() {
    for levels in [&[FeatureLevel::LATEST][..], &[FeatureLevel::LATEST; 3]] {
        for steps in [0].into_iter().chain((0..).map(|power| 1 << power)) {
            let (level, was_raised) = level_after_first_start(levels, steps, levels).await;
            assert_eq!(level, FeatureLevel::LATEST, "{} queens, after {steps} steps", levels.len());
            if was_raised {
                assert!(steps > 0, "no power cut came early enough");
                break;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_cluster_killed_during_its_first_start_keeps_the_feature_level_of_an_older_member() {
    let newest = [FeatureLevel::LATEST; 3];
    for old in [FeatureLevel::V1, FeatureLevel::V2] {
        let mixed = [FeatureLevel::LATEST, FeatureLevel::LATEST, old];
        assert_eq!(level_after_first_start(&mixed, 0, &newest).await, (old, false), "upgraded after the cut");
        assert_eq!(level_after_first_start(&[old; 3], 0, &newest).await, (old, false), "all were upgraded");
        assert_eq!(level_after_first_start(&newest, 0, &mixed).await, (old, false), "rolled back after the cut");
    }
}
