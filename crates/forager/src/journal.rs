//! The journal, which preserves the state of attempts across forager restarts.

mod codec;
mod compaction;
mod record;
mod state;

use std::path::Path;
use std::sync::Arc;

use antfarm_protocol::session::AttemptEnd;
use antfarm_storage::{Disk, JournalFile, StorageError};

use codec::MAX_REPORTS;
#[cfg(test)]
pub(crate) use codec::{decode, encode};
pub(crate) use compaction::Compaction;
pub(crate) use record::Record;
pub(crate) use state::{JournalState, OpenAttempt, Registration};

use crate::error::StartError;

/// The journal is not compacted until it reaches this size, except on a small disk.
const COMPACT_AFTER_BYTES: u64 = 16 << 20;

/// Buffered records are written before the end of the iteration once they exceed this size.
const BUFFER_BYTES: usize = 1 << 20;

/// The journal. Records are buffered during an iteration of the event loop, and written together at its end.
pub(crate) struct Journal {
    file: JournalFile,
    /// Reports that are not in `buffer` yet, so that adjacent ones share a record.
    reports: Vec<AttemptEnd>,
    /// The approximate size of `reports`.
    report_bytes: usize,
    /// The number of reports buffered since the last write, whether or not they are in `buffer` yet.
    batch_reports: usize,
    buffer: Vec<u8>,
    must_sync: bool,
    unsynced: bool,
    compaction: Compaction,
    /// Whether version 0.1.1 can read all records.
    is_released: bool,
}

impl Journal {
    /// Opens the journal, and replays it into the state of the previous process.
    pub(crate) fn open(disk: Arc<dyn Disk>, path: &Path) -> Result<(Self, JournalState), StartError> {
        let mut compaction = Compaction::new(disk.as_ref(), path, COMPACT_AFTER_BYTES);
        let (file, batches) = JournalFile::open(disk, path)?;
        let (mut journaled, mut is_released) = (JournalState::default(), true);
        for batch in &batches {
            for record in codec::decode(batch).ok_or(StartError::JournalVersion)? {
                is_released &= record.is_released();
                journaled.apply(record).ok_or(StartError::JournalVersion)?;
            }
        }
        compaction.record(file.length(), true);
        let (reports, buffer) = (Vec::new(), Vec::new());
        let journal = Self {
            file,
            reports,
            report_bytes: 0,
            batch_reports: 0,
            buffer,
            must_sync: false,
            unsynced: false,
            compaction,
            is_released,
        };
        Ok((journal, journaled))
    }

    /// Buffers a record. After the next commit it survives a process crash.
    pub(crate) fn append(&mut self, record: &Record) -> Result<(), StorageError> {
        self.encode_reports();
        self.is_released &= record.is_released();
        codec::encode(record, &mut self.buffer);
        if self.buffer.len() > BUFFER_BYTES { self.write() } else { Ok(()) }
    }

    /// Buffers a record that must also survive a power cut, so the next commit syncs.
    pub(crate) fn append_synced(&mut self, record: &Record) -> Result<(), StorageError> {
        self.must_sync = true;
        self.append(record)
    }

    /// Buffers an attempt's final report. After the next commit it survives a process crash.
    pub(crate) fn append_report(&mut self, report: AttemptEnd) -> Result<(), StorageError> {
        self.report_bytes += report.size();
        self.reports.push(report);
        self.batch_reports += 1;
        // A release counts the details of a report as a second one.
        let is_full = self.batch_reports >= MAX_REPORTS / 2 || self.report_bytes > BUFFER_BYTES;
        if is_full { self.write() } else { Ok(()) }
    }

    /// Buffers an attempt's final report that must also survive a power cut, so the next commit syncs.
    pub(crate) fn append_report_synced(&mut self, report: AttemptEnd) -> Result<(), StorageError> {
        self.must_sync = true;
        self.append_report(report)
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
        self.compaction.is_due(self.file.length())
    }

    /// The bytes that are written.
    pub(crate) fn length(&self) -> u64 {
        self.file.length()
    }

    /// Whether version 0.1.1 can read the journal.
    pub(crate) fn is_released(&self) -> bool {
        self.is_released
    }

    /// Allocates disk space for the buffered records and `bytes` more. Returns whether the disk had room.
    pub(crate) fn reserve(&mut self, bytes: u64) -> Result<bool, StorageError> {
        self.file.reserve(bytes + (self.buffer.len() + self.report_bytes) as u64)
    }

    /// Durably replaces the journal's contents with these records, if the disk has room for them.
    pub(crate) fn compact(&mut self, records: impl Iterator<Item = Record>) -> Result<(), StorageError> {
        let mut batches = Vec::new();
        let mut batch = Vec::new();
        let mut is_released = true;
        for record in records {
            is_released &= record.is_released();
            codec::encode(&record, &mut batch);
            if batch.len() > BUFFER_BYTES {
                batches.push(std::mem::take(&mut batch));
            }
        }
        batches.push(batch);
        batches.retain(|batch| !batch.is_empty());
        let is_done = self.file.rewrite_if_room(batches)?;
        self.compaction.record(self.file.length(), is_done);
        if is_done {
            (self.is_released, self.unsynced) = (is_released, false);
        }
        Ok(())
    }

    fn encode_reports(&mut self) {
        if !self.reports.is_empty() {
            self.report_bytes = 0;
            let record = Record::Ended(std::mem::take(&mut self.reports));
            self.is_released &= record.is_released();
            codec::encode(&record, &mut self.buffer);
        }
    }

    fn write(&mut self) -> Result<(), StorageError> {
        self.encode_reports();
        self.batch_reports = 0;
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
