//! Nodes that an entry makes ready are assigned speculatively in the same entry, if nothing else waits.

use antfarm_model::{CostClass, EffectClass, ForagerNo, Limits, Span, document};
use antfarm_scheduler::{
    AttemptOutcome, Attempts, Command, GraphSource, InFlight, InstanceState, Refusal, Reply, foresee,
};

use crate::cluster::Cluster;

/// The proposal number that these tests use.
const PROPOSAL: u64 = 1;

fn cluster(slots: u32) -> (Cluster, ForagerNo) {
    let mut cluster = Cluster::new();
    cluster.tool("echo", CostClass::Cpu, EffectClass::Pure);
    let forager = cluster.forager("f1", slots, &["echo"]);
    (cluster, forager)
}

fn submission(text: &str) -> Command {
    let graph = document::graph(text.as_bytes(), &Limits::default()).expect("tests submit good graphs");
    Command::Submit(GraphSource::Inline(GraphSource::encode(&graph).into()))
}

/// The speculative assignments for `commands`, computed after the leader's ordinary decisions.
fn speculate(cluster: &Cluster, commands: &[Command]) -> Vec<Command> {
    let mut in_flight = InFlight::default();
    in_flight.add(PROPOSAL, &cluster.state, commands);
    let decided = cluster.decisions(&in_flight);
    in_flight.add(PROPOSAL, &cluster.state, &decided);
    let all: Vec<&Command> = commands.iter().collect();
    foresee(&cluster.state, &in_flight, PROPOSAL, cluster.now, &cluster.liveness, &all).commands
}

/// Applies `commands` with their speculative assignments, and returns the answers to those assignments.
fn apply_with_speculation(cluster: &mut Cluster, mut commands: Vec<Command>) -> Vec<Result<Reply, Refusal>> {
    let more = speculate(cluster, &commands);
    let given = commands.len();
    commands.extend(more);
    cluster.apply(commands).split_off(given)
}

/// One successful `End` command for each open attempt of a forager.
fn successes(cluster: &Cluster, forager: ForagerNo) -> Vec<Command> {
    let end = |attempt| {
        let outcome = AttemptOutcome::Succeeded { result: "1".into() };
        Command::End { forager, attempts: Attempts::from(attempt), outcome }
    };
    cluster.open(forager).into_iter().map(end).collect()
}

fn success(cluster: &Cluster, forager: ForagerNo) -> Command {
    successes(cluster, forager).remove(0)
}

#[test]
fn speculation_that_assigns_nothing_leaves_no_proposal_in_flight() {
    let (cluster, _) = cluster(3);
    let mut in_flight = InFlight::default();
    let foreseen = foresee(&cluster.state, &in_flight, PROPOSAL, cluster.now, &cluster.liveness, &[]);
    in_flight.add_foreseen(PROPOSAL, &cluster.state, &foreseen);
    in_flight.add(PROPOSAL, &cluster.state, &[]);
    assert!(in_flight.is_empty(), "or each look at an idle cluster would be remembered for ever");
}

#[test]
fn root_nodes_are_assigned_in_the_entry_that_submits_their_graph() {
    let (mut cluster, forager) = cluster(3);
    let graph = "{id: g, nodes: {a: {tool: echo, array: {count: 2}}, b: {tool: echo, after: [a]}}}";
    let answers = apply_with_speculation(&mut cluster, vec![submission(graph)]);
    assert_eq!(answers, [Ok(Reply::Done)]);
    assert_eq!(cluster.open(forager).len(), 2);
}

#[test]
fn root_nodes_of_several_new_graphs_are_assigned_speculatively_while_slots_are_free() {
    let (mut cluster, forager) = cluster(2);
    let graphs = ["g", "h", "i"].map(|id| submission(&format!("{{id: {id}, nodes: {{a: {{tool: echo}}}}}}")));
    let answers = apply_with_speculation(&mut cluster, graphs.into());
    assert_eq!(answers, [Ok(Reply::Done), Ok(Reply::Done)]);
    assert_eq!(cluster.open(forager).len(), 2);
    assert_eq!(cluster.state.ready_count(CostClass::Cpu), 1);
}

#[test]
fn a_duplicate_submission_does_not_shift_the_predicted_graph_number() {
    let (mut cluster, forager) = cluster(2);
    cluster.submit("{id: g, nodes: {a: {tool: echo}}}").expect("it is new");
    cluster.work();
    let again = submission("{id: g, nodes: {a: {tool: echo}}}");
    let answers = apply_with_speculation(&mut cluster, vec![again, submission("{id: h, nodes: {a: {tool: echo}}}")]);
    assert_eq!(answers, [Ok(Reply::Done)]);
    assert_eq!(cluster.open(forager).len(), 2);
}

