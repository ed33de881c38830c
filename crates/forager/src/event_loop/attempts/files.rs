//! The phases that files add to an attempt: a download before its start, and an upload after its program's end.

use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{EffectClass, Outputs};
use antfarm_protocol::session::{Assignment, AttemptEnd, Ending, Failure};
use antfarm_protocol::{AttemptRef, CancelReason, FailureKind};
use antfarm_storage::StorageError;
use antfarm_store::Originals;

use super::Attempts;
use crate::event_loop::cluster::Cluster;
use crate::event_loop::table::{AttemptState, Running, Staged, Upload};
use crate::files::{DownloadFailure, Files, Purpose, WantedOutputs};
use crate::journal::Record;

/// The maximum length of the reason why no files were kept. All details of an attempt must fit into 1 KiB of JSON.
const KEEP_ERROR_BYTES: usize = 300;

/// An attempt is brief if its program ends within this time after it took its slot.
const BRIEF: Duration = Duration::from_millis(100);

/// How long the upload of a brief attempt goes unreported. Meanwhile the leader may repeat its program if the forager
/// becomes suspect.
const UPLOAD_REPORT_DELAY: Duration = Duration::from_millis(50);

/// A time limit of this length cannot pass before the upload of a brief attempt is reported.
const DISTANT_LIMIT_MS: u64 = 60_000;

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
        let download = self.files.download(assign.attempt, files, &assign.task, self.tools.is_persistent(&assign.task));
        if download.is_none() {
            return self.start(assign, outputs, self.now);
        }
        self.table.add_staged(Staged { assign, since: self.now, outputs, download });
        Ok(())
    }

    pub(in crate::event_loop) fn downloaded(
        &mut self,
        attempt: AttemptRef,
        result: Result<u64, DownloadFailure>,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        if !self.table.end_download(&attempt) {
            self.files.remove_again(&attempt);
            return Ok(());
        }
        match result {
            Ok(moved_bytes) => {
                self.files.set_moved_bytes(&attempt, moved_bytes);
                Ok(())
            }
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

    /// Adds the files that a worker has attached to its result to the attempt's outputs.
    pub(super) fn take_attachments(
        &mut self,
        attempt: AttemptRef,
        outcome: &Ending,
        cluster: &Cluster,
    ) -> Result<(), StorageError> {
        let Ending::Succeeded { result, .. } = outcome else { return Ok(()) };
        let AttemptState::Running(running) = self.table.state_of(&attempt) else { return Ok(()) };
        if !attempt.attacher().is_named_in(result.as_str()) {
            return Ok(());
        }
        // The assignment is unknown if an earlier forager process has started the attempt.
        let of_cluster = || cluster.bound_uid()?.as_str().parse().ok();
        let Some(namespace) = running.assign.as_ref().map_or_else(of_cluster, |it| it.task.options.attach_in) else {
            return Ok(());
        };
        let outputs =
            running.outputs.get_or_insert_with(|| Box::new(WantedOutputs { namespace, patterns: Vec::new() }));
        outputs.patterns.push(attempt.attacher().pattern());
        self.files.adopt(attempt, running.process);
        self.recorder.append(&Record::Outputs { attempt, outputs: outputs.clone() })
    }

    /// Journals the success of a program whose attempt has outputs, and starts their upload. The record is not synced,
    /// because the files are not either: a reboot interrupts the attempt.
    pub(super) fn program_succeeded(&mut self, success: AttemptEnd) -> Result<(), StorageError> {
        self.recorder.append(&Record::before_upload(success.clone()))?;
        self.begin_upload(success);
        Ok(())
    }

    pub(super) fn begin_upload(&mut self, success @ AttemptEnd { attempt, .. }: AttemptEnd) {
        if let Some(Running { outputs: Some(outputs), assign, .. }) = self.table.find(&attempt) {
            let should_cache = assign.as_ref().is_some_and(|assign| assign.task.options.cache_outputs)
                || outputs.patterns.last() == Some(&attempt.attacher().pattern());
            let purpose = Purpose::Outputs(if should_cache { Originals::Cached } else { Originals::Removed });
            let transfer = self.files.upload(attempt, WantedOutputs::clone(outputs), purpose);
            self.table.begin_upload(&attempt, Upload { end: success, transfer });
        }
    }

    /// When the leader must learn of the upload that the attempt has just begun, if any, to stop its timeout.
    pub(in crate::event_loop) fn upload_report_time(&self, attempt: &AttemptRef) -> Option<Duration> {
        let running = self.table.find(attempt).filter(|running| running.is_uploading())?;
        let took = self.now.saturating_sub(running.began);
        let waits = running.assign.as_ref().is_some_and(|it| can_wait(took, it.task.timeout_ms, it.deadline_ms));
        Some(if waits { self.now + UPLOAD_REPORT_DELAY } else { Duration::ZERO })
    }

    /// Reports the end of an attempt, unless it is a failure that must first store its `keep_on_failure`.
    pub(super) fn keep_files_or_close(
        &mut self,
        end @ AttemptEnd { attempt, .. }: AttemptEnd,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        let has_failed = matches!(&end.ending, Ending::Failed(failure) if failure.kind != FailureKind::NotStarted);
        let assign = self.table.find(&attempt).filter(|_| has_failed).and_then(|running| running.assign.as_ref());
        let Some(wanted) = assign.and_then(|assign| WantedOutputs::on_failure(&assign.task)) else {
            return self.close_running(end, cluster);
        };
        self.recorder.append(&Record::before_upload(end.clone()))?;
        let transfer = self.files.upload(attempt, wanted, Purpose::KeepOnFailure);
        self.table.begin_upload(&attempt, Upload { end, transfer });
        Ok(())
    }

    pub(in crate::event_loop) fn uploaded(
        &mut self,
        attempt: AttemptRef,
        result: Result<Outputs, Failure>,
        cluster: &mut Cluster,
    ) -> Result<(), StorageError> {
        let Some(upload) = self.table.find(&attempt).and_then(|running| running.upload.as_ref()) else { return Ok(()) };
        let mut report = upload.end.clone();
        match (result, &mut report.ending) {
            (Ok(stored), Ending::Succeeded { outputs, .. }) => *outputs = Some(Box::new(stored)),
            (Err(failure), ending @ Ending::Succeeded { .. }) => {
                *ending = Ending::Failed(failure);
                return self.keep_files_or_close(report, cluster);
            }
            (Ok(stored), _) => {
                Arc::make_mut(report.details.get_or_insert_default()).kept_files = Some(Box::new(stored));
            }
            (Err(Failure { message, .. }), _) => {
                let why = message[..message.floor_char_boundary(KEEP_ERROR_BYTES)].replace(char::is_control, " ");
                Arc::make_mut(report.details.get_or_insert_default()).keep_error = Some(why);
            }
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
        let Some(end) = self.table.find(&attempt).and_then(|running| Some(running.upload.as_ref()?.end.clone())) else {
            return Ok(());
        };
        if !end.ending.is_success() {
            return self.close_running(end, cluster);
        }
        // The leader withdraws a timeout when it learns of the upload. If it has lost track of an irrevocable attempt,
        // only a late result can show that the effect took place.
        let is_irrevocable =
            self.table.find(&attempt).is_some_and(|running| running.effects == EffectClass::Irrevocable);
        let is_lost = reason == CancelReason::Unknown || cluster.precedes_restore(&attempt);
        if reason == CancelReason::Timeout || (is_irrevocable && is_lost) {
            return Ok(());
        }
        self.close_running(AttemptEnd { ending: Ending::Cancelled { started: true }, ..end }, cluster)
    }
}

/// Whether the report of an upload can wait. Most brief attempts end meanwhile, which saves a log entry on every queen.
fn can_wait(took: Duration, timeout_ms: u64, deadline_ms: Option<u64>) -> bool {
    took < BRIEF && timeout_ms.min(deadline_ms.unwrap_or(u64::MAX)) >= DISTANT_LIMIT_MS
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_brief_attempt_that_is_far_from_its_time_limits_delays_the_report_of_its_upload() {
        let ms = Duration::from_millis;
        assert!(can_wait(ms(99), 60_000, None) && can_wait(ms(0), 600_000, Some(60_000)));
        assert!(!can_wait(ms(100), 600_000, None));
        assert!(!can_wait(ms(0), 59_999, None) && !can_wait(ms(0), 600_000, Some(59_999)));
    }
}
