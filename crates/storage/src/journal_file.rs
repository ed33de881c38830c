//! An append-only file of records, in which a forager keeps the state that must survive a restart.

mod format;
#[cfg(test)]
mod fuzz;
#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::StorageError;
use crate::disk::{Disk, DiskFile, folder_of, temporary_path, write_atomically};
use crate::journal_file::format::Decoded;

/// The maximum size of a journal. Opening or rewriting a journal holds the whole file in memory.
const MAX_JOURNAL_BYTES: u64 = 1 << 30;

/// Disk space is allocated in aligned steps of this size. A failed allocation on tmpfs frees its whole range, so one
/// must not span both new space and the reserve of an earlier process.
const ALLOCATION_BYTES: u64 = 256 << 10;

/// A journal open for appending. Its owner holds the [`DataFolderLock`](crate::DataFolderLock) of the folder.
///
/// A record is durable once a later [`JournalFile::sync`] has returned. The first failed write or sync stops the
/// journal: all later operations fail, and nothing is retried.
pub struct JournalFile {
    disk: Arc<dyn Disk>,
    path: PathBuf,
    file: Box<dyn DiskFile>,
    length: u64,
    /// The offset up to which the file is synced, as stored in the file's header.
    synced_offset: u64,
    /// The offset up to which disk space is known to be allocated.
    allocated: u64,
    /// The size of the reserve that the owner last requested.
    reserve_bytes: u64,
    failure: Option<StorageError>,
}

impl JournalFile {
    /// The maximum size of a record.
    pub const MAX_RECORD_BYTES: usize = format::MAX_RECORD_BYTES;

    /// Opens or creates the journal, and returns its records in append order.
    ///
    /// An unsynced tail is truncated at its first invalid record. Any other corruption is
    /// [`StorageError::Damaged`]. The returned records are durable, including any that were never synced and survived
    /// only because the machine kept running.
    pub fn open(disk: Arc<dyn Disk>, path: &Path) -> Result<(Self, Vec<Vec<u8>>), StorageError> {
        let empty = || format::file_header(format::FILE_HEADER_BYTES as u64).to_vec();
        let bytes = match disk.read(path) {
            Err(error) if error.is_not_found() => {
                write_atomically(disk.as_ref(), path, &empty())?;
                empty()
            }
            read => read?,
        };
        check_size(bytes.len() as u64)?;
        let Decoded { records, valid_bytes, synced } = format::decode(path, &bytes)?;
        if valid_bytes < bytes.len() {
            discard_tail(disk.as_ref(), path, &bytes, valid_bytes)?;
        }
        let file = disk.open_file(path)?;
        file.sync()?;
        disk.sync_folder(folder_of(path))?;
        let mut journal = Self {
            disk,
            path: path.to_owned(),
            file,
            length: valid_bytes as u64,
            synced_offset: synced,
            allocated: 0,
            reserve_bytes: 0,
            failure: None,
        };
        journal.store_synced_offset()?;
        Ok((journal, records))
    }

    /// Adds a record. It is durable after the next [`JournalFile::sync`].
    pub fn append(&mut self, record: &[u8]) -> Result<(), StorageError> {
        let bytes = format::encode(self.length, record)?;
        self.write_or_stop(|journal| journal.file.write_at(journal.length, &bytes))?;
        self.length += bytes.len() as u64;
        Ok(())
    }

    /// Makes everything that was appended durable.
    pub fn sync(&mut self) -> Result<(), StorageError> {
        self.write_or_stop(|journal| journal.file.sync())?;
        self.store_synced_offset()
    }

