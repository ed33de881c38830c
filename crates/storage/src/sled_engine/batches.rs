//! Converts changes to sled batches, each of which is recovered atomically.

use sled::Batch;

use crate::change::Change;
use crate::engine::Record;
use crate::sled_engine::value::{
    self, END_KEY, PIECE_BYTES, PieceHead, START_KEY, VOTE_KEY, WRITE_NUMBER_KEY, fact_key, piece_key,
};

/// A batch that reaches this size is closed at the next record boundary, so that a crash between batches splits no
/// record.
const BATCH_BYTES: usize = 1 << 20;

/// A batch that reaches this many keys is closed at the next record boundary. sled applies a batch in random order, so
/// a large batch splits and merges leaves all over the tree: 190,000 removals took 7 s and 2 GB in one batch, but 3 s
/// and no extra memory in batches of 1,000.
pub(super) const BATCH_KEYS: usize = 1000;

/// Batches that must be applied in order.
///
/// A crash may keep any prefix of them, which always leaves a valid log: appends are split between records, and
/// truncations remove whole records from the end. A purge only moves the start of the log; the writer deletes the
/// purged records later.
#[derive(Default)]
pub(super) struct Batches {
    closed: Vec<Batch>,
    open: Batch,
    open_bytes: usize,
    open_keys: usize,
    /// The index after the last record, once everything added so far is applied. Each batch stores this index so that
    /// recovery can detect missing records: sled can silently lose the last records while it keeps data on other pages.
    pub(super) next: u64,
    /// The total number of values inserted.
    pub(super) puts: usize,
    /// The total size of the inserted keys and values.
    pub(super) bytes: u64,
    /// Whether any batch removes a record.
    pub(super) removes: bool,
}

impl Batches {
    /// Converts the changes of one group commit, and its write number, to batches. `next` is the log's next index
    /// before these changes.
    pub(super) fn of<'a>(changes: impl IntoIterator<Item = &'a Change>, write_number: u64, next: u64) -> Self {
        let mut batches = Self { next, ..Self::default() };
        for change in changes {
            batches.add(change);
        }
        batches.put(WRITE_NUMBER_KEY, &write_number.to_le_bytes());
        batches
    }

    /// The batches, in order.
    pub(super) fn into_batches(mut self) -> Vec<Batch> {
        self.close();
        self.closed
    }

    fn add(&mut self, change: &Change) {
        match change {
            Change::Append { start, records } => {
                if let Some(start) = start {
                    self.put(START_KEY, &start.to_le_bytes());
                }
                for record in records {
                    self.add_record(record);
                }
            }
            Change::Truncate(removed) => {
                for (index, length) in removed.records().rev() {
                    self.remove_record(index, length);
                }
            }
            Change::Purge(start) => {
                self.put(START_KEY, &start.to_le_bytes());
                self.next = self.next.max(*start);
            }
            Change::Vote(vote) => self.put(VOTE_KEY, vote),
            Change::Fact(fact, content) => self.put(&fact_key(*fact), content),
        }
    }

    fn add_record(&mut self, record: &Record) {
        let head = PieceHead::of(&record.payload);
        let mut rest = record.payload.as_ref();
        for piece in 0..value::pieces(head.length) {
            let (now, later) = rest.split_at(rest.len().min(PIECE_BYTES));
            self.put(&piece_key(record.index, piece), &head.with(now));
            rest = later;
        }
        self.next = record.index + 1;
        self.boundary();
    }

    fn remove_record(&mut self, index: u64, length: u32) {
        self.removes = true;
        self.next = index;
        for piece in 0..value::pieces(length) {
            let key = piece_key(index, piece);
            self.open_keys += 1;
            self.open.remove(&key);
        }
        self.boundary();
    }

    fn put(&mut self, key: &[u8], content: &[u8]) {
        let value = value::encode(key, content);
        let bytes = key.len() + value.len();
        self.open_bytes += bytes;
        self.bytes += bytes as u64;
        self.open_keys += 1;
        self.puts += 1;
        self.open.insert(key, value);
    }

    fn boundary(&mut self) {
        if self.open_bytes >= BATCH_BYTES || self.open_keys >= BATCH_KEYS {
            self.close();
        }
    }

    fn close(&mut self) {
        self.put(END_KEY, &self.next.to_le_bytes());
        self.closed.push(std::mem::take(&mut self.open));
        self.open_bytes = 0;
        self.open_keys = 0;
    }
}
