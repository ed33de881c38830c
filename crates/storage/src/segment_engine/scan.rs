//! Reads the groups of one segment, and distinguishes a torn tail from damage.

use std::path::Path;

use crate::error::{Damage, Item, StorageError};
use crate::segment_engine::format::{self, GROUP_HEAD, GroupHead, SECTOR, SEGMENT_HEAD, SegmentHead};
use crate::segment_engine::locations::Location;
use crate::segment_engine::operation::Operation;

/// A cursor over the bytes of one segment.
pub(super) struct Scan<'a> {
    path: &'a Path,
    bytes: &'a [u8],
    /// The log position of the segment's first byte.
    begin: u64,
    /// The log position of the next segment, if there is one.
    limit: Option<u64>,
    /// The log position of the next group to read.
    pub(super) position: u64,
    /// The checksum of the last record that was read.
    pub(super) chain: u32,
}

/// The operations of one intact group, with their locations.
pub(super) type Operations<'a> = Vec<(Operation<'a>, Location)>;

impl<'a> Scan<'a> {
    /// Checks the header of the segment at position `begin`. `chain` is the previous record's checksum, if known.
    ///
    /// Returns `None` if this is the last segment and its header is torn: no group in it was ever acknowledged.
    pub(super) fn begin(
        path: &'a Path,
        bytes: &'a [u8],
        begin: u64,
        limit: Option<u64>,
        chain: Option<u32>,
    ) -> Result<Option<Self>, StorageError> {
        let head = SegmentHead::decode(bytes);
        let mut scan = Self { path, bytes, begin, limit, position: begin, chain: 0 };
        match head {
            Ok(head) if head.position == begin && chain.is_none_or(|chain| chain == head.chain) => {
                scan.chain = head.chain;
                scan.position += SEGMENT_HEAD as u64;
                Ok(Some(scan))
            }
            Ok(_) => Err(scan.damaged(Damage::Checksum { item: Item::SegmentHead })),
            Err(Damage::Malformed { .. } | Damage::Checksum { .. }) if scan.is_torn() => Ok(None),
            Err(damage) => Err(scan.damaged(damage)),
        }
    }

    /// Reads the next group. Returns `None` at the end of the segment or at a torn tail.
    pub(super) fn next_group(&mut self) -> Result<Option<Operations<'a>>, StorageError> {
        if self.limit == Some(self.position) {
            return Ok(None);
        }
        let rest = self.rest();
        let head = GroupHead::decode(rest, self.position);
        if head.is_some_and(|head| head.chain != self.chain) {
            // The header is valid for this position, but its checksum chain comes from a different log history.
            return Err(self.damaged(Damage::Checksum { item: Item::Group(self.position) }));
        }
        match head.and_then(|head| self.operations(head)) {
            Some((operations, length, chain)) => {
                self.position += format::whole_sectors(length) as u64;
                self.chain = chain;
                Ok(Some(operations))
            }
            None if self.is_torn() => Ok(None),
            None => Err(self.damaged(Damage::Checksum { item: Item::Group(self.position) })),
        }
    }

    /// Decodes a group into its operations, its length and its last checksum. Returns `None` unless it is intact.
    fn operations(&self, head: GroupHead) -> Option<(Operations<'a>, usize, u32)> {
        let length = GROUP_HEAD + head.length as usize;
        let group = self.rest().get(..length)?;
        let (mut operations, mut offset, mut chain) = (Vec::new(), GROUP_HEAD, head.chain);
        while offset < length {
            let location = Location { position: self.position + offset as u64, previous_crc: chain };
            let record = format::decode_record(&group[offset..], chain)?;
            operations.push((Operation::decode(record.kind, record.content)?, location));
            offset += record.length;
            chain = record.crc;
        }
        Some((operations, length, chain))
    }

    /// Whether the unreadable data at the cursor can be a torn write: this is the last segment, and no later group
    /// header shows that the data was durable.
    ///
    /// This check cannot distinguish a torn write from damage to the last acknowledged write. Only the `acknowledged`
    /// file detects such damage.
    fn is_torn(&self) -> bool {
        let is_later = |(number, sector)| {
            let position = self.position + (number * SECTOR) as u64;
            GroupHead::decode(sector, position).is_some_and(|head| head.durable > self.position)
        };
        self.limit.is_none() && !self.rest().chunks(SECTOR).enumerate().any(is_later)
    }

    fn rest(&self) -> &'a [u8] {
        let offset = usize::try_from(self.position - self.begin).unwrap_or(usize::MAX);
        self.bytes.get(offset..).unwrap_or(&[])
    }

    pub(super) fn damaged(&self, what: Damage) -> StorageError {
        StorageError::damaged(self.path, what)
    }
}
