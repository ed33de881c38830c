//! Starts and ends a forager's backoffs and quarantines in response to its reports.

use antfarm_model::{ForagerNo, ToolNo};

use super::Step;
use crate::command::AttemptOutcome;
use crate::index::Timer;
use crate::levels::Rule;
use crate::state::{
    Attempt, Attempts, FailureKind, Forager, ForagerState, InstanceId, RejectReason, ToolQuarantine, Work,
};

impl Step<'_> {
    /// Records that a forager rejected attempts of one assignment, which may quarantine the forager.
    pub(super) fn record_rejection(
        &mut self,
        forager: ForagerNo,
        attempts: &Attempts,
        reason: RejectReason,
        tool: ToolNo,
    ) {
        let now = self.elapsed();
        let node = (attempts.instances.graph, attempts.instances.node);
        if let (RejectReason::UnknownTool, Some(record)) = (reason, self.state.forager(forager)) {
            let left = record.tools.iter().copied().filter(|other| *other != tool).collect();
            self.set_tools(forager, left);
        }
        let until =
            self.change_forager(forager, |record| record.standing.note_reject(node, attempts.fence, reason, now));
        if let Some(Some(until)) = until {
            self.state.index.timers.at_elapsed(until, Timer::Quarantine(forager));
        }
    }

    /// Records the reported end of an attempt. Repeated quick failures may keep the work off this forager.
    pub(super) fn record_end(
        &mut self,
        instance: InstanceId,
        forager: ForagerNo,
        outcome: &AttemptOutcome,
        attempt: &Attempt,
    ) {
        let Some(tool) = self.state.graph(instance.graph).map(|graph| graph.shape.tool(instance.node).tool) else {
            return;
        };
        let open_for = self.elapsed().since(attempt.started_at.unwrap_or(attempt.assigned_at));
        // A permanent failure does not count against the forager, because it would happen on any forager.
        let may_be_local = !self.is_permanent(outcome)
            && matches!(outcome.failure(), Some((FailureKind::Exit | FailureKind::NotStarted, _)));
        let is_quick_failure = self.change_forager(forager, |record| {
            if outcome.result().is_some() {
                record.standing.note_success();
            } else {
                record.standing.note_end();
            }
            may_be_local && record.tools.contains(&tool) && open_for <= ToolQuarantine::QUICK
        });
        if outcome.result().is_some() {
            self.record_success(instance, forager, tool);
        } else if is_quick_failure == Some(true) {
            if self.state.follows(Rule::WorkQuarantines) {
                self.record_failure(instance, forager, tool);
            } else {
                self.record_failure_without_trial(instance, forager, tool);
            }
        }
    }

    /// Ends the trials that wait for this work, and clears its failures on the forager. O(restricted foragers).
    fn record_success(&mut self, instance: InstanceId, forager: ForagerNo, tool: ToolNo) {
        let has_commands = self.state.forager(forager).is_some_and(|record| !record.standing.commands.is_empty());
        if !has_commands && self.state.index.restricted.is_empty() {
            return self.clear_failures(forager, Work::Tool(tool));
        }
        let command = self.command_of(instance);
        let suspects: Vec<ForagerNo> =
            self.state.index.restricted.iter().copied().filter(|no| *no != forager).collect();
        for work in [Work::Tool(tool)].into_iter().chain(command) {
            let fails_here_too =
                self.state.forager(forager).is_some_and(|it| it.standing.has_failed_lately(work, self.elapsed()));
            for &suspect in &suspects {
                let Some(standing) = self.state.forager(suspect).map(|record| &record.standing) else { continue };
                let Some(trial) = standing.failures(work).filter(|it| it.trial_for(instance.graph).is_some()) else {
                    continue;
                };
                // Commands that never repeat cannot be compared, so from the second trial on any command counts.
                let is_comparable = trial.quarantines > 1 || command.is_none_or(|it| standing.failures(it).is_some());
                if fails_here_too {
                    self.clear_failures(suspect, work);
                } else if is_comparable {
                    self.change_forager(suspect, |record| record.standing.quarantine(work));
                }
            }
            self.clear_failures(forager, work);
        }
    }

    /// Counts a quick failure, and starts a trial if there are enough and another forager could run the instance.
    fn record_failure(&mut self, instance: InstanceId, forager: ForagerNo, tool: ToolNo) {
        let (now, command) = (self.elapsed(), self.command_of(instance));
        // Each command counts only once against the shell tool, so that one typo cannot affect all of them.
        let is_known = command.and_then(|command| self.state.forager(forager)?.standing.failures(command)).is_some();
        for work in (!is_known).then_some(Work::Tool(tool)).into_iter().chain(command) {
            let is_due = self.change_forager(forager, |record| {
                record.standing.note_origin(work, instance, now);
                record.standing.note_failure(work, instance)
            });
            if is_due == Some(true) && self.state.can_try_elsewhere(instance, work, now) {
                self.start_trial(forager, work);
                self.state.index.restricted.insert(forager); // a later command of this entry may end the trial
            }
        }
    }

    /// Below feature level 4, any other ready forager with the tool and no quick failure justifies a quarantine.
    fn record_failure_without_trial(&mut self, instance: InstanceId, forager: ForagerNo, tool: ToolNo) {
        let work = Work::Tool(tool);
        let may_succeed = |other: &Forager| {
            other.no != forager
                && other.state() == ForagerState::Ready
                && other.tools.contains(&tool)
                && other.standing.failures(work).is_none()
        };
        if self.change_forager(forager, |record| record.standing.note_failure(work, instance)) == Some(true)
            && self.state.foragers().any(may_succeed)
        {
            self.start_trial(forager, work);
            self.change_forager(forager, |record| record.standing.quarantine(work));
        }
    }

    fn command_of(&self, instance: InstanceId) -> Option<Work> {
        self.state.graph(instance.graph)?.shape.command(instance.node)
    }

    fn start_trial(&mut self, forager: ForagerNo, work: Work) {
        let now = self.elapsed();
        if let Some(Some(until)) = self.change_forager(forager, |record| record.standing.start_trial(work, now)) {
            self.state.index.timers.at_elapsed(until, Timer::WorkQuarantine(forager, work));
        }
    }

    /// Clears a forager's backoffs, quarantines and failure counts, and their timers.
    pub(super) fn clear_quarantines(&mut self, forager: ForagerNo) {
        let Some(record) = self.state.forager(forager) else { return };
        let failing: Vec<Work> = record.standing.failing().map(|(work, _)| work).collect();
        for work in failing {
            self.clear_failures(forager, work);
        }
        let before = self.change_forager(forager, |record| std::mem::take(&mut record.standing));
        if let Some(until) = before.and_then(|before| before.quarantined_until) {
            self.state.index.timers.cancel_elapsed(until, Timer::Quarantine(forager));
        }
    }

    /// Clears the failure count of some work on a forager, with its trial or quarantine.
    pub(super) fn clear_failures(&mut self, forager: ForagerNo, work: Work) {
        if self.state.forager(forager).is_none_or(|record| record.standing.failures(work).is_none()) {
            return;
        }
        if let Some(Some(until)) = self.change_forager(forager, |record| record.standing.forget(work)) {
            self.state.index.timers.cancel_elapsed(until, Timer::WorkQuarantine(forager, work));
        }
    }
}
