//! Handles `task.assign`. A repeated assignment never starts the attempt twice.

use std::sync::Arc;

use antfarm_model::{CostClass, EffectClass};
use antfarm_protocol::{Assign, AttemptRef, Outcome, RejectReason, Work};
use antfarm_storage::StorageError;

use crate::event_loop::EventLoop;
use crate::event_loop::prefetch::Prefetcher;
use crate::event_loop::table::AttemptState;
use crate::executor::{Job, Tool};
use crate::journal::Record;
use crate::report::Report;

impl EventLoop {
    pub(super) fn assign(&mut self, assign: Assign) -> Result<(), StorageError> {
        let attempt = assign.attempt;
        match self.parts.table.state_of(&attempt) {
            AttemptState::Running(_) => {
                self.accepted.push(attempt);
                return Ok(());
            }
            AttemptState::Ended(report) => {
                self.parts.sessions.report_to_leader(report);
                return Ok(());
            }
            AttemptState::Confirmed => return Ok(()),
            AttemptState::Unstarted => {
                self.parts.table.enqueue(assign, self.now);
                return self.fill_slots();
            }
            AttemptState::New => {}
        }
        if !self.parts.table.has_capacity() {
            tracing::warn!(%attempt, "assignment deferred: too many unacknowledged results; the leader will resend it");
            return Ok(());
        }
        if let Some(reason) = self.objection(&assign) {
            return self.close(Report::rejected(attempt, reason), EffectClass::Pure);
        }
        if self.needs_lease(&assign) {
            self.parts.table.enqueue(assign, self.now);
            return Ok(());
        }
        match self.outcome_at_once(&assign) {
            Some(outcome) => {
                self.note_call(&attempt);
                self.note_run(&assign, self.now);
                self.close(Report::result(attempt, outcome), assign.work.effects)
            }
            None if self.has_slot(assign.work.class) => self.begin(assign),
            None => {
                self.parts.table.enqueue(assign, self.now);
                Ok(())
            }
        }
    }

    /// Starts queued attempts that were waiting for a lease or a slot, if they were assigned in the current epoch to
    /// the current incarnation. Those of a lost incarnation were closed, and may have been reassigned.
    pub(super) fn begin_held(&mut self) -> Result<(), StorageError> {
        let today = (self.parts.epoch.seen(), self.parts.identity.incarnation());
        let is_ready = |assign: &&Assign| {
            let is_of_today = (assign.epoch, Some(assign.incarnation)) == today;
            is_of_today && self.has_slot(assign.work.class) && !self.needs_lease(assign)
        };
        // Without limits per class, the first ones fill the free slots.
        let free = (self.parts.config.slots as usize).saturating_sub(self.parts.table.running_count());
        let most = if self.parts.config.class_slots.is_empty() { free } else { usize::MAX };
        let ready = self.parts.table.unstarted().map(|(assign, _)| assign).filter(is_ready).take(most);
        let ready: Vec<_> = ready.map(|assign| (assign.attempt, assign.work.class)).collect();
        for (attempt, class) in ready {
            if self.has_slot(class)
                && let Some(assign) = self.parts.table.dequeue(&attempt)
            {
                self.begin(assign)?;
            }
        }
        Ok(())
    }

    /// Starts queued attempts in the slots that have become free.
    pub(super) fn fill_slots(&mut self) -> Result<(), StorageError> {
        let table = &self.parts.table;
        let has_free = table.running_count() < self.parts.config.slots as usize;
        if has_free && table.unstarted_count() > 0 { self.begin_held() } else { Ok(()) }
    }

    pub(super) fn has_slot(&self, class: CostClass) -> bool {
        let (running, of_class) = self.parts.table.slots_taken(class);
        let limit = self.parts.config.class_slots.get(&class);
        running < self.parts.config.slots && limit.is_none_or(|limit| of_class < *limit)
    }

