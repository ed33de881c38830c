//! How a program is started, and how it exited. These types are part of the keeper protocol, so their encoding must not
//! change.

use std::path::PathBuf;
use std::time::Duration;

use antfarm_model::{OutputFormat, ResourceUsage};
use antfarm_protocol::AttemptRef;
use serde::{Deserialize, Serialize};

use crate::attempt::{Allocation, StopCause, WorkerCall, WorkerEnd};
use crate::config::OnMasked;

/// The number of SIGKILL, as it appears in [`Exit::Signal`].
pub(crate) const SIGKILL: i32 = 9;

/// The forager's request to the keeper to run a program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Start {
    pub(crate) attempt: AttemptRef,
    /// A number that identifies the attempt's processes, and is set in their environment.
    pub(crate) mark: u64,
    /// Whether the program must stop when the lease ends.
    pub(crate) guarded: bool,
    /// The program and its arguments.
    pub(crate) command: Vec<String>,
    /// The variables to add to the base environment.
    pub(crate) environment: Vec<(String, String)>,
    /// The program's standard input.
    pub(crate) input: String,
    /// The limit on standard output. A larger output is reported as too large.
    pub(crate) output_bytes: u64,
}

/// The options that level 2 of the keeper protocol adds to a [`Start`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StartOptions {
    /// The program's working directory. If unset, the keeper provides an empty directory.
    pub(crate) cwd: Option<PathBuf>,
    /// The variables in [`Start::environment`] whose values are masked in everything that the program prints.
    pub(crate) secret_variables: Vec<String>,
    pub(crate) rules: ExitRules,
    /// What to do if masking secrets changes the result. It is not serialized here, because this encoding must not
    /// change; `KeeperRequest::StartWithMasking` carries it.
    #[serde(skip)]
    pub(crate) on_masked: OnMasked,
    /// The attempt's resources, if it has a request. `KeeperRequest::StartLimited` carries them.
    #[serde(skip)]
    pub(crate) allocation: Option<Box<Allocation>>,
    /// Set if the attempt runs in a persistent worker. `KeeperRequest::StartPersistent` carries it.
    #[serde(skip)]
    pub(crate) worker: Option<Box<WorkerCall>>,
    /// How long the attempt may wait in the keeper for a slot, unless it has one. `KeeperRequest::StartQueued` carries it.
    #[serde(skip)]
    pub(crate) slot_wait: Option<Duration>,
    /// Whether the start counts against a rate limit, and so is reported at once. `KeeperRequest::StartLimited` and
    /// `KeeperRequest::StartPersistent` carry it.
    #[serde(skip)]
    pub(crate) has_rate: bool,
}

/// How to interpret a program's exit. The keeper stores these rules, so that they still apply after the forager
/// restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExitRules {
    pub(crate) output: OutputFormat,
    pub(crate) no_retry_exit_codes: Vec<i32>,
    /// Whether the program is a node's `run` command. If so, error messages suggest `output` in the graph's YAML syntax
    /// instead of the tool's TOML syntax.
    pub(crate) is_shell: bool,
}

/// The exit status and output of a program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExitReport {
    pub(crate) exit: Exit,
    /// Why the program was stopped, or `None` if it exited on its own.
    pub(crate) stopped: Option<StopCause>,
    /// The program's standard output. If the output exceeded its limit, only the end is kept; a keeper of version 0.1.0
    /// then keeps nothing.
    pub(crate) output: Vec<u8>,
    /// Whether standard output exceeded its limit.
    pub(crate) too_large: bool,
    /// The end of the program's standard error.
    pub(crate) log: Vec<u8>,
    /// The tool's `on_masked` setting, if masking secrets changed `output`. It is not serialized here, because this
    /// encoding must not change; `KeeperEvent::EndedMasked` carries it.
    #[serde(skip)]
    pub(crate) masked: Option<OnMasked>,
    /// What the program used. `KeeperEvent::Measured` carries it.
    #[serde(skip)]
    pub(crate) measurement: Option<Measurement>,
}

/// What all processes of an attempt used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Measurement {
    pub(crate) cpu_ms: u64,
    pub(crate) run_ms: u64,
    pub(crate) peak_memory_bytes: u64,
    /// The memory limit, if the program was killed for reaching it.
    pub(crate) killed_at_bytes: Option<u64>,
}

impl Measurement {
    pub(crate) fn usage(self) -> ResourceUsage {
        let Self { cpu_ms, run_ms, peak_memory_bytes, killed_at_bytes } = self;
        ResourceUsage { cpu_ms, run_ms, peak_memory_bytes, out_of_memory: killed_at_bytes.is_some() }
    }
}

impl ExitReport {
    /// An exit report without any output.
    pub(crate) fn without_output(exit: Exit, stopped: Option<StopCause>) -> Self {
        Self { exit, stopped, output: Vec::new(), too_large: false, log: Vec::new(), masked: None, measurement: None }
    }

    /// Adds the measurement. A kill at the limit replaces the exit, because a parent may have seen its child die first.
    pub(crate) fn measured(self, measurement: Option<Measurement>) -> Self {
        let is_killed = measurement.is_some_and(|measurement| measurement.killed_at_bytes.is_some());
        Self { exit: if is_killed { Exit::Signal(SIGKILL) } else { self.exit }, measurement, ..self }
    }

    /// The exit report of a program that was not started, with the reason.
    pub(crate) fn not_started(reason: String, stopped: Option<StopCause>) -> Self {
        Self::without_output(Exit::NotStarted(reason), stopped)
    }
}

/// How a program ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Exit {
    /// The program exited with this status.
    Code(i32),
    /// The program was killed by this signal.
    Signal(i32),
    /// The program was not started. The text is the reason, for the user.
    NotStarted(String),
    /// The exit was not observed, for example because the sentry or keeper died.
    Unknown,
    /// The attempt ran in a persistent worker. Needs keeper protocol level 5.
    Worker(WorkerEnd),
    /// The attempt never ran, because it got no slot within [`StartOptions::slot_wait`], its lease or before a stop. Needs
    /// keeper protocol level 5.
    NoSlot,
}

impl Exit {
    /// The exit status, or what a worker's reply has in its place.
    pub(crate) fn status(&self) -> Option<i32> {
        match self {
            Self::Code(code) => Some(*code),
            Self::Worker(end) => end.as_exit().status(),
            Self::Signal(_) | Self::NotStarted(_) | Self::Unknown | Self::NoSlot => None,
        }
    }

    /// The closest exit that exists below keeper protocol level 5.
    pub(crate) fn for_older_forager(self) -> Self {
        match self {
            Self::Worker(end) => end.as_exit(),
            Self::NoSlot => Self::Unknown,
            Self::Code(_) | Self::Signal(_) | Self::NotStarted(_) | Self::Unknown => self,
        }
    }
}
