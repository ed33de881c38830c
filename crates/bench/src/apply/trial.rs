//! Runs one graph shape on a scheduler state machine, and times each log entry.

use std::sync::Arc;
use std::time::Duration;

use antfarm_model::document::{self, ReadOptions};
use antfarm_model::{FeatureLevel, ForagerNo, Graph, GraphNo, Limits, LogIndex, Node, OnDeadline, OnFailure, Span};
use antfarm_scheduler::{
    AttemptId, AttemptOutcome, Command, Draft, Drafts, Entry, GraphSource, InstanceId, InstanceState, Instances,
    NewRevision, Now, Position, RetryCommand, State,
};
use rustix::time::{ClockId, clock_gettime};
use serde::Serialize;

use crate::core::{name, registration};

/// A benchmark case: submits graphs with the given total number of nodes, and triggers the work to measure.
pub(super) type Shape = fn(&mut Trial, u32);

/// The maximum number of results in one log entry, and their maximum total size, under the default limits.
const MAX_RESULTS: u32 = 4_096;
const MAX_RESULT_BYTES: usize = 512 << 10;

const FORAGER: ForagerNo = ForagerNo(0);

#[derive(Debug, Default, Serialize)]
pub(super) struct Measured {
    /// The longest time to apply one entry, in CPU time of this thread.
    pub(super) longest_ms: f64,
    pub(super) total_ms: f64,
    pub(super) entries: u32,
    /// The highest number of work units that one log entry used.
    pub(super) most_work: u64,
    pub(super) total_work: u64,
    pub(super) most_events: usize,
}

pub(super) struct Trial {
    state: State,
    now: Now,
    /// The maximum number of results in one log entry.
    pub(super) batch: usize,
    measured: Measured,
}

impl Trial {
    /// Runs a shape, then cancels and deletes its graphs. `budget` is the work budget per log entry; with `None`, the
    /// state stays at feature level 1, which has no budget.
    pub(super) fn run(shape: Shape, nodes: u32, budget: Option<u32>) -> Measured {
        let batch = MAX_RESULTS.min(nodes / 4) as usize;
        let mut trial = Self { state: State::new(0), now: Now::default(), batch, measured: Measured::default() };
        if let Some(units) = budget {
            trial.apply(vec![
                Command::RaiseFeatureLevel { level: FeatureLevel::LATEST },
                Command::SetWorkBudget { units },
            ]);
        }
        trial.apply(vec![registration("forager", nodes, vec![name("noop")])]);
        trial.measured = Measured::default();
        shape(&mut trial, nodes);
        let active = trial.state.graphs_from(GraphNo(0)).filter(|graph| graph.finished_at.is_none());
        trial.apply(active.map(|graph| Command::Cancel { graph: graph.no, cleanup: None }).collect());
        let all = trial.state.graphs_from(GraphNo(0));
        trial.apply(all.map(|graph| Command::RemoveGraph { graph: graph.no, dedupe_window: Span(1) }).collect());
        trial.measured
    }

    /// Submits copies of a graph in one entry.
    pub(super) fn submit(&mut self, copies: u32, on_failure: OnFailure, nodes: impl IntoIterator<Item = Node>) {
        let nodes = nodes.into_iter().collect();
        let mut graph = Graph { id: name("g"), on_failure, on_deadline: OnDeadline::Continue, nodes };
        let submit = |copy| {
            graph.id = name(&format!("g{copy}"));
            Command::Submit(GraphSource::Inline(GraphSource::encode(&graph).into()))
        };
        self.apply((0..copies).map(submit).collect());
    }

    pub(super) fn submit_text(&mut self, text: &str) {
        self.apply(vec![Command::Submit(source_of(text))]);
    }

    /// Revises the first graph after its first run. The document has no sub-graphs.
    pub(super) fn revise_text(&mut self, text: &str) {
        let revision = Some(NewRevision { source: source_of(text), bypass_approvals: false, by: "bench".into() });
        let retry = RetryCommand { graph: GraphNo(1), run: 1, from: Vec::new(), repeat_irrevocable: false, revision };
        self.apply(vec![Command::Retry(Box::new(retry))]);
    }

    /// Assigns and ends the instances `ids`, with as many per log entry as fit.
    pub(super) fn end(
        &mut self,
        ids: impl IntoIterator<Item = InstanceId>,
        outcome: impl Fn(InstanceId) -> AttemptOutcome,
    ) {
        let ids: Vec<_> = ids.into_iter().collect();
        let bytes = if let AttemptOutcome::Succeeded { result } = outcome(ids[0]) { result.len() } else { 1 };
        for batch in ids.chunks(self.batch.min(MAX_RESULT_BYTES / bytes)) {
            let attempts = self.assign(batch);
            self.report(&attempts, &outcome);
        }
    }

