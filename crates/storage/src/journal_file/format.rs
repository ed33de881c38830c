//! The journal file format: a file header, followed by records.
//!
//! ```text
//! header   version u8  0 0 0  crc u32  synced u64                    crc is over version, zeros, synced
//! record   version u8  length u32  content crc u32  head crc u32  content
//! ```
//!
//! Numbers are little-endian and checksums are CRC-32C. Both checksums of a record cover its file offset, which detects
//! a moved record. The record header has its own checksum, so that a damaged length is not mistaken for a torn tail.
//!
//! The file header holds the offset up to which the file was synced. The header is overwritten after each sync, within
//! one sector, and becomes durable with the next sync. The stored offset may therefore lag, but is never too high.

use std::path::Path;

use antfarm_planted::{Bug, planted};

use crate::error::{Damage, Item, StorageError};

const VERSION: u8 = 1;

const HEAD_BYTES: usize = 1 + 4 + 4 + 4;

/// The size of the file header, which is also the offset of the first record.
pub(super) const FILE_HEADER_BYTES: usize = 16;

pub(super) const MAX_RECORD_BYTES: usize = 16 << 20;

/// Encodes a record that will be stored at `offset`.
pub(super) fn encode(offset: u64, content: &[u8]) -> Result<Vec<u8>, StorageError> {
    let length = u32::try_from(content.len()).ok().filter(|length| *length as usize <= MAX_RECORD_BYTES);
    let Some(length) = length else {
        return Err(StorageError::TooLarge {
            item: "journal record",
            bytes: content.len() as u64,
            limit: MAX_RECORD_BYTES as u64,
        });
    };
    let mut bytes = Vec::with_capacity(HEAD_BYTES + content.len());
    bytes.push(VERSION);
    bytes.extend_from_slice(&length.to_le_bytes());
    bytes.extend_from_slice(&crc(offset, content).to_le_bytes());
    let head_crc = crc(offset, &bytes);
    bytes.extend_from_slice(&head_crc.to_le_bytes());
    bytes.extend_from_slice(content);
    Ok(bytes)
}

/// Encodes the header of a file that is synced up to offset `synced`.
pub(super) fn file_header(synced: u64) -> [u8; FILE_HEADER_BYTES] {
    let mut bytes = [0; FILE_HEADER_BYTES];
    bytes[0] = VERSION;
    bytes[8..].copy_from_slice(&synced.to_le_bytes());
    let crc = crc32c::crc32c_append(crc32c::crc32c(&bytes[..4]), &bytes[8..]);
    bytes[4..8].copy_from_slice(&crc.to_le_bytes());
    bytes
}

/// The decoded content of a journal.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Decoded {
    pub(super) records: Vec<Vec<u8>>,
    /// The length of the header and the valid records. Any bytes after them are a torn tail, to be truncated.
    pub(super) valid_bytes: usize,
    /// The offset up to which the file was synced, as stored in the header.
    pub(super) synced: u64,
}

/// Decodes a journal. Everything up to the synced offset must be intact. Beyond that offset, the journal ends at the
/// first invalid record, because a power loss can keep any part of unsynced data.
pub(super) fn decode(path: &Path, bytes: &[u8]) -> Result<Decoded, StorageError> {
    let synced = synced(bytes).map_err(|what| StorageError::damaged(path, what))?;
    let mut found = Decoded { records: Vec::new(), valid_bytes: FILE_HEADER_BYTES, synced };
    while found.valid_bytes < bytes.len() {
        match record_at(bytes, found.valid_bytes) {
            Ok(content) => {
                found.records.push(content.to_vec());
                found.valid_bytes += HEAD_BYTES + content.len();
            }
            // The header checksum matched, so this record is not torn: a newer version wrote it.
            Err(what @ Damage::Version { .. }) => return Err(StorageError::damaged(path, what)),
            Err(_) if planted(Bug::DamageTakenForTail) => return Ok(found),
            Err(what) if (found.valid_bytes as u64) < synced => return Err(StorageError::damaged(path, what)),
            Err(_) => break,
        }
    }
    if (found.valid_bytes as u64) < synced {
        let item = Item::JournalRecord(found.valid_bytes as u64);
        return Err(StorageError::damaged(path, Damage::Malformed { item }));
    }
    Ok(found)
}

fn synced(bytes: &[u8]) -> Result<u64, Damage> {
    let item = Item::JournalMark;
    let Some(found) = bytes.first_chunk::<FILE_HEADER_BYTES>() else { return Err(Damage::Malformed { item }) };
    let [.., s0, s1, s2, s3, s4, s5, s6, s7] = *found;
    let synced = u64::from_le_bytes([s0, s1, s2, s3, s4, s5, s6, s7]);
    if *found == file_header(synced) { Ok(synced) } else { Err(Damage::Checksum { item }) }
}

fn record_at(bytes: &[u8], offset: usize) -> Result<&[u8], Damage> {
    let item = Item::JournalRecord(offset as u64);
    let Some((head, rest)) = bytes[offset..].split_first_chunk::<HEAD_BYTES>() else {
        return Err(Damage::Malformed { item });
    };
    let [version, l0, l1, l2, l3, c0, c1, c2, c3, h0, h1, h2, h3] = *head;
    if u32::from_le_bytes([h0, h1, h2, h3]) != crc(offset as u64, &head[..HEAD_BYTES - 4]) {
        return Err(Damage::Checksum { item });
    }
    if version != VERSION {
        return Err(Damage::Version { item, found: u16::from(version), known: u16::from(VERSION) });
    }
    let Some(content) = rest.get(..u32::from_le_bytes([l0, l1, l2, l3]) as usize) else {
        return Err(Damage::Malformed { item });
    };
    if u32::from_le_bytes([c0, c1, c2, c3]) != crc(offset as u64, content) {
        return Err(Damage::Checksum { item });
    }
    Ok(content)
}

fn crc(offset: u64, bytes: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(&offset.to_le_bytes()), bytes)
}
