//! openraft's log storage over a [`LogEngine`].
//!
//! All writes go through the engine's single queue, which orders them and makes them durable. Saving a vote waits for
//! the sync, unless it only marks a durable vote as won. Appended entries are readable at once and reported to openraft
//! when durable. A purge first records its index, and runs in the background.

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_planted::{Bug, planted};
use antfarm_storage::{Fact, LogEngine, OnDurable, Record, StorageError};
use bytes::Bytes;
use openraft::storage::{IOFlushed, RaftLogStorage};
use openraft::{EntryPayload, LogState, OptionalSend, RaftLogReader};
use tokio::sync::oneshot;

use crate::identity::stored_id;
use crate::record::{decode_entry, decode_log_id, decode_vote, encode_entry, encode_log_id, encode_vote};
use crate::timing::LastSync;
use crate::types::{LeaderId, LogId, Payload, RaftEntry, Types, Vote};

/// The log of a replica. Clones read the same log.
#[derive(Clone)]
pub(crate) struct LogStore {
    engine: Arc<dyn LogEngine>,
    env: Env,
    /// How many bytes of entries [`RaftLogReader::limited_get_log_entries`] may return.
    entries_bytes: usize,
    committed: Committed,
    /// The candidate and term of the last durable vote.
    voted_for: Option<LeaderId>,
    last_sync: LastSync,
}

/// The last committed log id, and when a commit index was last queued for writing.
#[derive(Debug, Clone, Copy, Default)]
struct Committed {
    last: Option<LogId>,
    saved_at: Option<Duration>,
}

/// The commit index is only a hint for the next start, so it is written at most this often.
const SAVE_COMMITTED_INTERVAL: Duration = Duration::from_millis(100);

/// A larger payload stays in the log until it is applied, because openraft reads ahead by entries and not by bytes.
const MAX_READ_AHEAD_BYTES: usize = 4 << 10;

impl LogStore {
    /// Opens the log, and repeats the last recorded purge in case a crash interrupted it.
    pub(crate) fn open(engine: Arc<dyn LogEngine>, env: Env, entries_bytes: usize) -> io::Result<Self> {
        let store = Self {
            engine,
            env,
            entries_bytes,
            committed: Committed::default(),
            voted_for: None,
            last_sync: LastSync::default(),
        };
        if let Some(purged) = store.purged()? {
            store.engine.purge_to(purged.index, ignore_completion());
        }
        Ok(store)
    }

    /// Records in `last_sync` how long votes and entries take to become durable.
    pub(crate) fn timed_by(self, last_sync: LastSync) -> Self {
        Self { last_sync, ..self }
    }

    fn timed(&self, on_durable: OnDurable) -> OnDurable {
        let (env, last_sync, queued_at) = (self.env.clone(), self.last_sync.clone(), self.env.monotonic());
        Box::new(move |result| {
            last_sync.record(env.monotonic().saturating_sub(queued_at));
            on_durable(result);
        })
    }

    fn read(&self, from: u64, to: u64, max_bytes: usize) -> io::Result<Vec<RaftEntry>> {
        let records = self.engine.read(from, to, max_bytes).map_err(io::Error::other)?;
        records.iter().map(|record| decode_entry(record.index, &record.payload)).collect()
    }

    /// Reads entries for the state machine. Large payloads are left empty, for [`Self::complete`].
    fn read_ahead(&self, mut from: u64, to: u64) -> io::Result<Vec<RaftEntry>> {
        let mut all = Vec::new();
        while from < to {
            let entries = self.read(from, to, self.entries_bytes)?;
            from = entries.last().map_or(to, |last| last.log_id.index + 1);
            for mut entry in entries {
                if let EntryPayload::Normal(Payload(bytes)) = &mut entry.payload {
                    // A small payload is copied, because it may share a buffer with large ones.
                    *bytes = if bytes.len() > MAX_READ_AHEAD_BYTES { Bytes::new() } else { bytes.to_vec().into() };
                }
                all.push(entry);
            }
        }
        Ok(all)
    }

