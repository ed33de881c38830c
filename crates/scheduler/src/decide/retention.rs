//! Removes finished graphs whose retention has ended.

use antfarm_model::{Elapsed, GraphNo, Span};

use super::Now;
use super::in_flight::InFlight;
use crate::command::Command;
use crate::machine::State;
use crate::state::{GraphRecord, OutputsHorizon, Policy};

/// Maximum number of graphs that one decision removes.
const MAX_REMOVALS: usize = 256;

/// Removes the oldest graphs whose retention has ended. Between ticks (when `sweep` is false), does so only if at least
/// `MAX_REMOVALS` are due. Rare removals thus cost at most one entry per tick, and frequent ones do not wait for a
/// tick. While the archive is on, the command that archives a graph removes it instead.
pub(super) fn remove_expired(
    state: &State,
    in_flight: &InFlight,
    now: Now,
    policy: &Policy,
    sweep: bool,
) -> Vec<Command> {
    let due = state.due_graphs(now.elapsed, policy.retention, in_flight.released);
    if state.archive().is_on() || (!sweep && due.clone().nth(MAX_REMOVALS - 1).is_none()) {
        return Vec::new();
    }
    due.map(|(_, graph)| graph)
        .filter(|graph| !in_flight.removes_graph(*graph))
        .take(MAX_REMOVALS)
        .map(|graph| Command::RemoveGraph { graph, dedupe_window: policy.dedupe_window })
        .collect()
}

impl State {
    /// The graphs to remove or archive at `now`, if `retention.finished` is `finished`. O(log n) for each.
    ///
    /// First come those whose retention has ended, each with the time since then, the longest first. The
    /// [spare graphs](Self::spare_graphs) up to `released` follow, without a time. None has an open attempt.
    #[doc(hidden)]
    pub fn due_graphs(
        &self,
        now: Elapsed,
        finished: Span,
        released: Option<(Elapsed, GraphNo)>,
    ) -> impl Iterator<Item = (Option<Span>, GraphNo)> + Clone {
        let all = self.index.finished.by_due_time(finished, self.archive().retention_of_failed(finished));
        let expired = all.take_while(move |(due_at, _)| *due_at <= now).filter(|(_, graph)| self.is_idle(*graph));
        let early = self.spare_graphs(now, finished).take_while(move |end| Some(*end) <= released);
        expired.map(move |(due_at, graph)| (Some(now.since(due_at)), graph)).chain(early.map(|(_, no)| (None, no)))
    }

    /// The graphs that only `retention.failed` keeps, each with the time of its end, oldest first. O(log n) for each.
    #[doc(hidden)]
    pub fn spare_graphs(&self, now: Elapsed, finished: Span) -> impl Iterator<Item = (Elapsed, GraphNo)> + Clone {
        let failed = self.archive().retention_of_failed(finished);
        let oldest_kept = Elapsed(now.0.checked_sub(failed.0).map_or(0, |due| due.saturating_add(1)));
        let kept = self.index.finished.failed.range((oldest_kept, GraphNo(0))..).copied();
        kept.take_while(move |(end, _)| end.plus(finished) <= now).filter(|(_, graph)| self.is_idle(*graph))
    }

    /// The number of finished graphs that failed or expired.
    #[doc(hidden)]
    pub fn failed_graph_count(&self) -> usize {
        self.index.finished.failed.len()
    }

    /// Whether [`ExpireOutputs`](crate::ArchiveCommand::ExpireOutputs) has covered the graph. That never changes back.
    #[doc(hidden)]
    pub fn has_expired_outputs(&self, graph: &GraphRecord) -> bool {
        let OutputsHorizon { ordinary, failed } = self.core.files.archive.root.outputs_horizon;
        graph.finished_at.is_some_and(|(_, end)| {
            end < ordinary && (end < failed || !self.index.finished.failed.contains(&(end, graph.no)))
        })
    }

    /// The horizon that `ExpireOutputs` sets at `now`.
    #[doc(hidden)]
    pub fn outputs_horizon_at(&self, now: Elapsed) -> OutputsHorizon {
        let (root, finished) = (self.archive(), self.settings().map_or_default(|it| it.policy).retention);
        let moved = |horizon: Elapsed, retention: Span| horizon.max(Elapsed(now.0.saturating_sub(retention.0)));
        OutputsHorizon {
            ordinary: moved(root.outputs_horizon.ordinary, finished),
            failed: moved(root.outputs_horizon.failed, root.retention_of_failed(finished)),
        }
    }

    /// The graphs that a move of the horizon covers. O(1) for each.
    #[doc(hidden)]
    pub fn graphs_between(&self, from: OutputsHorizon, to: OutputsHorizon) -> impl Iterator<Item = GraphNo> {
        self.index.finished.between(from, to)
    }

    pub(crate) fn is_idle(&self, graph: GraphNo) -> bool {
        self.open_attempts(graph).next().is_none()
    }
}
