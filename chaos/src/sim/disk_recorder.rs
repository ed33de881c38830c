//! Records what becomes durable on a queen's disk.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use antfarm_replication::{StoredVote, stored_generation, stored_vote, term_of_record};
use antfarm_storage::{LogEngine, MemoryEngine, OnDurable, Record, StorageError};

use super::collector::{Collector, RecordWriter};
use crate::history::{Ballot, DiskStep, EntryId, NOT_ADMITTED, Span, What, identity, identity_of};

/// Records one queen's disk events across restarts. Clones share their state.
#[derive(Clone)]
pub(super) struct DiskRecorder(Arc<Mutex<Inner>>);

struct Inner {
    records: RecordWriter,
    queen: u16,
    life: u32,
    collector: Collector,
    /// Whether the current disk began empty, in place of a lost one.
    is_replacement: bool,
    /// The latest durable vote that each Raft identity cast.
    cast: BTreeMap<u16, Ballot>,
    /// The last index in the newest snapshot, 0 without one.
    snapshot: u64,
}

/// The maximum size of one read of the log.
const READ_BYTES: usize = 1 << 20;

impl DiskRecorder {
    pub(super) fn new(collector: &Collector, queen: u16) -> Self {
        let records = collector.writer(format!("disk-{queen}"));
        Self(Arc::new(Mutex::new(Inner {
            records,
            queen,
            life: 0,
            collector: collector.clone(),
            is_replacement: false,
            cast: BTreeMap::new(),
            snapshot: 0,
        })))
    }

    /// Notes that the queen has started for the `life`-th time, with a snapshot that ends at index `snapshot`.
    pub(super) fn on_start(&self, life: u32, snapshot: u64) {
        let mut inner = self.inner();
        (inner.life, inner.snapshot) = (life, snapshot);
    }

    pub(super) fn set_replacement(&self, is_replacement: bool) {
        self.inner().is_replacement = is_replacement;
    }

    /// Records a durable snapshot that ends at `index`, unless an equally new or newer snapshot is already recorded.
    pub(super) fn record_snapshot(&self, index: u64) {
        let mut inner = self.inner();
        if index > inner.snapshot {
            inner.snapshot = index;
            // Record term 0, because the real term is inside the snapshot file and no checker needs it.
            inner.write(DiskStep::Snapshot { last: EntryId { index, term: 0 } });
        }
    }

    /// Records the vote, log and snapshot that a starting process finds.
    pub(super) fn record_found(&self, engine: &MemoryEngine) {
        let bounds = engine.bounds();
        let (mut log, mut next) = (Vec::new(), bounds.first);
        while next < bounds.next() {
            let Ok(records) = engine.read(next, bounds.next(), READ_BYTES) else { break };
            let Some(last) = records.last() else { break };
            next = last.index + 1;
            log.extend(spans(&records));
        }
        let mut inner = self.inner();
        let generation = match stored_generation(engine) {
            0 if inner.is_replacement => NOT_ADMITTED,
            stored => stored,
        };
        inner.collector.set_identity(inner.queen, identity(inner.queen, generation));
        let ballot = engine.vote().as_deref().and_then(stored_vote).map(|vote| inner.ballot(vote));
        let (purged, snapshot) = (bounds.first.saturating_sub(1), inner.snapshot);
        inner.write(DiskStep::Found { ballot, log, purged, snapshot });
    }

    pub(super) fn record_append(&self, records: &[Record], on_durable: OnDurable) -> OnDurable {
        let entries = spans(records);
        self.when_durable(on_durable, move |inner| inner.write(DiskStep::Kept { entries }))
    }

    pub(super) fn record_truncation(&self, after: Option<u64>, on_durable: OnDurable) -> OnDurable {
        self.when_durable(on_durable, move |inner| inner.write(DiskStep::Truncated { after: after.unwrap_or(0) }))
    }

    pub(super) fn record_purge(&self, upto: u64, on_durable: OnDurable) -> OnDurable {
        self.when_durable(on_durable, move |inner| inner.write(DiskStep::Purged { upto }))
    }

    /// Records a vote once it is durable. Skips a stored vote that only marks a leader as elected, because the queen
    /// may not have cast it.
    pub(super) fn record_vote(&self, vote: &[u8], on_durable: OnDurable) -> OnDurable {
        let Some(vote) = stored_vote(vote).filter(|vote| !vote.leads) else { return on_durable };
        self.when_durable(on_durable, move |inner| {
            let ballot = inner.ballot(vote);
            inner.cast.insert(inner.identity(), ballot);
            inner.write(DiskStep::Voted(ballot));
        })
    }

    pub(super) fn record_failure(&self, error: &StorageError) {
        self.inner().write(DiskStep::Failed { what: error.to_string() });
    }

    /// Records that a sync is blocked by a stalled disk.
    pub(super) fn record_stall(&self) {
        self.inner().write(DiskStep::Stalled);
    }

    /// Records the end of a stall.
    pub(super) fn record_resume(&self) {
        self.inner().write(DiskStep::Resumed);
    }

    /// Wraps `on_durable` so that `write` runs first if the operation succeeded.
    fn when_durable(&self, on_durable: OnDurable, write: impl FnOnce(&mut Inner) + Send + 'static) -> OnDurable {
        let disk_recorder = self.clone();
        Box::new(move |result| {
            if result.is_ok() {
                write(&mut disk_recorder.inner());
            }
            on_durable(result);
        })
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Inner {
    fn identity(&self) -> u16 {
        self.collector.identity(self.queen)
    }

    /// Converts a stored vote to a ballot. If the stored vote only marks a leader as elected, prefers the vote that the
    /// queen cast in that term.
    fn ballot(&self, vote: StoredVote) -> Ballot {
        let cast = self.cast.get(&self.identity()).copied().filter(|cast| vote.leads && cast.term == vote.term);
        cast.unwrap_or(Ballot { term: vote.term, candidate: identity_of(vote.candidate) })
    }

    fn write(&mut self, step: DiskStep) {
        let (queen, life) = (self.identity(), self.life);
        self.records.write(What::Disk { queen, life, step });
    }
}

/// Groups records into spans of consecutive indexes with the same term.
fn spans(records: &[Record]) -> Vec<Span> {
    let mut spans: Vec<Span> = Vec::new();
    for record in records {
        let (index, term) = (record.index, term_of_record(&record.payload).unwrap_or(0));
        match spans.last_mut().filter(|span| span.term == term && span.last + 1 == index) {
            Some(span) => span.last = index,
            None => spans.push(Span { term, first: index, last: index }),
        }
    }
    spans
}
