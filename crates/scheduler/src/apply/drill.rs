//! `Drill`: starts, renews or ends a drill.

use std::sync::Arc;

use antfarm_model::{DrillId, Span};

use super::{Answer, Step};
use crate::command::{DrillCommand, Event, Refusal};
use crate::levels::Rule;
use crate::state::{Drill, DrillOutcome, DrillResult, DrillRun, Reply};

impl Step<'_> {
    pub(super) fn drill(&mut self, command: &DrillCommand) -> Answer {
        match command {
            DrillCommand::Start { id, plan, ttl } => self.start_drill(*id, plan, *ttl),
            DrillCommand::Renew { id, ttl } => self.renew_drill(*id, *ttl),
            #[expect(deprecated, reason = "released commands stay valid")]
            DrillCommand::End { .. } => unreachable!("upgraded to `Finish`"),
            DrillCommand::Finish { id, outcome, results } => self.end_drill(*id, *outcome, results),
        }
    }

    fn start_drill(&mut self, id: DrillId, plan: &Arc<str>, ttl: Span) -> Answer {
        match self.state.drill() {
            Some(latest) if latest.id == id => return self.renew_drill(id, ttl),
            Some(latest) if latest.is_running() || self.state.has_canaries(latest.id) => {
                return Err(Refusal::DrillInProgress(latest.id));
            }
            Some(_) | None => {}
        }
        let expires_at = self.elapsed().plus(ttl);
        self.state.core.drill = Some(Drill { id, plan: plan.clone(), expires_at, outcome: None });
        self.emit(Event::Drill { id, plan: plan.clone(), outcome: None });
        Ok(Reply::Done)
    }

    fn renew_drill(&mut self, id: DrillId, ttl: Span) -> Answer {
        let expires_at = self.elapsed().plus(ttl);
        let drill = self.state.core.drill.as_mut().filter(|drill| drill.id == id && drill.is_running());
        drill.ok_or(Refusal::DrillNotRunning(id))?.expires_at = expires_at;
        Ok(Reply::Done)
    }

    fn end_drill(&mut self, id: DrillId, outcome: DrillOutcome, results: &[DrillResult]) -> Answer {
        let now = self.elapsed();
        let drill = self.state.core.drill.as_mut().filter(|drill| drill.id == id);
        let drill = drill.ok_or(Refusal::DrillNotRunning(id))?;
        // Ignore an expiry if the drill was renewed after the leader proposed this command.
        let was_renewed = outcome == DrillOutcome::Expired && now < drill.expires_at;
        if drill.is_running() && !was_renewed {
            drill.outcome = Some(outcome);
            let plan = drill.plan.clone();
            if self.state.core.follows(Rule::DrillHistory) {
                let run =
                    DrillRun { id, plan: plan.clone(), outcome, ended_at: self.wall(), results: results.to_vec() };
                Arc::make_mut(&mut self.state.core.drill_history).record(run);
            }
            self.emit(Event::Drill { id, plan, outcome: Some(outcome) });
        }
        Ok(Reply::Done)
    }
}
