//! Reads a local file or directory as the listing and the blocks of a dataset.

use std::path::PathBuf;

use antfarm_files::{Entry, EntryKind};
use bytes::Bytes;

use super::Blocks;
use crate::UploadError;
use crate::listing::BLOCK_BYTES;
use crate::pool::Pool;
use crate::upload::Reader;

/// The submitter's side of a dataset. It holds no file open and no content, and its methods block.
pub struct LocalFiles {
    reader: Reader,
    pool: Pool,
}

impl LocalFiles {
    /// Takes entries below `root`, without reading them. As in a bundle, modes become 755 or 644.
    pub fn new(root: PathBuf, mut entries: Vec<Entry>) -> Result<Self, UploadError> {
        for entry in &mut entries {
            match &mut entry.kind {
                EntryKind::Directory { mode } => *mode = 0o755,
                EntryKind::File { mode, .. } => *mode = if *mode & 0o100 == 0 { 0o644 } else { 0o755 },
                EntryKind::Link { .. } => {}
            }
        }
        Ok(Self { reader: Reader::of_entries(root, entries)?, pool: Pool::default() })
    }

    /// The total size of the files.
    pub fn bytes(&self) -> u64 {
        self.reader.bytes()
    }

    /// Reads all files, and returns their listing. Calls `on_read` with the size of each block.
    pub fn describe(&mut self, mut on_read: impl FnMut(u64)) -> Result<(Blocks, Bytes), UploadError> {
        for number in 0..self.bytes().div_ceil(BLOCK_BYTES) {
            on_read(self.reader.read(number, &self.pool)?.bytes.len() as u64);
        }
        let json = self.reader.listing()?;
        let blocks = (json.len() as u64 <= Blocks::MAX_LISTING_BYTES).then(|| Blocks::of_listing(&json));
        Ok((blocks.flatten().ok_or(UploadError::TooLarge)?, json.into()))
    }

    /// Reads a block again. Fails if it differs from what [`Self::describe`] read.
    pub fn block(&mut self, number: u64) -> Result<Bytes, UploadError> {
        if number >= self.bytes().div_ceil(BLOCK_BYTES) {
            return Err(UploadError::Changed);
        }
        self.reader.read(number, &self.pool).map(Bytes::from_owner)
    }
}
