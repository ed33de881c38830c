//! Replays and verifies all segments when an engine is opened.
//!
//! Recovery writes nothing. A torn tail was never acknowledged, and stays in its file. Later recoveries ignore it too,
//! because a segment ends at the position where the next one starts.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

use crate::disk::Disk;
use crate::engine::Record;
use crate::error::{Damage, Item, StorageError};
use crate::queued_engine::RECENT_BYTES;
use crate::segment_engine::locations::{self, LocationUpdate, Locations, SegmentFile};
use crate::segment_engine::metadata::Metadata;
use crate::segment_engine::operation::Operation;
use crate::segment_engine::scan::Scan;
use crate::view::View;

/// The recovered log.
#[derive(Default)]
pub(super) struct Recovered {
    pub(super) view: View,
    pub(super) metadata: Metadata,
    pub(super) locations: Locations,
    /// The byte position after the log's last valid group of records.
    pub(super) end: u64,
    /// The checksum of the log's last record.
    pub(super) chain: u32,
    /// Whether the `Resume` record at the start of the oldest segment has been applied.
    resumed: bool,
}

/// Reads the log in `folder` and syncs it.
///
/// A killed process may have left unsynced writes that are still readable. They must be made durable before they are
/// used.
pub(super) fn recover(disk: &dyn Disk, folder: &Path) -> Result<Recovered, StorageError> {
    let mut positions: Vec<_> = disk.list(folder)?.iter().filter_map(|name| locations::position_of(name)).collect();
    positions.sort_unstable();
    let mut found = Recovered::default();
    for (number, position) in positions.iter().enumerate() {
        let path = locations::path(folder, *position);
        let bytes = disk.read(&path)?;
        let (chain, limit) = ((number > 0).then_some(found.chain), positions.get(number + 1).copied());
        let Some(mut scan) = Scan::begin(&path, &bytes, *position, limit, chain)? else { continue };
        if number > 0 && *position != found.end {
            return Err(scan.damaged(Damage::Malformed { item: Item::SegmentHead }));
        }
        let file = SegmentFile { file: disk.open_file(&path)?, path: path.clone(), position: *position };
        file.file.sync()?;
        found.locations.add_segment(Arc::new(file));
        while let Some(operations) = scan.next_group()? {
            for (operation, location) in operations {
                found.check(&operation).map_err(|what| scan.damaged(what))?;
                found.apply(&operation);
                if let Some(update) = LocationUpdate::of(&operation, location) {
                    found.locations.apply(&update);
                }
            }
        }
        (found.end, found.chain) = (scan.position, scan.chain);
    }
    found.locations.last_write = found.end..found.end;
    disk.sync_folder(folder)?;
    found.check_complete().map_err(|what| StorageError::damaged(folder, what))?;
    found.view.set_vote_and_facts(found.metadata.vote.clone(), found.metadata.facts.clone());
    Ok(found)
}

impl Recovered {
    /// Checks that `operation` is consistent with the log recovered so far.
    fn check(&self, operation: &Operation<'_>) -> Result<(), Damage> {
        let metadata = &self.metadata;
        let first_index = metadata.start.unwrap_or(0);
        let is_next = match operation {
            Operation::Resume { start, next } if self.resumed => (*start, *next) == (metadata.start, metadata.next),
            Operation::Resume { start, next } => start.map_or(*next == 0, |start| start <= *next),
            _ if !self.resumed => false,
            Operation::Append { index, .. } if metadata.start.is_some() && *index != metadata.next => {
                return Err(Damage::Hole { expected: metadata.next, found: *index });
            }
            Operation::Append { .. } | Operation::Vote(_) | Operation::Fact(..) => true,
            Operation::Truncate { next } => (first_index..=metadata.next).contains(next),
            Operation::Purge { start } => *start > 0 && *start >= first_index,
        };
        if is_next { Ok(()) } else { Err(Damage::Malformed { item: Item::Bookkeeping }) }
    }

    fn apply(&mut self, operation: &Operation<'_>) {
        self.metadata.apply(operation);
        let first = self.view.bounds().first;
        match operation {
            // Any records before the oldest segment were deleted. After the replay, `check_complete` verifies that they
            // had all been purged.
            Operation::Resume { start, next } if !self.resumed => self.view = empty_view(start.map(|_| *next)),
            Operation::Append { index, payload } => {
                let record = Record { index: *index, payload: Bytes::copy_from_slice(payload) };
                self.view.append(vec![record], 0);
                self.view.evict(RECENT_BYTES, 0);
            }
            Operation::Truncate { next } if *next < first => self.view = empty_view(Some(*next)),
            Operation::Truncate { next } => drop(self.view.truncate_after(next.checked_sub(1))),
            Operation::Purge { start } => drop(self.view.purge_to(start - 1)),
            Operation::Resume { .. } | Operation::Vote(_) | Operation::Fact(..) => {}
        }
        self.resumed = true;
    }

    /// Checks that the segments contain all records from the log's start index on.
    fn check_complete(&self) -> Result<(), Damage> {
        let (expected, found) = (self.metadata.start.unwrap_or(0), self.view.bounds().first);
        if expected == found { Ok(()) } else { Err(Damage::Hole { expected, found }) }
    }
}

fn empty_view(start: Option<u64>) -> View {
    View::restored(start, None, BTreeMap::new())
}
