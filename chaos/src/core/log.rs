//! An abstract replicated log. An entry from the newest leader is either committed eventually or lost in the next
//! election.

use antfarm_model::LogIndex;
use antfarm_scheduler::{Entry, Position};

use crate::random::Random;

/// A log entry. The first entry of each term is empty.
#[derive(Debug, Clone)]
pub(super) struct LogEntry {
    pub(super) term: u64,
    pub(super) entry: Option<Entry>,
}

#[derive(Debug, Default)]
pub(super) struct Log {
    entries: Vec<LogEntry>,
    committed: usize,
    term: u64,
}

impl Log {
    pub(super) fn term(&self) -> u64 {
        self.term
    }

    pub(super) fn committed(&self) -> u64 {
        self.committed as u64
    }

    /// Starts a new term with an empty entry, and returns the term. Only a random prefix of the uncommitted entries
    /// survives.
    pub(super) fn elect(&mut self, random: &mut Random) -> u64 {
        let uncommitted = (self.entries.len() - self.committed) as u64;
        let kept = usize::try_from(random.below(uncommitted + 1)).unwrap_or(0);
        self.entries.truncate(self.committed + kept);
        self.term += 1 + random.below(2);
        self.entries.push(LogEntry { term: self.term, entry: None });
        self.commit_all();
        self.term
    }

    /// Appends an entry. The caller must have checked with [`Log::next`] that `term` is the newest.
    pub(super) fn append(&mut self, term: u64, entry: Entry) {
        self.entries.push(LogEntry { term, entry: Some(entry) });
    }

    /// The index of the next entry, or `None` if the leader of `term` has been deposed.
    pub(super) fn next(&self, term: u64) -> Option<u64> {
        (term == self.term).then_some(self.entries.len() as u64 + 1)
    }

    /// Commits one more entry, if there is one.
    pub(super) fn commit_one(&mut self) {
        self.committed = (self.committed + 1).min(self.entries.len());
    }

    fn commit_all(&mut self) {
        self.committed = self.entries.len();
    }

    /// The committed entry at an index (from 1).
    pub(super) fn get(&self, index: u64) -> Option<(Position, &LogEntry)> {
        let place = usize::try_from(index.checked_sub(1)?).ok()?;
        let logged = self.entries[..self.committed].get(place)?;
        Some((Position { index: LogIndex(index), term: logged.term }, logged))
    }
}
