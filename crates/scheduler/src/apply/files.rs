//! Applies a [`FilesCommand`].

use antfarm_model::{ForagerNo, StoreMarker};

use super::{Answer, Step};
use crate::command::{FilesCommand, Refusal};
use crate::index::Timer;
use crate::levels::Rule;
use crate::state::{AttemptId, CancelReason, InstanceId, InstanceState, Reply};

impl Step<'_> {
    pub(super) fn files(&mut self, command: &FilesCommand) -> Answer {
        match command {
            FilesCommand::UploadBundle { upload, part, bytes } => self.upload(*upload, *part, bytes),
            FilesCommand::PutBundle { digest, source, datasets } => self.put_bundle(*digest, source, datasets),
            FilesCommand::KeepBundle { digest } => self.keep_bundle(*digest),
            FilesCommand::SetStore { marker, replaces } => self.set_store(*marker, *replaces),
            FilesCommand::ForagerStore { forager, incarnation, marker } => {
                self.registration(*forager, *incarnation)?.change_files(|files| files.marker = *marker);
                Ok(Reply::Done)
            }
            FilesCommand::Uploading { forager, attempt } => self.uploading(*forager, *attempt),
            FilesCommand::KeepDataset { digest, files, bytes } => Ok(self.keep_dataset(*digest, *files, *bytes)),
            FilesCommand::CompleteDataset { digest, number } => self.complete_dataset(*digest, *number),
        }
    }

    fn set_store(&mut self, marker: StoreMarker, replaces: Option<StoreMarker>) -> Answer {
        let current = self.state.store_marker();
        // A renewal must not void an adoption that was proposed before it.
        let is_renewed = self.state.follows(Rule::StoreUpkeep)
            && current.zip(replaces).is_some_and(|(now, seen)| now.supersedes(seen) && !marker.is_same_store(now));
        let is_expected = is_renewed || [replaces, Some(marker)].contains(&current);
        if !is_expected || self.state.namespace() != Some(marker.namespace) {
            return Err(Refusal::StoreChanged);
        }
        self.state.core.files.marker = Some(marker);
        Ok(Reply::Done)
    }

    fn uploading(&mut self, forager: ForagerNo, id: AttemptId) -> Answer {
        let shape = self.shape(id.instance.graph).filter(|shape| shape.may_have_outputs_at(id.instance.node));
        let timeout = shape.ok_or(Refusal::UnknownAttempt)?.timeout(id.instance.node);
        self.started(forager, &id.into())?;
        let other_reason = self.reason_to_cancel(id.instance);
        let started_at = self.change_forager(forager, |record| {
            record.change_files(|files| files.uploading.insert(id));
            let attempt = record.attempt_mut(&id)?;
            if attempt.cancel == Some(CancelReason::Timeout) {
                attempt.cancel = other_reason;
            }
            attempt.started_at
        });
        if let Some(Some(started_at)) = started_at {
            self.state.index.timers.cancel_elapsed(started_at.plus(timeout), Timer::Timeout(id));
        }
        Ok(Reply::Done)
    }

    /// Why an open attempt of this instance must stop, apart from its timeout. An attempt records only the first
    /// reason, so a withdrawn timeout may have hidden another.
    fn reason_to_cancel(&self, id: InstanceId) -> Option<CancelReason> {
        let (graph, instance) = self.state.instance(id)?;
        let is_overdue = graph.shape.pin_and_deadline(id.node).1.is_some_and(|deadline| deadline <= self.wall());
        if matches!(instance.state, InstanceState::Succeeded | InstanceState::Failed) {
            Some(CancelReason::Superseded)
        } else if is_overdue || instance.state == InstanceState::Expired {
            Some(CancelReason::Deadline)
        } else {
            graph.forbids_start(id.node).then_some(CancelReason::GraphStopped)
        }
    }
}
