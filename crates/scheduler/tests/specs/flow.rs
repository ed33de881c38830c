//! Conditions, sub-graphs, optional nodes, approvals and clean-up. Every step continues from a snapshot.

mod approvals;
mod child_order;
mod cleanup;
mod conditions;
mod corrections;
mod joins;
mod optional;
mod retries;
mod retry_guards;
mod retry_model;
mod revisions;
mod sub_graphs;

use antfarm_model::{FeatureLevel, Span};
use antfarm_scheduler::{Command, FlowCommand, Refusal, Reply, State};

use crate::cluster::{Cluster, submission};
use crate::pipeline::Pipeline;

/// Runs a specification with the default work budget, and with one that leaves all work to the backlog.
fn specify(fields: &str, check: impl Fn(&mut Pipeline)) {
    for units in [State::DEFAULT_WORK_BUDGET, 1] {
        check(&mut Pipeline::at_level(fields, units, FeatureLevel::V3));
    }
}

/// Like [`specify`], for the rules of feature level 4.
fn specify_at_level_4(fields: &str, check: impl Fn(&mut Pipeline)) {
    for units in [State::DEFAULT_WORK_BUDGET, 1] {
        check(&mut Pipeline::at_level(fields, units, FeatureLevel::V4));
    }
}

impl Pipeline {
    fn command(&mut self, command: Command) -> Result<Reply, Refusal> {
        let answer = self.cluster.apply_one(command);
        self.settle();
        answer
    }

    fn answer_command(&self, node: &str, value: Option<&str>) -> Command {
        let (instance, run, value) = (self.cluster.id("g", node), self.graph().run(), value.map(Into::into));
        Command::Flow(Box::new(FlowCommand::Answer { instance, run, value, by: "ops".into(), why: "checked".into() }))
    }

    fn answer(&mut self, node: &str, value: Option<&str>) -> Result<Reply, Refusal> {
        self.command(self.answer_command(node, value))
    }

    fn wait(&mut self, seconds: u64) -> &mut Self {
        self.cluster.advance_time(Span::from_secs(seconds));
        self.settle();
        self
    }

    fn explain(&self, node: &str) -> String {
        self.cluster.explain("g", node)
    }
}

#[test]
fn each_new_field_needs_feature_level_3() {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V2 }]);
    let nodes = [
        "tool: noop, if: true",
        "tool: noop, optional: true",
        "tool: noop, backoff: 1s",
        "tool: noop, description: x",
        "tool: noop, when: none_failed, after: a",
        "run: x, effects: pure",
        "run: x, cost_class: io",
        "run: x, persistent: true",
        "approval: {prompt: x}",
        "graph: {nodes: {c: {tool: noop}}}",
    ];
    for node in nodes {
        let answer = cluster.apply_one(submission(&format!("{{id: g, nodes: {{a: {{tool: noop}}, b: {{{node}}}}}}}")));
        assert_eq!(
            answer,
            Err(Refusal::UpgradeRequired { needed: FeatureLevel::V3, current: FeatureLevel::V2 }),
            "{node}"
        );
    }
}

#[test]
fn a_node_backoff_replaces_that_of_the_manifest() {
    specify("nodes: {poll: {tool: work, retries: 9, backoff: 30s}}", |p| {
        for _ in 0..3 {
            assert!(p.fail("poll").wait(29).running().is_empty());
            assert_eq!(p.wait(1).running(), ["poll"]);
        }
    });
}
