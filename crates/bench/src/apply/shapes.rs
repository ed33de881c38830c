//! Graph shapes in which one command or timer affects many nodes.

use std::iter::once;

use antfarm_model::OnFailure::{self, Continue, FailGraph};
use antfarm_model::{Args, Dependency, GraphNo, Node, NodeNo, Reference, Span, WallTime};
use antfarm_scheduler::InstanceState::{Cancelled, Expired, Failed, Ready, Skipped, Succeeded};
use antfarm_scheduler::{AttemptOutcome, Command, FailureKind, InstanceId, Retry};

use super::trial::{Shape, Trial};
use crate::core::name;

pub(super) const ALL: &[(&str, Shape)] = &[
    ("pointer fan-out", pointer_fan_out),
    ("whole-result fan-out", |trial, n| fan_out(trial, 1, n, |at| referring(at, [(0, None)]))),
    ("plain fan-out", |trial, n| fan_out(trial, 1, n, |at| after(at, 0))),
    ("50 fan-outs in one entry", |trial, n| fan_out(trial, 50, n / 50, |at| after(at, 0))),
    ("pointer fan-in", fan_in),
    ("array results", array_results),
    ("missing pointer", missing_pointer),
    ("skip chain", |trial, n| failure(trial, Continue, 1, n, |at| after(at, at - 1))),
    ("failed graph", |trial, n| failure(trial, FailGraph, 1, n, |at| after(at, 0))),
    ("failed array", |trial, n| failure(trial, Continue, n, n, |at| after(at, 0))),
    ("retries", retries),
    ("expiry, one deadline", |trial, n| expiry(trial, n, (0..n).map(|at| due(at, 1)))),
    ("expiry, own deadlines", |trial, n| expiry(trial, n, (0..n).map(|at| due(at, at + 1)))),
    ("expiry, array", |trial, n| expiry(trial, 10 * n, once(Node { array: Some(10 * n), ..due(0, 1) }))),
    ("not_before", not_before),
    ("submit, pause, cancel, delete", |trial, n| pause(trial, n, node)),
    ("cancel while running", cancel_while_running),
    ("pause, own deadlines", |trial, n| pause(trial, n, |at| due(at, at + 1))),
    ("pause, own pins", |trial, n| pause(trial, n, |at| Node { pin: Some(name(&format!("f{at}"))), ..node(at) })),
];

/// Shapes that need feature level 2.
pub(super) const LEVEL_2: &[(&str, Shape)] =
    &[("for_each", for_each), ("failure handler", failure_handler), ("graph retry", graph_retry)];

/// Shapes that need feature level 3. The size of the leader's rounds bounds their entries, besides the work budget.
pub(super) const LEVEL_3: &[(&str, Shape)] = &[("sub-graphs", sub_graphs), ("item conditions", item_conditions)];

/// Shapes that need feature level 4.
pub(super) const LEVEL_4: &[(&str, Shape)] = &[("revision", revision)];

/// The number of items in the 60 KB list that the source node of a fan-out returns.
const ITEMS: u32 = 20_000;

/// A time step that is longer than every deadline and backoff in these shapes.
const LATER: Span = Span::from_secs(3_600);

const GRAPH: GraphNo = GraphNo(1);

fn pointer_fan_out(trial: &mut Trial, n: u32) {
    fan_out(trial, 1, n, |at| referring(at, [(0, Some(at % ITEMS))]));
}

fn fan_out(trial: &mut Trial, graphs: u32, n: u32, successor: fn(u32) -> Node) {
    trial.submit(graphs, Continue, once(node(0)).chain((1..=n).map(successor)));
    let roots = (1..=graphs).map(|graph| InstanceId { graph: GraphNo(graph.into()), ..id(0, 0) });
    trial.end(roots, |_| list(10, ITEMS / graphs));
    trial.expect(Ready, graphs * n);
}

/// Makes sink nodes refer to the results of `n` nodes. A node's arguments are limited to 1 MiB, so a large `n` needs
/// several sinks.
fn fan_in(trial: &mut Trial, n: u32) {
    const PER_SINK: u32 = 200_000;
    let sinks = n.div_ceil(PER_SINK);
    let sink = |at| referring(n + at, (at * PER_SINK..n.min((at + 1) * PER_SINK)).map(|from| (from, Some(1))));
    trial.submit(1, Continue, (0..n).map(node).chain((0..sinks).map(sink)));
    trial.end((0..n).map(|at| id(at, 0)), |id| list(10 + id.node.0 % 90, 50));
    trial.expect(Ready, sinks);
}

