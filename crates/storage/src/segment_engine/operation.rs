//! The kinds of records in a segment, and their encoding.

use crate::change::Change;
use crate::engine::Fact;

/// One operation on the log, stored as one segment record. Existing kinds must never change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Operation<'a> {
    /// The first record of every segment. It holds the log's start index, if any, and its next index. The vote and the
    /// metadata values follow, so the segment needs no metadata from earlier segments.
    Resume { start: Option<u64>, next: u64 },
    /// Appends a log record. The first append to a new log also sets the log's start index.
    Append { index: u64, payload: &'a [u8] },
    /// Removes the records from index `next` on.
    Truncate { next: u64 },
    /// Removes the records before index `start`.
    Purge { start: u64 },
    /// Replaces the vote.
    Vote(&'a [u8]),
    /// Replaces a small metadata value.
    Fact(Fact, &'a [u8]),
}

const RESUME: u8 = 1;
const APPEND: u8 = 2;
const TRUNCATE: u8 = 3;
const PURGE: u8 = 4;
const VOTE: u8 = 5;
const FACT: u8 = 6;

impl<'a> Operation<'a> {
    /// Calls `put` with the kind byte and the parts of the encoded content.
    pub(super) fn encode<T>(&self, put: impl FnOnce(u8, &[&[u8]]) -> T) -> T {
        match self {
            Self::Resume { start, next } => {
                let has_start = [u8::from(start.is_some())];
                put(RESUME, &[&has_start, &start.unwrap_or(0).to_le_bytes(), &next.to_le_bytes()])
            }
            Self::Append { index, payload } => put(APPEND, &[&index.to_le_bytes(), payload]),
            Self::Truncate { next } => put(TRUNCATE, &[&next.to_le_bytes()]),
            Self::Purge { start } => put(PURGE, &[&start.to_le_bytes()]),
            Self::Vote(vote) => put(VOTE, &[vote]),
            Self::Fact(fact, value) => put(FACT, &[&fact.key(), value]),
        }
    }

    /// Decodes a record's content. Returns `None` if the kind is unknown or the content is malformed.
    pub(super) fn decode(kind: u8, bytes: &'a [u8]) -> Option<Self> {
        match kind {
            RESUME => {
                let (has_start, numbers) = bytes.split_first_chunk::<1>()?;
                let (start, next) = numbers.split_first_chunk()?;
                let start = u64::from_le_bytes(*start);
                let start = match has_start {
                    [0] => None,
                    [1] => Some(start),
                    [_] => return None,
                };
                Some(Self::Resume { start, next: number(next)? })
            }
            APPEND => {
                let (index, payload) = bytes.split_first_chunk()?;
                Some(Self::Append { index: u64::from_le_bytes(*index), payload })
            }
            TRUNCATE => Some(Self::Truncate { next: number(bytes)? }),
            PURGE => Some(Self::Purge { start: number(bytes)? }),
            VOTE => Some(Self::Vote(bytes)),
            FACT => {
                let (key, value) = bytes.split_first_chunk()?;
                Some(Self::Fact(Fact::from_key(*key)?, value))
            }
            _ => None,
        }
    }

    /// Splits a change into the operations to store.
    pub(super) fn of(change: &'a Change) -> impl Iterator<Item = Self> {
        let (records, other) = match change {
            Change::Append { records, .. } => (records.as_slice(), None),
            Change::Truncate(removed) => (&[][..], Some(Self::Truncate { next: removed.first })),
            Change::Purge(start) => (&[][..], Some(Self::Purge { start: *start })),
            Change::Vote(vote) => (&[][..], Some(Self::Vote(vote))),
            Change::Fact(fact, value) => (&[][..], Some(Self::Fact(*fact, value))),
        };
        let appends = records.iter().map(|record| Self::Append { index: record.index, payload: &record.payload });
        appends.chain(other)
    }
}

fn number(bytes: &[u8]) -> Option<u64> {
    Some(u64::from_le_bytes(bytes.try_into().ok()?))
}
