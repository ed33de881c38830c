//! Detects which log engine wrote a directory.

use std::path::Path;

use crate::StorageError;
use crate::disk::Disk;

/// A log engine, as the configuration names it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum EngineName {
    /// The engine on append-only segment files, [`SegmentEngine`](crate::SegmentEngine).
    #[error("segments")]
    Segments,
    /// The engine on the sled database, [`SledEngine`](crate::SledEngine).
    #[error("sled")]
    Sled,
}

/// The file name suffix of segments.
pub(crate) const SEGMENT_SUFFIX: &str = ".segment";

/// Files that every sled directory contains.
const SLED_NAMES: [&str; 2] = ["conf", "db"];

impl EngineName {
    /// Detects which engine has written to a folder. Returns `None` for a missing or unused folder.
    pub(crate) fn of(disk: &dyn Disk, folder: &Path) -> Result<Option<Self>, StorageError> {
        if !disk.exists(folder)? {
            return Ok(None);
        }
        let names = disk.list(folder)?;
        if names.iter().any(|name| SLED_NAMES.contains(&name.as_str())) {
            return Ok(Some(Self::Sled));
        }
        Ok(names.iter().any(|name| name.ends_with(SEGMENT_SUFFIX)).then_some(Self::Segments))
    }

    /// Refuses a folder that another engine has written to.
    pub(crate) fn check(self, disk: &dyn Disk, folder: &Path) -> Result<(), StorageError> {
        match Self::of(disk, folder)? {
            Some(found) if found != self => {
                Err(StorageError::OtherEngine { path: folder.to_owned(), found, asked: self })
            }
            Some(_) | None => Ok(()),
        }
    }
}
