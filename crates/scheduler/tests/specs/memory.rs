//! The reported memory use matches the allocator's, and the removal of finished graphs keeps up with submissions.

use antfarm_model::{CostClass, EffectClass, GraphNo, Span};
use antfarm_scheduler::{AttemptOutcome, Attempts, Budget, Command, InFlight, decide};

use crate::cluster::{Cluster, submission};

const MANY: u32 = 2_000;

fn cluster(graphs: impl IntoIterator<Item = String>) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.apply(graphs.into_iter().map(|text| submission(&text)).collect());
    cluster
}

fn small_graphs() -> Cluster {
    cluster((0..MANY).map(|graph| format!("{{id: graph-{graph}, nodes: {{a: {{tool: work}}}}}}")))
}

fn listed_nodes() -> Cluster {
    let nodes: Vec<_> = (0..MANY).map(|node| format!("node-{node}: {{tool: work, args: [{node}]}}")).collect();
    cluster([format!("{{id: g, nodes: {{{}}}}}", nodes.join(", "))])
}

fn running(mut cluster: Cluster) -> Cluster {
    cluster.forager("f", MANY, &["work"]);
    cluster.work();
    cluster
}

/// Completes every instance with a result of `result_bytes`. Adjacent reports are merged, as on a leader.
fn succeeded(cluster: Cluster, result_bytes: usize) -> Cluster {
    let mut cluster = running(cluster);
    let forager = cluster.state.forager_named("f").expect("it has registered").no;
    let outcome = AttemptOutcome::Succeeded { result: "1".repeat(result_bytes).into() };
    let mut ends: Vec<Command> = Vec::new();
    for attempt in cluster.open(forager) {
        let end = Command::End { forager, attempts: Attempts::from(attempt), outcome: outcome.clone() };
        if !ends.last_mut().is_some_and(|last| last.join(&end)) {
            ends.push(end);
        }
    }
    assert!(cluster.apply(ends).iter().all(Result::is_ok));
    cluster
}

fn removed(mut cluster: Cluster) -> Cluster {
    cluster.advance_and_work(cluster.policy.retention);
    cluster.state.take_removed();
    cluster
}

fn foragers() -> Cluster {
    let mut cluster = cluster([]);
    cluster.apply(
        (0..MANY).map(|no| Command::Register(Cluster::registration(&format!("f-{no}"), 8, &["work"]))).collect(),
    );
    cluster
}

/// The value of the `antfarm_state_bytes` metric.
fn reported_bytes(Cluster { state, .. }: &Cluster) -> u64 {
    (state.snapshot().bytes() + state.index_bytes()) as u64
}

/// The bytes that dropping the state returns to the allocator.
fn freed_bytes(Cluster { state, .. }: Cluster) -> u64 {
    allocation_counter::measure(|| drop(state)).bytes_current.unsigned_abs()
}

#[test]
fn the_reported_state_size_is_close_to_the_allocated_size() {
    let percent = |cluster: Cluster| reported_bytes(&cluster) * 100 / freed_bytes(cluster);
    let percents = [
        ("listed nodes", percent(listed_nodes())),
        ("open attempts", percent(running(listed_nodes()))),
        ("small results", percent(succeeded(listed_nodes(), 1))),
        ("large results", percent(succeeded(listed_nodes(), 1_000))),
        ("small graphs", percent(small_graphs())),
        ("finished graphs", percent(succeeded(small_graphs(), 1))),
        ("taken ids", percent(removed(succeeded(small_graphs(), 1)))),
        ("foragers", percent(foragers())),
    ];
    println!("{percents:?}");
    assert!(percents.iter().all(|(_, percent)| (90..=120).contains(percent)));
}

#[test]
fn each_result_is_stored_only_once_in_memory() {
    let more =
        |cluster: fn() -> Cluster| freed_bytes(succeeded(cluster(), 1_008)) - freed_bytes(succeeded(cluster(), 8));
    assert_eq!(more(listed_nodes), u64::from(MANY) * 1_000);
    let array = || cluster([format!("{{id: g, nodes: {{a: {{tool: work, array: {{count: {MANY}}}}}}}}}")]);
    assert_eq!(more(array), 1_000, "for all who ended together");
}

#[test]
fn graphs_past_retention_are_removed_in_full_batches_between_ticks_even_if_one_has_an_open_attempt() {
    let mut cluster = small_graphs();
    cluster.policy.retention = Span(100);
    cluster.forager("f", 1, &["work"]);
    assert_eq!(cluster.work(), ["graph-0/a to f"]);
    cluster.apply((1..=MANY).map(|no| Command::Cancel { graph: GraphNo(no.into()), cleanup: None }).collect());
    cluster.advance_time(cluster.policy.retention);
    let between_ticks = Budget { sweep: false, ..Budget::default() };
    let mut removals = Vec::new();
    while removals.last() != Some(&0) {
        let commands = decide(
            &cluster.state,
            &InFlight::default(),
            cluster.now,
            &cluster.liveness,
            &cluster.policy,
            between_ticks,
        );
        removals.push(cluster.apply(commands).iter().flatten().count());
    }
    assert_eq!(removals, [256, 256, 256, 256, 256, 256, 256, 0]);
    cluster.work();
    assert_eq!(cluster.state.graph_count(), 1, "the tick takes the rest");
}
