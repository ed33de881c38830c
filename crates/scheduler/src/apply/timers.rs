//! Fires due timers: deadlines, backoffs, timeouts, quarantines and cleanup.

use antfarm_model::GraphNo;

use super::Step;
use super::work::cost;
use crate::index::Timer;
use crate::state::{CancelReason, GraphPhase, InstanceId, InstanceState};

impl Step<'_> {
    /// Fires the due timers. Deadlines, `not_before` times and retry backoffs can be arbitrarily many, so they are
    /// deferred once the work budget is spent.
    ///
    /// Replicas can hold different stale timers, so only a timer that has an effect may count against the budget.
    pub(super) fn fire_timers(&mut self) {
        let (wall, elapsed) = (self.wall(), self.elapsed());
        loop {
            let within_budget = self.can_afford(1);
            let Some(timer) = self.state.index.timers.take_due(wall, elapsed, within_budget) else { return };
            self.fire(timer);
        }
    }

    fn fire(&mut self, timer: Timer) {
        let now = self.elapsed();
        match timer {
            Timer::Deadline(graph) | Timer::NotBefore(graph) => self.fire_schedule(graph),
            Timer::Backoff(id) if self.is_active(id.graph) => self.end_backoff(id),
            Timer::Backoff(_) => {}
            Timer::Child(graph, child) => self.wake_child(graph, child),
            Timer::Timeout(id) => {
                if let Some(forager) = self.state.holder(&id) {
                    self.cancel_attempt(id, forager, CancelReason::Timeout);
                }
            }
            Timer::Quarantine(forager) => {
                self.change_forager(forager, |record| record.standing.release(now));
            }
            Timer::WorkQuarantine(forager, work) => {
                self.change_forager(forager, |record| record.standing.release_work(work, now));
            }
            Timer::Forget(forager) => self.forget_forager(forager),
            Timer::Upload(upload) => {
                if self.state.core.uploads.get(&upload).is_some_and(|kept| kept.dropped_at <= now) {
                    self.state.core.uploads.remove(&upload);
                }
            }
            Timer::Dataset(digest) => self.drop_dataset_if_unused(*digest),
            Timer::Bundle(digest) => self.drop_bundle_if_unused(*digest),
            Timer::Tombstone(name) => {
                if self.state.core.tombstones.get(&name).is_some_and(|tombstone| tombstone.until <= now) {
                    self.state.core.tombstones.remove(&name);
                }
            }
        }
    }

    fn end_backoff(&mut self, id: InstanceId) {
        let now = self.elapsed();
        let due = self.instance(id).is_some_and(|instance| {
            instance.state == InstanceState::Waiting && instance.held_until.is_some_and(|until| until <= now)
        });
        if due {
            self.charge(cost::MOVE);
            self.set(id, InstanceState::Ready, None);
        }
    }

    pub(super) fn is_active(&self, graph: GraphNo) -> bool {
        self.state.graph(graph).is_some_and(|graph| !matches!(graph.phase, GraphPhase::Stopped(_)))
    }
}
