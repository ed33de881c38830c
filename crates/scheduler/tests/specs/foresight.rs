//! Nodes that an entry makes ready are assigned speculatively in the same entry, if nothing else waits.

use antfarm_model::{CostClass, EffectClass, ForagerNo, Limits, Span, document};
use antfarm_scheduler::{
    AttemptOutcome, Attempts, Command, GraphSource, InFlight, InstanceState, Refusal, Reply, foresee,
};

use crate::farm::Farm;

/// The number of the only proposal.
const PROPOSAL: u64 = 1;

fn farm(slots: u32) -> (Farm, ForagerNo) {
    let mut farm = Farm::new();
    farm.tool("echo", CostClass::Cpu, EffectClass::Pure);
    let forager = farm.forager("f1", slots, &["echo"]);
    (farm, forager)
}

fn submission(text: &str) -> Command {
    let graph = document::graph(text.as_bytes(), &Limits::default()).expect("tests submit good graphs");
    Command::Submit(GraphSource::Inline(GraphSource::encode(&graph).into()))
}

/// The speculative assignments for `commands`, computed after the leader's ordinary decisions.
fn foreseen(farm: &Farm, commands: &[Command]) -> Vec<Command> {
    let mut in_flight = InFlight::default();
    in_flight.add(PROPOSAL, &farm.state, commands);
    let decided = farm.decisions(&in_flight);
    in_flight.add(PROPOSAL, &farm.state, &decided);
    let all: Vec<&Command> = commands.iter().collect();
    foresee(&farm.state, &in_flight, PROPOSAL, farm.now, &farm.liveness, &all).commands
}

/// Applies `commands` with their speculative assignments, and returns the answers to those assignments.
fn apply_with_foresight(farm: &mut Farm, mut commands: Vec<Command>) -> Vec<Result<Reply, Refusal>> {
    let more = foreseen(farm, &commands);
    let given = commands.len();
    commands.extend(more);
    farm.apply(commands).split_off(given)
}

/// One successful `End` command for each open attempt of a forager.
fn successes(farm: &Farm, forager: ForagerNo) -> Vec<Command> {
    let end = |attempt| {
        let outcome = AttemptOutcome::Succeeded { result: "1".into() };
        Command::End { forager, attempts: Attempts::from(attempt), outcome }
    };
    farm.open(forager).into_iter().map(end).collect()
}

fn success(farm: &Farm, forager: ForagerNo) -> Command {
    successes(farm, forager).remove(0)
}

#[test]
fn an_empty_speculation_leaves_no_proposal_in_flight() {
    let (farm, _) = farm(3);
    let mut in_flight = InFlight::default();
    let foreseen = foresee(&farm.state, &in_flight, PROPOSAL, farm.now, &farm.liveness, &[]);
    in_flight.add_foreseen(PROPOSAL, &farm.state, &foreseen);
    in_flight.add(PROPOSAL, &farm.state, &[]);
    assert!(in_flight.is_empty(), "or each look at an idle cluster would be remembered for ever");
}

#[test]
fn root_nodes_are_assigned_in_the_entry_that_submits_their_graph() {
    let (mut farm, forager) = farm(3);
    let graph = "{id: g, nodes: {a: {tool: echo, array: {count: 2}}, b: {tool: echo, after: [a]}}}";
    let answers = apply_with_foresight(&mut farm, vec![submission(graph)]);
    assert_eq!(answers, [Ok(Reply::Done)]);
    assert_eq!(farm.open(forager).len(), 2);
}

#[test]
fn root_nodes_of_several_new_graphs_are_assigned_speculatively_while_slots_are_free() {
    let (mut farm, forager) = farm(2);
    let graphs = ["g", "h", "i"].map(|id| submission(&format!("{{id: {id}, nodes: {{a: {{tool: echo}}}}}}")));
    let answers = apply_with_foresight(&mut farm, graphs.into());
    assert_eq!(answers, [Ok(Reply::Done), Ok(Reply::Done)]);
    assert_eq!(farm.open(forager).len(), 2);
    assert_eq!(farm.state.ready_count(CostClass::Cpu), 1);
}

#[test]
fn a_duplicate_submission_does_not_shift_the_predicted_graph_number() {
    let (mut farm, forager) = farm(2);
    farm.submit("{id: g, nodes: {a: {tool: echo}}}").expect("it is new");
    farm.work();
    let again = submission("{id: g, nodes: {a: {tool: echo}}}");
    let answers = apply_with_foresight(&mut farm, vec![again, submission("{id: h, nodes: {a: {tool: echo}}}")]);
    assert_eq!(answers, [Ok(Reply::Done)]);
    assert_eq!(farm.open(forager).len(), 2);
}

