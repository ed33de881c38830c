//! Keeps the outputs and logs of attempts in an object store, and caches inputs on a forager's disk.
//!
//! A [`Store`] defines the keys and formats on top of a [`Backend`], which is S3, a shared directory or memory. This
//! crate is internal to Antfarm, and its items may change at any time.

mod archive;
mod backend;
mod backups;
mod cache;
mod config;
mod dataset;
mod download;
mod error;
#[cfg(test)]
mod fuzz;
mod heartbeat;
mod keys;
mod listing;
mod log;
mod markers;
mod pool;
mod read;
mod requests;
mod seal;
mod store;
#[cfg(test)]
mod tests;
mod transfer;
mod upload;

pub use archive::{Archive, ArchiveError, ArchivedGraph, ArchivedLog, Batch, Cursor, Entry, Extent, Inheritance, Page};
pub use backend::{
    Backend, BackendError, Children, InjectedBackend, MemoryBackend, MemoryObjects, directory_requests,
    is_credential_variable,
};
#[doc(hidden)]
pub use backups::WrittenPart;
pub use backups::{BackupId, BackupReceipt, ListedBackup, Receipt};
#[doc(hidden)]
pub use cache::{Access, Returned};
pub use cache::{Cache, Space};
pub use config::{ConfigError, StoreConfig};
#[doc(hidden)]
pub use dataset::{Blocks, LocalFiles};
pub use download::{DownloadError, Source};
pub use error::{ReadError, StoreError};
pub use heartbeat::Heartbeat;
pub use listing::{ListedFile, Listing};
pub use log::{Log, Slice, StoredLog};
#[doc(hidden)]
pub use markers::Identity;
#[doc(hidden)]
pub use requests::Operation;
pub use store::{Store, Usage};
pub use transfer::{Progress, ProgressSnapshot};
pub use upload::{Originals, UploadError};

/// Locks a mutex whose value stays valid if a holder panics.
fn lock<T>(mutex: &std::sync::Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(std::sync::PoisonError::into_inner)
}
