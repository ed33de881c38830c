//! Appends groups of records to the last segment, and deletes segments whose records are all purged.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use crate::StorageError;
use crate::change::Change;
use crate::disk::Disk;
use crate::queued_engine::GroupWriter;
use crate::segment_engine::format::{SEGMENT_HEAD, SegmentHead};
use crate::segment_engine::group::Group;
use crate::segment_engine::locations::{self, LocationUpdate, Locations, SegmentFile};
use crate::segment_engine::metadata::Metadata;
use crate::segment_engine::operation::Operation;
use crate::sync_times::SyncTimer;

/// The size at which the next write starts a new segment. Purges free disk space in steps of this size.
pub(super) const SEGMENT_BYTES: u64 = 32 << 20;

/// The size at which a group of records is closed and the write continues in a new group.
const GROUP_BYTES: usize = 8 << 20;

/// How many zero bytes are preallocated after the last group, unless the segment size is smaller. If the file's blocks
/// and length are already allocated, a sync has to write only data, not metadata.
const PREALLOCATED_BYTES: u64 = 256 << 10;

pub(super) struct Writer {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) folder: PathBuf,
    pub(super) segment_bytes: u64,
    pub(super) locations: Arc<Mutex<Locations>>,
    pub(super) syncs: Arc<SyncTimer>,
    pub(super) metadata: Metadata,
    /// The byte position of the end of the log.
    pub(super) end: u64,
    /// The checksum of the last record.
    pub(super) chain: u32,
    /// The segment being written. Each process starts a new segment, and never writes to an earlier process's segment.
    pub(super) current: Option<Current>,
}

pub(super) struct Current {
    segment: Arc<SegmentFile>,
    /// The file length, including preallocated zeros.
    file_length: u64,
}

impl Writer {
    /// Starts a segment at the end of the log. An existing file with the same name is safe to overwrite: if it held an
    /// acknowledged write, recovery would have placed the end of the log after that write.
    fn begin_segment(&mut self) -> Result<Current, StorageError> {
        let path = locations::path(&self.folder, self.end);
        drop(self.disk.create(&path)?);
        let segment = SegmentFile { file: self.disk.open_file(&path)?, path, position: self.end };
        segment.file.write_at(0, &SegmentHead { position: self.end, chain: self.chain }.encode())?;
        self.end += SEGMENT_HEAD as u64;
        Ok(Current { segment: Arc::new(segment), file_length: SEGMENT_HEAD as u64 })
    }

    /// Writes a group at the end of the log.
    fn write_group(&mut self, current: &mut Current, group: Group, durable: u64) -> Result<(), StorageError> {
        let (mut bytes, chain) = group.close(durable);
        let offset = self.end - current.segment.position;
        self.end += bytes.len() as u64;
        self.chain = chain;
        if offset + bytes.len() as u64 > current.file_length {
            let zeros = usize::try_from(PREALLOCATED_BYTES.min(self.segment_bytes)).expect("a small constant");
            bytes.resize(bytes.len() + zeros, 0);
            current.file_length = offset + bytes.len() as u64;
        }
        current.segment.file.write_at(offset, &bytes)
    }

    /// Writes the changes in as many groups as they need, and returns the updates for the index of locations.
    fn write_changes(
        &mut self,
        current: &mut Current,
        changes: &[Change],
        durable: u64,
    ) -> Result<Vec<LocationUpdate>, StorageError> {
        let mut updates = Vec::new();
        let mut group = Group::new(self.end, self.chain);
        if durable < self.end {
            // This is a new segment with only its header, so it starts with the log's metadata.
            self.metadata.operations().for_each(|operation| {
                group.add(&operation);
            });
        }
        for operation in changes.iter().flat_map(Operation::of) {
            if group.length() >= GROUP_BYTES {
                self.write_group(current, group, durable)?;
                group = Group::new(self.end, self.chain);
            }
            let location = group.add(&operation);
            updates.extend(LocationUpdate::of(&operation, location));
            self.metadata.apply(&operation);
        }
        self.write_group(current, group, durable)?;
        Ok(updates)
    }
}

impl GroupWriter for Writer {
    fn write(&mut self, changes: &[Change]) -> Result<u64, StorageError> {
        let durable = self.end;
        let is_full = |current: &Current| self.end - current.segment.position >= self.segment_bytes;
        let (mut current, is_new) = match self.current.take().filter(|current| !is_full(current)) {
            Some(current) => (current, false),
            None => (self.begin_segment()?, true),
        };
        let updates = self.write_changes(&mut current, changes, durable)?;
        self.syncs.time(self.end - durable, || {
            current.segment.file.sync()?;
            if is_new { self.disk.sync_folder(&self.folder) } else { Ok(()) }
        })?;
        let mut locations = self.locations.lock().unwrap_or_else(PoisonError::into_inner);
        if is_new {
            locations.add_segment(Arc::clone(&current.segment));
        }
        locations.last_write = durable..self.end;
        for update in &updates {
            locations.apply(update);
        }
        self.current = Some(current);
        Ok(self.end)
    }

    /// Deletes one obsolete segment and syncs the directory, so that a crash cannot leave a gap between segments.
    fn remove_purged(&mut self) -> Result<bool, StorageError> {
        let start = self.metadata.start.unwrap_or(0);
        let obsolete = self.locations.lock().unwrap_or_else(PoisonError::into_inner).take_obsolete(start);
        let Some(segment) = obsolete else { return Ok(false) };
        self.disk.remove(&segment.path)?;
        self.disk.sync_folder(&self.folder)?;
        Ok(true)
    }
}
