//! The messages in bincode, which identifies variants and fields by position. Releases speak them, so no field may
//! change, and variants may only be appended.

use std::path::PathBuf;
use std::time::Duration;

use antfarm_model::{FilePattern, Name, OutputFormat};
use antfarm_protocol::{AttemptRef, WorkerReport};
use serde::{Deserialize, Serialize};

use crate::attempt::{Log, Slice, StopCause, WorkerLimits};
use crate::config::OnMasked;
use crate::keeper::Deadlines;
use crate::keeper::protocol::Environment;
use crate::process::ProcessMark;

#[derive(Serialize, Deserialize)]
pub(super) enum Request {
    // Level 1.
    Attach {
        environment: Environment,
    },
    Lease(Deadlines),
    Start(Base),
    Stop {
        attempt: AttemptRef,
        grace_ms: u64,
        cause: StopCause,
    },
    Forget {
        attempts: Vec<AttemptRef>,
    },
    Log {
        request: u64,
        attempt: AttemptRef,
    },
    Ping,
    Shutdown,
    // Level 2.
    StartWithGrace {
        base: Base,
        grace_ms: u64,
    },
    ReadLog {
        request: u64,
        attempt: AttemptRef,
        offset: u64,
    },
    StartWithOptions {
        base: Base,
        grace_ms: u64,
        options: Options,
    },
    // Level 5.
    StartWithMasking {
        base: Base,
        grace_ms: u64,
        options: Options,
        on_masked: OnMasked,
    },
    StartLimited {
        base: Base,
        grace_ms: u64,
        options: Options,
        on_masked: OnMasked,
        allocation: Option<Box<Allocation>>,
        reports_start: bool,
    },
    WorkerLimits(WorkerLimits),
    StartPersistent {
        base: Base,
        grace_ms: u64,
        options: Options,
        on_masked: OnMasked,
        allocation: Option<Box<Allocation>>,
        worker: Box<WorkerCall>,
        reports_start: bool,
    },
    StartQueued {
        base: Base,
        grace_ms: u64,
        options: Options,
        on_masked: OnMasked,
        worker: Option<Box<WorkerCall>>,
        wait: Duration,
    },
    // Level 6.
    MemoryBudget(Option<u64>),
}

/// An attempt's `Grace`, `Rules` and `Allocated` precede its `Holding`. Its `LogStart` and `Measured` directly precede
/// its end.
#[derive(Serialize, Deserialize)]
pub(super) enum Event {
    // Level 1.
    Holding { attempt: AttemptRef, mark: u64, guarded: bool, program: Option<ProcessMark>, has_ended: bool },
    Attached { lease: Deadlines },
    Started { attempt: AttemptRef, program: ProcessMark },
    Ended { attempt: AttemptRef, report: Report },
    Log { request: u64, text: Option<Vec<u8>> },
    Pong,
    // Level 2.
    Level(u16),
    Grace { attempt: AttemptRef, grace_ms: u64 },
    LogSlice { request: u64, slice: Option<Slice> },
    LogCheckpoint { attempt: AttemptRef, log: Log },
    LogStart(Log),
    Rules { attempt: AttemptRef, rules: ExitRules },
    // Level 5.
    EndedMasked { attempt: AttemptRef, report: Report, on_masked: OnMasked },
    Allocated { attempt: AttemptRef, allocation: Allocation },
    Measured(Measurement),
    Workers(WorkerReport),
}

/// The part of a start that level 1 has.
#[derive(Serialize, Deserialize)]
pub(super) struct Base {
    pub(super) attempt: AttemptRef,
    pub(super) mark: u64,
    pub(super) guarded: bool,
    pub(super) command: Vec<String>,
    pub(super) environment: Vec<(String, String)>,
    pub(super) input: String,
    pub(super) output_bytes: u64,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Options {
    pub(super) cwd: Option<PathBuf>,
    pub(super) secret_variables: Vec<String>,
    pub(super) rules: ExitRules,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
pub(super) struct ExitRules {
    pub(super) output: OutputFormat,
    pub(super) no_retry_exit_codes: Vec<i32>,
    pub(super) is_shell: bool,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Allocation {
    pub(super) millicpus: Option<u64>,
    pub(super) memory_bytes: Option<u64>,
    pub(super) gpus: Vec<String>,
    pub(super) named: Vec<(Name, u64)>,
    pub(super) is_enforced: bool,
    pub(super) cgroup: Option<PathBuf>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct WorkerCall {
    pub(super) tool: Option<Name>,
    /// The digest and the archive.
    pub(super) bundle: Option<([u8; 32], PathBuf)>,
    pub(super) variables: Vec<(String, String)>,
    pub(super) dir: Option<PathBuf>,
    pub(super) kills_on_failure: bool,
    pub(super) outputs: Vec<FilePattern>,
}

/// The part of an end that level 1 has.
#[derive(Serialize, Deserialize)]
pub(super) struct Report {
    pub(super) exit: Exit,
    pub(super) stopped: Option<StopCause>,
    pub(super) output: Vec<u8>,
    pub(super) too_large: bool,
    /// The last 64 KiB of the log.
    pub(super) log_end: Vec<u8>,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Exit {
    // Level 1.
    Code(i32),
    Signal(i32),
    NotStarted(String),
    Unknown,
    // Level 5.
    Worker(WorkerEnd),
    NoSlot,
}

#[derive(Serialize, Deserialize)]
pub(super) enum WorkerEnd {
    Result,
    Error { message: String, status: i32, retry: bool },
    Unanswered(String),
}

#[derive(Serialize, Deserialize)]
pub(super) struct Measurement {
    pub(super) cpu_ms: u64,
    pub(super) run_ms: u64,
    pub(super) peak_memory_bytes: u64,
    pub(super) killed_at_bytes: Option<u64>,
}
