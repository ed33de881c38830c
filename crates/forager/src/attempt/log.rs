//! The log of a running program, shared between the task that reads its pipe and the keeper.

use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::logs::Buffer;

/// The captured output of a program.
#[derive(Debug, Default)]
pub(crate) struct Log(Mutex<Buffer>);

impl Log {
    /// Appends output. The middle of a long log is dropped.
    pub(crate) fn push(&self, bytes: &[u8]) {
        self.buffer().push(bytes);
    }

    /// The last 64 KiB.
    pub(crate) fn bytes(&self) -> Vec<u8> {
        self.buffer().slice(None).bytes
    }

    /// Locks the buffer with all retained output.
    pub(crate) fn buffer(&self) -> MutexGuard<'_, Buffer> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
