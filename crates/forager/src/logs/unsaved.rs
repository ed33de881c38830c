//! The in-memory buffer of logs that are waiting to be written, or whose write has failed.

use std::collections::VecDeque;
use std::sync::Arc;

use antfarm_protocol::AttemptRef;

use super::Stage;
use crate::attempt::Log;

pub(super) const MAX_ENTRIES: usize = 4_096;
const MAX_BYTES: usize = 64 << 20;

#[derive(Clone)]
pub(super) struct Entry {
    pub(super) attempt: AttemptRef,
    pub(super) log: Arc<Log>,
    pub(super) stage: Stage,
    /// When the log was saved, in wall-clock milliseconds.
    pub(super) saved_ms: u64,
}

#[derive(Default)]
pub(super) struct Unsaved {
    /// The logs, oldest first, each with a flag for whether writing it has failed.
    entries: VecDeque<(Entry, bool)>,
    bytes: usize,
    releasable: Vec<AttemptRef>,
}

impl Unsaved {
    /// Adds a log. If the memory limit is reached, drops the oldest log of a successful attempt, or else the oldest log
    /// of any attempt.
    pub(super) fn push(&mut self, entry: Entry) {
        if let Some(at) = self.entries.iter().position(|(earlier, _)| earlier.attempt == entry.attempt) {
            self.remove(at);
        }
        self.bytes += entry.log.kept_bytes();
        self.entries.push_back((entry, false));
        while self.entries.len() > MAX_ENTRIES || self.bytes > MAX_BYTES {
            self.remove(self.entries.iter().position(|(entry, _)| entry.stage == Stage::Succeeded).unwrap_or(0));
        }
    }

    pub(super) fn find(&self, attempt: &AttemptRef) -> Option<&Entry> {
        self.entries().find(|entry| entry.attempt == *attempt)
    }

    pub(super) fn entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().map(|(entry, _)| entry)
    }

    pub(super) fn unwritten(&self) -> Vec<Entry> {
        self.entries.iter().filter(|(_, has_failed)| !has_failed).map(|(entry, _)| entry.clone()).collect()
    }

    /// Records the result of a write, unless a newer log has replaced the entry. A failed write is not repeated.
    pub(super) fn record_write(&mut self, entry: &Entry, is_written: bool) {
        let Some(at) = self.entries.iter().position(|(other, _)| Arc::ptr_eq(&other.log, &entry.log)) else {
            return;
        };
        if is_written {
            return self.remove(at);
        }
        self.entries[at].1 = true;
        self.releasable.extend((entry.stage == Stage::Failed).then_some(entry.attempt));
    }

    pub(super) fn expire(&mut self, oldest_ms: u64) {
        while self.entries.front().is_some_and(|(entry, _)| entry.saved_ms < oldest_ms) {
            self.remove(0);
        }
    }

    pub(super) fn take_releasable(&mut self) -> Vec<AttemptRef> {
        std::mem::take(&mut self.releasable)
    }

    fn remove(&mut self, at: usize) {
        let Some((entry, write_failed)) = self.entries.remove(at) else { return };
        self.bytes -= entry.log.kept_bytes();
        self.releasable.extend((entry.stage == Stage::Failed && !write_failed).then_some(entry.attempt));
    }
}
