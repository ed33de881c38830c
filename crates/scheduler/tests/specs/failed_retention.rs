//! A graph that failed or expired outlives other graphs, unless the leader releases it.

use antfarm_model::{FeatureLevel, GraphNo, Span};
use antfarm_scheduler::{ArchiveCommand, Command, InFlight, LoadError, Refusal, Retry, State};

use crate::cluster::Cluster;

const HOUR: Span = Span::from_secs(3_600);

const fn days(count: u64) -> Span {
    Span(count * 24 * HOUR.0)
}

fn set(configured: Option<Span>, default: Option<Span>) -> Command {
    ArchiveCommand::SetFailedRetention { configured, default }.into()
}

fn new_cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V4 }, set(None, Some(days(7)))]);
    cluster.forager("f", 1, &["noop"]);
    cluster
}

fn submit(cluster: &mut Cluster, id: &str, fields: &str) -> GraphNo {
    cluster.submit(&format!("{{id: {id}, nodes: {{a: {{tool: noop, retries: 0, {fields}}}}}}}")).expect("it is valid");
    cluster.id(id, "a").graph
}

fn fail(cluster: &mut Cluster, id: &str) -> GraphNo {
    let graph = submit(cluster, id, "");
    fail_next_attempt(cluster);
    graph
}

fn fail_next_attempt(cluster: &mut Cluster) {
    cluster.heartbeat_all();
    cluster.work();
    let forager = cluster.state.foragers().next().expect("it has registered").no;
    cluster.fail(forager, cluster.open(forager)[0]).expect("the attempt is open");
}

/// Advances time, restarts from a snapshot, runs retention and returns the ids of the remaining graphs.
fn kept_after(cluster: &mut Cluster, span: Span) -> String {
    cluster.advance_time(span);
    cluster.state = State::load(cluster.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
    cluster.heartbeat_all();
    cluster.work();
    cluster.state.snapshot().graphs().map(|graph| graph.shape().graph().id.as_str()).collect::<Vec<_>>().join(" ")
}

#[test]
fn failed_and_expired_graphs_outlive_those_that_succeeded_or_were_cancelled() {
    let mut cluster = new_cluster();
    fail(&mut cluster, "failed");
    submit(&mut cluster, "expired", "deadline: '1970-01-01T00:00:01Z'");
    let graph = submit(&mut cluster, "cancelled", "");
    cluster.apply_one(Command::Cancel { graph, cleanup: None }).expect("it runs");
    submit(&mut cluster, "succeeded", "");
    cluster.run_all("1");
    assert_eq!(kept_after(&mut cluster, Span(days(1).0 - 1)), "failed expired cancelled succeeded");
    assert_eq!(kept_after(&mut cluster, Span(1)), "failed expired");
    assert_eq!(kept_after(&mut cluster, Span(days(6).0 - 1)), "failed expired");
    assert_eq!(kept_after(&mut cluster, Span(1)), "");
}

#[test]
fn the_outcome_and_the_end_of_the_latest_run_decide_the_retention() {
    let mut cluster = new_cluster();
    let graphs = ["mended", "broken"].map(|id| fail(&mut cluster, id));
    assert_eq!(kept_after(&mut cluster, days(3)), "mended broken");
    let [mended, broken] =
        graphs.map(|graph| Command::from(Retry { graph, run: 1, from: None, repeat_irrevocable: false }));
    cluster.apply_one(mended).expect("it is kept");
    cluster.run_all("1");
    cluster.apply_one(broken).expect("it is kept");
    fail_next_attempt(&mut cluster);
    assert_eq!(kept_after(&mut cluster, days(1)), "broken");
    assert_eq!(kept_after(&mut cluster, days(5)), "broken");
    assert_eq!(kept_after(&mut cluster, days(1)), "");
}

#[test]
fn the_default_applies_only_in_a_new_cluster_that_keeps_other_graphs_for_at_least_a_day() {
    let (mut cluster, week) = (new_cluster(), Some(days(7)));
    for (configured, default, finished, expected) in [
        (None, week, days(1), days(7)),
        (None, week, HOUR, HOUR),
        (None, week, days(30), days(30)),
        (None, None, days(1), days(1)),
        (Some(days(3)), week, HOUR, days(3)),
        (Some(days(3)), None, days(1), days(3)),
        (Some(Span(0)), week, days(1), days(1)),
    ] {
        cluster.apply_one(set(configured, default)).expect("the level allows it");
        assert_eq!(cluster.state.archive().retention_of_failed(finished), expected, "{configured:?} {default:?}");
    }
}

#[test]
fn the_setting_needs_feature_level_4() {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }]);
    let refusal = Refusal::UpgradeRequired { needed: FeatureLevel::V4, current: FeatureLevel::V3 };
    assert_eq!(cluster.apply_one(set(Some(HOUR), None)), Err(refusal));
}

#[test]
fn released_graphs_go_oldest_first_but_not_before_the_ordinary_retention_has_ended() {
    let mut cluster = new_cluster();
    let ends = ["first", "second", "recent"].map(|id| {
        let end = (cluster.now.elapsed, fail(&mut cluster, id));
        cluster.advance_time(Span(13 * HOUR.0));
        end
    });
    cluster.heartbeat_all();
    let removed = |cluster: &Cluster, released| {
        let mut in_flight = InFlight::default();
        in_flight.released = released;
        let graph = |command| if let Command::RemoveGraph { graph, .. } = command { Some(graph.0) } else { None };
        cluster.decisions(&in_flight).into_iter().filter_map(graph).collect::<Vec<_>>()
    };
    assert_eq!([None, Some(ends[0]), Some(ends[2])].map(|it| removed(&cluster, it)), [vec![], vec![1], vec![1, 2]]);

    cluster.apply_one(ArchiveCommand::SetRetention(days(90)).into()).expect("the level allows it");
    assert!(removed(&cluster, Some(ends[2])).is_empty(), "the archive removes them");
    let due: Vec<_> = cluster.state.due_graphs(ends[0].0.plus(days(7)), days(1), Some(ends[1])).collect();
    assert_eq!(due, [(Some(Span(0)), ends[0].1), (None, ends[1].1)]);
}
