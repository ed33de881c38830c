//! The segment file format.
//!
//! ```text
//! segment   head, zeros up to a sector, groups
//!   head    magic 8, version u16, zeros u16, chain u32, position u64, crc u32
//! group     head, records, zeros up to a sector
//!   head    magic 4, length of the records u32, position u64, durable u64, chain u32, crc u32
//! record    length of the content u32, crc u32, kind u8, content
//! ```
//!
//! Numbers are little-endian and checksums are CRC-32C. A position is a byte offset in the whole log, across segments.
//! Each header stores its own position, which detects moved data, and has its own checksum, so it can be recognized
//! after a damaged region. Each record's checksum covers that of the previous record, even across groups and segments,
//! and headers store that checksum as `chain`. No record can therefore be omitted or swapped unnoticed.
//!
//! `durable` is the position below which everything was durable when the group was written. A valid group thus proves
//! that damage below that position is not a torn write.

use crate::error::{Damage, Item};

/// The unit that a disk writes atomically. Record groups are aligned to it, so no write touches already synced data.
pub(super) const SECTOR: usize = 512;

/// The size of the segment header, including its padding.
pub(super) const SEGMENT_HEAD: usize = SECTOR;

pub(super) const GROUP_HEAD: usize = 32;

pub(super) const RECORD_HEAD: usize = 9;

const VERSION: u16 = 1;

/// Both magic values start with 0xff, which never occurs in UTF-8, so text in a record cannot look like a header.
const SEGMENT_MAGIC: [u8; 8] = *b"\xffantlog\n";
const GROUP_MAGIC: [u8; 4] = *b"\xffgrp";

const SEGMENT_HEAD_USED: usize = 28;

/// The header of a segment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct SegmentHead {
    /// The log position of the segment's first byte.
    pub(super) position: u64,
    /// The checksum of the last record before the segment.
    pub(super) chain: u32,
}

impl SegmentHead {
    pub(super) fn encode(self) -> [u8; SEGMENT_HEAD] {
        let mut bytes = [0; SEGMENT_HEAD];
        bytes[..8].copy_from_slice(&SEGMENT_MAGIC);
        bytes[8..10].copy_from_slice(&VERSION.to_le_bytes());
        bytes[12..16].copy_from_slice(&self.chain.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.position.to_le_bytes());
        let crc = crc32c::crc32c(&bytes[..24]);
        bytes[24..SEGMENT_HEAD_USED].copy_from_slice(&crc.to_le_bytes());
        bytes
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, Damage> {
        let item = Item::SegmentHead;
        let Some(head) = bytes.first_chunk::<SEGMENT_HEAD>() else { return Err(Damage::Malformed { item }) };
        if head[..8] != SEGMENT_MAGIC {
            return Err(Damage::Malformed { item });
        }
        if u32_at(head, 24) != crc32c::crc32c(&head[..24]) {
            return Err(Damage::Checksum { item });
        }
        let found = u16::from_le_bytes([head[8], head[9]]);
        if found != VERSION {
            return Err(Damage::Version { item, found, known: VERSION });
        }
        Ok(Self { position: u64_at(head, 16), chain: u32_at(head, 12) })
    }
}

/// The header of a group of records, the unit that is recovered atomically.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct GroupHead {
    /// The log position of the group's first byte.
    pub(super) position: u64,
    /// Everything before this position was durable when the group was written.
    pub(super) durable: u64,
    /// The checksum of the last record before the group.
    pub(super) chain: u32,
    /// The total size of the group's records.
    pub(super) length: u32,
}

impl GroupHead {
    pub(super) fn encode(self) -> [u8; GROUP_HEAD] {
        let mut bytes = [0; GROUP_HEAD];
        bytes[..4].copy_from_slice(&GROUP_MAGIC);
        bytes[4..8].copy_from_slice(&self.length.to_le_bytes());
        bytes[8..16].copy_from_slice(&self.position.to_le_bytes());
        bytes[16..24].copy_from_slice(&self.durable.to_le_bytes());
        bytes[24..28].copy_from_slice(&self.chain.to_le_bytes());
        let crc = crc32c::crc32c(&bytes[..28]);
        bytes[28..].copy_from_slice(&crc.to_le_bytes());
        bytes
    }

    /// Decodes a group header. Returns `None` unless it is valid and was written at `position`.
    pub(super) fn decode(bytes: &[u8], position: u64) -> Option<Self> {
        let head = bytes.first_chunk::<GROUP_HEAD>()?;
        let is_head =
            head[..4] == GROUP_MAGIC && u32_at(head, 28) == crc32c::crc32c(&head[..28]) && u64_at(head, 8) == position;
        let decoded = || Self { position, durable: u64_at(head, 16), chain: u32_at(head, 24), length: u32_at(head, 4) };
        is_head.then(decoded)
    }
}

/// Appends a record to `records`, chained to the previous checksum `previous_crc`, and returns the new checksum.
pub(super) fn encode_record(records: &mut Vec<u8>, previous_crc: u32, kind: u8, content: &[&[u8]]) -> u32 {
    let length = content.iter().map(|part| part.len()).sum::<usize>();
    let length = u32::try_from(length).expect("sizes are checked before a change is queued");
    let begin = records.len();
    records.extend_from_slice(&length.to_le_bytes());
    records.extend_from_slice(&[0; 4]);
    records.push(kind);
    for part in content {
        records.extend_from_slice(part);
    }
    let crc = record_crc(previous_crc, &records[begin..]);
    records[begin + 4..begin + 8].copy_from_slice(&crc.to_le_bytes());
    crc
}

/// A record as it is stored.
#[derive(Debug, Clone, Copy)]
pub(super) struct StoredRecord<'a> {
    pub(super) kind: u8,
    pub(super) content: &'a [u8],
    pub(super) crc: u32,
    /// The record's stored size, including its header.
    pub(super) length: usize,
}

/// Decodes the record at the start of `bytes`, if it is intact and chained to the previous checksum `previous_crc`.
pub(super) fn decode_record(bytes: &[u8], previous_crc: u32) -> Option<StoredRecord<'_>> {
    let length = RECORD_HEAD + u32_at(bytes.first_chunk::<RECORD_HEAD>()?, 0) as usize;
    let bytes = bytes.get(..length)?;
    let crc = u32_at(bytes, 4);
    let is_intact = crc == record_crc(previous_crc, bytes);
    is_intact.then(|| StoredRecord { kind: bytes[8], content: &bytes[RECORD_HEAD..], crc, length })
}

/// The checksum over the previous checksum and the record's length, kind and content.
fn record_crc(previous_crc: u32, record: &[u8]) -> u32 {
    let crc = crc32c::crc32c_append(crc32c::crc32c(&previous_crc.to_le_bytes()), &record[..4]);
    crc32c::crc32c_append(crc, &record[8..])
}

/// Rounds `length` up to whole sectors.
pub(super) fn whole_sectors(length: usize) -> usize {
    length.next_multiple_of(SECTOR)
}

fn u32_at(bytes: &[u8], offset: usize) -> u32 {
    u32::from_le_bytes(bytes[offset..offset + 4].try_into().expect("four bytes"))
}

fn u64_at(bytes: &[u8], offset: usize) -> u64 {
    u64::from_le_bytes(bytes[offset..offset + 8].try_into().expect("eight bytes"))
}