#[test]
fn a_wrong_speculative_assignment_is_refused_and_the_node_is_assigned_later() {
    let (mut farm, forager) = farm(2);
    let graph = submission("{id: g, nodes: {a: {tool: echo}}}");
    let guess = foreseen(&farm, std::slice::from_ref(&graph));
    farm.submit("{id: other, nodes: {a: {tool: echo, not_before: '2100-01-01T00:00:00Z'}}}").expect("it is new");
    let answers = farm.apply(std::iter::once(graph).chain(guess).collect());
    assert_eq!(answers[1], Err(Refusal::NotReady));
    assert_eq!(farm.work(), ["g/a to f1"]);
    assert_eq!(farm.open(forager).len(), 1);
}

#[test]
fn root_nodes_are_not_assigned_speculatively_while_another_submission_is_in_flight() {
    let (farm, _) = farm(2);
    let [first, second] = ["g", "h"].map(|id| submission(&format!("{{id: {id}, nodes: {{a: {{tool: echo}}}}}}")));
    let mut in_flight = InFlight::default();
    in_flight.add(PROPOSAL, &farm.state, &[first]);
    in_flight.add(PROPOSAL + 1, &farm.state, std::slice::from_ref(&second));
    let foreseen = foresee(&farm.state, &in_flight, PROPOSAL + 1, farm.now, &farm.liveness, &[&second]);
    assert_eq!(foreseen.commands, []);
}

#[test]
fn speculation_does_not_overtake_queued_instances() {
    let (mut farm, forager) = farm(1);
    farm.submit("{id: g, nodes: {a: {tool: echo, array: {count: 2}}}}").expect("it is new");
    farm.work();
    let commands = vec![success(&farm, forager), submission("{id: h, nodes: {a: {tool: echo}}}")];
    assert_eq!(foreseen(&farm, &commands), []);
}

#[test]
fn speculation_respects_not_before_and_deadlines() {
    let (farm, _) = farm(2);
    let later = "{id: g, nodes: {a: {tool: echo, not_before: '2100-01-01T00:00:00Z'}}}";
    let late = "{id: g, nodes: {a: {tool: echo, deadline: '1970-01-01T00:00:01Z'}}}";
    for graph in [later, late] {
        assert_eq!(foreseen(&farm, &[submission(graph)]), [], "{graph}");
    }
}

#[test]
fn a_successor_is_assigned_in_the_entry_that_completes_its_dependency() {
    let (mut farm, forager) = farm(1);
    farm.submit("{id: g, nodes: {a: {tool: echo}, b: {tool: echo, args: {x: {$ref: a}}}}}").expect("it is new");
    farm.work();
    let end = success(&farm, forager);
    assert_eq!(apply_with_foresight(&mut farm, vec![end]), [Ok(Reply::Done)]);
    let open = farm.open(forager);
    assert_eq!(open.len(), 1);
    assert_eq!(open[0].instance.node.0, 1);
}

#[test]
fn a_successor_is_assigned_speculatively_only_when_its_last_dependency_succeeds() {
    let (mut farm, forager) = farm(2);
    farm.submit("{id: g, nodes: {a: {tool: echo}, b: {tool: echo}, c: {tool: echo, after: [a, b]}}}")
        .expect("it is new");
    farm.work();
    let end = success(&farm, forager);
    assert_eq!(apply_with_foresight(&mut farm, vec![end]), []);
    let end = success(&farm, forager);
    assert_eq!(apply_with_foresight(&mut farm, vec![end]), [Ok(Reply::Done)]);
}

#[test]
fn a_successor_is_assigned_speculatively_when_all_instances_of_an_array_succeed() {
    let (mut farm, forager) = farm(2);
    farm.submit("{id: g, nodes: {a: {tool: echo, array: {count: 2}}, b: {tool: echo, after: [a]}}}")
        .expect("it is new");
    farm.work();
    let ends = successes(&farm, forager);
    assert_eq!(apply_with_foresight(&mut farm, ends), [Ok(Reply::Done)]);
}

#[test]
fn a_duplicate_end_report_causes_no_speculative_assignment() {
    let (mut farm, forager) = farm(1);
    farm.submit("{id: g, nodes: {a: {tool: echo}, b: {tool: echo, after: [a]}}}").expect("it is new");
    farm.work();
    let end = success(&farm, forager);
    farm.apply(vec![end.clone()]);
    assert_eq!(foreseen(&farm, &[end]), []);
    farm.pass(Span::from_secs(1));
    let b = farm.state.graph_named("g").expect("it was submitted").instance(antfarm_model::NodeNo(1), 0);
    assert_eq!(b.map(|instance| instance.state), Some(InstanceState::Ready));
}
