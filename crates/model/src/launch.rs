//! What a node asks of the forager that starts its program.

use serde::{Deserialize, Serialize};

use crate::{FilePattern, SecretNames};

/// The fields of a node with `run` that only its forager acts on. They need feature level 4.
///
/// The record travels whole from the document to the forager. Its JSON form is part of assignments and of the graph's
/// digest, so add a field at the end, and omit it while it has its default value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LaunchOptions {
    /// The forager's secrets that the program gets as environment variables.
    #[serde(skip_serializing_if = "SecretNames::is_empty")]
    pub secrets: SecretNames,
    /// The files that a failed attempt stores for download, as far as they exist.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub keep_on_failure: Vec<FilePattern>,
    /// Whether the inputs have no write permission, and the forager passes the same files to later attempts.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub read_only_inputs: bool,
    /// Whether a worker may attach files to its result, and receives those that its arguments name.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub attachments: bool,
    /// Whether the node's workers serve no other graph.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub fresh_workers: bool,
}

impl LaunchOptions {
    /// Whether every field has its default value.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// Whether a released forager must not run the node. It can do without `attachments` and `fresh_workers`, so
    /// programs that set them by default still run there as they did.
    pub fn needs_protocol_level_4(&self) -> bool {
        let Self { secrets, keep_on_failure, read_only_inputs, attachments: _, fresh_workers: _ } = self;
        !secrets.is_empty() || !keep_on_failure.is_empty() || *read_only_inputs
    }

    /// Whether a failed attempt stores files.
    pub fn keeps_files(&self) -> bool {
        !self.keep_on_failure.is_empty()
    }

    /// An upper bound on the stored size of the variable parts, in bytes.
    pub fn bytes(&self) -> usize {
        let Self { secrets, keep_on_failure, read_only_inputs: _, attachments: _, fresh_workers: _ } = self;
        secrets.bytes() + keep_on_failure.iter().map(|it| size_of::<u64>() + it.as_str().len()).sum::<usize>()
    }
}
