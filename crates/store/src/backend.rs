//! The four operations that the store needs from S3, a directory or a simulation.

mod adapter;
mod directory;
mod injected;
mod memory;
pub(crate) mod retry;
pub(crate) mod s3;

use std::fmt;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;

pub(crate) use directory::DirectoryBackend;
pub use directory::directory_requests;
pub use injected::InjectedBackend;
pub use memory::{MemoryBackend, MemoryObjects};
pub use s3::credentials::is_credential_variable;

/// The maximum length of an error's text. Foragers send it to the leader, and a server may have chosen it.
const MAX_CAUSE_CHARS: usize = 300;

/// The most bytes that one request may ask for. Larger objects are read in ranges.
pub(crate) const MAX_READ_BYTES: usize = 128 << 20;

/// The slowest transfer rate at which a write of any size stays within its time limit.
const MIN_WRITE_BYTES_PER_SECOND: u64 = 1 << 20;

/// A flat map from keys to objects. Keys are relative to the store's URL, without a leading or trailing `/`.
///
/// Each call bounds its own waits. The store repeats one that fails with a transient error.
pub trait Backend: Send + Sync + 'static {
    /// Creates or replaces an object atomically.
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>>;

    /// Reads at most `max_bytes` of an object or of a range, which is cut at the object's end. `None` means that the
    /// store works and has no such object.
    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Option<Bytes>, BackendError>>;

    /// Lists one level. The root's prefix is empty, and an absent prefix has no children.
    fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Children, BackendError>>;

    /// Deletes objects. An absent key is not an error.
    fn delete<'a>(&'a self, keys: &'a [String]) -> BoxFuture<'a, Result<(), BackendError>>;

    /// Removes what remains of a prefix whose objects were deleted, such as empty directories and partial files.
    fn remove_leftovers<'a>(&'a self, _prefix: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async { Ok(()) })
    }
}

/// What is directly below a prefix, by its last name.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Children {
    /// The objects, with their sizes in bytes.
    pub objects: Vec<(String, u64)>,
    /// The longer prefixes.
    pub prefixes: Vec<String>,
}

/// Why a request failed, as one short line.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct BackendError(String, pub(crate) ErrorKind);

/// What can be done about a failed request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ErrorKind {
    /// The same request is likely to succeed in a moment, as after a 503 or a cut connection.
    Transient,
    /// An open connection has gone silent. Another one may work, but each try takes long.
    Stalled,
    /// The store cannot be reached, or the errors above have not stopped.
    Outage,
    /// The server does not accept this form of the request.
    Unsupported,
    Other,
}

impl BackendError {
    /// Keeps the beginning of `cause`, without control characters.
    pub fn new(cause: impl fmt::Display) -> Self {
        let text =
            cause.to_string().chars().take(MAX_CAUSE_CHARS).map(|c| if c.is_control() { ' ' } else { c }).collect();
        Self(text, ErrorKind::Other)
    }

    /// An error after which the store sends the request again.
    #[doc(hidden)]
    pub fn transient(cause: impl fmt::Display) -> Self {
        Self::new(cause).with_kind(ErrorKind::Transient)
    }

    pub(crate) fn with_kind(self, kind: ErrorKind) -> Self {
        Self(self.0, kind)
    }
}

/// The time that a write gets in addition to its backend's time limit. Unlike a read, it is never split.
fn write_allowance(bytes: &Bytes) -> Duration {
    Duration::from_secs(bytes.len() as u64 / MIN_WRITE_BYTES_PER_SECOND)
}
