//! The storage behind `antfarm fence`: a directory that records the highest admitted fence of each key.
//!
//! ```text
//!  DIR/antfarm-fences        the marker, so that an unmounted disk is not mistaken for an empty directory
//!  DIR/HASH.fence            the record of a key: replaced as a whole, never changed in place
//!  DIR/HASH.lock             the lock of a key: empty, never replaced, held while a record is changed or a command runs
//! ```
//!
//! # Guarantees
//!
//! - A fence is admitted only under the lock of its key, and only if the record has no higher one.
//! - [`Fences::enter`] makes the record durable before it admits a fence, so no crash or power cut loses one.
//! - The lock belongs to the open file, which a command inherits ([`KeyLock::keep_across_exec`]). It lasts exactly until the
//!   last process closes the file, and no other fence for that key is admitted meanwhile.
//! - An invalid record is an error. It is never treated as a missing one.

mod folder;
#[cfg(test)]
mod fuzz;
mod key;
mod lock;
mod record;
mod register;

use thiserror::Error;

use std::path::PathBuf;

use antfarm_model::Span;
use antfarm_storage::StorageError;

pub(crate) use folder::{Entry, Fences};
pub(crate) use key::Key;
pub(crate) use lock::KeyLock;
pub(crate) use register::Admission;

/// Why a fence was neither admitted nor refused.
#[derive(Debug, Error)]
pub(crate) enum FenceError {
    /// The directory does not exist or has no marker file.
    #[error(
        "{} is not a fence directory: it has no file {}. Nothing was admitted. If a disk belongs there, mount it; to \
         create a new one, run: antfarm fence --init --dir {}",
        folder.display(), folder::MARKER, folder.display()
    )]
    NoFences {
        /// The path that was given as the fence directory.
        folder: PathBuf,
    },

    /// A record is corrupt, or was not written by this program.
    #[error(
        "{} is damaged or foreign: {why}. Nothing was admitted, because an unreadable record may hold a higher fence. \
         Check the disk; then restore a copy or, once no attempt with this key can be running, remove the file",
        path.display()
    )]
    Damaged {
        /// The record's file.
        path: PathBuf,
        /// What is wrong with the record.
        why: &'static str,
    },

    /// Another process held the key's lock for the whole wait.
    #[error(
        "{key} stayed locked for {wait}: another attempt with this key is running. Nothing was admitted and nothing \
         was run, so a retry is safe; wait longer with --wait"
    )]
    Locked {
        /// The key in its display form.
        key: String,
        /// How long this process waited.
        wait: Span,
    },

    /// A file operation failed.
    #[error("nothing was admitted: {0}")]
    Disk(#[from] StorageError),

    /// Opening or locking a lock file failed.
    #[error("nothing was admitted: {} could not be locked: {source}", path.display())]
    Lock {
        /// The lock file.
        path: PathBuf,
        /// The operating system's error.
        source: std::io::Error,
    },
}
