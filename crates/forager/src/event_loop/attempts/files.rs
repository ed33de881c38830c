//! The phases that files add to an attempt: a download before its start, and an upload after its program's success.

use antfarm_model::{EffectClass, Outputs};
use antfarm_protocol::session::{Assignment, AttemptEnd, Ending, Failure};
use antfarm_protocol::{AttemptRef, CancelReason};
use antfarm_storage::StorageError;

use super::Attempts;
use crate::event_loop::cluster::Cluster;
use crate::event_loop::table::{Staged, Upload};
use crate::files::{DownloadFailure, Files, WantedOutputs};
use crate::journal::Record;

impl Attempts {
    pub(in crate::event_loop) fn files(&self) -> &Files {
        &self.files
    }

    pub(in crate::event_loop) async fn close_files(&mut self) {
        self.files.close().await;
    }

    /// Gives an attempt a slot, and starts the attempt or the download of its files.
    pub(super) fn take_slot(&mut self, assign: Assignment) -> Result<(), StorageError> {
        let Some(files) = self.tools.files_of(&assign.task).cloned() else { return self.start(assign, None, self.now) };
        let outputs = WantedOutputs::of(&files).map(Box::new);
        let download =
            self.files.download(assign.attempt, files, &assign.task.graph_id, self.tools.is_persistent(&assign.task));
        if download.is_none() {
            return self.start(assign, outputs, self.now);
        }
        self.table.add_staged(Staged { assign, since: self.now, outputs, download });
        Ok(())
    }

    pub(in crate::event_loop) fn downloaded(
        &mut self,
        attempt: AttemptRef,
        result: Result<(), DownloadFailure>,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        if !self.table.end_download(&attempt) {
            self.files.remove_again(&attempt);
            return Ok(());
        }
        match result {
            Ok(()) => Ok(()),
            Err(DownloadFailure::Failed(failure)) => self.close_unstarted(attempt, Ending::Failed(failure), cluster),
            Err(DownloadFailure::WrongStore) => self.close_unstarted(attempt, Ending::Returned, cluster),
        }
    }

    /// Starts the attempts whose download has ended, under the same conditions as queued attempts.
    pub(super) fn start_downloaded(&mut self, cluster: &Cluster) -> Result<(), StorageError> {
        let ready = self.table.downloaded().filter(|assign| self.may_start(assign, cluster));
        for attempt in ready.map(|assign| assign.attempt).collect::<Vec<_>>() {
            let Some(Staged { mut assign, since, outputs, .. }) = self.table.remove_staged(&attempt) else { continue };
            let waited_ms = u64::try_from(self.now.saturating_sub(since).as_millis()).unwrap_or(u64::MAX);
            assign.deadline_ms = assign.deadline_ms.map(|remaining| remaining.saturating_sub(waited_ms));
            self.start(assign, outputs, since)?;
        }
        Ok(())
    }

    /// Journals the success of a program whose attempt has outputs, and starts their upload. The record is not synced,
    /// because the files are not either: a reboot interrupts the attempt.
    pub(super) fn program_succeeded(&mut self, success: AttemptEnd) -> Result<(), StorageError> {
        self.recorder.append(&Record::Uploading(success.clone()))?;
        self.begin_upload(success);
        Ok(())
    }

    pub(super) fn begin_upload(&mut self, success @ AttemptEnd { attempt, .. }: AttemptEnd) {
        if let Some(outputs) = self.table.find(&attempt).and_then(|running| running.outputs.as_deref()) {
            let transfer = self.files.upload(attempt, outputs.clone());
            self.table.begin_upload(&attempt, Upload { success, transfer });
        }
    }

    pub(in crate::event_loop) fn uploaded(
        &mut self,
        attempt: AttemptRef,
        result: Result<Outputs, Failure>,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        let Some(upload) = self.table.find(&attempt).and_then(|running| running.upload.as_ref()) else { return Ok(()) };
        let mut report = upload.success.clone();
        match (result, &mut report.ending) {
            (Ok(stored), Ending::Succeeded { outputs, .. }) => *outputs = Some(Box::new(stored)),
            (Ok(_), _) => unreachable!("only a success has an upload"),
            (Err(failure), ending) => *ending = Ending::Failed(failure),
        }
        self.close_running(report, cluster)
    }

    /// Handles `task.cancel` for an attempt that is uploading.
    pub(super) fn cancel_upload(
        &mut self,
        attempt: AttemptRef,
        reason: CancelReason,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        // The leader withdraws a timeout when it learns of the upload. If it has lost track of an irrevocable attempt,
        // only a late result can show that the effect took place.
        let is_irrevocable =
            self.table.find(&attempt).is_some_and(|running| running.effects == EffectClass::Irrevocable);
        let is_lost = reason == CancelReason::Unknown || cluster.precedes_restore(&attempt);
        if reason == CancelReason::Timeout || (is_irrevocable && is_lost) {
            return Ok(());
        }
        let details = self.table.find(&attempt).and_then(|running| running.upload.as_ref()?.success.details.clone());
        self.close_running(AttemptEnd { attempt, ending: Ending::Cancelled { started: true }, details }, cluster)
    }
}
