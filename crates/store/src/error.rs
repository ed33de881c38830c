//! The errors of single requests.

use std::sync::Arc;

use crate::BackendError;

/// A request to the store failed, and may succeed later. The message contains no secret.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot {action} the store {url}: {cause}")]
pub struct StoreError {
    pub(crate) action: &'static str,
    pub(crate) url: Arc<str>,
    pub(crate) cause: BackendError,
}

/// Why committed outputs cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The store is unavailable.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The store works, but lacks an object.
    #[error("the files are gone from the store")]
    Gone,
    /// An object does not match its digest.
    #[error("the files in the store do not match their committed digests")]
    Corrupt,
}
