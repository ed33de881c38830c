//! How a program is started, and how it exited. These types are part of the keeper protocol, so they are frozen.

use std::path::PathBuf;

use antfarm_model::OutputFormat;
use antfarm_protocol::AttemptRef;
use serde::{Deserialize, Serialize};

use crate::attempt::StopCause;
use crate::config::OnMasked;

/// The number of SIGKILL, as it appears in [`Exit::Signal`].
pub(crate) const SIGKILL: i32 = 9;

/// A program to be run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Start {
    pub(crate) attempt: AttemptRef,
    /// The mark in the environment of the attempt's processes.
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

/// What level 2 adds to a [`Start`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StartOptions {
    /// The working directory, instead of an empty one.
    pub(crate) cwd: Option<PathBuf>,
    /// The variables in [`Start::environment`] whose values are masked in everything that the program prints.
    pub(crate) secret_variables: Vec<String>,
    pub(crate) rules: ExitRules,
    /// Not part of the frozen encoding: `KeeperRequest::StartWithMasking` carries it.
    #[serde(skip)]
    pub(crate) on_masked: OnMasked,
}

/// How to interpret an exit. The keeper holds it, so that it also applies after the forager restarts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExitRules {
    pub(crate) output: OutputFormat,
    pub(crate) no_retry_exit_codes: Vec<i32>,
    /// Whether `output` is a field of the node instead of a key of the tool.
    pub(crate) is_shell: bool,
}

/// The exit status and output of a program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ExitReport {
    pub(crate) exit: Exit,
    /// The cause, if the program was stopped.
    pub(crate) stopped: Option<StopCause>,
    /// Its standard output. If that was too large, its end, or nothing from a 0.1.0 keeper.
    pub(crate) output: Vec<u8>,
    /// Whether standard output exceeded its limit.
    pub(crate) too_large: bool,
    /// The end of its standard error.
    pub(crate) log: Vec<u8>,
    /// If masking changed `output`, what the tool asked for in that case. Not part of the frozen encoding:
    /// `KeeperEvent::EndedMasked` carries it.
    #[serde(skip)]
    pub(crate) masked: Option<OnMasked>,
}

impl ExitReport {
    /// An end without any output.
    pub(crate) fn without_output(exit: Exit, stopped: Option<StopCause>) -> Self {
        Self { exit, stopped, output: Vec::new(), too_large: false, log: Vec::new(), masked: None }
    }

    /// The end of a program that was not started, with the reason.
    pub(crate) fn not_started(reason: String, stopped: Option<StopCause>) -> Self {
        Self::without_output(Exit::NotStarted(reason), stopped)
    }
}

/// How a program ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Exit {
    /// It exited with this status.
    Code(i32),
    /// It was killed by this signal.
    Signal(i32),
    /// It was not started. The text is the reason, for the user.
    NotStarted(String),
    /// The exit was not observed, for example because the sentry or keeper died.
    Unknown,
}
