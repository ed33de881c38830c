//! The attempts in the table that are before their start or after their program's end, and move files.

use std::time::Duration;

use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::{Assignment, AttemptEnd};

use super::AttemptTable;
use crate::files::{Transfer, WantedOutputs};

/// An unstarted attempt that holds a slot while its private directory is filled.
pub(in crate::event_loop) struct Staged {
    pub(in crate::event_loop) assign: Assignment,
    /// When `assign` took the slot or was replaced, on the monotonic clock.
    pub(in crate::event_loop) since: Duration,
    pub(in crate::event_loop) outputs: Option<Box<WantedOutputs>>,
    /// `None` once the directory is ready.
    pub(in crate::event_loop) download: Option<Transfer>,
}

/// The last phase of a running attempt with outputs, or of a failed one that keeps files.
pub(in crate::event_loop) struct Upload {
    pub(in crate::event_loop) end: AttemptEnd,
    pub(in crate::event_loop) transfer: Transfer,
}

impl AttemptTable {
    /// Takes a slot for an attempt that does not start yet.
    pub(in crate::event_loop) fn add_staged(&mut self, staged: Staged) {
        self.taken[staged.assign.task.class.index()] += 1;
        let before = self.staged.insert(staged.assign.attempt, staged);
        assert!(before.is_none(), "an attempt is staged once");
    }

    /// Frees the attempt's slot. Dropping the value cancels its download.
    pub(in crate::event_loop) fn remove_staged(&mut self, attempt: &AttemptRef) -> Option<Staged> {
        let staged = self.staged.remove(attempt)?;
        self.taken[staged.assign.task.class.index()] -= 1;
        Some(staged)
    }

    /// Records that an attempt's download has ended. Returns whether the attempt is still staged.
    pub(in crate::event_loop) fn end_download(&mut self, attempt: &AttemptRef) -> bool {
        self.staged.get_mut(attempt).map(|staged| staged.download = None).is_some()
    }

    /// The staged attempts whose private directory is ready.
    pub(in crate::event_loop) fn downloaded(&self) -> impl Iterator<Item = &Assignment> {
        self.staged.values().filter(|staged| staged.download.is_none()).map(|staged| &staged.assign)
    }

    /// Records that a running attempt's program has ended. The attempt keeps its slot, but no longer needs the lease.
    pub(in crate::event_loop) fn begin_upload(&mut self, attempt: &AttemptRef, upload: Upload) {
        let Some(running) = self.running.get_mut(attempt) else { return };
        self.guarded -= usize::from(running.is_guarded());
        self.uploads += usize::from(!running.is_uploading());
        (running.run, running.process, running.upload) = (None, None, Some(Box::new(upload)));
    }

    /// False if no attempt is downloading or uploading. Takes constant time.
    pub(in crate::event_loop) fn may_have_transfers(&self) -> bool {
        self.uploads > 0 || !self.staged.is_empty()
    }

    /// The progress of all downloads, and of the uploads of outputs. The leader takes an upload for a success.
    pub(in crate::event_loop) fn transfers(&self) -> Vec<antfarm_protocol::Transfer> {
        let downloads = self.staged.iter().filter_map(|(attempt, staged)| Some((attempt, staged.download.as_ref()?)));
        let uploads = self.running.iter().filter_map(|(attempt, running)| Some((attempt, running.upload.as_ref()?)));
        let uploads = uploads.filter(|(_, upload)| upload.end.ending.is_success());
        let downloads = downloads.map(|(attempt, download)| download.report(*attempt, false));
        downloads.chain(uploads.map(|(attempt, upload)| upload.transfer.report(*attempt, true))).collect()
    }
}
