//! The queue between the callers that change the log and the writer thread.

use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

use crate::change::Change;
use crate::engine::OnDurable;
use crate::error::StorageError;
use crate::queue_length::QueueLength;
use crate::queued_engine::RECENT_BYTES;
use crate::view::View;

/// The queue size at which callers block. It holds about a second of writes on a slow disk, so callers block only if
/// the disk barely works. Blocking is intended, because consensus must not continue without a disk.
pub(crate) const QUEUE_BYTES: usize = 64 << 20;

/// Describes a write queue that holds `bytes`, for monitoring.
pub(crate) fn queue_length(bytes: usize) -> QueueLength {
    QueueLength { name: "bytes queued for the log writer", length: bytes, limit: QUEUE_BYTES }
}

/// The readers' view of the log, and the changes that are not written yet.
pub(crate) struct Queue {
    state: Mutex<State>,
    /// Signalled when a change is queued or the queue is closed.
    filled: Condvar,
    /// Signalled when a group commit has finished, the files are lost or the engine has failed.
    drained: Condvar,
}

pub(crate) struct State {
    pub(crate) view: View,
    pub(crate) failure: Option<StorageError>,
    /// See [`LogEngine::stall_on_lost_files`](crate::LogEngine::stall_on_lost_files).
    pub(crate) stalls_on_lost_files: bool,
    /// The error of the write that is stalled for that reason.
    pub(crate) lost_files: Option<StorageError>,
    waiting: Vec<Waiting>,
    /// The size of the changes that are queued or being written.
    pub(crate) bytes: usize,
    /// `QUEUE_BYTES`, or a lower limit that also bounds the cached records.
    pub(crate) max_bytes: usize,
    changes: u64,
    /// The sequence number of the last change that was written.
    written: u64,
    closing: bool,
}

impl State {
    /// Whether callers must wait. Once the files are lost the queue never drains, so a caller that waits never returns.
    /// The lower limit then gives way, which lets the owner notice the loss and stop writing.
    fn is_full(&self) -> bool {
        let limit = if self.lost_files.is_some() { QUEUE_BYTES } else { self.max_bytes };
        self.bytes >= limit && self.failure.is_none()
    }

    fn evict(&mut self) {
        self.view.evict(RECENT_BYTES.min(self.max_bytes), self.written);
    }
}

struct Waiting {
    change: Change,
    on_durable: OnDurable,
}

/// Changes that are written together and share one sync (a group commit).
pub(crate) struct Group {
    pub(crate) changes: Vec<Change>,
    /// The sequence number of the group's last change.
    pub(crate) last: u64,
    callbacks: VecDeque<OnDurable>,
    bytes: usize,
}

/// The writer's next task, as taken from the queue.
pub(crate) enum Work {
    Group(Group),
    Nothing,
    /// The queue is closed and empty.
    Closed,
}

impl Queue {
    pub(crate) fn new(view: View) -> Self {
        let state = State {
            view,
            failure: None,
            stalls_on_lost_files: false,
            lost_files: None,
            waiting: Vec::new(),
            bytes: 0,
            max_bytes: QUEUE_BYTES,
            changes: 0,
            written: 0,
            closing: false,
        };
        Self { state: Mutex::new(state), filled: Condvar::new(), drained: Condvar::new() }
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks the state, or returns the failure that stopped the engine.
    pub(crate) fn readable(&self) -> Result<MutexGuard<'_, State>, StorageError> {
        let state = self.state();
        match &state.failure {
            Some(failure) => Err(failure.clone()),
            None => Ok(state),
        }
    }

    /// Makes a change visible and queues it. `make` receives the view and the change's sequence number.
    pub(crate) fn push(
        &self,
        on_durable: OnDurable,
        make: impl FnOnce(&mut View, u64) -> Result<Change, StorageError>,
    ) {
        let full = |state: &mut State| state.is_full();
        let mut state = self.drained.wait_while(self.state(), full).unwrap_or_else(PoisonError::into_inner);
        let number = state.changes + 1;
        let change = match &state.failure {
            Some(failure) => Err(failure.clone()),
            None => make(&mut state.view, number),
        };
        match change {
            Ok(change) => {
                state.changes = number;
                state.bytes += change.memory_bytes();
                state.evict();
                state.waiting.push(Waiting { change, on_durable });
                drop(state);
                self.filled.notify_one();
            }
            Err(error) => {
                drop(state);
                on_durable(Err(error));
            }
        }
    }

    /// Takes all queued changes as one group. Blocks while the queue is empty, unless `has_other_work` is set.
    pub(crate) fn take(&self, has_other_work: bool) -> Work {
        let idle = |state: &mut State| state.waiting.is_empty() && !state.closing && !has_other_work;
        let mut state = self.filled.wait_while(self.state(), idle).unwrap_or_else(PoisonError::into_inner);
        let waiting = std::mem::take(&mut state.waiting);
        if waiting.is_empty() {
            return if state.closing { Work::Closed } else { Work::Nothing };
        }
        let bytes = waiting.iter().map(|waiting| waiting.change.memory_bytes()).sum();
        let last = state.changes;
        drop(state);
        let (changes, callbacks) = waiting.into_iter().map(|waiting| (waiting.change, waiting.on_durable)).unzip();
        Work::Group(Group { changes, last, callbacks, bytes })
    }

    /// Completes a group commit: evicts the oldest cached payloads and runs the callbacks.
    pub(crate) fn written(&self, group: Group) {
        let Group { changes, last, callbacks, bytes } = group;
        drop(changes);
        let mut state = self.state();
        state.bytes -= bytes;
        state.written = last;
        state.evict();
        drop(state);
        self.drained.notify_all();
        for on_durable in callbacks {
            on_durable(Ok(()));
        }
    }

    /// Stops the engine, failing `group`, all queued changes and all later ones.
    /// If the write must stall instead, this happens only when the queue is closed.
    pub(crate) fn fail(&self, group: Option<Group>, error: &StorageError) {
        let mut state = self.state();
        if error.is_not_found() && state.stalls_on_lost_files {
            state.lost_files = Some(error.clone());
            self.drained.notify_all();
            state = self.filled.wait_while(state, |state| !state.closing).unwrap_or_else(PoisonError::into_inner);
        }
        state.failure = Some(error.clone().into_failed());
        let waiting = std::mem::take(&mut state.waiting);
        drop(state);
        self.drained.notify_all();
        let behind = waiting.into_iter().map(|waiting| waiting.on_durable);
        let written = group.into_iter().flat_map(|group| group.callbacks);
        for on_durable in written.chain(behind) {
            on_durable(Err(error.clone()));
        }
    }

    /// Closes the queue. The writer exits after writing the remaining changes.
    pub(crate) fn close(&self) {
        self.state().closing = true;
        self.filled.notify_one();
    }
}
