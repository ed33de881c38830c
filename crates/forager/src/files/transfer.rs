//! The handle of a download or upload, and the progress that its task shares with it.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use antfarm_protocol::AttemptRef;
use antfarm_store::Progress;
use tokio::sync::oneshot;

/// The maximum length of an error or a store's description in a message to the leader.
const MAX_TEXT_BYTES: usize = 1_024;

/// A running transfer. Dropping the handle cancels it.
#[derive(Debug)]
pub(crate) struct Transfer {
    meter: Meter,
    _alive: oneshot::Sender<()>,
}

/// Completes when the [`Transfer`] is dropped.
pub(super) type Cancelled = oneshot::Receiver<()>;

/// The progress of one transfer. Clones share it.
#[derive(Clone, Default)]
pub(super) struct Meter(Arc<Mutex<Reading>>);

#[derive(Default)]
struct Reading {
    /// The bytes of the bundle that have arrived from the leader, and its size.
    bundle: (u64, u64),
    /// The progress of the latest try with the object store.
    store: Progress,
    /// Why the transfer waits between such tries.
    delay: Option<String>,
}

impl Transfer {
    pub(super) fn new() -> (Self, Meter, Cancelled) {
        let (meter, (alive, cancelled)) = (Meter::default(), oneshot::channel());
        (Self { meter: meter.clone(), _alive: alive }, meter, cancelled)
    }

    /// The entry for `forager.transfers`.
    pub(crate) fn report(&self, attempt: AttemptRef, upload: bool) -> antfarm_protocol::Transfer {
        let reading = self.meter.reading();
        let (store, (done, total)) = (reading.store.snapshot(), reading.bundle);
        antfarm_protocol::Transfer {
            attempt,
            upload,
            done: done.saturating_add(store.done),
            total: total.saturating_add(store.total),
            error: reading.delay.clone().or(store.error).map(shortened),
        }
    }
}

impl Meter {
    pub(super) fn set_bundle(&self, done: u64, total: u64) {
        self.reading().bundle = (done, total);
    }

    pub(super) fn set_delay(&self, cause: Option<String>) {
        self.reading().delay = cause;
    }

    /// Begins a try with the object store, and returns the value that counts its bytes.
    pub(super) fn begin_try(&self) -> Progress {
        let mut reading = self.reading();
        (reading.store, reading.delay) = (Progress::default(), None);
        reading.store.clone()
    }

    fn reading(&self) -> MutexGuard<'_, Reading> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl std::fmt::Debug for Meter {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Meter")
    }
}

/// Runs `work` until it completes or the transfer is cancelled. Do not call it again after it returned `None`.
pub(super) async fn unless_cancelled<T>(cancelled: &mut Cancelled, work: impl Future<Output = T>) -> Option<T> {
    tokio::select! {
        biased;
        _ = cancelled => None,
        value = work => Some(value),
    }
}

pub(super) fn shortened(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(MAX_TEXT_BYTES));
    text
}
