//! Turns the state of a lost cluster into the first state of its successor, and applies `Activate`.

use std::sync::Arc;

use antfarm_model::{Fence, GraphNo, LogIndex, NodeNo, Span};

use super::Step;
use super::draft::Drafts;
use super::failure::Failure;
use crate::command::Activation;
use crate::index::Wait;
use crate::levels::Rule;
use crate::machine::State;
use crate::state::{
    Activated, AttemptId, AttemptTimes, ClosedAttempt, ClusterUid, Ending, GENERATION_SHIFT, GraphPhase, GraphRecord,
    InstanceState, LeaseTerms, Policy, Position, Predecessor, Reply, Restore, RestorePause, RestorePlan, Stage,
};

/// A restored cluster's log index jumps ahead by this much, so that a client that resumes an event stream of the
/// previous cluster gets an error.
const INDEX_GAP: u64 = 1_000_000_000;

impl State {
    /// Returns the first state of a cluster that replaces this one. The replaced cluster may have kept running after
    /// this state was saved.
    ///
    /// All foragers are lost, schedules and open graphs are paused, and unfinished irrevocable instances need a
    /// decision. The result is deterministic, is at feature level 3 or higher, and awaits an [`Activation`].
    /// O(instances).
    ///
    /// The previous cluster is assumed to have granted leases of up to `lease` after this state was saved.
    #[must_use]
    #[doc(hidden)]
    pub fn into_restored_assuming(mut self, plan: RestorePlan, lease: Span) -> Self {
        let last = self.core.applied;
        let unknown = self.unknown_attempt();
        let open = self.foragers().flat_map(|forager| forager.attempts().map(|(id, _)| id.fence));
        let predecessor = Predecessor {
            first_lost: unknown.fence,
            oldest_open: open.min().unwrap_or(unknown.fence),
            written_at: self.core.wall,
            lease: lease.max(self.longest_lease()),
            replaced_at: self.core.elapsed,
        };
        let restore = Restore {
            seed: plan.seed,
            family: self.core.cluster_uid.map(|uid| uid.bits[0]).or(self.core.restore.map(|it| it.family)).unwrap_or(0),
            floor: self.token_floor().max(plan.fence_above).min(RestorePlan::MAX_FENCE_ABOVE),
            activated: None,
            predecessor: Some(predecessor),
        };
        let first_fence = Fence(self.restore_base().unwrap_or(0));
        let mut drafts = Drafts::default();
        let mut step = Step::new(&mut self, &mut drafts);
        step.raise_feature_level(Rule::RestoredGraphs.since());
        step.begin_phase();
        step.lose_all_foragers();
        drop(step.finish());

        let mut core = self.core;
        for graph in core.graphs.values_mut().filter(|graph| !matches!(graph.phase, GraphPhase::Stopped(_))) {
            let graph = Arc::make_mut(graph);
            let was_running = graph.phase == GraphPhase::Running;
            let pause = if was_running { None } else { graph.restore_pause().or(Some(RestorePause::ByOperator)) };
            graph.continuation_mut().pause = pause.or(Some(RestorePause::ByRestore));
            graph.phase = GraphPhase::Paused;
            require_decisions(graph, (0..).map(NodeNo).take(graph.shape.node_count()), &unknown);
        }
        core.schedules.pause_all();
        core.outbox = Arc::default(); // the previous cluster has probably sent these
        core.uploads.clear();
        core.reservations.clear();
        core.files.archive.restore(core.cluster_uid);
        core.files.restore(first_fence);
        core.removed_members.clear();
        core.generation = core.generation.saturating_add(1);
        core.cluster_uid = None;
        core.restore = Some(restore);
        core.applied =
            Position { index: LogIndex(last.index.0.saturating_add(INDEX_GAP)), term: last.term.saturating_add(1) };
        Self::from_core(core)
    }

    /// The longest lease that may be outstanding: the configured length, or the remainder of a lease from earlier
    /// settings or an earlier cluster.
    fn longest_lease(&self) -> Span {
        let own = self.settings().map_or_default(|settings| settings.policy.lease_ttl);
        let inherited = match self.core.restore {
            Some(Restore { activated: Some(activated), .. }) => activated.leases_end.since(self.core.elapsed),
            Some(Restore { predecessor: Some(predecessor), .. }) => predecessor.lease,
            Some(_) | None => Span(0),
        };
        own.max(inherited).max(self.core.lease_horizon.since(self.core.elapsed))
    }

    /// An upper bound on the epochs and fences in this state. For a cluster that was never restored, this is the first
    /// number of the next `generation`.
    fn token_floor(&self) -> u64 {
        let Position { index, term } = self.core.applied;
        match self.core.restore {
            None => (u64::from(self.core.generation) + 1).saturating_mul(1 << GENERATION_SHIFT),
            Some(Restore { activated: None, floor, .. }) => floor,
            Some(_) => self.fence(LogIndex(index.0 + 1)).0.max(self.epoch(term).0),
        }
    }

    /// A placeholder attempt that stands for whatever the previous cluster ran after the backup.
    fn unknown_attempt(&self) -> ClosedAttempt {
        let Position { index, term } = self.core.applied;
        ClosedAttempt {
            fence: self.fence(LogIndex(index.0.saturating_add(1))),
            forager: Activation::UNKNOWN_FORAGER,
            epoch: self.epoch(term),
            times: AttemptTimes { assigned_at: self.core.wall, started_at: None },
            closed_at: self.core.wall,
            ending: Ending::Lost,
            message: None,
            decided: None,
        }
    }

