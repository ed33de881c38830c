//! Decides whether the forager takes an attempt that the leader has assigned.

use std::time::Duration;

use antfarm_model::{EffectClass, Resource, Resources};
use antfarm_protocol::{Assign, RejectReason, TaskResources};
use antfarm_storage::StorageError;

use super::Attempts;
use super::allocations::GpuWorker;
use super::prefetch::Prefetcher;
use crate::event_loop::cluster::Cluster;
use crate::event_loop::table::AttemptState;
use crate::report::Report;

impl Attempts {
    /// Handles `task.resources`, which precedes each assignment of the attempt, including a repeated one.
    pub(in crate::event_loop) fn add_request(&mut self, TaskResources { attempt, resources }: TaskResources) {
        if matches!(self.table.state_of(&attempt), AttemptState::New) {
            self.announced.entry(attempt, |it| self.table.is_open(it)).request = Some(Box::new(resources));
        }
    }

    /// Handles `task.assign`. A repeated assignment never starts the attempt twice.
    pub(in crate::event_loop) fn assign(
        &mut self,
        assign: Assign,
        draining: bool,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        let attempt = assign.attempt;
        let has_capacity = self.table.has_capacity();
        match self.table.state_of(&attempt) {
            AttemptState::Running(running) => {
                // Only an accepted attempt can time out, so a start that hangs must not wait forever.
                let timeout = Duration::from_millis(assign.work.timeout_ms);
                running.awaits_start &= self.now.saturating_sub(running.began) < timeout;
                self.accepted.extend((!running.awaits_start).then_some(attempt));
            }
            AttemptState::Ended(report) => cluster.sessions().report_to_leader(report),
            AttemptState::Confirmed => {}
            AttemptState::Unstarted => {
                self.table.enqueue(assign, self.now);
                self.fill_slots(cluster)?;
            }
            AttemptState::New if has_capacity => self.admit(assign, draining, cluster)?,
            AttemptState::New => {
                tracing::warn!(%attempt, "assignment deferred: too many unacknowledged results; the leader will resend it");
            }
        }
        Ok(())
    }

    /// Rejects, completes, starts or queues a new attempt.
    fn admit(&mut self, assign: Assign, draining: bool, cluster: &mut Cluster) -> Result<(), StorageError> {
        if let Some(reason) = self.reject_reason(&assign, draining) {
            return self.close(Report::rejected(assign.attempt, reason), EffectClass::Pure, cluster);
        }
        if let Some(request) = self.announced.take_request(&assign.attempt)
            && !self.allocate(&assign, request)
        {
            return self.close(Report::rejected(assign.attempt, RejectReason::NoSlot), EffectClass::Pure, cluster);
        }
        if let Some(outcome) = self.refuse_files(&assign) {
            return self.close(Report::result(assign.attempt, outcome), EffectClass::Pure, cluster);
        }
        if !self.needs_lease(&assign) && self.reserve_for_next()? {
            if let Some(outcome) = self.instant_outcome(&assign) {
                self.count_call(&assign);
                let report = Report::result(assign.attempt, outcome);
                self.record_run_time(&assign, Duration::ZERO, report.is_success());
                return self.close(report, assign.work.effects, cluster);
            }
            if self.has_slot(assign.work.class) {
                return self.take_slot(assign);
            }
        }
        let is_prefetched = self.prefetcher.is_some()
            && self.table.taken(assign.work.class).0 >= self.config.slots
            && !self.announced.needs_slot(&assign.attempt);
        self.table.enqueue_as(assign, self.now, is_prefetched);
        Ok(())
    }

    /// Returns false if too little is free.
    fn allocate(&mut self, assign: &Assign, request: Resources) -> bool {
        let name = (request.amount(&Resource::Gpus) > 0).then(|| self.tools.worker_name(&assign.work)).flatten();
        let bundle = self.announced.files(&assign.attempt).and_then(|files| files.bundle);
        let is_guarded = assign.work.effects == EffectClass::Guarded;
        let worker = name.map(|name| GpuWorker { name, bundle, is_guarded, request: request.clone() });
        self.allocations.allocate(assign.attempt, request, worker.as_ref())
    }

    fn reject_reason(&self, assign: &Assign, draining: bool) -> Option<RejectReason> {
        let (taken, taken_of_class) = self.table.taken(assign.work.class);
        // Irrevocable attempts are never prefetched.
        let prefetch = self.prefetcher.as_ref().map_or(self.config.prefetch, Prefetcher::accepted_depth);
        let beyond = if assign.work.effects == EffectClass::Irrevocable { 0 } else { prefetch };
        let class_limit = self.config.class_slots.get(&assign.work.class);
        let class_is_full = class_limit.is_some_and(|limit| taken_of_class >= limit.saturating_add(beyond));
        if draining {
            Some(RejectReason::Draining)
        } else if self.tools.find(&assign.work.tool).is_none() {
            Some(RejectReason::UnknownTool)
        } else if assign.deadline_ms == Some(0) {
            Some(RejectReason::DeadlinePassed)
        } else if taken >= self.config.slots + beyond || class_is_full {
            Some(RejectReason::NoSlot)
        } else {
            None
        }
    }
}
