//! Reads, compares and raises the stored fence of one key.

use std::path::Path;

use antfarm_model::Fence;
use antfarm_storage::{Disk, write_atomically};

use crate::fence::{FenceError, Key, record};

/// Whether a fence was admitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Admission {
    /// No higher fence was admitted before, and the record is durable.
    Admitted,
    /// The fence is refused, because a higher one was admitted earlier. Holds that higher fence.
    Stale(Fence),
}

/// The highest admitted fence of a key, or `None` if it has no record.
///
/// Needs no lock: a record is replaced as a whole.
pub(super) fn highest(disk: &dyn Disk, path: &Path, key: &Key) -> Result<Option<Fence>, FenceError> {
    let mut file = match disk.open(path) {
        Err(error) if error.is_not_found() => return Ok(None),
        file => file?,
    };
    let damaged = |why| FenceError::Damaged { path: path.to_owned(), why };
    let mut bytes = vec![0; record::MAX_BYTES + 1];
    let mut length = 0;
    loop {
        match file.read(&mut bytes[length..])? {
            0 if length > record::MAX_BYTES => return Err(damaged("it is longer than any record")),
            0 => break,
            more => length += more,
        }
    }
    record::decode(key, &bytes[..length]).map(Some).map_err(damaged)
}

/// Admits `fence` unless the record has a higher one, and updates the record. The caller must hold the key's lock.
///
/// An equal fence is admitted: it belongs to the same attempt, which may retry its effect.
pub(super) fn admit(disk: &dyn Disk, path: &Path, key: &Key, fence: Fence) -> Result<Admission, FenceError> {
    match highest(disk, path, key)? {
        Some(highest) if highest > fence => Ok(Admission::Stale(highest)),
        Some(highest) if highest == fence => {
            // Sync the directory: the process that wrote this record may have been killed before its rename was
            // durable.
            disk.sync_folder(path.parent().expect("a record has a parent directory"))?;
            Ok(Admission::Admitted)
        }
        Some(_) | None => {
            write_atomically(disk, path, record::encode(key, fence).as_bytes())?;
            Ok(Admission::Admitted)
        }
    }
}

#[cfg(test)]
mod tests;