    /// The placeholder for a new child. A retry can replace the child with one for another item, so each run has its own
    /// fence, and a late decision about the earlier child is refused.
    fn unknown_child_attempt(&self, graph: GraphNo) -> Option<ClosedAttempt> {
        let of_run = self.predecessor()?.first_lost.0.saturating_add(self.graph(graph)?.run.into());
        let fence = Fence(of_run.min(self.restore_base()?).saturating_sub(1));
        Some(ClosedAttempt { fence, ..self.unknown_attempt() })
    }
}

/// Moves unfinished irrevocable instances to `needs_decision`. The caller must rebuild the indexes.
fn require_decisions(graph: &mut GraphRecord, nodes: impl Iterator<Item = NodeNo>, unknown: &ClosedAttempt) {
    let shape = Arc::clone(&graph.shape);
    let [of_one, of_items] = [Failure::Restored, Failure::RestoredWithoutList].map(Failure::text);
    for node in nodes.filter(|node| shape.is_irrevocable(*node)) {
        let (all, why) = (graph.all_of(node), if graph.lacks_list(node) { &of_items } else { &of_one });
        for run in graph.equal_ranges(&all).collect::<Vec<_>>() {
            let Some(before) = graph.instance(node, run.start).map(|first| first.state) else { continue };
            if before.is_final() {
                continue;
            }
            graph.change_equal(&run, |instance| {
                let is_recorded = instance.may_still_run();
                (instance.state, instance.stage) = (InstanceState::NeedsDecision, Stage::None);
                let history = instance.history_mut();
                history.held_until = None;
                history.text = Some(Arc::clone(why));
                if !is_recorded {
                    history.remember(unknown.clone());
                }
            });
            graph.counts.shift(before, InstanceState::NeedsDecision, run.len);
        }
    }
}

impl Step<'_> {
    /// In a restored graph, asks for a decision on each irrevocable instance of a new child. The previous cluster may
    /// have started the same child after the backup.
    pub(super) fn require_child_decisions(&mut self, graph: GraphNo, child: u32) {
        let Some(shape) = self.shape(graph).filter(|_| self.is_restored(graph)) else { return };
        let (Some(child), Some(unknown)) = (shape.child(child), self.state.unknown_child_attempt(graph)) else {
            return;
        };
        let fence = self.fence();
        for node in child.nodes().filter(|node| shape.is_irrevocable(*node)) {
            let Some(record) = self.graph_mut(graph) else { return };
            require_decisions(record, std::iter::once(node), &unknown);
            record.continuation_mut().listed_at.insert(node, fence);
            let all = record.all_of(node);
            self.state.index.waits.add(Wait::Decision, &all);
            self.recount_unproven(&all);
        }
    }

    /// Marks all foragers as lost and closes their attempts. These losses do not count towards the poison limit,
    /// because the instances did not cause them.
    fn lose_all_foragers(&mut self) {
        let foragers: Vec<_> = self.state.foragers().filter(|one| !one.is_gone()).map(|one| one.no).collect();
        for &forager in &foragers {
            self.change_forager(forager, |record| (record.lost, record.suspect, record.absence) = (true, false, None));
            self.schedule_removal(forager);
        }
        for forager in foragers {
            let open: Vec<AttemptId> =
                self.forager(forager).into_iter().flat_map(|record| record.attempts().map(|(id, _)| *id)).collect();
            for id in open {
                self.close(&id.into(), forager, |_| (Ending::Lost, None));
                self.handle_unknown_outcome(id, Ending::Lost, u32::MAX);
            }
        }
    }

    /// Restarts the counters for epochs, fences and graph numbers at the current time in microseconds. Each counter
    /// grows by less than one per microsecond, so the new numbers exceed those of every earlier cluster, even one that
    /// was started after the backup.
    pub(super) fn activate(&mut self, activation: &Activation) -> Reply {
        let core = &mut self.state.core;
        let Some(restore) = core.restore.as_mut().filter(|restore| restore.activated.is_none()) else {
            return Reply::Done;
        };
        let base = activation.now.0.saturating_mul(1_000).max(restore.floor).min(RestorePlan::MAX_FENCE_ABOVE) + 1;
        let stored_wait = core.settings.map_or_default(|settings| settings.policy.lease().patience());
        let leases_end = core.elapsed.plus(stored_wait.max(activation.lease_wait)).max(core.lease_horizon);
        restore.activated = Some(Activated { base, index: core.applied.index, leases_end });
        if let Some(predecessor) = &mut restore.predecessor {
            predecessor.replaced_at = core.elapsed;
        }
        core.cluster_uid = Some(ClusterUid { bits: [restore.family, activation.random], from_bootstrap: false });
        core.next_graph = core.next_graph.max(GraphNo(base));
        self.wait_for_previous_lease(Span(0));
        Reply::Done
    }

    pub(super) fn wait_for_previous_lease(&mut self, ttl: Span) -> Reply {
        let drift_percent = self.state.settings().map_or(Policy::default().drift_percent, |it| it.policy.drift_percent);
        if let Some(Restore { activated: Some(activated), predecessor: Some(predecessor), .. }) =
            &mut self.state.core.restore
        {
            predecessor.lease = predecessor.lease.max(ttl);
            let wait = LeaseTerms { ttl: predecessor.lease, drift_percent }.patience();
            activated.leases_end = activated.leases_end.max(predecessor.replaced_at.plus(wait));
        }
        Reply::Done
    }
}
