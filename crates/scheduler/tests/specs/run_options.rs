//! A node with `run` can set its own effect class and cost class, and can start a persistent worker.

use antfarm_model::{CostClass, FeatureLevel, ForagerNo, Manifest, ProtocolLevel, SHELL_TOOL, Span, ToolLimits};
use antfarm_scheduler::{Command, InstanceState, LeaseCommand, Registration, State, Tool};

use crate::cluster::Cluster;
use crate::pipeline::Pipeline;
use crate::restores::{NOW, copy, restored};

const EFFECTS: &str = "a: {run: x, effects: pure}, b: {run: x, cost_class: io}, c: {run: x, effects: irrevocable}";

fn submitted(shell: Tool, nodes: &str) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }, Command::define_tool(shell)]);
    cluster.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("it is valid");
    cluster
}

fn add_forager(cluster: &mut Cluster, name: &str, level: ProtocolLevel) -> ForagerNo {
    let forager = cluster.forager(name, 8, &[SHELL_TOOL]);
    let command = LeaseCommand::set_protocol_level(forager, cluster.incarnation(forager), level);
    cluster.apply_one(Command::Lease(command)).expect("it has registered");
    forager
}

fn state(cluster: &Cluster, node: &str) -> InstanceState {
    cluster.instance(cluster.id("g", node)).state
}

#[test]
fn each_node_is_reissued_by_its_own_effect_class_after_a_failover() {
    let mut cluster = submitted(Manifest::shell().into(), EFFECTS);
    add_forager(&mut cluster, "one", ProtocolLevel::V3);
    assert_eq!(cluster.work().len(), 3);
    let two = add_forager(&mut cluster, "two", ProtocolLevel::V3);
    cluster.state = copy(&cluster.state);
    cluster.elect();
    for (silence, expected) in [(5_000, ["suspect", "g/a to two"]), (6_000, ["lose", "g/b to two"])] {
        cluster.advance_time(Span(silence));
        cluster.heartbeat(two);
        assert_eq!(cluster.work(), expected);
    }
    assert_eq!(state(&cluster, "c"), InstanceState::NeedsDecision);
}

#[test]
fn after_a_restore_only_the_irrevocable_node_needs_a_decision() {
    let cluster = restored(&submitted(Manifest::shell().into(), EFFECTS), NOW, 0);
    let needs_decision = ["a", "b", "c"].map(|node| state(&cluster, node) == InstanceState::NeedsDecision);
    assert_eq!(needs_decision, [false, false, true]);
}

#[test]
fn only_guarded_nodes_get_the_disconnect_grace_of_the_shell_tool() {
    let grace = Some(Span::from_secs(60));
    let cluster = submitted(Tool { disconnect_grace: grace, ..Manifest::shell().into() }, EFFECTS);
    for state in [&cluster.state, &copy(&cluster.state)] {
        assert_eq!(["a", "b", "c"].map(|node| state.disconnect_grace(cluster.id("g", node))), [None, grace, None]);
    }
}

#[test]
fn nodes_wait_in_the_queue_of_their_own_cost_class_and_share_the_limits_of_the_shell_tool() {
    let limits = ToolLimits { max_concurrent: 2.try_into().ok(), ..ToolLimits::default() };
    let nodes = "a: {run: x}, b: {run: x, cost_class: cpu}, c: {run: x, cost_class: model}";
    let mut cluster = submitted(Tool { limits, ..Manifest::shell().into() }, nodes);
    assert_eq!(CostClass::ALL.map(|class| cluster.state.ready_count(class)), [2, 0, 1]);
    add_forager(&mut cluster, "f", ProtocolLevel::V3);
    assert_eq!(cluster.work(), ["g/a to f", "g/c to f"]);
}

#[test]
fn an_irrevocable_node_is_not_prefetched() {
    let mut cluster = submitted(Manifest::shell().into(), &EFFECTS.replace("io", "cpu"));
    let registration = Registration { prefetch: 8, ..Cluster::registration("f", 1, &[SHELL_TOOL]) };
    cluster.register(registration).expect("the name is free");
    assert_eq!(cluster.work(), ["g/a to f", "g/b to f"]);
}

#[test]
fn an_older_forager_gets_a_node_with_its_own_classes_but_no_persistent_one() {
    let mut cluster = submitted(Manifest::shell().into(), "a: {run: x, persistent: true}, b: {run: x, effects: pure}");
    add_forager(&mut cluster, "old", ProtocolLevel::V2);
    assert_eq!(cluster.work(), ["g/b to old"]);
    assert!(cluster.explain("g", "a").contains("old is too old for files, workers"), "{}", cluster.explain("g", "a"));
    add_forager(&mut cluster, "new", ProtocolLevel::V3);
    assert_eq!(cluster.work(), ["g/a to new"]);
}

#[test]
fn a_node_of_a_sub_graph_has_its_own_classes() {
    let fields = "nodes: {a: {graph: {nodes: {b: {run: x, effects: idempotent, cost_class: model}}}}}";
    let pipeline = Pipeline::at_level(fields, State::DEFAULT_WORK_BUDGET, FeatureLevel::V3);
    let used = pipeline.graph().shape().tool(pipeline.cluster.id("g", "a.b").node);
    assert_eq!((used.effects.as_str(), used.class), ("idempotent", CostClass::Model));
}
