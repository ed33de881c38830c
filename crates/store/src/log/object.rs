//! A log as an object: `[version u8][head length u32][omitted u64][kept bytes][BLAKE3 of all that]`, little endian.
//!
//! Checkpoints and the final log have different keys. A request that timed out may still be applied later, so with one
//! key a checkpoint could replace the final log.

use antfarm_model::ObjectKey;

use super::Log;
use crate::seal::{seal, unseal};
use crate::{Store, StoreError};

const VERSION: u8 = 1;

/// The latest state of an attempt's log in the store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredLog {
    /// The log, with the same offsets as on its forager.
    pub log: Log,
    /// Whether the attempt had ended. Otherwise this is a checkpoint, and the program may have logged more.
    pub is_final: bool,
}

impl Store {
    /// Writes an attempt's final log, or replaces its checkpoint.
    pub async fn save_log(&self, key: ObjectKey, log: &Log, is_final: bool) -> Result<(), StoreError> {
        let bytes = encode(log).into();
        if is_final { self.put_log(key, bytes).await } else { self.put_log_checkpoint(key, bytes).await }
    }

    /// Reads an attempt's final log, or else its checkpoint. An object that is damaged or has an unknown version counts
    /// as absent.
    pub async fn read_log(&self, key: ObjectKey) -> Result<Option<StoredLog>, StoreError> {
        for is_final in [true, false] {
            let found = if is_final { self.log(key).await? } else { self.log_checkpoint(key).await? };
            let Some(bytes) = found else { continue };
            if let Some(log) = decode(&bytes) {
                return Ok(Some(StoredLog { log, is_final }));
            }
            tracing::warn!(
                store = self.url(),
                fence = key.fence.0,
                "ignoring a log that is damaged or in a newer format"
            );
        }
        Ok(None)
    }
}

pub(crate) fn encode(log: &Log) -> Vec<u8> {
    let head_len = u32::try_from(log.head.len()).unwrap_or(u32::MAX);
    let (front, back) = log.tail.as_slices();
    seal([&[VERSION][..], &head_len.to_le_bytes(), &log.omitted.to_le_bytes(), &log.head, front, back].concat())
}

pub(crate) fn decode(object: &[u8]) -> Option<Log> {
    let (head_len, rest) = unseal(object)?.strip_prefix(&[VERSION])?.split_first_chunk()?;
    let (omitted, kept) = rest.split_first_chunk()?;
    let (head, tail) = kept.split_at_checked(u32::from_le_bytes(*head_len) as usize)?;
    let omitted = u64::from_le_bytes(*omitted);
    let is_valid = omitted.checked_add(kept.len() as u64).is_some();
    is_valid.then(|| Log { head: head.to_vec(), omitted, tail: tail.to_vec().into() })
}
