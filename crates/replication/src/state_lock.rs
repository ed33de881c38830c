//! A read-write lock whose waiting readers do not starve the other tasks of their runtime.
//!
//! During a long `apply`, a few API requests would otherwise block every worker thread, and with them lease renewal.

use std::cell::Cell;
use std::sync::{Condvar, Mutex, PoisonError, RwLock, RwLockReadGuard};
use std::time::Duration;

use crate::blocking::may_block;

/// How long a reader blocks its tokio worker before the worker's other tasks move to another thread. Applying most
/// entries takes far less time.
const BRIEF_WAIT: Duration = Duration::from_millis(5);

thread_local! {
    /// The address of the lock that this thread holds for reading, or zero. It detects nested reads.
    static READING: Cell<usize> = const { Cell::new(0) };
}

pub(crate) struct StateLock<T> {
    value: RwLock<T>,
    /// The number of readers that are blocking for up to `BRIEF_WAIT`. `RwLock` has no timed wait of its own.
    waiting: Mutex<usize>,
    released: Condvar,
}

impl<T> StateLock<T> {
    pub(crate) fn new(value: T) -> Self {
        Self { value: RwLock::new(value), waiting: Mutex::new(0), released: Condvar::new() }
    }

    /// Runs `f` under the read lock. `f` must not take the lock again, or it deadlocks when a writer is waiting.
    pub(crate) fn with<R>(&self, f: impl FnOnce(&T) -> R) -> R {
        let address = std::ptr::from_ref(self).addr();
        let outer = READING.replace(address);
        debug_assert_ne!(outer, address, "nested read of the state");
        let result = f(&self.read());
        READING.set(outer);
        result
    }

    fn read(&self) -> RwLockReadGuard<'_, T> {
        self.value
            .try_read()
            .ok()
            .or_else(|| self.wait_briefly())
            .unwrap_or_else(|| may_block(|| self.value.read().unwrap_or_else(PoisonError::into_inner)))
    }

    pub(crate) fn write<R>(&self, f: impl FnOnce(&mut T) -> R) -> R {
        let result = f(&mut self.value.write().unwrap_or_else(PoisonError::into_inner));
        if *self.waiting.lock().unwrap_or_else(PoisonError::into_inner) > 0 {
            self.released.notify_all();
        }
        result
    }

    fn wait_briefly(&self) -> Option<RwLockReadGuard<'_, T>> {
        let mut guard = None;
        let mut waiting = self.waiting.lock().unwrap_or_else(PoisonError::into_inner);
        *waiting += 1;
        let waited = self.released.wait_timeout_while(waiting, BRIEF_WAIT, |_| {
            guard = self.value.try_read().ok();
            guard.is_none()
        });
        *waited.unwrap_or_else(PoisonError::into_inner).0 -= 1;
        guard
    }
}
