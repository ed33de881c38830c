//! How a program is started, and how it ended. Both records travel whole between forager, keeper and sentry.
//!
//! A field is not sent while it has its default value. The default of a new field must therefore mean what a release
//! without that field does.

use std::path::PathBuf;
use std::time::Duration;

use antfarm_model::{Fence, GraphNo, NodeNo, OutputFormat, ResourceUsage, Span};
use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::Details;
use serde::{Deserialize, Serialize};

use crate::attempt::{Allocation, Log, StopCause, WorkerCall, WorkerEnd};
use crate::config::OnMasked;

/// The number of SIGKILL, as it appears in [`Exit::Signal`].
pub(crate) const SIGKILL: i32 = 9;

/// The forager's request to run a program. A keeper obeys every field, or refuses the attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_field_names, reason = "`reports_start` is about the event, not this record")]
pub(crate) struct Start {
    pub(crate) attempt: AttemptRef,
    /// A number that identifies the attempt's processes, and is set in their environment.
    pub(crate) mark: u64,
    /// Whether the program must stop when the lease ends.
    pub(crate) guarded: bool,
    /// The disconnect grace: how long a guarded program may outlive the lease.
    pub(crate) grace: Span,
    /// The program and its arguments.
    pub(crate) command: Vec<String>,
    /// The variables to add to the base environment.
    pub(crate) environment: Vec<(String, String)>,
    /// The variables in `environment` whose values are masked in everything that the program prints.
    pub(crate) secret_variables: Vec<String>,
    /// What to do if masking secrets changes the result.
    pub(crate) on_masked: OnMasked,
    /// The program's working directory. If unset, the keeper provides an empty directory.
    pub(crate) cwd: Option<PathBuf>,
    /// The program's standard input.
    pub(crate) input: String,
    /// The limit on standard output. A larger output is reported as too large.
    pub(crate) output_bytes: u64,
    pub(crate) rules: ExitRules,
    /// The attempt's resources, if it has a request.
    pub(crate) allocation: Option<Box<Allocation>>,
    /// Set if the attempt runs in a persistent worker.
    pub(crate) worker: Option<Box<WorkerCall>>,
    /// How long the attempt may wait in the keeper for a slot. `None` if it has one.
    pub(crate) slot_wait: Option<Duration>,
    /// Whether to report the start at once. Otherwise it is reported only if the attempt runs for some time.
    pub(crate) reports_start: bool,
}

impl Start {
    /// The bytes of memory at which the program is killed.
    pub(crate) fn memory_limit(&self) -> Option<u64> {
        self.allocation.as_ref().filter(|allocation| allocation.is_enforced)?.memory_bytes
    }
}

impl Default for Start {
    fn default() -> Self {
        Self {
            attempt: AttemptRef { graph: GraphNo(0), node: NodeNo(0), index: 0, fence: Fence(0) },
            mark: 0,
            guarded: false,
            grace: Span(0),
            command: Vec::new(),
            environment: Vec::new(),
            secret_variables: Vec::new(),
            on_masked: OnMasked::Warn,
            cwd: None,
            input: String::new(),
            output_bytes: 0,
            rules: ExitRules::default(),
            allocation: None,
            worker: None,
            slot_wait: None,
            reports_start: false,
        }
    }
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

/// How an attempt ended under the keeper. A forager ignores the fields that it does not know, so anything new that
/// changes the outcome must be a variant of [`Exit`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Ended {
    pub(crate) exit: Exit,
    /// Why the program was stopped, or `None` if it exited on its own.
    pub(crate) stopped: Option<StopCause>,
    /// The program's standard output. If the output exceeded its limit, only the end is kept; a keeper of version 0.1.0
    /// then keeps nothing.
    pub(crate) output: Vec<u8>,
    /// Whether standard output exceeded its limit.
    pub(crate) too_large: bool,
    /// The tool's `on_masked` setting, if masking secrets changed `output`.
    pub(crate) masked: Option<OnMasked>,
    /// The program's standard error. The keeper adds it when it sends the record.
    pub(crate) log: Log,
    /// What the program used.
    pub(crate) measurement: Option<Measurement>,
    /// What else the sentry observed. The keeper passes it on unchanged.
    #[serde(with = "as_json")]
    pub(crate) details: Option<Box<Details>>,
}

