//! The failure mode and free space of a recording mount. A fault changes them while a process uses the mount.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use fuser::Errno;

use crate::crash_states::files::Files;

/// The capacity that a mount reports to `statfs`.
pub(super) const TOTAL_BYTES: u64 = 128 << 20;

/// How a mount treats writes and syncs.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Condition {
    /// Writes and syncs succeed.
    #[default]
    Healthy,
    /// Writes and syncs fail with `EIO`.
    Failing,
    /// Writes and syncs fail with `ENOSPC`, as on a full copy-on-write file system.
    Exhausted,
    /// The files may occupy this many bytes. Growth beyond that fails with `ENOSPC`; removing a file makes room.
    Limited(u64),
}

/// A mount's `Condition`, and the number of operations that failed under that condition. Clones share both.
#[derive(Debug, Clone, Default)]
pub(crate) struct Health(Arc<Mutex<(Condition, u64)>>);

impl Health {
    /// Changes the condition and resets the count of failures.
    pub(crate) fn set(&self, condition: Condition) {
        *self.lock() = (condition, 0);
    }

    /// The number of operations that failed under the current condition.
    pub(crate) fn failures(&self) -> u64 {
        self.lock().1
    }

    pub(super) fn free_bytes(&self, files: &Files) -> u64 {
        match self.lock().0 {
            Condition::Healthy | Condition::Failing => TOTAL_BYTES.saturating_sub(files.used_bytes()),
            Condition::Exhausted => 0,
            Condition::Limited(limit) => limit.saturating_sub(files.used_bytes()),
        }
    }

    /// Allows or fails a write or sync that makes the files `growth` bytes longer.
    pub(super) fn admit(&self, files: &Files, growth: u64) -> Result<(), Errno> {
        let (condition, failures) = &mut *self.lock();
        let error = match *condition {
            Condition::Failing => Errno::EIO,
            Condition::Exhausted => Errno::ENOSPC,
            Condition::Limited(limit) if growth > limit.saturating_sub(files.used_bytes()) => Errno::ENOSPC,
            Condition::Healthy | Condition::Limited(_) => return Ok(()),
        };
        *failures += 1;
        Err(error)
    }

    fn lock(&self) -> MutexGuard<'_, (Condition, u64)> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
