//! The in-memory index from log indices to record locations in the segments.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;

use crate::disk::{DiskFile, read_range};
use crate::engine::Record;
use crate::engine_name::SEGMENT_SUFFIX;
use crate::error::{Damage, Item, StorageError};
use crate::segment_engine::format::{self, RECORD_HEAD};
use crate::segment_engine::operation::Operation;

/// The location of a record, and the chained checksum needed to verify it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Location {
    /// The record's byte position in the log.
    pub(super) position: u64,
    /// The checksum of the previous record.
    pub(super) previous_crc: u32,
}

/// The file of a segment.
pub(super) struct SegmentFile {
    pub(super) path: PathBuf,
    /// The log position of the segment's first byte.
    pub(super) position: u64,
    pub(super) file: Box<dyn DiskFile>,
}

struct Segment {
    file: Arc<SegmentFile>,
    /// The highest log index ever appended to this segment.
    last: Option<u64>,
}

/// The segments, and the location of each readable record.
#[derive(Default)]
pub(super) struct Locations {
    segments: BTreeMap<u64, Segment>,
    /// The log index of the first element of `records`.
    first: u64,
    records: VecDeque<Location>,
    /// The byte positions of the last durable write. Before this process's first write, an empty range at the log's end.
    pub(super) last_write: Range<u64>,
}

/// An update to the index of locations.
pub(super) enum LocationUpdate {
    Add(u64, Location),
    Truncate { next: u64 },
    Purge { start: u64 },
}

impl LocationUpdate {
    /// The index update for an operation stored at `location`, if it needs one.
    pub(super) fn of(content: &Operation<'_>, location: Location) -> Option<Self> {
        match content {
            Operation::Append { index, .. } => Some(Self::Add(*index, location)),
            Operation::Truncate { next } => Some(Self::Truncate { next: *next }),
            Operation::Purge { start } => Some(Self::Purge { start: *start }),
            Operation::Resume { .. } | Operation::Vote(_) | Operation::Fact(..) => None,
        }
    }
}

impl Locations {
    /// Registers a new last segment.
    pub(super) fn add_segment(&mut self, file: Arc<SegmentFile>) {
        self.segments.insert(file.position, Segment { file, last: None });
    }

    /// The segments in order, each with the position at which its durable data ends.
    pub(super) fn extents(&self) -> impl Iterator<Item = (Arc<SegmentFile>, u64)> {
        let ends = self.segments.keys().skip(1).copied().chain([self.last_write.end]);
        self.segments.values().map(|segment| Arc::clone(&segment.file)).zip(ends)
    }

    pub(super) fn apply(&mut self, update: &LocationUpdate) {
        match update {
            LocationUpdate::Add(index, location) => {
                if self.records.is_empty() {
                    self.first = *index;
                }
                self.records.push_back(*location);
                if let Some(segment) = self.segments.range_mut(..=location.position).next_back() {
                    segment.1.last = segment.1.last.max(Some(*index));
                }
            }
            LocationUpdate::Truncate { next } => self.records.truncate(count(self.first, *next)),
            LocationUpdate::Purge { start } => {
                let gone = count(self.first, *start).min(self.records.len());
                self.records.drain(..gone);
                self.first += gone as u64;
            }
        }
    }

    /// Locates the records in `from..to`, which must be readable and already written.
    pub(super) fn located(&self, from: u64, to: u64) -> Vec<Located> {
        let located = |index| {
            let location = self.records[count(self.first, index)];
            let (_, segment) =
                self.segments.range(..=location.position).next_back().expect("every location is in a segment");
            Located { index, location, file: Arc::clone(&segment.file) }
        };
        (from..to).map(located).collect()
    }

    /// Unregisters and returns the oldest segment, if all its records are before `start` and it is not the only
    /// segment.
    pub(super) fn take_obsolete(&mut self, start: u64) -> Option<Arc<SegmentFile>> {
        let oldest = self.segments.first_entry()?;
        let is_obsolete = oldest.get().last.is_none_or(|last| last < start);
        if !is_obsolete || self.segments.len() == 1 {
            return None;
        }
        self.segments.pop_first().map(|(_, segment)| segment.file)
    }
}

/// A handle to a record on disk. The handle keeps the segment file open, so the record stays readable even if the
/// segment is deleted.
pub(super) struct Located {
    pub(super) index: u64,
    location: Location,
    file: Arc<SegmentFile>,
}

impl Located {
    /// Reads a record with a payload of `length` bytes.
    pub(super) fn read(&self, length: u32) -> Result<Record, StorageError> {
        let damaged = |what| StorageError::damaged(&self.file.path, what);
        let stored_length = RECORD_HEAD + size_of::<u64>() + length as usize;
        let bytes = read_range(&*self.file.file, self.location.position - self.file.position, stored_length)?;
        if bytes.len() < stored_length {
            return Err(damaged(Damage::Malformed { item: Item::Record(self.index) }));
        }
        let stored = format::decode_record(&bytes, self.location.previous_crc);
        let content = stored.and_then(|stored| Operation::decode(stored.kind, stored.content));
        match content {
            Some(Operation::Append { index, payload }) if index == self.index && payload.len() == length as usize => {
                let head = bytes.len() - length as usize;
                Ok(Record { index, payload: Bytes::from(bytes).slice(head..) })
            }
            _ => Err(damaged(Damage::Checksum { item: Item::Record(self.index) })),
        }
    }
}

/// The file name of the segment that begins at `position`.
pub(super) fn name(position: u64) -> String {
    format!("{position:020}{SEGMENT_SUFFIX}")
}

/// Parses a segment's start position from its file name.
pub(super) fn position_of(file_name: &str) -> Option<u64> {
    let position = file_name.strip_suffix(SEGMENT_SUFFIX)?.parse().ok()?;
    (name(position) == file_name).then_some(position)
}

/// The path of the segment that begins at `position`.
pub(super) fn path(folder: &Path, position: u64) -> PathBuf {
    folder.join(name(position))
}

fn count(from: u64, to: u64) -> usize {
    usize::try_from(to.saturating_sub(from)).unwrap_or(usize::MAX)
}