impl Ended {
    /// An end without any output.
    pub(crate) fn without_output(exit: Exit, stopped: Option<StopCause>) -> Self {
        Self { exit, stopped, ..Self::default() }
    }

    /// The end of a program that was not started, with the reason.
    pub(crate) fn not_started(reason: String, stopped: Option<StopCause>) -> Self {
        Self::without_output(Exit::NotStarted(reason), stopped)
    }

    /// The details for the leader, with the usage.
    pub(crate) fn reported_details(&self) -> Option<Details> {
        let details = Details {
            usage: self.measurement.map(Measurement::usage),
            ..self.details.as_deref().cloned().unwrap_or_default()
        };
        Some(details).filter(|details| *details != Details::default())
    }

    /// Adds the measurement. A kill at the limit replaces the exit, because a parent may have seen its child die first.
    pub(crate) fn measured(self, measurement: Option<Measurement>) -> Self {
        let is_killed = measurement.is_some_and(|measurement| measurement.killed_at_bytes.is_some());
        Self { exit: if is_killed { Exit::Signal(SIGKILL) } else { self.exit }, measurement, ..self }
    }
}

/// A sentry sends bincode, which has no optional or unknown fields.
mod as_json {
    use serde::de::{DeserializeOwned, Error as _};
    use serde::ser::Error as _;
    use serde::{Deserialize, Deserializer, Serialize, Serializer};

    pub(super) fn serialize<S: Serializer>(value: &impl Serialize, serializer: S) -> Result<S::Ok, S::Error> {
        serde_json::to_string(value).map_err(S::Error::custom)?.serialize(serializer)
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>, T: DeserializeOwned>(deserializer: D) -> Result<T, D::Error> {
        serde_json::from_str(&String::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

/// What all processes of an attempt used.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Measurement {
    pub(crate) cpu_ms: u64,
    pub(crate) run_ms: u64,
    pub(crate) peak_memory_bytes: u64,
    /// The memory limit, if the program was killed for reaching it.
    pub(crate) killed_at_bytes: Option<u64>,
}

impl Measurement {
    fn usage(self) -> ResourceUsage {
        let Self { cpu_ms, run_ms, peak_memory_bytes, killed_at_bytes } = self;
        ResourceUsage { cpu_ms, run_ms, peak_memory_bytes, out_of_memory: killed_at_bytes.is_some() }
    }
}

/// How a program ended. Variants may only be appended, and a forager reads one that it does not know as `Unknown`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Exit {
    /// The program exited with this status.
    Code(i32),
    /// The program was killed by this signal.
    Signal(i32),
    /// The program was not started. The text is the reason, for the user.
    NotStarted(String),
    /// The exit was not observed, for example because the sentry or keeper died.
    #[default]
    Unknown,
    /// The attempt ran in a persistent worker.
    Worker(WorkerEnd),
    /// The attempt never ran, because it got no slot within [`Start::slot_wait`], its lease or before a stop.
    NoSlot,
    /// The keeper killed the program, because a resource that all programs share ran out.
    Shortage(Shortage),
}

impl Exit {
    /// The exit status, or what a worker's reply has in its place.
    pub(crate) fn status(&self) -> Option<i32> {
        match self {
            Self::Code(status) | Self::Worker(WorkerEnd::Error { status, .. }) => Some(*status),
            Self::Worker(WorkerEnd::Result) => Some(0),
            Self::Worker(WorkerEnd::Unanswered(_))
            | Self::Signal(_)
            | Self::NotStarted(_)
            | Self::Unknown
            | Self::NoSlot
            | Self::Shortage(_) => None,
        }
    }
}

/// The resource that ran out, and how much of it the killed program used. It displays as the attempt's failure message.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Shortage {
    /// All programs together exceed `budget` bytes.
    #[error(
        "out of memory: killed while using {}MiB, because the forager's programs together exceeded {}MiB",
        used.div_ceil(1 << 20),
        budget.div_ceil(1 << 20)
    )]
    Memory { used: u64, budget: u64 },
    /// The disk of the data directory is full.
    #[error(
        "out of disk space: killed because the forager's disk is full (written: {}MiB, files: {files})",
        bytes.div_ceil(1 << 20)
    )]
    Disk { bytes: u64, files: u64 },
}