fn array_results(trial: &mut Trial, n: u32) {
    let count = n.min(200_000);
    let source = Node { array: Some(count), ..node(0) };
    trial.submit(1, Continue, once(source).chain((1..=n).map(|at| referring(at, [(0, None)]))));
    trial.end((0..count).map(|index| id(0, index)), |_| list(1, 1));
    trial.expect(Ready, n);
}

fn missing_pointer(trial: &mut Trial, n: u32) {
    trial.submit(1, Continue, once(node(0)).chain((1..=n).map(|at| referring(at, [(0, Some(ITEMS))]))));
    trial.end([id(0, 0)], |_| list(10, ITEMS));
    trial.expect(Failed, n);
}

fn failure(trial: &mut Trial, policy: OnFailure, failures: u32, n: u32, successor: fn(u32) -> Node) {
    trial.submit(1, policy, once(Node { array: Some(failures), ..node(0) }).chain((1..=n).map(successor)));
    trial.end((0..failures).map(|index| id(0, index)), failed);
    trial.expect(Skipped, n);
}

fn retries(trial: &mut Trial, n: u32) {
    trial.submit(1, Continue, (0..n).map(|at| Node { retries: Some(1), ..node(at) }));
    trial.end((0..n).map(|at| id(at, 0)), failed);
    trial.advance_time(LATER);
    trial.expect(Ready, n);
}

fn expiry(trial: &mut Trial, instances: u32, nodes: impl Iterator<Item = Node>) {
    trial.submit(1, Continue, nodes);
    trial.advance_time(LATER);
    trial.expect(Expired, instances);
}

fn not_before(trial: &mut Trial, n: u32) {
    trial.submit(1, Continue, (0..n).map(|at| Node { not_before: Some(WallTime(1)), ..node(at) }));
    trial.advance_time(LATER);
    trial.expect(Ready, n);
}

fn pause(trial: &mut Trial, n: u32, root: fn(u32) -> Node) {
    trial.submit(1, Continue, (0..n).map(root));
    let (pause, resume) = (Command::PauseGraph { graph: GRAPH }, Command::Resume { graph: GRAPH, deadlines: None });
    trial.apply([pause, resume.clone()].into_iter().cycle().take(101).collect());
    trial.apply(vec![resume]);
    trial.expect(Ready, n);
}

/// Cancels a graph while a tenth of its nodes, at most 20,000, are assigned. A real cluster's slots impose a similar
/// limit.
fn cancel_while_running(trial: &mut Trial, n: u32) {
    trial.submit(1, Continue, (0..n).map(node));
    let ids: Vec<_> = (0..(n / 10).min(20_000)).map(|at| id(at, 0)).collect();
    let batches: Vec<_> = ids.chunks(trial.batch).map(|batch| trial.assign(batch)).collect();
    trial.apply(vec![Command::Cancel { graph: GRAPH, cleanup: None }]);
    trial.expect(Cancelled, n);
    for batch in batches {
        trial.report(&batch, |_| AttemptOutcome::Cancelled { started: true });
    }
}

/// Expands a `for_each` node over a list of `n` items, capped at 250,000 so that the list fits in a 512 KiB result.
fn for_each(trial: &mut Trial, n: u32) {
    let count = n.min(250_000);
    let map = "{tool: noop, for_each: {$ref: list}, args: {$item: ''}}";
    trial.submit_text(&format!(
        "{{id: g, nodes: {{list: {{tool: noop}}, map: {map}, sum: {{tool: noop, args: {{$ref: map}}}}}}}}"
    ));
    trial.end([id(0, 0)], |_| list(1, count));
    trial.expect(Ready, count);
    trial.end((0..count).map(|index| id(1, index)), |_| list(1, 1));
    trial.expect(Ready, 1);
}

/// Runs a third as many items through a chain of three nodes, and retries the one that fails.
fn sub_graphs(trial: &mut Trial, n: u32) {
    let count = (n / 3).min(100_000);
    let chain =
        "a: {tool: noop, args: {$param: s}}, b: {tool: noop, args: {$ref: a}}, c: {tool: noop, args: {$ref: b}}";
    let each = format!(
        "for_each: {{$ref: list}}, args: {{s: {{$item: ''}}}}, graph: {{result: {{$ref: c}}, nodes: {{{chain}}}}}"
    );
    trial.submit_text(&format!(
        "{{id: g, defaults: {{retries: 0}}, nodes: {{list: {{tool: noop}}, each: {{{each}}}}}}}"
    ));
    trial.end([id(0, 0)], |_| list(1, count));
    trial.evaluate();
    for step in 0..3 {
        trial.end((0..count).map(|item| id(2 + 3 * item + step, 0)), |id| {
            if id.node.0 == 4 { failed(id) } else { list(1, 1) }
        });
    }
    trial.expect(Failed, 2);
    trial.apply(vec![Command::from(Retry { graph: GRAPH, run: 1, from: None, repeat_irrevocable: false })]);
    trial.expect(Ready, 1);
}