    /// Launches the attempts whose start has been journaled. If the lease expired during the write, the attempt is
    /// queued again, and a new hello corrects the leader, to which this iteration may have reported it as running.
    pub(super) fn launch(&mut self) {
        let mut held_back = false;
        for attempt in std::mem::take(&mut self.starts) {
            let Some(running) = self.parts.table.running_mut(&attempt) else { continue };
            let Some((assign, mark)) = running.assign.clone().map(|assign| (assign, running.mark)) else { continue };
            if self.needs_lease(&assign) {
                self.parts.table.remove_running(&attempt);
                self.parts.table.enqueue(Arc::unwrap_or_clone(assign), self.now);
                self.accepted.retain(|accepted| *accepted != attempt);
                held_back = true;
                continue;
            }
            let tool =
                self.parts.tools.find(&assign.work.tool).expect("it was found when the attempt was taken").clone();
            let may_overlap = assign.work.effects.may_overlap();
            tracing::debug!(%attempt, epoch = assign.epoch.0, may_overlap, "attempt started");
            self.note_call(&attempt);
            let parts = &mut self.parts;
            let grace = parts.graces.get(&attempt).copied().unwrap_or_default();
            let key = self.keys.take(&attempt);
            let run = parts.runner.start(tool, Job { assign, mark, grace, key });
            parts.table.launched(&attempt, run);
            self.accepted.push(attempt);
        }
        if held_back && let Some(leader) = self.parts.sessions.leader() {
            self.greet(leader);
        }
    }

    /// Counts and traces a tool call.
    fn note_call(&mut self, attempt: &AttemptRef) {
        let AttemptRef { graph, node, index, .. } = *attempt;
        tracing::trace!(target: "antfarm_timing", "called {graph} {node} {index}");
        self.calls.note(graph, node, index);
    }

    fn objection(&self, assign: &Assign) -> Option<RejectReason> {
        let config = &self.parts.config;
        let (taken, taken_of_class) = self.parts.table.taken(assign.work.class);
        // Irrevocable attempts are never prefetched.
        let prefetch = self.prefetcher.as_ref().map_or(config.prefetch, Prefetcher::accepted_depth);
        let beyond = if assign.work.effects == EffectClass::Irrevocable { 0 } else { prefetch };
        let class_is_full = config
            .class_slots
            .get(&assign.work.class)
            .is_some_and(|limit| taken_of_class >= limit.saturating_add(beyond));
        if self.phase.is_draining() {
            Some(RejectReason::Draining)
        } else if self.parts.tools.find(&assign.work.tool).is_none() {
            Some(RejectReason::UnknownTool)
        } else if assign.deadline_ms == Some(0) {
            Some(RejectReason::DeadlinePassed)
        } else if taken >= config.slots + beyond || class_is_full {
            Some(RejectReason::NoSlot)
        } else {
            None
        }
    }

    /// Whether the attempt must wait for a lease, as attempts that may not overlap do. Without a lease the forager may
    /// have been declared lost, and a delayed assignment may already have been resolved or reassigned.
    fn needs_lease(&self, assign: &Assign) -> bool {
        !assign.work.effects.may_overlap() && !self.lease.holds(self.parts.runner.context().env.boot_time())
    }

    /// Returns the outcome of a pure built-in tool that finishes instantly. It needs no start record and no task.
    fn outcome_at_once(&self, assign: &Assign) -> Option<Outcome> {
        match self.parts.tools.find(&assign.work.tool) {
            Some(Tool::BuiltIn(tool)) if assign.work.effects == EffectClass::Pure => {
                tool.instant_outcome(&assign.work.args, self.parts.runner.context().result_bytes.bytes())
            }
            Some(Tool::BuiltIn(_) | Tool::Program(_)) | None => None,
        }
    }

    /// Journals the start before the launch. The record is synced for guarded and irrevocable attempts, which must not
    /// run twice unnoticed even after a power cut.
    fn begin(&mut self, assign: Assign) -> Result<(), StorageError> {
        let attempt = assign.attempt;
        let Work { class, effects, .. } = *assign.work;
        let mark = self.parts.runner.context().env.random();
        self.parts.history.started(&assign, self.parts.runner.context().env.wall_ms());
        self.parts.table.add_running(assign, mark, self.now);
        self.starts.push(attempt);
        let record = Record::Started { attempt, mark, class, effects };
        match effects {
            EffectClass::Guarded | EffectClass::Irrevocable => self.parts.journal.append_synced(&record),
            EffectClass::Pure | EffectClass::Idempotent => self.parts.journal.append(&record),
        }
    }
}
