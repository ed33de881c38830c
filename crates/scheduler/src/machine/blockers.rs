//! Finds the [`Blocker`]s of a schedule or a limit.

use antfarm_model::{Elapsed, GraphNo, Name, NodeNo, Overlap, Span};

use super::State;
use crate::command::{Blocker, BlockerState};
use crate::state::{Forager, GraphPhase, GraphRecord, InstanceId};

/// The maximum number of blockers to report.
const MAX_NAMED: usize = 8;

impl State {
    /// The graphs that keep a schedule from starting a run now: one blocker for each of its first few active graphs.
    #[doc(hidden)]
    pub fn schedule_blockers(&self, id: &Name) -> Vec<Blocker> {
        let blocking = self.schedule(id).into_iter().flat_map(|record| self.index.schedules.blocking(record));
        blocking.take(MAX_NAMED).filter_map(|graph| self.run_blocker(self.graph(graph)?)).collect()
    }

    /// The first few programs of the selected nodes that count against a limit because they may still be running.
    pub(crate) fn limit_blockers(&self, includes: impl Fn(GraphNo, NodeNo) -> bool + Copy) -> Vec<Blocker> {
        let foragers = self.foragers().filter(|forager| is_unreachable(forager));
        let unreachable = foragers
            .flat_map(|forager| forager.attempts().map(move |(id, _)| (id.instance, forager)))
            .filter(|(id, _)| includes(id.graph, id.node))
            .filter_map(|(id, forager)| self.open_blocker(id, forager));
        let undecided = self.index.throttle.unproven.instances(includes).filter_map(|id| self.undecided_blocker(id));
        undecided.chain(unreachable).take(MAX_NAMED).collect()
    }

    /// How much longer the whole graph must wait after a restore. The previous cluster may still be running guarded
    /// programs that count against the graph's `max_parallel` or its schedule's `overlap`.
    pub(crate) fn graph_restore_wait(&self, no: GraphNo, now: Elapsed) -> Option<Span> {
        let activated = self.activated().filter(|_| self.core.counts_lingering())?;
        let shape = self.graph(no)?.shape();
        let schedule = self.schedule_of(no).and_then(|id| self.schedule(id));
        let is_limited = (shape.max_parallel().is_some() && no.0 < activated.base)
            || schedule.is_some_and(|record| record.definition().overlap != Overlap::Allow);
        if !is_limited {
            return None;
        }
        let graces = shape.guarded_tools().map(|used| self.longest_grace(used));
        self.previous_cluster_wait(graces.max()?, now)
    }

    fn run_blocker(&self, graph: &GraphRecord) -> Option<Blocker> {
        if let Some(id) = self.index.throttle.unproven.instances(|no, _| no == graph.no).next() {
            return self.undecided_blocker(id);
        }
        let state = match graph.phase {
            GraphPhase::Running => BlockerState::Unfinished,
            GraphPhase::Paused => BlockerState::Paused,
            GraphPhase::Stopped(_) => match self.open_attempts(graph.no).next() {
                Some((id, forager)) => return self.open_blocker(id.instance, self.forager(forager)?),
                None => BlockerState::Unfinished,
            },
        };
        Some(Blocker { graph: graph.shape().graph().id.clone(), node: None, forager: None, state })
    }

    fn open_blocker(&self, id: InstanceId, forager: &Forager) -> Option<Blocker> {
        let state = if is_unreachable(forager) { BlockerState::Unreachable } else { BlockerState::Stopping };
        self.instance_blocker(id, Some(forager), state)
    }

    fn undecided_blocker(&self, id: InstanceId) -> Option<Blocker> {
        let last = self.instance(id)?.1.closed.last()?;
        self.instance_blocker(id, self.forager(last.forager), BlockerState::Undecided(last.fence))
    }

    fn instance_blocker(&self, id: InstanceId, forager: Option<&Forager>, state: BlockerState) -> Option<Blocker> {
        let graph = self.graph(id.graph)?;
        graph.shape().node(id.node)?;
        Some(Blocker {
            graph: graph.shape().graph().id.clone(),
            node: Some(graph.instance_name(id.node, id.index)),
            forager: forager.map(|forager| forager.name.clone()),
            state,
        })
    }
}

fn is_unreachable(forager: &Forager) -> bool {
    forager.lost || forager.suspect
}
