//! Decodes the segment headers and messages in the data file of sled 0.34.
//!
//! The file holds equal segments in any order. Each has a header with its log position (LSN), followed by messages.

use sled::{MAX_MSG_HEADER_LEN, Serialize};

/// sled's default segment size.
pub(super) const SEGMENT_BYTES: u32 = 512 << 10;

pub(super) const HEADER_BYTES: u32 = 20;

/// The position of the segment that contains `lsn`. An empty log's stable position, -1, counts as 0.
pub(super) fn segment_start(lsn: i64) -> i64 {
    lsn.max(0) / i64::from(SEGMENT_BYTES) * i64::from(SEGMENT_BYTES)
}

/// A segment header: an inverted CRC-32, then `lsn` and `stable_lsn` with their low 63 bits inverted.
#[derive(Debug, Clone, Copy)]
pub(super) struct Header {
    pub(super) lsn: i64,
    /// sled had written its log up to this position when it started the segment.
    pub(super) stable_lsn: i64,
}

impl Header {
    /// Ignores the checksum. A header is valid if it encodes to the same bytes.
    pub(super) fn decode(bytes: [u8; HEADER_BYTES as usize]) -> Option<Self> {
        let position = |at: usize| Some(i64::from_le_bytes(*bytes[at..].first_chunk()?) ^ i64::MAX);
        Some(Self { lsn: position(4)?, stable_lsn: position(12)? })
    }

    pub(super) fn encode(self) -> [u8; HEADER_BYTES as usize] {
        let mut bytes = [0; HEADER_BYTES as usize];
        bytes[4..12].copy_from_slice(&(self.lsn ^ i64::MAX).to_le_bytes());
        bytes[12..].copy_from_slice(&(self.stable_lsn ^ i64::MAX).to_le_bytes());
        let checksum = !crc32fast::hash(&bytes[4..]);
        bytes[..4].copy_from_slice(&checksum.to_le_bytes());
        bytes
    }
}

/// A message: `inverted crc u32, kind u8, body length, segment number, page, body`, with sled's variable-length numbers.
#[derive(Debug, Clone, Copy)]
pub(super) struct Message {
    pub(super) kind: Kind,
    /// The size of the whole message.
    pub(super) bytes: u32,
}

#[derive(Debug, Clone, Copy)]
pub(super) enum Kind {
    /// Fills the rest of the segment.
    Padding,
    /// Starts a batch, whose last byte is at `last_lsn`.
    Batch {
        last_lsn: i64,
    },
    Other,
}

impl Message {
    /// Decodes the message at the start of `bytes`, which belong to the segment at `segment_lsn`. Returns `None` if it
    /// is incomplete, corrupt, or left from an earlier segment at the same place in the file.
    pub(super) fn decode(bytes: &[u8], segment_lsn: i64) -> Option<Self> {
        // Pad the header, because sled panics on a truncated number.
        let padded: [u8; MAX_MSG_HEADER_LEN] = std::array::from_fn(|at| bytes.get(at).copied().unwrap_or(0));
        let mut rest = &padded[5..];
        let mut number = || u64::deserialize(&mut rest).ok();
        let (length, segment, _page) = (number()?, number()?, number()?);
        let (header, after) = bytes.split_at_checked(padded.len() - rest.len())?;
        let body = after.get(..usize::try_from(length).ok()?)?;
        let mut checksum = crc32fast::Hasher::new();
        checksum.update(body);
        checksum.update(&header[4..]);
        if header[..4] != (!checksum.finalize()).to_le_bytes()
            || i64::try_from(segment) != Ok(segment_lsn / i64::from(SEGMENT_BYTES))
        {
            return None;
        }
        let kind = match header[4] {
            2 => Kind::Padding,
            3 => Kind::Batch { last_lsn: i64::from_le_bytes(body.try_into().ok()?) },
            1 | 4..=11 => Kind::Other,
            _ => return None,
        };
        Some(Self { kind, bytes: u32::try_from(header.len() + body.len()).ok()? })
    }
}