    /// Reads an entry's payload if it was left in the log. openraft purges no entry that waits to be applied.
    pub(crate) fn complete(&self, entry: RaftEntry) -> io::Result<RaftEntry> {
        if !matches!(&entry.payload, EntryPayload::Normal(Payload(bytes)) if bytes.is_empty()) {
            return Ok(entry);
        }
        let index = entry.log_id.index;
        let stored = self.read(index, index + 1, usize::MAX)?.pop().filter(|stored| stored.log_id == entry.log_id);
        stored.ok_or_else(|| io::Error::other(format!("the committed log entry {index} is gone")))
    }

    /// Whether `vote` only sets the `committed` flag, which marks the election as won, on a vote that is already
    /// durable. Safety does not depend on that flag, so it can be synced with later entries. This saves each member one
    /// sync per election.
    fn is_already_durable(&self, vote: &Vote) -> bool {
        vote.committed && self.voted_for == Some(vote.leader_id)
    }

    fn purged(&self) -> io::Result<Option<LogId>> {
        self.engine.fact(Fact::Purged).map(|bytes| decode_log_id(&bytes)).transpose()
    }
}

/// A callback for a write that no caller waits for. If the write fails, the engine stops and the next append fails.
fn ignore_completion() -> OnDurable {
    Box::new(|_| ())
}

/// Queues a change and waits until it is durable.
pub(crate) async fn durable(change: impl FnOnce(OnDurable)) -> Result<(), StorageError> {
    let (done, wait) = oneshot::channel();
    change(Box::new(move |result| {
        let _ = done.send(result);
    }));
    wait.await.expect("an engine calls back for every change, or the process has ended")
}

impl RaftLogReader<Types> for LogStore {
    /// openraft uses this for `apply`, log ids and memberships. It replicates only what `limited_get_log_entries` returns.
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<RaftEntry>> {
        let (from, to) = bounds(&range);
        self.read_ahead(from, to)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<RaftEntry>> {
        self.read(start, end, self.entries_bytes)
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        let mut vote = self.engine.vote().map(|bytes| decode_vote(&bytes)).transpose()?;
        // With this injected bug, a restarted leader campaigns for its old term, and counts the votes that it had.
        if planted(Bug::OfficeResumed)
            && let Some(Vote { leader_id, committed: true }) = &mut vote
            && stored_id(&*self.engine).is_some_and(|id| id.0 == leader_id.voted_for)
        {
            leader_id.term = leader_id.term.saturating_sub(1);
        }
        Ok(vote)
    }
}

impl RaftLogStorage<Types> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let last_purged_log_id = self.purged()?;
        let last = match self.engine.bounds().last {
            Some(last) => self.read(last, last + 1, usize::MAX)?.pop().map(|entry| entry.log_id),
            None => None,
        };
        Ok(LogState { last_purged_log_id, last_log_id: last.or(last_purged_log_id) })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        if planted(Bug::VoteBeforeSync) || self.is_already_durable(vote) {
            self.engine.save_vote(encode_vote(vote), ignore_completion());
            return Ok(());
        }
        durable(|on_durable| self.engine.save_vote(encode_vote(vote), self.timed(on_durable)))
            .await
            .map_err(io::Error::other)?;
        self.voted_for = Some(vote.leader_id);
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        self.committed.last = committed;
        let now = self.env.monotonic();
        let due = self.committed.saved_at.is_none_or(|saved| now >= saved + SAVE_COMMITTED_INTERVAL);
        if let (Some(committed), true) = (committed, due) {
            self.committed.saved_at = Some(now);
            self.engine.save_fact(Fact::Committed, encode_log_id(committed), ignore_completion());
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        match self.committed.last {
            Some(committed) => Ok(Some(committed)),
            None => self.engine.fact(Fact::Committed).map(|bytes| decode_log_id(&bytes)).transpose(),
        }
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = RaftEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let records = entries
            .into_iter()
            .map(|entry| Record { index: entry.log_id.index, payload: encode_entry(&entry) })
            .collect();
        if planted(Bug::AckBeforeSync) {
            self.engine.append(records, ignore_completion());
            callback.io_completed(Ok(()));
            return Ok(());
        }
        let on_durable = move |result: Result<(), StorageError>| match result {
            Err(_) if planted(Bug::FailedSyncIgnored) => callback.io_completed(Ok(())),
            // This injected bug hides the error from openraft, which keeps committing with the other members' copies.
            Err(_) if planted(Bug::OfficeWithoutDisk) => std::mem::forget(callback),
            result => callback.io_completed(result.map_err(io::Error::other)),
        };
        self.engine.append(records, self.timed(Box::new(on_durable)));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let last = last.map(|last| last.index);
        durable(|on_durable| self.engine.truncate_after(last, on_durable)).await.map_err(io::Error::other)
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        // Queue the `Purged` fact before the purge, so that a crash cannot leave a purged log without its purge index.
        self.engine.save_fact(Fact::Purged, encode_log_id(upto), ignore_completion());
        self.engine.purge_to(upto.index, ignore_completion());
        Ok(())
    }
}

