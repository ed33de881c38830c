//! `Reject` and `Return`: a forager gives back attempts that it never started.

use antfarm_model::ForagerNo;

use super::failure::Failure;
use super::{Answer, Step};
use crate::command::{Event, Refusal};
use crate::state::{AttemptId, Attempts, Ending, InstanceState, Reply};

impl Step<'_> {
    pub(super) fn return_attempts(&mut self, forager: ForagerNo, attempts: &Attempts, ending: Ending) -> Answer {
        let shape = self.shape_with(&attempts.instances)?;
        let open: Vec<AttemptId> = attempts.iter().filter(|id| self.state.holder(id) == Some(forager)).collect();
        if open.is_empty() {
            return Err(Refusal::UnknownAttempt);
        }
        if let Ending::Rejected(reason) = ending {
            let number = u32::try_from(open.len()).unwrap_or(u32::MAX);
            self.emit(Event::Rejected { forager, attempts: *attempts, number, reason });
        }
        for id in open {
            self.return_attempt(id, forager, ending);
        }
        if let Ending::Rejected(reason) = ending {
            self.record_rejection(forager, attempts, reason, shape.tool(attempts.instances.node).tool);
        }
        Ok(Reply::Done)
    }

    fn return_attempt(&mut self, id: AttemptId, forager: ForagerNo, ending: Ending) {
        let Some(attempt) = self.close(&id.into(), forager, |_| (ending, None)) else { return };
        let waits = self.instance(id.instance).is_some_and(|instance| {
            matches!(instance.state, InstanceState::Assigned | InstanceState::Running) && instance.open.is_empty()
        });
        let irrevocable = self.shape(id.instance.graph).is_some_and(|shape| shape.is_irrevocable(id.instance.node));
        if waits && irrevocable && attempt.started_at.is_some() {
            self.need_decision(id.instance, Failure::ReturnedAfterStart);
        } else if waits {
            self.requeue(id.instance);
        }
    }
}
