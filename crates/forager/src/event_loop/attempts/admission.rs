//! Decides whether the forager takes an attempt that the leader has assigned.

use std::time::Duration;

use antfarm_model::{EffectClass, Resource, Resources};
use antfarm_protocol::session::{Acceptance, Assignment, AttemptEnd, Ending, Failure};
use antfarm_protocol::{FailureKind, RejectReason};
use antfarm_storage::StorageError;

use super::Attempts;
use super::allocations::GpuWorker;
use super::prefetch::Prefetcher;
use crate::attempt::failure;
use crate::event_loop::cluster::Cluster;
use crate::event_loop::table::AttemptState;
use crate::executor::Tool;

impl Attempts {
    /// A repeated assignment never starts the attempt twice.
    pub(in crate::event_loop) fn assign(
        &mut self,
        assign: Assignment,
        draining: bool,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        let attempt = assign.attempt;
        let has_capacity = self.table.has_capacity();
        match self.table.state_of(&attempt) {
            AttemptState::Running(running) => {
                // Only an accepted attempt can time out, so a start that hangs must not wait forever.
                let timeout = Duration::from_millis(assign.task.timeout_ms);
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
    fn admit(&mut self, assign: Assignment, draining: bool, cluster: &mut Cluster) -> Result<(), StorageError> {
        if let Some(ending) = self.refuse(&assign, draining) {
            return self.close_unstarted(assign.attempt, ending, cluster);
        }
        if !self.needs_lease(&assign) && self.reserve_for_next()? {
            if let Some(outcome) = self.instant_outcome(&assign) {
                self.count_call(&assign);
                self.record_run_time(&assign, Duration::ZERO, outcome.is_success());
                return self.close(AttemptEnd::new(assign.attempt, outcome), assign.task.effects, cluster);
            }
            if self.has_slot(assign.task.class) {
                return self.take_slot(assign);
            }
        }
        let is_prefetched = self.prefetcher.is_some()
            && self.table.taken(assign.task.class).0 >= self.config.slots
            && assign.task.options.accept == Acceptance::Early;
        self.table.enqueue_as(assign, self.now, is_prefetched);
        Ok(())
    }

    /// The end of a new attempt that the forager cannot run. Any other attempt gets its resources.
    fn refuse(&mut self, assign: &Assignment, draining: bool) -> Option<Ending> {
        if let Some(reason) = self.reject_reason(assign, draining) {
            return Some(Ending::Rejected(reason));
        }
        // The leader assigned such an attempt to an earlier process, which had other secrets.
        if !self.tools.has_secrets(&assign.task) {
            return Some(Ending::Returned);
        }
        if assign.task.options.resources.clone().is_some_and(|request| !self.allocate(assign, request)) {
            return Some(Ending::Rejected(RejectReason::NoSlot));
        }
        self.unusable_option(assign).map(Ending::Failed)
    }

    /// The failure may be retried if another forager could run the attempt.
    fn unusable_option(&self, Assignment { task, .. }: &Assignment) -> Option<Failure> {
        let (tool, forager) = (&task.tool, &self.config.name);
        let fail = |permanent, message| Some(Failure { permanent, ..failure(FailureKind::NotStarted, message) });
        if let Some(field) = task.options.unknown.keys().next() {
            return fail(false, format!("the forager {forager} does not know the option `{field:.100}`; upgrade it"));
        }
        task.options.files.as_ref().filter(|files| files.needs_directory() && self.tools.files_of(task).is_none())?;
        match self.tools.find(tool)? {
            Tool::Program(_) => fail(
                false,
                format!(
                    "the node has inputs or outputs, but the tool {tool} may not receive files on the forager \
                     {forager}: set `allow_files = true` under [tools.{tool}] in its configuration"
                ),
            ),
            Tool::BuiltIn(_) => fail(
                true,
                format!(
                    "the built-in tool {tool} cannot have inputs or outputs: use `run`, or a declared tool with \
                     `allow_files = true`"
                ),
            ),
        }
    }

    /// Returns false if too little is free.
    fn allocate(&mut self, assign: &Assignment, request: Resources) -> bool {
        let name = (request.amount(&Resource::Gpus) > 0).then(|| self.tools.worker_name(&assign.task)).flatten();
        let bundle = assign.task.options.files.as_ref().and_then(|files| files.bundle);
        let is_guarded = assign.task.effects == EffectClass::Guarded;
        let worker = name.map(|name| GpuWorker {
            name,
            bundle,
            only_for: assign.task.options.launch.fresh_workers.then_some(assign.attempt.graph),
            is_guarded,
            secrets: assign.task.options.launch.secrets.clone(),
            request: request.clone(),
        });
        self.allocations.allocate(assign.attempt, request, worker.as_ref())
    }

    fn reject_reason(&self, assign: &Assignment, draining: bool) -> Option<RejectReason> {
        let (taken, taken_of_class) = self.table.taken(assign.task.class);
        // Irrevocable attempts are never prefetched.
        let prefetch = self.prefetcher.as_ref().map_or(self.config.prefetch, Prefetcher::accepted_depth);
        let beyond = if assign.task.effects == EffectClass::Irrevocable { 0 } else { prefetch };
        let class_limit = self.config.class_slots.get(&assign.task.class);
        let class_is_full = class_limit.is_some_and(|limit| taken_of_class >= limit.saturating_add(beyond));
        if draining {
            Some(RejectReason::Draining)
        } else if self.tools.find(&assign.task.tool).is_none() {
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
