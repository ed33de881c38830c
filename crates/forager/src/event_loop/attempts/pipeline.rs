//! Passes very short attempts to the keeper ahead of a free slot.
//!
//! Otherwise a slot would idle after each attempt until the forager has journaled its end and the next start. Such an
//! attempt counts as running everywhere but in the keeper, so leases, cancellations and recovery need no special case.

use std::time::Duration;

use antfarm_model::{EffectClass, ProtocolLevel};
use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::{Acceptance, Assignment, Ending};
use antfarm_storage::StorageError;

use super::Attempts;
use crate::event_loop::cluster::Cluster;
use crate::event_loop::table::{AttemptState, Running};

/// The wait counts towards an attempt's timeout and deadline, which must therefore be this many times as long.
const TIME_LIMIT_FACTOR: u32 = 100;

impl Attempts {
    /// Starts the oldest queued attempts beyond the slots. Call `fill_slots` first.
    pub(in crate::event_loop) fn fill_pipeline(&mut self, cluster: &mut Cluster) -> Result<(), StorageError> {
        let Some(prefetcher) = self.prefetcher.as_ref().filter(|it| it.pipeline_depth() > 0) else { return Ok(()) };
        let (most, longest_wait) = (self.config.slots + prefetcher.pipeline_depth(), prefetcher.longest_wait());
        // An older leader does not mark the attempts that need a slot. An older keeper, which has no queue, also
        // lowers the level.
        if cluster.sessions().leader_level() < Some(ProtocolLevel::V3) || !self.keeper_knows_free_slots() {
            return Ok(());
        }
        for _ in self.table.slots_in_use()..most as usize {
            let Some((assign, since)) = self.table.unstarted().next() else { break };
            if !self.may_start(assign, cluster) || !self.may_wait_in_keeper(assign, longest_wait) {
                break;
            }
            let attempt = assign.attempt;
            if !self.reserve_for_next()? {
                break;
            }
            let Some(assign) = self.table.dequeue(&attempt) else { break };
            tracing::debug!(%attempt, "attempt pipelined");
            self.take_slot(assign)?;
            if let AttemptState::Running(running) = self.table.state_of(&attempt) {
                running.slot_wait = Some((since + longest_wait).saturating_sub(self.now));
            }
        }
        Ok(())
    }

    /// The keeper sees neither built-in tools nor transfers.
    fn keeper_knows_free_slots(&self) -> bool {
        let is_in_keeper = |running: &Running| {
            running.is_program() || running.assign.as_ref().is_some_and(|it| self.tools.is_program(&it.task))
        };
        !self.table.may_have_transfers()
            && self.table.running().all(|(_, running)| running.outputs.is_none() && is_in_keeper(running))
    }

    /// Only a first attempt waits there, so that this costs an instance at most one loss towards the poison limit.
    fn may_wait_in_keeper(&self, assign: &Assignment, longest_wait: Duration) -> bool {
        let Assignment { attempt, task, .. } = assign;
        let time_limit = Duration::from_millis(task.timeout_ms.min(assign.deadline_ms.unwrap_or(u64::MAX)));
        assign.attempt_number == 1
            && task.effects != EffectClass::Irrevocable
            && time_limit >= TIME_LIMIT_FACTOR * longest_wait
            && self.tools.is_program(task)
            && !self.config.class_slots.contains_key(&task.class)
            && task.options.accept == Acceptance::Early
            && self.allocations.find(attempt).is_none()
            && self
                .tools
                .files_of(task)
                .is_none_or(|files| self.tools.is_persistent(task) && self.files.are_ready_for_worker(files))
    }

    /// Returns an attempt that got no slot to the leader.
    pub(super) fn return_from_keeper(
        &mut self,
        attempt: AttemptRef,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        if !self.table.find(&attempt).is_some_and(Running::is_stopping) {
            self.prefetcher.iter_mut().for_each(|prefetcher| prefetcher.pause(self.now));
        }
        // An attempt without its assignment was counted by an earlier forager process.
        if self.table.find(&attempt).is_some_and(|running| running.assign.is_some()) {
            self.calls.take_back(attempt.graph, attempt.node, attempt.index);
        }
        self.close_unstarted(attempt, Ending::Returned, cluster)
    }
}
