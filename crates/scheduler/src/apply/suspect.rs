//! `Suspect` and `Trust`: requeue an unresponsive forager's instances if they may run twice at once, and undo that if
//! the forager recovers.

use antfarm_model::{ForagerNo, Incarnation};

use super::{Answer, Step};
use crate::machine::State;
use crate::state::{AttemptId, Instance, InstanceState, Reply};

impl State {
    /// Whether an open attempt gets a second one while its forager is suspect. An uploading attempt's program has
    /// succeeded, so it is repeated only if the forager is lost.
    pub(crate) fn is_repeated_on_suspicion(&self, id: &AttemptId) -> bool {
        let tool = self.graph(id.instance.graph).map(|graph| graph.shape().tool(id.instance.node));
        tool.is_some_and(|tool| tool.effects.may_overlap()) && !self.is_uploading_outputs(id)
    }
}

impl Step<'_> {
    pub(super) fn suspect(&mut self, forager: ForagerNo, incarnation: Incarnation) -> Answer {
        let record = self.incarnation(forager, incarnation)?;
        if record.lost || record.suspect {
            return Ok(Reply::Done);
        }
        let open: Vec<AttemptId> =
            record.attempts().filter(|(_, attempt)| attempt.cancel.is_none()).map(|(id, _)| *id).collect();
        self.change_forager(forager, |record| record.suspect = true);
        for id in open {
            let alone = self.instance(id.instance).is_some_and(|instance| {
                instance.open.len() == 1 && matches!(instance.state, InstanceState::Assigned | InstanceState::Running)
            });
            if alone && self.state.is_repeated_on_suspicion(&id) {
                self.requeue(id.instance);
            }
        }
        Ok(Reply::Done)
    }

    pub(super) fn trust(&mut self, forager: ForagerNo, incarnation: Incarnation) -> Answer {
        let record = self.incarnation(forager, incarnation)?;
        if record.lost || self.state.is_forager_revoked(record.name.as_str()) {
            return Ok(Reply::Done);
        }
        let open: Vec<_> = record.attempts().map(|(id, attempt)| (*id, attempt.started_at.is_some())).collect();
        self.change_forager(forager, |record| (record.suspect, record.absence) = (false, None));
        for (id, started) in open {
            let waits = |instance: &Instance| instance.state == InstanceState::Ready && instance.open.len() == 1;
            if self.instance(id.instance).is_some_and(waits) {
                // No second attempt was assigned, so the existing one continues.
                self.set(id.instance, InstanceState::Assigned, Some((forager, id.fence)));
                if started {
                    self.set(id.instance, InstanceState::Running, Some((forager, id.fence)));
                }
            }
        }
        Ok(Reply::Done)
    }
}
