//! The journal, which preserves the state of attempts across forager restarts.

mod record;
mod remembered;

use std::path::Path;
use std::sync::Arc;

use antfarm_storage::{Disk, JournalFile, StorageError};

use record::MAX_ENDS;
pub(crate) use record::Record;
#[cfg(test)]
pub(crate) use record::{decode, encode};
pub(crate) use remembered::{Open, Registered, Remembered};

use crate::error::StartError;
use crate::report::Report;

/// The minimum journal size for a compaction.
const COMPACT_AFTER_BYTES: u64 = 16 << 20;

/// Buffered records are written before the end of the iteration once they exceed this size.
const BUFFER_BYTES: usize = 1 << 20;

/// The journal. Records are buffered during an iteration of the event loop, and written together at its end.
pub(crate) struct Journal {
    file: JournalFile,
    /// Reports that are not in `buffer` yet, so that adjacent ones share a record. `batch_ends` counts the whole batch.
    ends: Vec<Report>,
    batch_ends: usize,
    buffer: Vec<u8>,
    must_sync: bool,
    unsynced: bool,
    live_bytes: u64,
}

impl Journal {
    /// Opens the journal, and replays it into the state of the previous process.
    pub(crate) fn open(disk: Arc<dyn Disk>, path: &Path) -> Result<(Self, Remembered), StartError> {
        let (file, batches) = JournalFile::open(disk, path)?;
        let mut remembered = Remembered::default();
        for batch in &batches {
            for record in record::decode(batch).ok_or(StartError::JournalVersion)? {
                remembered.take(record).ok_or(StartError::JournalVersion)?;
            }
        }
        let live_bytes = file.length();
        let (ends, buffer) = (Vec::new(), Vec::new());
        Ok((Self { file, ends, batch_ends: 0, buffer, must_sync: false, unsynced: false, live_bytes }, remembered))
    }

    /// Buffers a record. After the next commit it survives a process crash.
    pub(crate) fn note(&mut self, record: &Record) -> Result<(), StorageError> {
        self.gather_ends();
        record::encode(record, &mut self.buffer);
        if self.buffer.len() > BUFFER_BYTES { self.write() } else { Ok(()) }
    }

    /// Buffers a record that must also survive a power cut, so the next commit syncs.
    pub(crate) fn note_durably(&mut self, record: &Record) -> Result<(), StorageError> {
        self.must_sync = true;
        self.note(record)
    }

    /// Buffers an attempt's final report, like [`Journal::note`].
    pub(crate) fn note_end(&mut self, report: Report) -> Result<(), StorageError> {
        self.ends.push(report);
        self.batch_ends += 1;
        if self.batch_ends >= MAX_ENDS { self.write() } else { Ok(()) }
    }

    /// Buffers an attempt's final report, like [`Journal::note_durably`].
    pub(crate) fn note_end_durably(&mut self, report: Report) -> Result<(), StorageError> {
        self.must_sync = true;
        self.note_end(report)
    }

    /// Writes all buffered records, and syncs if any of them must be durable.
    pub(crate) fn commit(&mut self) -> Result<(), StorageError> {
        self.write()?;
        if std::mem::take(&mut self.must_sync) && std::mem::take(&mut self.unsynced) {
            self.file.sync()?;
        }
        Ok(())
    }

    /// Whether the journal has reached the minimum size and doubled since it was opened or last compacted.
    pub(crate) fn wants_compaction(&self) -> bool {
        self.file.length() > COMPACT_AFTER_BYTES.max(2 * self.live_bytes)
    }

    /// Durably replaces the journal's contents with these records.
    pub(crate) fn compact(&mut self, records: impl Iterator<Item = Record>) -> Result<(), StorageError> {
        let mut batches = Vec::new();
        let mut batch = Vec::new();
        for record in records {
            record::encode(&record, &mut batch);
            if batch.len() > BUFFER_BYTES {
                batches.push(std::mem::take(&mut batch));
            }
        }
        batches.push(batch);
        batches.retain(|batch| !batch.is_empty());
        self.file.rewrite(batches)?;
        self.live_bytes = self.file.length();
        self.unsynced = false;
        Ok(())
    }

    fn gather_ends(&mut self) {
        if !self.ends.is_empty() {
            record::encode(&Record::Ended(std::mem::take(&mut self.ends)), &mut self.buffer);
        }
    }

    fn write(&mut self) -> Result<(), StorageError> {
        self.gather_ends();
        self.batch_ends = 0;
        if self.buffer.is_empty() {
            return Ok(());
        }
        self.file.append(&self.buffer)?;
        self.unsynced = true;
        self.buffer.clear();
        Ok(())
    }
}

#[cfg(test)]
mod tests;
