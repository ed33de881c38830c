//! Writes a snapshot to a temporary file, and renames it once it is complete and synced.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

use antfarm_planted::{Bug, planted};

use crate::StorageError;
use crate::disk::DiskWriter;
use crate::snapshot_files::format::{self, CHUNK_BYTES, Totals};
use crate::snapshot_files::{SnapshotFile, SnapshotFiles};

/// A counter that gives concurrent writers of the same index different temporary files.
static WRITER: AtomicU64 = AtomicU64::new(0);

/// The file is synced every time this many chunks (4 MiB) have been written. Log syncs queue behind other data sent to
/// the disk, so syncing a whole snapshot at once could delay them beyond an election timeout.
const CHUNKS_PER_SYNC: u64 = 16;

/// A snapshot that is being written. Dropping it before [`SnapshotWriter::finish`] removes its temporary file.
pub struct SnapshotWriter {
    files: SnapshotFiles,
    index: u64,
    temporary_path: PathBuf,
    file: Box<dyn DiskWriter>,
    chunk: Vec<u8>,
    totals: Totals,
    finished: bool,
}

impl SnapshotWriter {
    /// The maximum size of a snapshot's metadata.
    pub const MAX_META_BYTES: usize = format::MAX_META_BYTES;

    pub(super) fn begin(files: SnapshotFiles, index: u64, meta: &[u8]) -> Result<Self, StorageError> {
        if meta.len() > Self::MAX_META_BYTES {
            return Err(StorageError::TooLarge {
                item: "snapshot description",
                bytes: meta.len() as u64,
                limit: Self::MAX_META_BYTES as u64,
            });
        }
        let number = WRITER.fetch_add(1, Ordering::Relaxed);
        let temporary_path = files.folder.join(format!("snapshot-{index:020}.{number}.part"));
        let file = files.disk.create(&temporary_path)?;
        let chunk = Vec::with_capacity(CHUNK_BYTES);
        let mut writer = Self { files, index, temporary_path, file, chunk, totals: Totals::default(), finished: false };
        writer.file.write(&format::head(index, meta))?;
        Ok(writer)
    }

    /// Appends content of any size; the writer splits it into chunks. Blocks for a sync after every 4 MiB.
    pub fn write(&mut self, mut piece: &[u8]) -> Result<(), StorageError> {
        while !piece.is_empty() {
            let (now, later) = piece.split_at(piece.len().min(CHUNK_BYTES - self.chunk.len()));
            self.chunk.extend_from_slice(now);
            piece = later;
            if self.chunk.len() == CHUNK_BYTES {
                self.write_chunk()?;
            }
        }
        Ok(())
    }

    /// Makes the snapshot durable under its final name, replacing any snapshot with the same index, and deletes old
    /// snapshots.
    pub fn finish(mut self) -> Result<SnapshotFile, StorageError> {
        if !self.chunk.is_empty() {
            self.write_chunk()?;
        }
        self.file.write(&0_u32.to_le_bytes())?;
        self.file.write(&self.totals.end())?;
        if !planted(Bug::NamedUnsynced) {
            self.file.sync()?;
        }
        let path = self.files.path_of(self.index);
        self.files.disk.rename(&self.temporary_path, &path)?;
        self.finished = true;
        if !planted(Bug::FolderNotSynced) {
            self.files.disk.sync_folder(&self.files.folder)?;
        }
        self.files.prune()?;
        Ok(SnapshotFile { index: self.index, path })
    }

    fn write_chunk(&mut self) -> Result<(), StorageError> {
        self.file.write(&format::chunk_head(self.totals.chunks, &self.chunk))?;
        self.file.write(&self.chunk)?;
        self.totals.add(&self.chunk);
        self.chunk.clear();
        if self.totals.chunks.is_multiple_of(CHUNKS_PER_SYNC) {
            self.file.sync()?;
        }
        Ok(())
    }
}

impl Drop for SnapshotWriter {
    fn drop(&mut self) {
        if !self.finished {
            // If the removal fails, the next `SnapshotFiles::open` removes the file.
            let _ = self.files.disk.remove(&self.temporary_path);
        }
    }
}

impl std::fmt::Debug for SnapshotWriter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SnapshotWriter").field("temporary_path", &self.temporary_path).finish_non_exhaustive()
    }
}
