//! Handles the end of an attempt: journals the outcome, then reports it.

use std::sync::Arc;

use antfarm_model::EffectClass;
use antfarm_protocol::{AttemptRef, Outcome};
use antfarm_storage::StorageError;

use crate::attempt::{End, Log, StopCause};
use crate::event_loop::EventLoop;
use crate::event_loop::table::Running;
use crate::logs::Stage;
use crate::report::Report;

impl EventLoop {
    /// Handles an attempt whose processes have all exited. The keeper may forget it once the outcome is journaled.
    pub(super) fn ended(
        &mut self,
        attempt: AttemptRef,
        end: End,
        log: Option<Arc<Log>>,
        masked: bool,
    ) -> Result<(), StorageError> {
        let running = self.parts.table.remove_running(&attempt);
        let is_success = matches!(end, End::Finished(Outcome::Succeeded { .. }));
        let snapshot = log.map(|log| log.buffer().snapshot(0)).filter(|snapshot| !snapshot.is_empty());
        // The keeper holds a failure until its log is written, so that a crash of this process cannot lose it.
        if (is_success || snapshot.is_none()) && running.as_ref().is_none_or(Running::is_program) {
            self.forgets.push(attempt);
        }
        if let Some(snapshot) = snapshot {
            self.parts.logs.save(attempt, snapshot, if is_success { Stage::Succeeded } else { Stage::Failed });
        }
        // If the attempt is not running, a previous forager process has already journaled its outcome.
        let Some(running) = running else { return Ok(()) };
        if let Some(assign) = &running.assign {
            self.note_run(assign, running.began);
        }
        let report = match end {
            End::Finished(outcome) => Report::result(attempt, outcome),
            // For an irrevocable attempt, whether the effect took place matters more than why it was stopped.
            End::Stopped { own: Some(outcome), .. } if running.effects == EffectClass::Irrevocable => {
                Report::result(attempt, outcome)
            }
            End::Stopped { cause: StopCause::Cancelled, .. } => Report::cancelled(attempt, true),
            End::Stopped { cause: StopCause::Interrupted, .. } => Report::result(attempt, Outcome::Interrupted),
        };
        let report = report.with_masked(masked);
        if report.is_masked() {
            tracing::warn!(%attempt, "masking replaced a secret in a result");
        }
        self.close(report, running.effects)
    }

    /// Journals and reports an outcome. That of a pure attempt is not synced, because it can be recomputed after a
    /// power cut.
    pub(super) fn close(&mut self, report: Report, effects: EffectClass) -> Result<(), StorageError> {
        tracing::debug!(attempt = %report.attempt(), "attempt ended");
        if effects == EffectClass::Pure {
            self.parts.journal.append_report(report.clone())?;
        } else {
            self.parts.journal.append_report_synced(report.clone())?;
        }
        self.parts.sessions.report_to_leader(&report);
        self.parts.history.ended(&report, self.parts.runner.context().env.wall_ms());
        self.parts.graces.remove(&report.attempt());
        self.keys.take(&report.attempt());
        self.parts.table.add_report(report);
        Ok(())
    }
}
