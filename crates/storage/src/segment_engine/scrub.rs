//! Verifies the segments of an open log. Written data never changes, so this needs no coordination with the writer.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::disk::{Disk, read_range};
use crate::error::{Damage, Item, StorageError};
use crate::segment_engine::format::{self, GROUP_HEAD, GroupHead, SEGMENT_HEAD, SegmentHead};
use crate::segment_engine::locations::{Locations, SegmentFile};

/// A step ends with the first group that reaches this many bytes.
const STEP_BYTES: u64 = 256 << 10;

pub(super) struct Scrub {
    disk: Arc<dyn Disk>,
    locations: Arc<Mutex<Locations>>,
    /// The position of the write that was the last one at the previous check.
    checked_write: Mutex<Option<u64>>,
}

impl Scrub {
    pub(super) fn new(disk: Arc<dyn Disk>, locations: Arc<Mutex<Locations>>) -> Self {
        Self { disk, locations, checked_write: Mutex::default() }
    }

    /// An older copy that overwrites a segment keeps its inode, and receives the later writes. It is recognized because
    /// it lacks the write that the previous check saw.
    pub(super) fn check_files(&self) -> Result<(), StorageError> {
        let (segments, last_write) = {
            let locations = self.locations();
            (locations.extents().collect::<Vec<_>>(), locations.last_write.clone().next())
        };
        let earlier =
            std::mem::replace(&mut *self.checked_write.lock().unwrap_or_else(PoisonError::into_inner), last_write);
        for (segment, end) in segments {
            let linked = segment.file.check_linked();
            // The writer unregisters a purged segment before it removes the file.
            if linked.is_err() && self.locations().extents().any(|(kept, _)| kept.position == segment.position) {
                return linked;
            }
            for write in earlier.into_iter().chain(last_write).filter(|write| (segment.position..end).contains(write)) {
                let head = read_range(&*segment.file, write - segment.position, GROUP_HEAD)?;
                if head.iter().all(|byte| *byte == 0) {
                    return Err(StorageError::replaced(&segment.path));
                }
            }
        }
        Ok(())
    }

    /// The cursor is a byte position in the log.
    pub(super) fn step(&self, cursor: u64) -> Result<Option<u64>, StorageError> {
        let Some((segment, end)) = self.locations().extents().find(|(_, end)| cursor < *end) else { return Ok(None) };
        let mut position = cursor;
        if cursor <= segment.position {
            self.disk.evict(&segment.path);
            let head = SegmentHead::decode(&read_range(&*segment.file, 0, SEGMENT_HEAD)?);
            head.map_err(|what| StorageError::damaged(&segment.path, what))?;
            position = segment.position + SEGMENT_HEAD as u64;
        }
        let (stop, is_last) = (end.min(position + STEP_BYTES), end == self.locations().last_write.end);
        while position < stop {
            position += verify_group(&segment, position)?;
        }
        Ok((position < end || !is_last).then_some(position))
    }

    fn locations(&self) -> MutexGuard<'_, Locations> {
        self.locations.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Verifies the group at `position`, and returns its size with the padding.
fn verify_group(segment: &SegmentFile, position: u64) -> Result<u64, StorageError> {
    let damaged = || StorageError::damaged(&segment.path, Damage::Checksum { item: Item::Group(position) });
    let offset = position - segment.position;
    let head = GroupHead::decode(&read_range(&*segment.file, offset, GROUP_HEAD)?, position).ok_or_else(damaged)?;
    let records = read_range(&*segment.file, offset + GROUP_HEAD as u64, head.length as usize)?;
    let (mut verified, mut chain) = (0, head.chain);
    while verified < head.length as usize {
        let record = format::decode_record(&records[verified..], chain).ok_or_else(damaged)?;
        (verified, chain) = (verified + record.length, record.crc);
    }
    Ok(format::whole_sectors(GROUP_HEAD + verified) as u64)
}
