//! The retained part of a log: its beginning, its end, and the number of bytes omitted between them.
//!
//! An offset is a position in everything that the program wrote, so it stays valid when bytes are dropped.

#[cfg(test)]
mod fuzz;
pub(crate) mod object;
#[cfg(test)]
mod tests;

use std::collections::VecDeque;
use std::ops::Range;

use antfarm_protocol::{LARGEST_LOG_BYTES, LogBytes};
use serde::{Deserialize, Serialize};

pub use object::StoredLog;

const HEAD_BYTES: usize = 256 << 10;
const TAIL_BYTES: usize = 768 << 10;

/// The output of one attempt. The keeper appends to it, and the forager writes it to a file and to the store. Foragers
/// and queens both read it through this type, so their offsets agree.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Parts", into = "Parts")]
pub struct Log {
    head: Vec<u8>,
    omitted: u64,
    tail: VecDeque<u8>,
}

/// The serialized form of a log: its kept bytes, the length of their head, and the number of bytes omitted after the
/// head. The keeper protocol and log files use it, so it must not change.
type Parts = (Vec<u8>, usize, u64);

/// Up to [`LARGEST_LOG_BYTES`] consecutive bytes of a log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slice {
    /// The offset of the first byte.
    pub start: u64,
    /// The bytes, as the program wrote them.
    pub bytes: Vec<u8>,
    /// The offset of the end of the log.
    pub total: u64,
}

impl Log {
    /// Appends output. The middle of a long log is dropped.
    pub fn push(&mut self, bytes: &[u8]) {
        let room = if self.omitted == 0 { HEAD_BYTES.saturating_sub(self.head.len()) } else { 0 };
        let (first, rest) = bytes.split_at(room.min(bytes.len()));
        self.head.extend_from_slice(first);
        let (skipped, rest) = rest.split_at(rest.len().saturating_sub(TAIL_BYTES));
        let excess = (self.tail.len() + rest.len()).saturating_sub(TAIL_BYTES);
        self.tail.drain(..excess);
        self.tail.extend(rest);
        self.omitted = self.omitted.saturating_add((skipped.len() + excess) as u64);
    }

    /// Frees the spare capacity of a log that will not grow.
    pub fn shrink_to_fit(&mut self) {
        self.head.shrink_to_fit();
        self.tail.shrink_to_fit();
    }

    /// The number of bytes that the program wrote, including those that were dropped.
    pub fn total(&self) -> u64 {
        self.omitted.saturating_add(self.kept_bytes() as u64)
    }

    /// The number of bytes that were not dropped.
    pub fn kept_bytes(&self) -> usize {
        self.head.len() + self.tail.len()
    }

    /// The slice that starts at `offset`, or the end of the log if `offset` is `None`.
    pub fn slice(&self, offset: Option<u64>) -> Slice {
        let (start, range) = locate(self.head.len(), self.omitted, self.kept_bytes(), offset);
        Slice { start, bytes: self.copy(range), total: self.total() }
    }

    /// The last [`LARGEST_LOG_BYTES`] bytes of the log.
    pub fn end(&self) -> Vec<u8> {
        self.slice(None).bytes
    }

    /// The part of the log that precedes the bytes that [`end`](Self::end) returns, or `None` if there is no such part.
    pub fn before_end(&self) -> Option<Self> {
        let len = self.kept_bytes().checked_sub(LARGEST_LOG_BYTES).filter(|len| *len > 0)?;
        Some((self.copy(0..len), self.head.len(), self.omitted).into())
    }

    /// The kept bytes, the length of their head, and the number of bytes omitted after it.
    pub fn to_parts(&self) -> Parts {
        (self.copy(0..self.kept_bytes()), self.head.len(), self.omitted)
    }

    fn copy(&self, mut range: Range<usize>) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(range.len());
        let (front, back) = self.tail.as_slices();
        for part in [&self.head[..], front, back] {
            bytes.extend_from_slice(&part[range.start.min(part.len())..range.end.min(part.len())]);
            range = range.start.saturating_sub(part.len())..range.end.saturating_sub(part.len());
        }
        bytes
    }
}

impl From<Parts> for Log {
    fn from((mut head, head_len, omitted): Parts) -> Self {
        let tail = head.split_off(head_len.min(head.len())).into();
        Self { head, omitted, tail }
    }
}

impl From<Log> for Parts {
    fn from(log: Log) -> Self {
        log.to_parts()
    }
}

/// Locates a read at `offset`. Returns the log offset of the first retained byte at or after `offset`, and the range to
/// copy from the `kept` bytes.
fn locate(head: usize, omitted: u64, kept: usize, offset: Option<u64>) -> (u64, Range<usize>) {
    let gap = if omitted == 0 { 0 } else { head };
    let last = || omitted.saturating_add(kept.saturating_sub(LARGEST_LOG_BYTES).max(gap) as u64);
    let offset = offset.unwrap_or_else(last);
    let clamp = |position: u64| usize::try_from(position).map_or(kept, |position| position.min(kept));
    if offset < gap as u64 {
        return (offset, clamp(offset)..gap.min(clamp(offset) + LARGEST_LOG_BYTES));
    }
    let first = clamp(offset.saturating_sub(omitted)).max(gap);
    (omitted.saturating_add(first as u64), first..kept.min(first + LARGEST_LOG_BYTES))
}

impl Slice {
    /// Builds the reply to a read at `offset`. An incomplete UTF-8 character or CRLF at the end is left for the next
    /// chunk, so that each chunk can also be shown as text.
    pub fn into_chunk(mut self, request: u64, offset: u64, running: bool) -> LogBytes {
        let more = self.start.saturating_add(self.bytes.len() as u64) < self.total;
        if if more { self.bytes.len() == LARGEST_LOG_BYTES } else { running } {
            let invalid = self.bytes.utf8_chunks().last().map_or(0, |chunk| chunk.invalid().len());
            self.bytes.truncate(self.bytes.len() - invalid.max(usize::from(self.bytes.ends_with(b"\r"))));
        }
        LogBytes {
            request,
            found: true,
            running,
            omitted: self.start.saturating_sub(offset),
            next: offset.max(self.start.saturating_add(self.bytes.len() as u64)),
            data: self.bytes,
            more,
        }
    }
}