    pub(super) fn assign(&mut self, ids: &[InstanceId]) -> Vec<AttemptId> {
        let incarnation = self.state.forager(FORAGER).expect("it has registered").incarnation;
        let fence = self.state.fence(self.next_index());
        let assign =
            |id: &InstanceId| Command::Assign { forager: FORAGER, incarnation, instances: Instances::one(*id) };
        self.apply(ids.iter().map(assign).collect());
        ids.iter().map(|&instance| AttemptId { instance, fence }).collect()
    }

    pub(super) fn report(&mut self, attempts: &[AttemptId], outcome: impl Fn(InstanceId) -> AttemptOutcome) {
        let end =
            |&id: &AttemptId| Command::End { forager: FORAGER, attempts: id.into(), outcome: outcome(id.instance) };
        self.apply(attempts.iter().map(end).collect());
    }

    /// Applies the leader's verdicts and starts of children. Computing them is not timed, as it holds no lock.
    pub(super) fn evaluate(&mut self) {
        while self.state.has_evaluations() {
            let done = self.state.evaluations(GraphNo(0), |_, _| false).run(&Limits::default());
            self.apply(done.into_iter().map(|one| Command::Flow(Box::new(one.command))).collect());
        }
    }

    pub(super) fn advance_time(&mut self, span: Span) {
        self.now = Now { wall: self.now.wall.plus(span), elapsed: self.now.elapsed.plus(span) };
        self.apply(Vec::new());
    }

    /// Asserts that `count` instances are in `state`, which proves that the measured work happened.
    pub(super) fn expect(&self, state: InstanceState, count: u32) {
        let found: u32 = self.state.graphs_from(GraphNo(0)).map(|graph| graph.counts().of(state)).sum();
        assert_eq!(found, count, "instances that are {state}");
    }

    /// Applies one log entry, and then empty entries until no deferred work or timer is due, as a leader does.
    pub(super) fn apply(&mut self, commands: Vec<Command>) {
        self.apply_entry(commands);
        while self.state.is_due(self.now.wall, self.now.elapsed) {
            self.apply_entry(Vec::new());
        }
    }

    /// Applies and times one entry. As in a queen, decoding graphs and freeing memory happen outside the timed `apply`.
    fn apply_entry(&mut self, commands: Vec<Command>) {
        let mut drafts = Drafts::default();
        for command in &commands {
            if let Command::Submit(GraphSource::Inline(bytes)) = command {
                drafts.add(Draft::read(vec![Arc::clone(bytes)]));
            }
            if let Some((retry, GraphSource::Inline(bytes))) = command.revision()
                && let Some(basis) = self.state.retry_basis(retry.graph)
            {
                drafts.add_revision(basis, retry, Draft::read(vec![Arc::clone(bytes)]));
            }
        }
        let position = Position { index: self.next_index(), term: 1 };
        let entry = Entry { epoch: self.state.epoch(1), wall: self.now.wall, elapsed: self.now.elapsed, commands };
        let began = thread_time();
        let outcome = self.state.apply_drafted(position, &entry, &mut drafts);
        let ms = thread_time().saturating_sub(began).as_secs_f64() * 1e3;
        drop(self.state.take_garbage());
        assert_eq!(outcome.answers.iter().find(|answer| answer.is_err()), None);
        let (measured, work) = (&mut self.measured, self.state.last_work());
        measured.longest_ms = measured.longest_ms.max(ms);
        measured.total_ms += ms;
        measured.entries += 1;
        measured.most_work = measured.most_work.max(work);
        measured.total_work += work;
        measured.most_events = measured.most_events.max(outcome.events.len());
    }

    fn next_index(&self) -> LogIndex {
        LogIndex(self.state.applied().index.0 + 1)
    }
}

fn source_of(text: &str) -> GraphSource {
    let limits = Limits { graph_bytes: u64::MAX, nodes: u32::MAX, ..Limits::default() };
    let graph = document::read_graph(text.as_bytes(), &limits, &ReadOptions::default()).expect("it is valid");
    GraphSource::Inline(GraphSource::encode_graph(&graph).into())
}

fn thread_time() -> Duration {
    clock_gettime(ClockId::ThreadCPUTime).try_into().expect("CPU time is not negative")
}