/// Converts any range of indices to a half-open `(from, to)`.
fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let from = match range.start_bound() {
        Bound::Included(from) => *from,
        Bound::Excluded(before) => before + 1,
        Bound::Unbounded => 0,
    };
    let to = match range.end_bound() {
        Bound::Included(last) => last.saturating_add(1),
        Bound::Excluded(to) => *to,
        Bound::Unbounded => u64::MAX,
    };
    (from, to)
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use antfarm_env::SystemEnvironment;
    use antfarm_storage::{MemoryDisk, SegmentEngine};
    use futures_util::{FutureExt as _, TryStreamExt as _};

    use super::*;

    const SEGMENT_BYTES: u64 = 1 << 20;

    /// Saves and flushes a vote, and returns whether `save_vote` waited for the disk.
    fn waits(log: &mut LogStore, engine: &antfarm_storage::QueuedEngine, vote: Vote) -> bool {
        let mut saved = RaftLogStorage::<Types>::save_vote(log, &vote).boxed();
        let waits = match (&mut saved).now_or_never() {
            Some(saved) => {
                saved.expect("it is queued");
                false
            }
            None => true,
        };
        engine.write_queued();
        if waits {
            saved.now_or_never().expect("it is durable now").expect("a disk in memory takes everything");
        }
        waits
    }

    #[tokio::test]
    async fn large_payloads_stay_in_the_log_until_they_are_applied() {
        let (engine, env) = (Arc::new(antfarm_storage::MemoryEngine::new()), Env::new(SystemEnvironment::current()));
        let mut log = LogStore::open(engine, env, MAX_READ_AHEAD_BYTES).expect("it is empty");
        let entry = |(index, bytes)| RaftEntry {
            log_id: LogId::new(openraft::vote::RaftLeaderId::to_committed(&Vote::new(1, 7).leader_id), index),
            payload: EntryPayload::Normal(Payload(vec![1; bytes].into())),
        };
        let entries = [(0, 9_000), (1, 9), (2, 9_000)].map(entry);
        log.append(entries.clone(), IOFlushed::noop()).await.expect("it is queued");
        let ahead: Vec<_> = log.entries_stream(..).await.try_collect().await.expect("it is intact");
        assert_eq!(ahead, [(0, 0), (1, 9), (2, 0)].map(entry));
        assert_eq!(log.limited_get_log_entries(0, 1).await.expect("it is intact"), entries[..1]);
        assert!(ahead.into_iter().map(|entry| log.complete(entry).expect("it is there")).eq(entries));
    }

    #[tokio::test]
    async fn saving_a_new_vote_waits_for_a_disk_sync_but_marking_that_vote_as_committed_does_not() {
        let disk = Arc::new(MemoryDisk::new());
        let engine = SegmentEngine::open_by_hand(disk, Path::new("/log"), SEGMENT_BYTES).expect("it is empty");
        let engine = Arc::new(engine);
        let env = Env::new(SystemEnvironment::current());
        let mut log = LogStore::open(engine.clone(), env, 1 << 20).expect("it is empty");
        for (vote, expected) in [
            (Vote::new(1, 7), true),
            (Vote::new_committed(1, 7), false),
            (Vote::new_committed(2, 7), true),
            (Vote::new(3, 8), true),
            (Vote::new_committed(3, 8), false),
        ] {
            assert_eq!(waits(&mut log, &engine, vote), expected, "{vote}");
            assert_eq!(engine.vote(), Some(encode_vote(&vote)), "it is kept in any case");
        }
    }
}
