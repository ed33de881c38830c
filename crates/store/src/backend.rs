//! The operations that the store needs from S3, a directory or a simulation.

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
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;

pub(crate) use directory::DirectoryBackend;
pub use directory::directory_requests;
pub use injected::InjectedBackend;
pub use memory::{MemoryBackend, MemoryObjects};
pub use s3::credentials::is_credential_variable;

/// The maximum length of an error's text. Foragers send it to the leader, and a server may have chosen it.
const MAX_CAUSE_CHARS: usize = 300;

/// The most bytes that one request may ask for. Larger objects are read in ranges.
pub(crate) const MAX_READ_BYTES: usize = 128 << 20;

/// The most bytes that are held in memory as one object. S3 takes no more in one request.
pub(crate) const MAX_WHOLE_BYTES: u64 = 5 << 30;

/// Follows the key of an object in a directory while its parts are written.
pub(crate) const PARTIAL: &str = ".partial";

/// The slowest transfer rate at which a write of any size stays within its time limit.
const MIN_WRITE_BYTES_PER_SECOND: u64 = 1 << 20;

/// A flat map from keys to objects. Keys are relative to the store's URL, without a leading or trailing `/`.
///
/// Each call bounds its own waits. The store repeats one that fails with a transient error.
pub trait Backend: Send + Sync + 'static {
    /// Creates or replaces an object atomically.
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>>;

    /// Like [`Self::put`], for bytes that this machine keeps elsewhere, so that a backend should not cache them too.
    #[doc(hidden)]
    fn put_uncached<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        self.put(key, bytes)
    }

    /// Like [`Self::put`], for a marker that puts the store into use. No other write may create a store.
    #[doc(hidden)]
    fn put_first<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        self.put(key, bytes)
    }

    /// Like [`Self::put`], for an object that need not fit in memory. On S3, all parts but the last must have one size of
    /// at least 5 MiB. The store cannot repeat this call, so a backend repeats each part by itself.
    ///
    /// The default joins the parts in memory.
    fn put_parts<'a>(&'a self, key: &'a str, parts: BoxStream<'a, Bytes>) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move { self.put(key, join(parts, MAX_WHOLE_BYTES).await?).await })
    }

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

/// Collects an object for a store that takes no parts.
async fn join(mut parts: BoxStream<'_, Bytes>, max_bytes: u64) -> Result<Bytes, BackendError> {
    let mut whole = Vec::new();
    while let Some(part) = parts.next().await {
        if (whole.len() + part.len()) as u64 > max_bytes {
            let max_mib = max_bytes >> 20;
            return Err(BackendError::new(format_args!("it takes no parts, and the object exceeds {max_mib} MiB")));
        }
        whole.extend_from_slice(&part);
    }
    Ok(whole.into())
}

/// The time that a write gets in addition to its backend's time limit. Unlike a read, it is never split.
fn write_allowance(bytes: &Bytes) -> Duration {
    Duration::from_secs(bytes.len() as u64 / MIN_WRITE_BYTES_PER_SECOND)
}
