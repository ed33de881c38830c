//! Applies a [`LeaseCommand`].

use std::sync::Arc;

use antfarm_model::{ForagerNo, Incarnation, Name, ProtocolLevel};

use super::failure::Failure;
use super::{Answer, Step};
use crate::command::{Event, LeaseCommand, Refusal};
use crate::state::{Absence, AttemptId, Ending, ForagerRecord, ForagerState, Reply};

impl Step<'_> {
    pub(super) fn lease(&mut self, command: &LeaseCommand) -> Answer {
        match command {
            #[expect(deprecated, reason = "released commands stay valid")]
            LeaseCommand::PutToolWithGrace { .. } => unreachable!("upgraded to `DefineTool`"),
            LeaseCommand::SetLabels { forager, incarnation, labels } => {
                self.registration(*forager, *incarnation)?.labels = (!labels.is_empty()).then(|| labels.clone().into());
                Ok(Reply::Done)
            }
            LeaseCommand::SetSecrets { forager, incarnation, secrets } => {
                self.registration(*forager, *incarnation)?.secrets = secrets.clone();
                Ok(Reply::Done)
            }
            LeaseCommand::SetPrefetch { forager, incarnation, depth, tools } => {
                self.set_prefetch(*forager, *incarnation, *depth, tools)
            }
            LeaseCommand::SetLevel { forager, incarnation, level } => {
                self.registration(*forager, *incarnation)?.protocol = Some(ProtocolLevel(level.0));
                Ok(Reply::Done)
            }
            LeaseCommand::MarkSilent { forager, incarnation, since } => {
                let record = self.registration(*forager, *incarnation)?;
                if !record.lost {
                    record.absence = Some(Absence::Silent { since: *since });
                }
                Ok(Reply::Done)
            }
            LeaseCommand::ExpireGrace { forager, incarnation, up_to } => {
                self.expire_grace(*forager, *incarnation, *up_to)
            }
            LeaseCommand::Interrupt { forager, attempt } => self.interrupt(*forager, *attempt),
            LeaseCommand::Leave { name, process, unconfirmed } => self.leave(name, *process, unconfirmed),
        }
    }

    /// The forager's mutable record, if `incarnation` is current. This refreshes only its offer, so changes must affect
    /// neither slots nor attempts.
    pub(super) fn registration(
        &mut self,
        forager: ForagerNo,
        incarnation: Incarnation,
    ) -> Result<&mut ForagerRecord, Refusal> {
        self.incarnation(forager, incarnation)?;
        self.state.index.offers.touch(forager);
        self.state.core.foragers.get_mut(&forager).map(Arc::make_mut).ok_or(Refusal::UnknownForager)
    }

    /// Sets a forager's prefetch depth and tools. Attempts beyond a lowered depth stay open until the forager runs or
    /// returns them.
    fn set_prefetch(&mut self, forager: ForagerNo, incarnation: Incarnation, depth: u32, tools: &[Name]) -> Answer {
        let record = self.incarnation(forager, incarnation)?;
        let known = tools.iter().filter_map(|name| self.state.index.tools.get(name).copied());
        let tools = known.filter(|tool| record.tools.contains(tool)).collect();
        self.change_forager(forager, |record| {
            (record.prefetch, record.prefetch_tools) = (depth, (depth > 0).then(|| Arc::new(tools)));
        });
        Ok(Reply::Done)
    }

    fn interrupt(&mut self, forager: ForagerNo, id: AttemptId) -> Answer {
        self.close(&id.into(), forager, |_| (Ending::Interrupted, Some(Failure::LeaseExpired.text())))
            .ok_or(Refusal::UnknownAttempt)?;
        self.handle_unknown_outcome(id, Ending::Interrupted, u32::MAX);
        Ok(Reply::Done)
    }

    fn leave(&mut self, name: &Name, process: u64, unconfirmed: &[AttemptId]) -> Answer {
        let record = self.state.forager_named(name.as_str()).ok_or(Refusal::UnknownForager)?;
        if !record.is_process(Some(process)) {
            return Err(Refusal::StaleIncarnation);
        }
        // Refuse while a result exists only in the forager's journal: its next process can still deliver that result.
        if unconfirmed.iter().any(|id| record.attempt(id).is_some()) {
            return Err(Refusal::NameHeld(name.clone()));
        }
        let forager = record.no;
        let unstarted: Vec<AttemptId> = record.attempts().map(|(id, _)| *id).collect();
        for id in unstarted {
            self.return_attempts(forager, &id.into(), Ending::Returned)?;
        }
        // Bypass `change_forager`, which would report the forager as lost instead of stopped.
        if let Some(record) = self.state.core.foragers.get_mut(&forager).map(Arc::make_mut) {
            (record.lost, record.suspect, record.absence) = (true, false, Some(Absence::Stopped));
        }
        self.schedule_removal(forager);
        self.emit(Event::Forager { forager, state: ForagerState::Stopped });
        Ok(Reply::Done)
    }
}
