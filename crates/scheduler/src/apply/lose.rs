//! `Lose`: closes the attempts of a forager whose lease has expired, each after its disconnect grace.

use antfarm_model::{ForagerNo, Incarnation, Span};
use antfarm_planted::{Bug, planted};

use super::failure::Failure;
use super::{Answer, Step};
use crate::levels::Rule;
use crate::state::{Absence, AttemptId, Ending, Instance, InstanceState, Reply};

impl Step<'_> {
    pub(super) fn lose(&mut self, forager: ForagerNo, incarnation: Incarnation) -> Answer {
        let record = self.incarnation(forager, incarnation)?;
        if record.lost {
            return Ok(Reply::Done);
        }
        let absence = Some(Absence::InGrace { lost_at: self.elapsed() });
        self.change_forager(forager, |record| (record.lost, record.suspect, record.absence) = (true, false, absence));
        self.schedule_removal(forager);
        self.expire_grace(forager, incarnation, if planted(Bug::GraceNotAwaited) { Span::MAX } else { Span(0) })
    }

    pub(super) fn expire_grace(&mut self, forager: ForagerNo, incarnation: Incarnation, up_to: Span) -> Answer {
        let record = self.incarnation(forager, incarnation)?;
        if self.state.in_grace_since(forager).is_none() {
            return Ok(Reply::Done);
        }
        let is_over = |id: &AttemptId| self.state.disconnect_grace(id.instance).is_none_or(|grace| grace <= up_to);
        let over: Vec<AttemptId> = record.attempts().map(|(id, _)| *id).filter(is_over).collect();
        for id in over {
            self.close_with_unknown_outcome(id, forager, Ending::Lost);
        }
        if self.forager(forager)?.is_gone() {
            self.change_forager(forager, |record| record.absence = None);
        }
        Ok(Reply::Done)
    }

    /// Stops counting these lost attempts towards the poison limit: the forager process has reconnected, so they did
    /// not crash it. Skips an instance whose whole stored history consists of lost attempts, so that an instance that
    /// stalls every forager still fails eventually.
    pub(super) fn refund_losses(&mut self, forager: ForagerNo, attempts: &[AttemptId]) {
        if !self.state.follows(Rule::LossRefunds) {
            return;
        }
        for id in attempts {
            let is_owed = self.instance(id.instance).is_some_and(|instance| {
                let mut lost = instance.closed.iter().filter(|closed| closed.ending == Ending::Lost);
                instance.losses > 0
                    && lost.clone().count() < Instance::MAX_CLOSED
                    && lost.any(|closed| {
                        (closed.fence, closed.forager) == (id.fence, forager) && closed.times.started_at.is_some()
                    })
            });
            if is_owed && let Some(instance) = self.instance_mut(id.instance) {
                instance.history_mut().losses -= 1;
            }
        }
    }

    /// Closes a lost or interrupted attempt. The effect class determines the instance's next state.
    pub(super) fn close_with_unknown_outcome(&mut self, id: AttemptId, forager: ForagerNo, ending: Ending) {
        let Some(attempt) = self.close(&id.into(), forager, |_| (ending, None)) else { return };
        if attempt.started_at.is_some()
            && let Some(instance) = self.instance_mut(id.instance)
        {
            instance.history_mut().losses += 1;
        }
        let poison_limit = self.forager(forager).map_or(u32::MAX, |record| record.poison_limit);
        self.handle_unknown_outcome(id, ending, poison_limit);
    }

    /// Requeues or fails an instance, or requests a decision, after its attempt was closed as lost or interrupted.
    pub(super) fn handle_unknown_outcome(&mut self, id: AttemptId, ending: Ending, poison_limit: u32) {
        let Some(shape) = self.shape(id.instance.graph) else { return };
        let Some(instance) = self.instance(id.instance) else { return };
        let (losses, state, open) = (instance.losses, instance.state, instance.open.clone());
        if let ([left], InstanceState::Assigned | InstanceState::Running) = (open.as_slice(), state)
            && self.forager(left.forager).is_ok_and(|record| record.suspect)
            && self.state.is_repeated_on_suspicion(&AttemptId { fence: left.fence, ..id })
        {
            self.requeue(id.instance); // the remaining attempt is on a suspect forager
            return;
        }
        if state.is_final() || !open.is_empty() {
            self.finish_graph(id.instance.graph);
            return;
        }
        if shape.is_irrevocable(id.instance.node) {
            self.need_decision(id.instance, if ending == Ending::Lost { Failure::Lost } else { Failure::Interrupted });
        } else if losses >= poison_limit {
            self.fail(id.instance, Failure::Poison { losses });
        } else if state != InstanceState::Ready {
            self.requeue(id.instance);
        }
    }
}
