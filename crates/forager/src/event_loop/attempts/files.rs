//! The phases that files add to an attempt: a download before its start, and an upload after its program's success.

use antfarm_model::{EffectClass, Outputs, PERMANENT_FAILURE};
use antfarm_protocol::{Assign, AttemptRef, CancelReason, FailureKind, Outcome, TaskFiles};
use antfarm_storage::StorageError;

use super::Attempts;
use crate::attempt::failure;
use crate::event_loop::cluster::Cluster;
use crate::event_loop::table::{AttemptState, Staged, Upload};
use crate::executor::Tool;
use crate::files::{DownloadFailure, Files, ProgramSuccess, WantedOutputs, needs_directory};
use crate::journal::Record;
use crate::report::Report;

impl Attempts {
    pub(in crate::event_loop) fn files(&self) -> &Files {
        &self.files
    }

    pub(in crate::event_loop) async fn close_files(&mut self) {
        self.files.close().await;
    }

    /// Handles `task.files`, which precedes each assignment of the attempt, including a repeated one.
    pub(in crate::event_loop) fn add_files(&mut self, files: TaskFiles) {
        if matches!(self.table.state_of(&files.attempt), AttemptState::New) {
            let record = self.announced.entry(files.attempt, |it| self.table.is_open(it));
            record.files = Some(Box::new(files));
        }
    }

    /// Returns the failure of a new attempt with inputs or outputs whose tool may not receive files. Such a tool runs
    /// without the bundle.
    pub(super) fn refuse_files(&mut self, assign: &Assign) -> Option<Outcome> {
        self.announced.files(&assign.attempt)?;
        let name = &assign.work.tool;
        let message = match self.tools.find(name)? {
            Tool::Program(program) if program.allows_files() => return None,
            // The failure may be retried, because another forager may allow files.
            Tool::Program(_) => format!(
                "the node has inputs or outputs, but the tool {name} may not receive files on the forager {}: set \
                 `allow_files = true` under [tools.{name}] in its configuration",
                self.config.name
            ),
            Tool::BuiltIn(_) => format!(
                "{PERMANENT_FAILURE}the built-in tool {name} cannot have inputs or outputs: use `run`, or a declared \
                 tool with `allow_files = true`"
            ),
        };
        let files = self.announced.take_files(&assign.attempt)?;
        needs_directory(&files).then(|| failure(FailureKind::NotStarted, message))
    }

    /// Gives an attempt a slot, and starts the attempt or the download of its files.
    pub(super) fn take_slot(&mut self, assign: Assign) -> Result<(), StorageError> {
        let Some(files) = self.announced.take_files(&assign.attempt) else { return self.start(assign, None, self.now) };
        let outputs = WantedOutputs::of(&files).map(Box::new);
        let download = self.files.download(files, &assign.work.graph_id, self.tools.is_persistent(&assign.work));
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
            Err(DownloadFailure::Failed(outcome)) => self.close_unstarted(Report::result(attempt, outcome), cluster),
            Err(DownloadFailure::WrongStore) => self.close_unstarted(Report::returned(attempt), cluster),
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
    pub(super) fn program_succeeded(
        &mut self,
        attempt: AttemptRef,
        success: ProgramSuccess,
    ) -> Result<(), StorageError> {
        self.recorder.append(&Record::Succeeded { attempt, success: success.clone() })?;
        self.begin_upload(attempt, success);
        Ok(())
    }

    pub(super) fn begin_upload(&mut self, attempt: AttemptRef, success: ProgramSuccess) {
        if let Some(outputs) = self.table.find(&attempt).and_then(|running| running.outputs.as_deref()) {
            let transfer = self.files.upload(attempt, outputs.clone());
            self.table.begin_upload(&attempt, Upload { success, transfer });
        }
    }

    pub(in crate::event_loop) fn uploaded(
        &mut self,
        attempt: AttemptRef,
        result: Result<Outputs, Outcome>,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        let Some(upload) = self.table.find(&attempt).and_then(|running| running.upload.as_ref()) else { return Ok(()) };
        let report = match result {
            Ok(outputs) => Report::stored(attempt, upload.success.clone(), outputs),
            Err(outcome) => Report::result(attempt, outcome).with_usage(upload.success.usage),
        };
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
        let usage = self.table.find(&attempt).and_then(|running| running.upload.as_ref()?.success.usage);
        self.close_running(Report::cancelled(attempt, true).with_usage(usage), cluster)
    }
}