#[test]
fn a_wrong_speculative_assignment_is_refused_and_the_node_is_assigned_later() {
    let (mut cluster, forager) = cluster(2);
    let graph = submission("{id: g, nodes: {a: {tool: echo}}}");
    let guess = speculate(&cluster, std::slice::from_ref(&graph));
    cluster.submit("{id: other, nodes: {a: {tool: echo, not_before: '2100-01-01T00:00:00Z'}}}").expect("it is new");
    let answers = cluster.apply(std::iter::once(graph).chain(guess).collect());
    assert_eq!(answers[1], Err(Refusal::NotReady));
    assert_eq!(cluster.work(), ["g/a to f1"]);
    assert_eq!(cluster.open(forager).len(), 1);
}

#[test]
fn root_nodes_are_not_assigned_speculatively_while_another_submission_is_in_flight() {
    let (cluster, _) = cluster(2);
    let [first, second] = ["g", "h"].map(|id| submission(&format!("{{id: {id}, nodes: {{a: {{tool: echo}}}}}}")));
    let mut in_flight = InFlight::default();
    in_flight.add(PROPOSAL, &cluster.state, &[first]);
    in_flight.add(PROPOSAL + 1, &cluster.state, std::slice::from_ref(&second));
    let foreseen = foresee(&cluster.state, &in_flight, PROPOSAL + 1, cluster.now, &cluster.liveness, &[&second]);
    assert_eq!(foreseen.commands, []);
}

#[test]
fn speculation_does_not_overtake_queued_instances() {
    let (mut cluster, forager) = cluster(1);
    cluster.submit("{id: g, nodes: {a: {tool: echo, array: {count: 2}}}}").expect("it is new");
    cluster.work();
    let commands = vec![success(&cluster, forager), submission("{id: h, nodes: {a: {tool: echo}}}")];
    assert_eq!(speculate(&cluster, &commands), []);
}

#[test]
fn speculation_respects_not_before_and_deadlines() {
    let (cluster, _) = cluster(2);
    let later = "{id: g, nodes: {a: {tool: echo, not_before: '2100-01-01T00:00:00Z'}}}";
    let late = "{id: g, nodes: {a: {tool: echo, deadline: '1970-01-01T00:00:01Z'}}}";
    for graph in [later, late] {
        assert_eq!(speculate(&cluster, &[submission(graph)]), [], "{graph}");
    }
}

#[test]
fn a_successor_is_assigned_in_the_entry_that_completes_its_dependency() {
    let (mut cluster, forager) = cluster(1);
    cluster.submit("{id: g, nodes: {a: {tool: echo}, b: {tool: echo, args: {x: {$ref: a}}}}}").expect("it is new");
    cluster.work();
    let end = success(&cluster, forager);
    assert_eq!(apply_with_speculation(&mut cluster, vec![end]), [Ok(Reply::Done)]);
    let open = cluster.open(forager);
    assert_eq!(open.len(), 1);
    assert_eq!(open[0].instance.node.0, 1);
}

#[test]
fn a_successor_is_assigned_speculatively_only_when_its_last_dependency_succeeds() {
    let (mut cluster, forager) = cluster(2);
    cluster
        .submit("{id: g, nodes: {a: {tool: echo}, b: {tool: echo}, c: {tool: echo, after: [a, b]}}}")
        .expect("it is new");
    cluster.work();
    let end = success(&cluster, forager);
    assert_eq!(apply_with_speculation(&mut cluster, vec![end]), []);
    let end = success(&cluster, forager);
    assert_eq!(apply_with_speculation(&mut cluster, vec![end]), [Ok(Reply::Done)]);
}

#[test]
fn a_successor_is_assigned_speculatively_when_all_instances_of_an_array_succeed() {
    let (mut cluster, forager) = cluster(2);
    cluster
        .submit("{id: g, nodes: {a: {tool: echo, array: {count: 2}}, b: {tool: echo, after: [a]}}}")
        .expect("it is new");
    cluster.work();
    let ends = successes(&cluster, forager);
    assert_eq!(apply_with_speculation(&mut cluster, ends), [Ok(Reply::Done)]);
}

#[test]
fn a_duplicate_end_report_causes_no_speculative_assignment() {
    let (mut cluster, forager) = cluster(1);
    cluster.submit("{id: g, nodes: {a: {tool: echo}, b: {tool: echo, after: [a]}}}").expect("it is new");
    cluster.work();
    let end = success(&cluster, forager);
    cluster.apply(vec![end.clone()]);
    assert_eq!(speculate(&cluster, &[end]), []);
    cluster.advance_time(Span::from_secs(1));
    let b = cluster.state.graph_named("g").expect("it was submitted").instance(antfarm_model::NodeNo(1), 0);
    assert_eq!(b.map(|instance| instance.state), Some(InstanceState::Ready));
}