fn item_conditions(trial: &mut Trial, n: u32) {
    let count = n.min(250_000);
    trial.submit_text("{id: g, nodes: {list: {tool: noop}, each: {tool: noop, for_each: {$ref: list}, if: item > 1}}}");
    trial.end([id(0, 0)], |_| list(1, count));
    trial.evaluate();
    trial.expect(Skipped, count);
}

fn failure_handler(trial: &mut Trial, n: u32) {
    let nodes: Vec<_> = (1..n).map(|at| format!("n{at}: {{tool: noop}}")).collect();
    let first = "n0: {tool: noop, retries: 0}, alert: {tool: noop, when: failure}";
    trial.submit_text(&format!("{{id: g, nodes: {{{first}, {}}}}}", nodes.join(", ")));
    trial.end([id(0, 0)], failed);
    trial.expect(Ready, 1);
}

fn graph_retry(trial: &mut Trial, n: u32) {
    failure(trial, Continue, 1, n, |at| after(at, at - 1));
    trial.apply(vec![Command::from(Retry { graph: GRAPH, run: 1, from: None, repeat_irrevocable: false })]);
    trial.expect(Ready, 1);
}

/// Half of the nodes have succeeded. The revision moves all nodes, and changes the one that the others wait for.
fn revision(trial: &mut Trial, n: u32) {
    let nodes = (2..n)
        .map(|at| format!("n{at}: {{tool: noop, optional: true{}}}", if at < n / 2 { "" } else { ", after: n0" }));
    let nodes = nodes.collect::<Vec<_>>().join(", ");
    let graph = |first: &str| format!("{{id: g, nodes: {{{first}, {nodes}}}}}");
    trial.submit_text(&graph("n0: {tool: noop, retries: 0}, n1: {tool: noop}"));
    trial.end((1..n / 2).map(|at| id(at, 0)), |_| list(1, 1));
    trial.end([id(0, 0)], failed);
    trial.revise_text(&graph("new: {tool: noop}, n1: {tool: noop}, n0: {tool: noop, args: fixed}"));
    trial.expect(Ready, 2);
    trial.expect(Succeeded, n / 2 - 1);
}

fn node(at: u32) -> Node {
    Node {
        id: name(&format!("n{at}")),
        tool: name("noop"),
        args: Args { json: "{}".into(), references: Vec::new() },
        after: Vec::new(),
        deadline: None,
        not_before: None,
        timeout: None,
        retries: Some(0),
        pin: None,
        array: None,
    }
}

fn after(at: u32, other: u32) -> Node {
    Node { after: vec![Dependency { node: NodeNo(other), index: None }], ..node(at) }
}

fn due(at: u32, deadline_ms: u32) -> Node {
    Node { deadline: Some(WallTime(deadline_ms.into())), ..node(at) }
}

/// The node with number `at`, whose arguments refer to the results of `sources`. Each source is a node number and,
/// optionally, the index of one item in that node's result.
fn referring(at: u32, sources: impl IntoIterator<Item = (u32, Option<u32>)>) -> Node {
    let positions = (1..).step_by(Reference::PLACEHOLDER.len() + 1);
    let references = sources.into_iter().zip(positions).map(|((source, item), at)| Reference {
        at,
        of: Dependency { node: NodeNo(source), index: None },
        pointer: item.map(|item| format!("/{item}").into()),
    });
    let references: Vec<_> = references.collect();
    let json = format!("[{}]", vec![Reference::PLACEHOLDER; references.len()].join(",")).into();
    Node { args: Args { json, references }, ..node(at) }
}

fn id(node: u32, index: u32) -> InstanceId {
    InstanceId { graph: GRAPH, node: NodeNo(node), index }
}

fn list(item: u32, len: u32) -> AttemptOutcome {
    AttemptOutcome::Succeeded { result: format!("[{}{item}]", format!("{item},").repeat(len as usize - 1)).into() }
}

fn failed(_: InstanceId) -> AttemptOutcome {
    AttemptOutcome::Failed { kind: FailureKind::Exit, message: "exit status 1".into() }
}
