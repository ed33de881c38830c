//! Types that describe a running attempt, shared by the event loop, the executor and the keeper.

mod allocation;
mod exit;
mod log;
mod program;
mod stack_trace;
mod worker;

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::{Details, Ending};
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

pub(crate) use allocation::{Allocation, GPU_VARIABLE};
pub(crate) use exit::{excerpt, failure, interpret_exit};
pub(crate) use log::{Log, LogRequest, Slice};
pub(crate) use program::{Ended, Exit, ExitRules, Measurement, SIGKILL, Shortage, Start};
pub(crate) use worker::{WorkerBundle, WorkerCall, WorkerEnd, WorkerLimits};

use crate::process::ProcessMark;

/// An event about an attempt, sent to the event loop.
#[derive(Debug)]
pub(crate) enum AttemptEvent {
    /// The attempt's program has started.
    Process(ProcessMark),
    /// The attempt has ended, and none of its processes remains.
    Ended {
        end: End,
        /// The program's log. Empty for a built-in tool.
        log: Log,
        /// `None` for a built-in tool, and for a program that was not measured.
        details: Option<Arc<Details>>,
    },
    /// The keeper's reply to a log request. `slice` is `None` if the keeper does not have the attempt.
    LiveLog { request: LogRequest, slice: Option<Slice> },
    /// The log store's reply to a log request.
    StoredLog { request: LogRequest, slice: Option<Slice> },
    /// A snapshot of a running attempt's log, which the forager stores in case the keeper dies.
    Checkpoint(Log),
}

/// How an attempt's execution ended.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum End {
    /// The attempt ended without being stopped.
    Finished(Ending),
    /// The attempt waited in the keeper for a slot, and never began.
    NoSlot,
    /// The forager stopped the attempt, after a cancellation, an expired lease or a shutdown request.
    Stopped {
        cause: StopCause,
        /// The outcome, if the program still exited with a status instead of being killed by a signal.
        own: Option<Ending>,
    },
}

/// The channel that carries attempt events to the event loop.
pub(crate) type AttemptEvents = mpsc::Sender<(AttemptRef, AttemptEvent)>;

/// A request to stop an attempt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stop {
    /// How long a program has between SIGTERM and SIGKILL.
    pub(crate) grace: Duration,
    pub(crate) cause: StopCause,
}

/// Why an attempt is stopped. This is sent to the keeper, so variants may only be appended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum StopCause {
    /// The leader cancelled the attempt.
    Cancelled,
    /// The lease has expired, or the forager is shutting down.
    Interrupted,
}

/// The maximum result size, which the leader can change. Clones share the value.
#[derive(Debug, Clone)]
pub(crate) struct ResultLimit(Arc<AtomicUsize>);

impl ResultLimit {
    /// The highest limit that the leader can set. No queen accepts a larger result.
    const MAX_BYTES: usize = 1 << 20;

    pub(crate) fn new(bytes: usize) -> Self {
        Self(Arc::new(AtomicUsize::new(bytes)))
    }

    pub(crate) fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }

    pub(crate) fn set(&self, bytes: usize) {
        self.0.store(bytes.min(Self::MAX_BYTES), Ordering::Relaxed);
    }
}
