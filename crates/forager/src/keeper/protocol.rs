//! The messages between forager, keeper and sentry.
//!
//! A forager and its keeper may be different releases, so `codec` encodes their messages. A sentry always runs its
//! keeper's binary, so its messages may change freely.

use std::collections::BTreeMap;
use std::ffi::CString;
use std::path::PathBuf;

use antfarm_model::Span;
use antfarm_protocol::{AttemptRef, WorkerReport};
use serde::{Deserialize, Serialize};

use crate::attempt::{Allocation, Ended, ExitRules, Log, Slice, Start, StopCause, WorkerLimits};
use crate::cgroup::AttemptGroup;
use crate::keeper::Deadlines;
use crate::keeper_level::KeeperLevel;
use crate::process::ProcessMark;

/// Environment variables, which need not be UTF-8. A `CString` is decoded in one piece, not byte by byte.
pub(crate) type Environment = Vec<(CString, CString)>;

/// A request from a forager to its keeper.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum KeeperRequest {
    /// The first message of a connection. The sender replaces any forager that was connected before.
    Attach {
        /// The base environment of programs, to which each attempt adds its own variables.
        environment: Environment,
        /// The highest level that the forager speaks.
        level: KeeperLevel,
    },
    /// Sets the bounds on workers. It precedes any `Start`.
    WorkerLimits(WorkerLimits),
    /// Sets the bytes of memory that all programs may use together.
    MemoryBudget(Option<u64>),
    /// Sets the deadlines for guarded attempts.
    Lease(Deadlines),
    /// Starts an attempt, unless the keeper already has it.
    Start(Box<Start>),
    /// Stops a program. An earlier deadline from a previous request still applies.
    Stop {
        attempt: AttemptRef,
        /// The time between SIGTERM and SIGKILL.
        grace_ms: u64,
        /// Why the program is stopped. Only the cause of the first stop request is kept.
        cause: StopCause,
    },
    /// Lets the keeper discard these attempts, whose outcomes are in the journal. A running attempt is not discarded.
    Forget { attempts: Vec<AttemptRef> },
    /// Requests the end of a program's log. The reply repeats the id `request`.
    Log { request: u64, attempt: AttemptRef },
    /// Requests part of a program's log, starting at `offset`.
    ReadLog { request: u64, attempt: AttemptRef, offset: u64 },
    /// Requests a `Pong`.
    Ping,
    /// Makes the keeper exit once no program is running, even if it still stores unacknowledged results.
    Shutdown,
}

/// A message from a keeper to the connected forager.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum KeeperEvent {
    /// The answer to [`KeeperRequest::Attach`], which precedes all other events.
    Attached(Inventory),
    /// A program has started, and leads a process group. With [`Start::reports_start`], a worker's request is also
    /// being written.
    Started { attempt: AttemptRef, program: ProcessMark },
    /// An attempt has ended, and none of its processes remains. The keeper retains `ended` until it receives `Forget`.
    Ended { attempt: AttemptRef, ended: Ended },
    /// The answer to [`KeeperRequest::Log`]. `text` is `None` if the attempt is unknown.
    Log { request: u64, text: Option<Vec<u8>> },
    /// The answer to [`KeeperRequest::ReadLog`]. `slice` is `None` if the attempt is unknown.
    LogSlice { request: u64, slice: Option<Slice> },
    /// A periodic snapshot of a running attempt's log.
    LogCheckpoint { attempt: AttemptRef, log: Log },
    /// The workers have changed.
    Workers(WorkerReport),
    /// The answer to `Ping`.
    Pong,
}

/// The state that a keeper reports when a forager connects (attaches) to it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Inventory {
    /// The level that both speak.
    pub(crate) level: KeeperLevel,
    /// The attempts that are running or not acknowledged.
    pub(crate) attempts: Vec<InventoryEntry>,
    /// The last lease deadlines that the keeper received.
    pub(crate) lease: Deadlines,
}

/// The part of a [`Start`] that a forager needs until the attempt's end. The keeper stores it for the next forager.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct InventoryEntry {
    pub(crate) attempt: AttemptRef,
    pub(crate) mark: u64,
    pub(crate) guarded: bool,
    pub(crate) grace: Span,
    pub(crate) rules: ExitRules,
    /// The resources that the attempt holds. `None` once it has ended.
    pub(crate) allocation: Option<Box<Allocation>>,
    /// The program's process, once its start was reported.
    pub(crate) program: Option<ProcessMark>,
    /// Whether the attempt has ended. If so, its `Ended` event follows `Attached`.
    pub(crate) has_ended: bool,
}

/// A request from a keeper to a sentry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SentryRequest {
    /// Starts a program.
    Start(Launch),
    /// Updates the running program's SIGTERM and SIGKILL deadlines.
    Deadlines(Deadlines),
    /// Sets the base environment of all later programs.
    Environment(Environment),
}

/// A [`Start`], with what the keeper has provided for it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Launch {
    pub(crate) start: Box<Start>,
    /// The absolute path of the working directory.
    pub(crate) dir: PathBuf,
    pub(crate) group: Option<AttemptGroup>,
    /// When to send the program SIGTERM and SIGKILL, unless a later message changes that.
    pub(crate) deadlines: Deadlines,
}

/// A message from a sentry to its keeper.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SentryEvent {
    /// The program has started.
    Started(ProcessMark),
    /// None of the attempt's processes remains. The keeper adds what only it knows: the output, the cause of a stop
    /// and its own samples.
    Ended(Ended),
}

impl Inventory {
    pub(super) const EMPTY: Self = Self { level: KeeperLevel::Plain, attempts: Vec::new(), lease: Deadlines::PAST };

    /// The disconnect graces of the attempts that have one.
    pub(crate) fn graces(&self) -> BTreeMap<AttemptRef, Span> {
        self.attempts.iter().filter(|entry| entry.grace > Span(0)).map(|entry| (entry.attempt, entry.grace)).collect()
    }

    /// The resources that running attempts hold.
    pub(crate) fn allocations(&self) -> BTreeMap<AttemptRef, Allocation> {
        self.attempts.iter().filter_map(|entry| Some((entry.attempt, *entry.allocation.clone()?))).collect()
    }
}

impl InventoryEntry {
    pub(super) fn of(start: &Start) -> Self {
        let Start { attempt, mark, guarded, grace, .. } = *start;
        let (rules, allocation) = (start.rules.clone(), start.allocation.clone());
        Self { attempt, mark, guarded, grace, rules, allocation, program: None, has_ended: false }
    }
}
