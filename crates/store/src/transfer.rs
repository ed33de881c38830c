//! What uploads and downloads share: progress, a bound on memory, and retries.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::sleep;

use crate::{Store, StoreError, lock};

/// The bytes of blocks that all transfers of one store hold at a time.
const MEMORY_BYTES: u32 = 48 << 20;

/// The least that a request counts, which bounds the number of requests of all transfers.
const MIN_SHARE_BYTES: u32 = 1 << 20;

const FIRST_BACKOFF: Duration = Duration::from_millis(100);

const MAX_BACKOFF: Duration = Duration::from_secs(4);

/// The progress of one transfer. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Progress(Arc<Mutex<ProgressSnapshot>>);

/// The progress of a transfer at one moment.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProgressSnapshot {
    /// The bytes that have been transferred.
    pub done: u64,
    /// The bytes to transfer, or zero until they are known.
    pub total: u64,
    /// The store's latest error, while that delays the transfer.
    pub error: Option<String>,
}

impl Progress {
    /// The current values.
    pub fn snapshot(&self) -> ProgressSnapshot {
        lock(&self.0).clone()
    }

    pub(crate) fn begin(&self, total: u64) {
        *lock(&self.0) = ProgressSnapshot { done: 0, total, error: None };
    }

    pub(crate) fn advance(&self, bytes: u64) {
        let mut progress = lock(&self.0);
        progress.done = progress.done.saturating_add(bytes);
        progress.error = None;
    }
}

/// Limits the buffers of all transfers of one store. Shares are granted in the order of the requests.
#[derive(Clone)]
pub(crate) struct Memory(Arc<Semaphore>);

/// A buffer that holds a share of the [`Memory`] for as long as it exists, even after its transfer was cancelled.
pub(crate) struct Buffer<T> {
    pub(crate) bytes: T,
    pub(crate) _share: OwnedSemaphorePermit,
}

impl Memory {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Semaphore::new(MEMORY_BYTES as usize)))
    }

    pub(crate) async fn reserve(&self, bytes: u64) -> OwnedSemaphorePermit {
        let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).clamp(MIN_SHARE_BYTES, MEMORY_BYTES);
        Arc::clone(&self.0).acquire_many_owned(bytes).await.expect("the semaphore is never closed")
    }
}

impl<T: AsRef<[u8]>> AsRef<[u8]> for Buffer<T> {
    fn as_ref(&self) -> &[u8] {
        self.bytes.as_ref()
    }
}

/// Why a pass over a transfer's remaining objects ended early.
pub(crate) enum Interruption<E> {
    Outage(StoreError),
    Failure(E),
}

/// Paces the passes of one transfer. Between passes a transfer holds no memory, so it never delays one that can proceed.
pub(crate) struct Retries<'a> {
    store: &'a Store,
    progress: &'a Progress,
    backoff: Duration,
}

impl<'a> Retries<'a> {
    pub(crate) fn new(store: &'a Store, progress: &'a Progress) -> Self {
        Self { store, progress, backoff: FIRST_BACKOFF }
    }

    /// Returns whether another pass is needed, after waiting for it.
    pub(crate) async fn repeat<E>(&mut self, pass: Result<(), Interruption<E>>) -> Result<bool, E> {
        let error = match pass {
            Ok(()) => return Ok(false),
            Err(Interruption::Failure(error)) => return Err(error),
            Err(Interruption::Outage(error)) => error,
        };
        let is_first = lock(&self.progress.0).error.replace(error.to_string()).is_none();
        if is_first {
            tracing::warn!(%error, "a transfer is delayed; retrying");
        }
        self.backoff = if is_first { FIRST_BACKOFF } else { (self.backoff * 2).min(MAX_BACKOFF) };
        sleep(self.backoff / 2 + self.store.env.jitter(self.backoff / 2)).await;
        Ok(true)
    }
}
