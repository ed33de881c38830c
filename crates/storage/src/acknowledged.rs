//! Records the number of the last acknowledged write in a separate file, to detect when the log has lost that write.
//!
//! sled silently ends its recovery at the first unreadable page. A segment alone does not show whether its last group
//! commit was corrupted or never completely written. This file is written after each sync and before the
//! acknowledgement, but is not synced itself: after a power loss it may be stale, which only means that it detects
//! fewer losses.

use std::path::Path;
use std::sync::Arc;

use crate::disk::{Disk, DiskFile, write_atomically};
use crate::error::{Damage, Item, StorageError};

const NAME: &str = "acknowledged";

/// The layout is `version u8, zeros, crc u32 (of the number), number u64`. It fits in one sector, so it cannot tear.
const BYTES: usize = 16;

const VERSION: u8 = 1;

/// The open `acknowledged` file.
#[derive(Clone)]
pub(crate) struct Acknowledged(Arc<dyn DiskFile>);

impl Acknowledged {
    /// Opens the file in an engine's directory. Fails if the file records a later write than `found`, the number of the
    /// last write in the log. Write numbers are positive and increasing.
    pub(crate) fn open(disk: &dyn Disk, folder: &Path, found: u64) -> Result<Self, StorageError> {
        let path = folder.join(NAME);
        if !disk.exists(&path)? {
            if found > 0 {
                return Err(malformed(&path));
            }
            write_atomically(disk, &path, &encode(0))?;
        }
        let file = disk.open_file(&path)?;
        let mut bytes = [0; BYTES + 1];
        let length = file.read_at(0, &mut bytes)?;
        let acknowledged = decode(&bytes[..length]).map_err(|what| StorageError::damaged(&path, what))?;
        if acknowledged > found {
            return Err(StorageError::damaged(folder, Damage::Lost { acknowledged, found }));
        }
        Ok(Self(file.into()))
    }

    pub(crate) fn check_linked(&self) -> Result<(), StorageError> {
        self.0.check_linked()
    }

    /// Records that all writes up to `number` are about to be acknowledged.
    pub(crate) fn record(&self, number: u64) -> Result<(), StorageError> {
        self.0.write_at(0, &encode(number))
    }
}

fn malformed(path: &Path) -> StorageError {
    StorageError::damaged(path, Damage::Malformed { item: Item::Bookkeeping })
}

pub(crate) fn encode(number: u64) -> [u8; BYTES] {
    let mut bytes = [0; BYTES];
    bytes[0] = VERSION;
    bytes[4..8].copy_from_slice(&crc32c::crc32c(&number.to_le_bytes()).to_le_bytes());
    bytes[8..].copy_from_slice(&number.to_le_bytes());
    bytes
}

pub(crate) fn decode(bytes: &[u8]) -> Result<u64, Damage> {
    let item = Item::Bookkeeping;
    let Some((_, number)) = bytes.split_last_chunk() else { return Err(Damage::Malformed { item }) };
    let number = u64::from_le_bytes(*number);
    if bytes == encode(number) { Ok(number) } else { Err(Damage::Checksum { item }) }
}
