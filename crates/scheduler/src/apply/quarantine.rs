//! Starts and ends a forager's backoffs and quarantines in response to its reports.

use antfarm_model::{ForagerNo, ToolNo};

use super::Step;
use crate::command::AttemptOutcome;
use crate::index::Timer;
use crate::state::{Attempt, Attempts, FailureKind, ForagerState, InstanceId, RejectReason};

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

    /// Records the reported end of an attempt. Repeated quick failures may quarantine the tool on this forager.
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
        let suspicious = self.change_forager(forager, |record| {
            if outcome.result().is_some() {
                record.standing.note_success();
            } else {
                record.standing.note_end();
            }
            may_be_local && record.tools.contains(&tool) && record.standing.note_failure(tool, instance, open_for)
        });
        if outcome.result().is_some() {
            self.clear_tool_quarantine(forager, tool);
        }
        if suspicious == Some(true) && self.works_elsewhere(tool, forager) {
            self.quarantine_tool(forager, tool);
        }
    }

    /// Whether another ready forager has the tool and no recent quick failure with it. O(foragers).
    fn works_elsewhere(&self, tool: ToolNo, forager: ForagerNo) -> bool {
        self.state.foragers().any(|other| {
            other.no != forager
                && other.state() == ForagerState::Ready
                && other.tools.contains(&tool)
                && other.standing.has_no_failures_with(tool)
        })
    }

    fn quarantine_tool(&mut self, forager: ForagerNo, tool: ToolNo) {
        let now = self.elapsed();
        let until = self.change_forager(forager, |record| record.standing.quarantine_tool(tool, now));
        if let Some(Some(until)) = until {
            self.state.index.timers.at_elapsed(until, Timer::ToolQuarantine(forager, tool));
        }
    }

    /// Clears a forager's backoffs, quarantines and failure counts, and their timers.
    pub(super) fn clear_quarantines(&mut self, forager: ForagerNo) {
        let Some(record) = self.state.forager(forager) else { return };
        let tools: Vec<ToolNo> = record.standing.tools().map(|(tool, _)| tool).collect();
        for tool in tools {
            self.clear_tool_quarantine(forager, tool);
        }
        let before = self.change_forager(forager, |record| std::mem::take(&mut record.standing));
        if let Some(until) = before.and_then(|before| before.quarantined_until) {
            self.state.index.timers.cancel_elapsed(until, Timer::Quarantine(forager));
        }
    }

    /// Clears a tool's failure count and quarantine on a forager.
    pub(super) fn clear_tool_quarantine(&mut self, forager: ForagerNo, tool: ToolNo) {
        if self.state.forager(forager).is_none_or(|record| record.standing.has_no_failures_with(tool)) {
            return;
        }
        let before = self.change_forager(forager, |record| record.standing.forget_tool(tool));
        if let Some(Some(until)) = before {
            self.state.index.timers.cancel_elapsed(until, Timer::ToolQuarantine(forager, tool));
        }
    }
}
