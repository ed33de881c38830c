//! How an attempt is passed to a persistent worker, and how it ended there.

use std::path::PathBuf;

use antfarm_model::{FilePattern, GraphNo, Name};
use serde::{Deserialize, Serialize};

/// What a persistent attempt adds to its `Start`, whose command and environment are those of the worker.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WorkerCall {
    /// The declared tool, or `None` for a node with `run`.
    pub(crate) tool: Option<Name>,
    pub(crate) bundle: Option<WorkerBundle>,
    /// The attempt's own variables.
    pub(crate) variables: Vec<(String, String)>,
    /// The attempt's private directory. If unset, the keeper provides an empty one.
    pub(crate) dir: Option<PathBuf>,
    /// Whether the worker must be dead before any outcome but success is reported.
    pub(crate) kills_on_failure: bool,
    /// The files that a success must leave in `dir`.
    pub(crate) outputs: Vec<FilePattern>,
    /// Set if the worker may attach files: the private directory that must have them when the end is reported.
    pub(crate) attach_in: Option<PathBuf>,
    /// The only graph whose attempts the worker may serve, if the node has `fresh_workers`.
    pub(crate) only_for: Option<GraphNo>,
}

/// The bundle that a new worker receives.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WorkerBundle {
    pub(crate) digest: [u8; 32],
    /// The file with the bundle's archive, which exists until the attempt has ended.
    pub(crate) archive: PathBuf,
}

/// The bounds on a keeper's workers. Released keepers decode this type, so its fields must not change.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WorkerLimits {
    /// The maximum number of workers.
    pub(crate) slots: u32,
    pub(crate) idle_ms: u64,
    pub(crate) max_attempts: u64,
    /// The forager's capacity, which idle workers and running attempts share.
    pub(crate) memory_bytes: Option<u64>,
    pub(crate) named: Vec<(Name, u64)>,
}

/// How an attempt ended in its worker. This is sent to the forager, so variants may only be appended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum WorkerEnd {
    /// The worker replied with a result, which is the report's output.
    Result,
    /// The worker replied with an error.
    Error { message: String, status: i32, retry: bool },
    /// The worker read the request, but sent no valid reply. The text is the cause, for the user.
    Unanswered(String),
}
