//! Sends a store's requests to its backend, repeats them, and reports how they went.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use tokio::time::Instant;

use crate::backend::MAX_READ_BYTES;
use crate::backend::retry::{Patience, retry};
use crate::{BackendError, Children, Store, StoreError};

/// The most keys that S3 deletes in one request.
pub(crate) const MAX_KEYS_PER_DELETE: usize = 1_000;

/// How long a failed write counts. Every writer tries again sooner, unless its work was cancelled.
const WRITE_ERROR_AGE: Duration = Duration::from_secs(15);

/// The kind of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
pub enum Operation {
    Get,
    Put,
    List,
    Delete,
}

/// Learns of each try of a request: its kind, how long it took, and whether it succeeded.
pub(crate) type Observer = Arc<dyn Fn(Operation, Duration, bool) + Send + Sync>;

impl Operation {
    /// All kinds.
    pub const ALL: [Self; 4] = [Self::Get, Self::Put, Self::List, Self::Delete];

    /// The name in metrics.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Get => "get",
            Self::Put => "put",
            Self::List => "list",
            Self::Delete => "delete",
        }
    }

    const fn verb(self) -> &'static str {
        match self {
            Self::Get => "read from",
            Self::Put => "write to",
            Self::List => "list",
            Self::Delete => "delete from",
        }
    }
}

impl Store {
    /// Calls `observer` after each try of a request, with its duration and whether it succeeded.
    #[doc(hidden)]
    #[must_use]
    pub fn observed(self, observer: impl Fn(Operation, Duration, bool) + Send + Sync + 'static) -> Self {
        Self { observer: Some(Arc::new(observer)), ..self }
    }

    /// Why the latest write of this store or a clone of it failed, if it did so in the last few seconds.
    #[doc(hidden)]
    pub fn write_error(&self) -> Option<StoreError> {
        self.failed_write.borrow().clone().filter(is_recent).map(|(_, error)| error)
    }

    /// Returns once there is a [`Self::write_error`].
    #[doc(hidden)]
    pub async fn until_write_fails(&self) {
        drop(self.failed_write.subscribe().wait_for(|failed| failed.as_ref().is_some_and(is_recent)).await);
    }

    /// A handle whose requests outlast a short outage, for work that would otherwise start over.
    pub(crate) fn patient(&self) -> Self {
        Self { patience: Patience::Patient, ..self.clone() }
    }

    pub(crate) async fn put(&self, key: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.record_write(self.request(Operation::Put, || self.backend.put(key, bytes.clone())).await)
    }

    pub(crate) async fn put_uncached(&self, key: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.record_write(self.request(Operation::Put, || self.backend.put_uncached(key, bytes.clone())).await)
    }

    pub(crate) async fn put_first(&self, key: &str, bytes: Bytes) -> Result<(), StoreError> {
        self.record_write(self.request(Operation::Put, || self.backend.put_first(key, bytes.clone())).await)
    }

    /// Counts as one request, however many parts there are.
    pub(crate) async fn put_parts(&self, key: &str, parts: BoxStream<'_, Bytes>) -> Result<(), StoreError> {
        let result = self.observe(Operation::Put, self.backend.put_parts(key, parts)).await;
        self.record_write(result.map_err(|cause| self.error(Operation::Put.verb(), cause)))
    }

    fn record_write(&self, result: Result<(), StoreError>) -> Result<(), StoreError> {
        self.failed_write.send_replace(result.clone().err().map(|error| (Instant::now(), error)));
        result
    }

    /// Refuses an object that its readers, which stop after `max_bytes`, would take for a damaged one.
    pub(crate) async fn put_at_most(&self, key: &str, bytes: Bytes, max_bytes: u64) -> Result<(), StoreError> {
        if bytes.len() as u64 > max_bytes {
            return Err(self.error("write to", BackendError::new(format_args!("{key} exceeds {max_bytes} bytes"))));
        }
        self.put(key, bytes).await
    }

    pub(crate) async fn get(
        &self,
        key: &str,
        range: Option<Range<u64>>,
        max_bytes: u64,
    ) -> Result<Option<Bytes>, StoreError> {
        assert!(max_bytes <= MAX_READ_BYTES as u64, "a larger object must be read in ranges");
        self.request(Operation::Get, || self.backend.get(key, range.clone(), max_bytes)).await
    }

    pub(crate) async fn list(&self, prefix: &str) -> Result<Children, StoreError> {
        self.request(Operation::List, || self.backend.list(prefix)).await
    }

    pub(crate) async fn delete(&self, keys: &[String]) -> Result<(), StoreError> {
        for batch in keys.chunks(MAX_KEYS_PER_DELETE) {
            self.request(Operation::Delete, || self.backend.delete(batch)).await?;
        }
        Ok(())
    }

    async fn request<'a, T>(
        &self,
        operation: Operation,
        send: impl Fn() -> BoxFuture<'a, Result<T, BackendError>>,
    ) -> Result<T, StoreError> {
        let once = || self.observe(operation, send());
        retry(&self.env, self.patience, once).await.map_err(|cause| self.error(operation.verb(), cause))
    }

    async fn observe<T>(
        &self,
        operation: Operation,
        request: BoxFuture<'_, Result<T, BackendError>>,
    ) -> Result<T, BackendError> {
        let began = Instant::now();
        let result = request.await;
        if let Some(observer) = &self.observer {
            observer(operation, began.elapsed(), result.is_ok());
        }
        result
    }
}

fn is_recent((failed_at, _): &(Instant, StoreError)) -> bool {
    failed_at.elapsed() < WRITE_ERROR_AGE
}
