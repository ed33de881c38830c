//! The requests of a simulated operator: submit, cancel, retry, revise, remove, upgrade and decide.

use antfarm_model::{FeatureLevel, GraphNo, Limits, NodeNo, Span};
use antfarm_scheduler::{
    AttemptId, Command, Decision, GraphRecord, GraphSource, InstanceId, InstanceState, NewRevision, Retry,
    RetryCommand, Verdict,
};

use super::{REPLICAS, TOOLS, World};
use crate::core::graphs::{plain_graph, revision, workflow};
use crate::core::{limits, secrets};

/// How long the id of a removed graph stays reserved. It is longer than any run.
const DEDUPE_WINDOW: Span = Span::from_secs(7 * 24 * 3_600);

impl World {
    /// Submits a new graph, or resubmits an earlier one.
    pub(super) fn submit(&mut self) {
        let again = self.random.percent(20) && self.submitted > 0;
        let number = if again { 1 + self.random.below(self.submitted) } else { self.submitted + 1 };
        self.submitted = number.max(self.submitted);
        let tool = tool_of(number);
        let source = if self.has_limits {
            limits::graph(number)
        } else if self.has_secrets {
            secrets::graph(number)
        } else if self.has_workflows {
            workflow(number, tool)
        } else {
            plain_graph(number, tool)
        };
        let command = Command::Submit(GraphSource::Inline(source.into()));
        self.propose_anywhere(&[command]);
    }

    pub(super) fn cancel(&mut self) {
        if let Some(graph) = self.any_graph(|_| true) {
            self.propose_anywhere(&[Command::Cancel { graph, cleanup: None }]);
        }
    }

    /// Retries a finished graph. The run number may be outdated, as in a resent request.
    pub(super) fn retry(&mut self) {
        if let Some(graph) = self.any_graph(|graph| graph.finished_at.is_some()) {
            let (run, from) = (1 + u32::from(self.random.percent(40)), self.random.percent(30).then_some(NodeNo(0)));
            self.propose_anywhere(&[Command::from(Retry { graph, run, from, repeat_irrevocable: true })]);
        }
    }

    /// Revises a finished graph as one replica shows it, so the run may be outdated. Sends some requests twice.
    pub(super) fn revise(&mut self) {
        let Some(graph) = self.any_graph(|graph| graph.finished_at.is_some()) else { return };
        let Some(basis) = self.random.pick(REPLICAS).and_then(|it| self.replicas[it].retry_basis(graph)) else {
            return;
        };
        let number = basis.graph().shape().graph().id.as_str()[1..].parse().expect("an id is g and a number");
        let document = revision(number, tool_of(number), self.random.below(16));
        let Ok((_, bytes)) = basis.preview_revision(&document, &[], false, &Limits::default()) else { return };
        let source = GraphSource::Inline(bytes.into());
        let revision = Some(NewRevision { source, bypass_approvals: false, by: "operator".into() });
        let retry =
            RetryCommand { graph, run: basis.graph().run(), from: Vec::new(), repeat_irrevocable: true, revision };
        for _ in 0..=u8::from(self.random.percent(30)) {
            self.propose_anywhere(&[Command::Retry(Box::new(retry.clone()))]);
        }
    }

    /// Removes a finished graph, as a leader does after the retention period.
    pub(super) fn remove(&mut self) {
        if let Some(graph) = self.any_graph(|graph| graph.finished_at.is_some()) {
            self.propose_anywhere(&[Command::RemoveGraph { graph, dedupe_window: DEDUPE_WINDOW }]);
        }
    }

    fn any_graph(&mut self, is_wanted: impl Fn(&GraphRecord) -> bool) -> Option<GraphNo> {
        let replica = self.random.pick(REPLICAS)?;
        let graphs = self.replicas[replica].graphs_from(GraphNo(0)).filter(|graph| is_wanted(graph));
        let graphs: Vec<_> = graphs.map(|graph| graph.no).collect();
        self.random.pick(graphs.len()).map(|place| graphs[place])
    }

    pub(super) fn upgrade(&mut self) {
        self.propose_anywhere(&[Command::RaiseFeatureLevel { level: FeatureLevel::LATEST }]);
    }

    /// Resolves an attempt with an unknown outcome, after checking on its host that the program no longer runs.
    pub(super) fn decide(&mut self) {
        let Some(replica) = self.random.pick(REPLICAS) else { return };
        let runs = |attempt: &AttemptId| self.foragers.iter().any(|forager| forager.running.contains_key(attempt));
        let graphs = self.replicas[replica].graphs_from(GraphNo(0));
        let Some(AttemptId { instance, fence }) = graphs.flat_map(undecided).find(|attempt| !runs(attempt)) else {
            return;
        };
        let verdict = match self.random.below(3) {
            0 => Verdict::Retry { assume_ended: true },
            1 => Verdict::Succeed { result: "[1,2]".into() },
            _ => Verdict::Fail,
        };
        let decision = Decision { instance, fence, verdict, by: "operator".into(), why: "it has ended".into() };
        self.propose_anywhere(&[Command::Decide(decision)]);
    }
}

fn tool_of(number: u64) -> &'static str {
    TOOLS[usize::try_from(number).unwrap_or(0) % TOOLS.len()].0
}

fn undecided(graph: &GraphRecord) -> impl Iterator<Item = AttemptId> {
    let nodes = graph.shape().nodes().map(|(node, _)| node);
    let ids = nodes.flat_map(|node| (0..graph.instance_count(node)).map(move |index| (node, index)));
    ids.filter_map(|(node, index)| {
        let instance = graph.instance(node, index).filter(|one| one.state == InstanceState::NeedsDecision)?;
        Some(AttemptId { instance: InstanceId { graph: graph.no, node, index }, fence: instance.closed.last()?.fence })
    })
}
