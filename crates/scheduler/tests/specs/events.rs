//! Every change emits an event, in order. Equal changes to adjacent instances share one event.

use antfarm_model::{CostClass, EffectClass, Elapsed, FeatureLevel, LogIndex, Name, Span, WallTime};
use antfarm_scheduler::{
    AttemptOutcome, Attempts, Command, Entry, Event, ForagerState, Instances, Position, RejectReason, Subjects,
};
use expect_test::{Expect, expect};

use crate::cluster::Cluster;

fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.now.wall = WallTime(1_893_455_999_000);
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.forager("f", 4, &["work"]);
    cluster
}

fn events(cluster: &mut Cluster, commands: Vec<Command>) -> Vec<Event> {
    let position = Position { index: LogIndex(cluster.state.applied().index.0 + 1), term: 1 };
    let (wall, elapsed): (WallTime, Elapsed) = (cluster.now.wall, cluster.now.elapsed);
    let entry = Entry { epoch: cluster.state.epoch(1), wall, elapsed, commands };
    cluster.state.apply(position, &entry).events
}

fn check(cluster: &mut Cluster, commands: Vec<Command>, expected: &Expect) {
    let text: String = events(cluster, commands).iter().map(|event| describe(event) + "\n").collect();
    expected.assert_eq(&text);
}

fn describe(event: &Event) -> String {
    let range = |instances: &Instances| {
        format!("n{}[{}..{}]", instances.node, instances.start, instances.start + instances.len)
    };
    match event {
        Event::Graph { graph, state, finished } => {
            format!("graph {graph} {state}{}", if *finished { ", finished" } else { "" })
        }
        Event::GraphRemoved { id, .. } => format!("graph {id} is gone"),
        Event::Instances { instances, from, state, attempt } => {
            let by = attempt.map_or_default(|(forager, fence)| format!(" (forager {forager}, fence {fence})"));
            format!("{} {from} -> {state}{by}", range(instances))
        }
        Event::Rejected { forager, attempts, number, reason } => {
            format!("{} {number} rejected by forager {forager}: {}", range(&attempts.instances), reason.as_str())
        }
        Event::Forager { forager, state } => format!("forager {forager} {}", state.as_str()),
        Event::ForagerForgotten { name, .. } => format!("forager {name} is forgotten"),
        Event::Tool { name } => format!("tool {name}"),
        Event::Drill { id, outcome, .. } => format!("{id} {outcome:?}"),
        Event::Schedule { id, change } => format!("{id} {change:?}"),
        Event::Access(_) | Event::Author(_) => format!("{event:?}"),
    }
}

const GRAPH: &str = "{id: g, nodes: {n: {tool: work, array: {count: 4}}, m: {tool: work, after: [n]}}}";

