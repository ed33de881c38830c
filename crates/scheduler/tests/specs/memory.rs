//! The reported memory use matches the allocator's, and the removal of finished graphs keeps up with submissions.

use antfarm_model::{CostClass, EffectClass, GraphNo, Span};
use antfarm_scheduler::{AttemptOutcome, Attempts, Budget, Command, InFlight, decide};

use crate::farm::{Farm, submission};

const MANY: u32 = 2_000;

fn farm(graphs: impl IntoIterator<Item = String>) -> Farm {
    let mut farm = Farm::new();
    farm.tool("work", CostClass::Cpu, EffectClass::Guarded);
    farm.apply(graphs.into_iter().map(|text| submission(&text)).collect());
    farm
}

fn small_graphs() -> Farm {
    farm((0..MANY).map(|graph| format!("{{id: graph-{graph}, nodes: {{a: {{tool: work}}}}}}")))
}

fn listed_nodes() -> Farm {
    let nodes: Vec<_> = (0..MANY).map(|node| format!("node-{node}: {{tool: work, args: [{node}]}}")).collect();
    farm([format!("{{id: g, nodes: {{{}}}}}", nodes.join(", "))])
}

fn running(mut farm: Farm) -> Farm {
    farm.forager("f", MANY, &["work"]);
    farm.work();
    farm
}

/// Completes every instance with a result of `result_bytes`. Adjacent reports are merged, as on a leader.
fn succeeded(farm: Farm, result_bytes: usize) -> Farm {
    let mut farm = running(farm);
    let forager = farm.state.forager_named("f").expect("it has registered").no;
    let outcome = AttemptOutcome::Succeeded { result: "1".repeat(result_bytes).into() };
    let mut ends: Vec<Command> = Vec::new();
    for attempt in farm.open(forager) {
        let end = Command::End { forager, attempts: Attempts::from(attempt), outcome: outcome.clone() };
        if !ends.last_mut().is_some_and(|last| last.join(&end)) {
            ends.push(end);
        }
    }
    assert!(farm.apply(ends).iter().all(Result::is_ok));
    farm
}

fn removed(mut farm: Farm) -> Farm {
    farm.pass_and_work(farm.policy.retention);
    farm.state.take_removed();
    farm
}

fn foragers() -> Farm {
    let mut farm = farm([]);
    farm.apply((0..MANY).map(|no| Command::Register(Farm::registration(&format!("f-{no}"), 8, &["work"]))).collect());
    farm
}

/// The value of the `antfarm_state_bytes` metric.
fn counted(Farm { state, .. }: &Farm) -> u64 {
    (state.snapshot().bytes() + state.index_bytes()) as u64
}

/// The bytes that dropping the state returns to the allocator.
fn held(Farm { state, .. }: Farm) -> u64 {
    allocation_counter::measure(|| drop(state)).bytes_current.unsigned_abs()
}

#[test]
fn the_reported_size_is_close_to_the_allocated_size() {
    let percent = |farm: Farm| counted(&farm) * 100 / held(farm);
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
    let more = |farm: fn() -> Farm| held(succeeded(farm(), 1_008)) - held(succeeded(farm(), 8));
    assert_eq!(more(listed_nodes), u64::from(MANY) * 1_000);
    let array = || farm([format!("{{id: g, nodes: {{a: {{tool: work, array: {{count: {MANY}}}}}}}}}")]);
    assert_eq!(more(array), 1_000, "for all who ended together");
}

#[test]
fn graphs_past_retention_are_removed_in_full_batches_between_ticks_despite_a_busy_graph() {
    let mut farm = small_graphs();
    farm.policy.retention = Span(100);
    farm.forager("f", 1, &["work"]);
    assert_eq!(farm.work(), ["graph-0/a to f"]);
    farm.apply((1..=MANY).map(|no| Command::CancelGraph { graph: GraphNo(no.into()) }).collect());
    farm.pass(farm.policy.retention);
    let between_ticks = Budget { sweep: false, ..Budget::default() };
    let mut removals = Vec::new();
    while removals.last() != Some(&0) {
        let commands = decide(&farm.state, &InFlight::default(), farm.now, &farm.liveness, &farm.policy, between_ticks);
        removals.push(farm.apply(commands).iter().flatten().count());
    }
    assert_eq!(removals, [256, 256, 256, 256, 256, 256, 256, 0]);
    farm.work();
    assert_eq!(farm.state.graph_count(), 1, "the tick takes the rest");
}
