//! Encodes a group of records.

use crate::segment_engine::format::{self, GROUP_HEAD, GroupHead};
use crate::segment_engine::locations::Location;
use crate::segment_engine::operation::Operation;

/// A group of records that is being encoded.
pub(super) struct Group {
    /// Room for the group's header, followed by the records so far.
    bytes: Vec<u8>,
    position: u64,
    /// The checksum of the last record before the group.
    chain: u32,
    /// The checksum of the group's last record.
    last: u32,
}

impl Group {
    pub(super) fn new(position: u64, chain: u32) -> Self {
        Self { bytes: vec![0; GROUP_HEAD], position, chain, last: chain }
    }

    /// Adds a record, and returns where it will be stored.
    pub(super) fn add(&mut self, operation: &Operation<'_>) -> Location {
        let location = Location { position: self.position + self.bytes.len() as u64, previous_crc: self.last };
        self.last = operation.encode(|kind, parts| format::encode_record(&mut self.bytes, self.last, kind, parts));
        location
    }

    pub(super) fn length(&self) -> usize {
        self.bytes.len()
    }

    /// Finishes the group, with `durable` as the header's durable position. Returns the bytes padded to whole sectors,
    /// and the last record's checksum.
    pub(super) fn close(mut self, durable: u64) -> (Vec<u8>, u32) {
        let length = u32::try_from(self.bytes.len() - GROUP_HEAD).expect("a group is far smaller than 4 GiB");
        let head = GroupHead { position: self.position, durable, chain: self.chain, length };
        self.bytes[..GROUP_HEAD].copy_from_slice(&head.encode());
        self.bytes.resize(format::whole_sectors(self.bytes.len()), 0);
        (self.bytes, self.last)
    }
}
