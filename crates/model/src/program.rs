//! Definitions that graphs, queens and foragers share for running programs: the shell tool, output formats and variable
//! names.

use serde::{Deserialize, Serialize};

/// The reserved tool that runs the `run` command of a node. Its arguments are
/// `{"run": COMMAND, "output": FORMAT, "env": ARGS}`, where `output` is omitted for [`OutputFormat::Log`]. For a
/// persistent node they are `{"worker": COMMAND, "args": ARGS}`.
pub const SHELL_TOOL: &str = "antfarm.shell";

/// The message prefix of a failure that would recur on retry. From feature level 2, such a failure is not retried.
///
/// A prefix is used because 0.1.0 queens and journals pass messages on unchanged, but would reject a new failure kind.
pub const PERMANENT_FAILURE: &str = "permanent failure: ";

/// The maximum length of a command-line argument or `NAME=VALUE` environment entry on Linux: `MAX_ARG_STRLEN` minus the
/// NUL.
pub const MAX_ARGUMENT_BYTES: usize = (128 << 10) - 1;

/// How a program's standard output is converted to its result. This type is serialized to the keeper, so add new
/// variants only at the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum OutputFormat {
    /// One JSON value. Empty output is `null`.
    #[default]
    Json,
    /// One string, without the final line ending.
    Text,
    /// A list with one string per line.
    Lines,
    /// The output goes to the log, and the result is `null`.
    Log,
}

impl OutputFormat {
    /// Pairs each format with its name in the `output` field.
    pub(crate) const NAMES: [(&str, Self); 4] =
        [("json", Self::Json), ("text", Self::Text), ("lines", Self::Lines), ("log", Self::Log)];
}

/// Why a tool or a node cannot set an environment variable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum InvalidVariable {
    /// The name is not a valid shell variable name.
    #[error("an environment variable's name consists of A-Z, a-z, 0-9 and '_', and does not start with a digit")]
    Malformed,
    /// The name is reserved for a variable that the forager sets.
    #[error("environment variables that start with ANTFARM_ are reserved")]
    Reserved,
}

/// Checks the name of an environment variable that a tool or a node sets.
pub fn check_variable_name(name: &str) -> Result<(), InvalidVariable> {
    let is_valid = name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    if !is_valid {
        Err(InvalidVariable::Malformed)
    } else if name.starts_with("ANTFARM_") {
        Err(InvalidVariable::Reserved)
    } else {
        Ok(())
    }
}
