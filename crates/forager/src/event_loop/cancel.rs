//! Handles `task.cancel`. An attempt that is cancelled before its assignment arrives is never started.

use antfarm_model::EffectClass;
use antfarm_protocol::Cancel;
use antfarm_storage::StorageError;

use crate::attempt::{Stop, StopCause};
use crate::event_loop::EventLoop;
use crate::event_loop::table::AttemptState;
use crate::report::Report;

impl EventLoop {
    pub(super) fn cancel(&mut self, cancel: Cancel) -> Result<(), StorageError> {
        let attempt = cancel.attempt;
        let has_capacity = self.parts.table.has_capacity();
        match self.parts.table.state_of(&attempt) {
            AttemptState::Running(running)
                if running.is_launched()
                    && running.effects == EffectClass::Irrevocable
                    && self.parts.binding.precedes_restore(&attempt) =>
            {
                if !std::mem::replace(&mut running.is_spared, true) {
                    let work = running.assign.as_ref().map(|assign| &assign.work);
                    let node = work.map(|work| format!("{}/{}", work.graph_id, work.node_id));
                    tracing::warn!(%attempt, node, "the restored cluster does not know this irrevocable attempt; letting it finish");
                }
                Ok(())
            }
            AttemptState::Running(running) if running.is_launched() => {
                let grace = self.parts.config.kill_grace.to_std();
                running.stop(Stop { grace, cause: StopCause::Cancelled });
                Ok(())
            }
            AttemptState::Running(_) => {
                self.starts.retain(|start| *start != attempt);
                self.parts.table.remove_running(&attempt);
                self.close(Report::cancelled(attempt, false), EffectClass::Pure)
            }
            AttemptState::Unstarted => {
                self.parts.table.dequeue(&attempt);
                self.close(Report::cancelled(attempt, false), EffectClass::Pure)
            }
            AttemptState::Ended(report) => {
                self.parts.sessions.report_to_leader(report);
                Ok(())
            }
            AttemptState::Confirmed => Ok(()),
            AttemptState::New if has_capacity => self.close(Report::cancelled(attempt, false), EffectClass::Pure),
            AttemptState::New => {
                tracing::warn!(%attempt, "cancel deferred: too many unacknowledged results; the leader will resend it");
                Ok(())
            }
        }
    }
}