#[test]
fn a_graph_emits_events_from_submission_to_removal() {
    let mut cluster = cluster();
    let graph = antfarm_model::document::graph(GRAPH.as_bytes(), &antfarm_model::Limits::default()).expect("good");
    let source = antfarm_scheduler::GraphSource::Inline(antfarm_scheduler::GraphSource::encode(&graph).into());
    check(
        &mut cluster,
        vec![Command::Submit(source)],
        &expect![[r#"
            graph 1 running
            n0[0..4] waiting -> ready
        "#]],
    );
    let assign = cluster.decisions(&antfarm_scheduler::InFlight::default());
    check(
        &mut cluster,
        assign,
        &expect![[r#"
            n0[0..4] ready -> assigned (forager 0, fence 4)
        "#]],
    );
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let fence = cluster.open(forager)[0].fence;
    let id = cluster.id("g", "n");
    let attempts = |start, len| Attempts { instances: Instances { graph: id.graph, node: id.node, start, len }, fence };
    check(
        &mut cluster,
        vec![Command::Started { forager, attempts: attempts(0, 3) }],
        &expect![[r#"
            n0[0..3] assigned -> running (forager 0, fence 4)
        "#]],
    );
    let reject = Command::Reject { forager, attempts: attempts(3, 1), reason: RejectReason::NoSlot };
    check(
        &mut cluster,
        vec![reject],
        &expect![[r#"
            n0[3..4] 1 rejected by forager 0: no_slot
            n0[3..4] assigned -> ready
        "#]],
    );
    let outcome = AttemptOutcome::Succeeded { result: "1".into() };
    check(
        &mut cluster,
        vec![Command::End { forager, attempts: attempts(0, 3), outcome }],
        &expect![[r#"
            n0[0..3] running -> succeeded (forager 0, fence 4)
        "#]],
    );
    cluster.advance_time(Span(100));
    cluster.run_all("1");
    let remove = Command::RemoveGraph { graph: id.graph, dedupe_window: Span(1) };
    check(
        &mut cluster,
        vec![remove],
        &expect![[r#"
        graph g is gone
    "#]],
    );
}

#[test]
fn a_graphs_expiry_event_follows_the_event_of_the_instance_that_expired() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {n: {tool: work, array: {count: 3}, deadline: 2030-01-01T00:00:00Z}, m: {tool: work, after: [n]}}}")
        .expect("accepted");
    cluster.now.wall = cluster.now.wall.plus(Span(1_000));
    check(
        &mut cluster,
        vec![],
        &expect![[r#"
            n0[0..1] ready -> expired
            graph 1 expired
            graph 1 expired, finished
        "#]],
    );
}

#[test]
fn changes_to_foragers_and_tools_emit_one_event_each() {
    let mut cluster = cluster();
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let incarnation = cluster.incarnation(forager);
    let commands = vec![
        Command::Drain { forager },
        Command::Drain { forager },
        Command::Undrain { forager },
        Command::Suspect { forager, incarnation },
        Command::Trust { forager, incarnation },
        Command::Lose { forager, incarnation },
        Command::define_tool(crate::cluster::manifest("other", CostClass::Io, EffectClass::Pure)),
        Command::define_tool(crate::cluster::manifest("other", CostClass::Io, EffectClass::Pure)),
        Command::DeleteTool { name: crate::cluster::name("other") },
    ];
    check(
        &mut cluster,
        commands,
        &expect![[r#"
        forager 0 draining
        forager 0 ready
        forager 0 suspect
        forager 0 ready
        forager 0 lost
        tool other
        tool other
    "#]],
    );
    cluster.now.elapsed = cluster.now.elapsed.plus(Span::from_secs(7 * 24 * 3_600));
    check(
        &mut cluster,
        vec![],
        &expect![[r#"
        forager f is forgotten
    "#]],
    );
}

#[test]
fn refused_commands_emit_no_events() {
    let mut cluster = cluster();
    cluster.submit(GRAPH).expect("accepted");
    let forager = cluster.state.forager_named("f").expect("registered").no;
    let id = cluster.id("g", "n");
    let attempts = Attempts { instances: Instances::one(id), fence: antfarm_model::Fence(1) };
    let refused = vec![
        Command::Started { forager, attempts },
        Command::Reject { forager, attempts, reason: RejectReason::NoSlot },
        Command::End { forager, attempts, outcome: AttemptOutcome::Interrupted },
    ];
    assert_eq!(events(&mut cluster, refused), []);
}

#[test]
fn the_forager_name_captured_for_an_event_remains_available_after_the_forager_is_removed() {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }]);
    let forager = cluster.forager("gone", 1, &[]);
    cluster.lose(forager);
    let subjects = Subjects::of(&cluster.state, &[Event::Forager { forager, state: ForagerState::Lost }]);
    cluster.apply_one(Command::RemoveForager { forager }).expect("it is lost");
    assert!(cluster.state.forager(forager).is_none());
    assert_eq!(subjects.forager(forager).map(Name::as_str), Some("gone"));
}
