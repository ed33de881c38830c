//! The logs that are not in the object store yet, and the order in which to upload them.

use std::collections::{BTreeMap, btree_map};
use std::sync::Arc;

use antfarm_protocol::AttemptRef;

use super::files::BLOCK_BYTES;
use crate::attempt::Log;

/// The maximum number of waiting final logs, and of waiting checkpoints. It is twice the default number of log files.
const MAX_WAITING: usize = 1 << 18;

/// The memory for waiting final logs, which protects them from being evicted first. Further ones are read from disk.
const MAX_HELD_BYTES: u64 = 32 << 20;

/// The maximum number of concurrent uploads. Checkpoints get at most half of them.
const MAX_UPLOADS: usize = 16;

/// One state of one attempt's log.
#[derive(Clone)]
pub(super) struct Upload {
    pub(super) attempt: AttemptRef,
    pub(super) saved_ms: u64,
    pub(super) is_final: bool,
    /// Whether the log was saved before the uploads started, so that the store may have a later state.
    pub(super) is_resumed: bool,
    /// `None` if the log must be read from the log store.
    pub(super) log: Option<Arc<Log>>,
}

#[derive(Default)]
pub(super) struct UploadQueue {
    finals: BTreeMap<(u64, AttemptRef), Upload>,
    held_bytes: u64,
    /// The latest checkpoint of each attempt.
    checkpoints: BTreeMap<AttemptRef, Upload>,
    /// The attempts whose checkpoints are to be uploaded now.
    due: Vec<AttemptRef>,
    /// A time after that of every log that was added.
    end_ms: Option<u64>,
}

impl UploadQueue {
    /// Adds a log. A resumed one never replaces one that is waiting.
    pub(super) fn add(&mut self, mut upload: Upload) {
        let (attempt, saved_ms) = (upload.attempt, upload.saved_ms);
        self.end_ms = self.end_ms.max(Some(saved_ms.saturating_add(1)));
        if !upload.is_final || self.held_bytes + upload.held_bytes() > MAX_HELD_BYTES {
            upload.log = None;
        }
        if !upload.is_final {
            let is_waiting = self.checkpoints.contains_key(&attempt);
            if if is_waiting { !upload.is_resumed } else { self.checkpoints.len() < MAX_WAITING } {
                self.checkpoints.insert(attempt, upload);
            }
        } else if !self.finals.contains_key(&(saved_ms, attempt)) {
            self.checkpoints.remove(&attempt);
            self.held_bytes += upload.held_bytes();
            self.finals.insert((saved_ms, attempt), upload);
            if self.finals.len() > MAX_WAITING {
                self.held_bytes -= self.finals.pop_first().map_or(0, |(_, oldest)| oldest.held_bytes());
            }
        }
    }

    /// Makes the waiting checkpoints due, unless earlier ones are still due.
    pub(super) fn release_checkpoints(&mut self) {
        if self.due.is_empty() {
            self.due.extend(self.checkpoints.keys());
        }
    }

    /// The logs to upload next: due checkpoints, and the newest final logs, which a backlog must not delay. They stay
    /// in the queue until [`remove`](Self::remove) is called.
    pub(super) fn next_batch(&mut self) -> Vec<Upload> {
        let due = std::iter::from_fn(|| self.due.pop()).filter_map(|attempt| self.checkpoints.get(&attempt));
        due.take(MAX_UPLOADS / 2).chain(self.finals.values().rev()).take(MAX_UPLOADS).cloned().collect()
    }

    /// Removes a log, unless a later checkpoint has replaced it.
    pub(super) fn remove(&mut self, &Upload { attempt, saved_ms, is_final, .. }: &Upload) {
        // A waiting final log is also done if its file turned out to be truncated, and was uploaded as a checkpoint.
        if let btree_map::Entry::Occupied(waiting) = self.finals.entry((saved_ms, attempt))
            && (is_final || waiting.get().is_resumed)
        {
            self.held_bytes -= waiting.remove().held_bytes();
        } else if self.checkpoints.get(&attempt).is_some_and(|waiting| waiting.saved_ms == saved_ms) {
            self.checkpoints.remove(&attempt);
        }
    }

    pub(super) fn len(&self) -> usize {
        self.finals.len() + self.checkpoints.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.finals.is_empty() && self.checkpoints.is_empty()
    }

    /// The time before which no log is waiting; `None` until one is added.
    pub(super) fn done_before_ms(&self) -> Option<u64> {
        let oldest = self.finals.values().take(1).chain(self.checkpoints.values());
        oldest.map(|upload| upload.saved_ms).min().or(self.end_ms)
    }
}

impl Upload {
    fn held_bytes(&self) -> u64 {
        self.log.as_ref().map_or(0, |log| (log.kept_bytes() as u64).next_multiple_of(BLOCK_BYTES))
    }
}
