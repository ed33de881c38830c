//! Requests, capacities, reservations and usage.

mod capacity;
mod reservations;
mod stretches;
mod usage;
mod workloads;

use antfarm_model::{
    CostClass, EffectClass, Enforcement, FeatureLevel, ForagerNo, Order, Placement, ProtocolLevel, Span,
};
use antfarm_scheduler::{AttemptId, Command, ForagerCapacity, LeaseCommand, ResourceCommand, Tool};

use crate::cluster::{Cluster, manifest};

const F: ForagerNo = ForagerNo(0);
const NOTHING: [&str; 0] = [];

/// A cluster at feature level 3 whose foragers `f0`, `f1`, … have these capacities and plenty of slots.
fn cluster(capacities: &[&str]) -> Cluster {
    let mut cluster = Cluster::with_policies(Order::Deadline, Placement::RegistryOrder);
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }]);
    for (at, capacity) in capacities.iter().enumerate() {
        let forager = cluster.worker(&format!("f{at}"), 32, 0);
        cluster.offer(forager, capacity);
    }
    cluster
}

fn tool_requesting(tool: &str, resources: &str) -> Command {
    let resources = resources.parse().expect("valid amounts");
    Command::define_tool(Tool { resources, ..manifest(tool, CostClass::Cpu, EffectClass::Guarded).into() })
}

impl Cluster {
    pub(crate) fn offer(&mut self, forager: ForagerNo, capacity: &str) {
        let (incarnation, resources) = (self.incarnation(forager), capacity.parse().expect("valid amounts"));
        let capacity = Some(ForagerCapacity { resources, enforcement: Enforcement::Watch }.into());
        let level = self.state.protocol_level(forager).unwrap_or(ProtocolLevel::V3).max(ProtocolLevel::V3);
        let level = Command::Lease(LeaseCommand::set_protocol_level(forager, incarnation, level));
        let answers = self.apply(vec![level, ResourceCommand::SetCapacity { forager, incarnation, capacity }.into()]);
        assert!(answers.iter().all(Result::is_ok), "{answers:?}");
    }

    /// Submits a graph whose node `a` has `count` instances with this request.
    fn sized(&mut self, graph: &str, count: u32, request: &str) {
        let node = format!("tool: work, array: {{count: {count}}}, resources: {{{request}}}");
        self.submit(&format!("{{id: {graph}, nodes: {{a: {{{node}}}}}}}")).expect("it is valid");
    }

    /// Applies the leader's decisions, and returns the assignments.
    fn placed(&mut self) -> Vec<String> {
        self.work().into_iter().filter(|command| command != "resources").collect()
    }

    fn placed_after(&mut self, span: Span) -> Vec<String> {
        self.advance_time(span);
        self.heartbeat_all();
        self.placed()
    }

    /// Ends the first open attempt of a graph on a forager, and returns what is assigned in the same entry.
    fn finish(&mut self, forager: ForagerNo, graph: &str) -> Vec<String> {
        let graph = self.state.graph_named(graph).expect("it was submitted").no;
        let attempt = self.open(forager).into_iter().find(|id: &AttemptId| id.instance.graph == graph);
        let mut assigned = self.end_and_assign(forager, attempt.expect("it has an attempt there"));
        assigned.retain(|command| command != "resources");
        assigned
    }
}