    /// Durably replaces all records with `records`. A crash leaves either the old records or the new ones.
    pub fn rewrite(&mut self, records: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Result<(), StorageError> {
        let bytes = encode_file(records)?;
        self.write_or_stop(|journal| {
            write_atomically(journal.disk.as_ref(), &journal.path, &bytes)?;
            journal.file = journal.disk.open_file(&journal.path)?;
            Ok(())
        })?;
        (self.length, self.synced_offset, self.allocated) = (bytes.len() as u64, bytes.len() as u64, 0);
        Ok(())
    }

    /// Allocates disk space for `bytes` of further records, and returns whether the disk had room. The space belongs to
    /// the file, so no other writer can take it, and it outlives this process.
    #[doc(hidden)]
    pub fn reserve(&mut self, bytes: u64) -> Result<bool, StorageError> {
        self.reserve_bytes = bytes;
        self.allocated = self.allocated.max(self.length - self.length % ALLOCATION_BYTES);
        while self.allocated < self.length + bytes {
            match self.file.preallocate(self.allocated, ALLOCATION_BYTES) {
                Err(error) if error.is_full() => return Ok(false),
                allocated => allocated?,
            }
            self.allocated += ALLOCATION_BYTES;
        }
        Ok(true)
    }

    /// Like [`JournalFile::rewrite`], but keeps the reserve. If the disk has no room for a second file with that
    /// reserve, returns false and leaves the journal as it is.
    #[doc(hidden)]
    pub fn rewrite_if_room(
        &mut self,
        records: impl IntoIterator<Item = impl AsRef<[u8]>>,
    ) -> Result<bool, StorageError> {
        if self.disk.space(folder_of(&self.path)).is_none() {
            return self.rewrite(records).map(|()| true);
        }
        let (bytes, copy) = (encode_file(records)?, temporary_path(&self.path));
        let length = bytes.len() as u64;
        let allocated = (length + self.reserve_bytes).next_multiple_of(ALLOCATION_BYTES);
        let written = self.disk.create(&copy).and_then(|mut file| {
            self.disk.open_file(&copy)?.preallocate(0, allocated)?;
            file.write(&bytes)?;
            file.sync()
        });
        if written.as_ref().is_err_and(StorageError::is_full) {
            let _ = self.disk.remove(&copy); // it may not have been created
            return Ok(false);
        }
        self.write_or_stop(|journal| {
            written?;
            journal.disk.rename(&copy, &journal.path)?;
            journal.disk.sync_folder(folder_of(&journal.path))?;
            journal.file = journal.disk.open_file(&journal.path)?;
            Ok(())
        })?;
        (self.length, self.synced_offset, self.allocated) = (length, length, allocated);
        Ok(true)
    }

    /// The file size in bytes, by which the owner decides when to call [`JournalFile::rewrite`].
    pub fn length(&self) -> u64 {
        self.length
    }

    /// After a sync, stores the file's length in the header as the synced offset, so that the loss of a synced record
    /// is detected.
    fn store_synced_offset(&mut self) -> Result<(), StorageError> {
        if self.synced_offset != self.length {
            self.write_or_stop(|journal| journal.file.write_at(0, &format::file_header(journal.length)))?;
            self.synced_offset = self.length;
        }
        Ok(())
    }

    fn write_or_stop(&mut self, write: impl FnOnce(&mut Self) -> Result<(), StorageError>) -> Result<(), StorageError> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let result = write(self);
        if let Err(error) = &result {
            self.failure = Some(error.clone().into_failed());
        }
        result
    }
}

fn encode_file(records: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Result<Vec<u8>, StorageError> {
    let mut bytes = format::file_header(0).to_vec();
    for record in records {
        bytes.extend(format::encode(bytes.len() as u64, record.as_ref())?);
        check_size(bytes.len() as u64)?;
    }
    let header = format::file_header(bytes.len() as u64);
    bytes[..format::FILE_HEADER_BYTES].copy_from_slice(&header);
    Ok(bytes)
}

/// Without room for a copy, the tail is overwritten with zeros, so that none of its records can become valid again.
fn discard_tail(disk: &dyn Disk, path: &Path, bytes: &[u8], valid_bytes: usize) -> Result<(), StorageError> {
    match write_atomically(disk, path, &bytes[..valid_bytes]) {
        Err(error) if error.is_full() => {
            let _ = disk.remove(&temporary_path(path)); // it may not have been created
            disk.open_file(path)?.write_at(valid_bytes as u64, &vec![0; bytes.len() - valid_bytes])
        }
        written => written,
    }
}

fn check_size(bytes: u64) -> Result<(), StorageError> {
    if bytes > MAX_JOURNAL_BYTES {
        return Err(StorageError::TooLarge { item: "journal", bytes, limit: MAX_JOURNAL_BYTES });
    }
    Ok(())
}

impl std::fmt::Debug for JournalFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("JournalFile").field("path", &self.path).field("length", &self.length).finish_non_exhaustive()
    }
}
