//! What a node asks of the forager that starts its program.

use serde::{Deserialize, Serialize};

use crate::SecretNames;

/// The fields of a node with `run` that only its forager acts on. They need feature level 4 and protocol level 4.
///
/// The record travels whole from the document to the forager. Its JSON form is part of assignments and of the graph's
/// digest, so add a field at the end, and omit it while it has its default value.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LaunchOptions {
    /// The forager's secrets that the program gets as environment variables.
    #[serde(skip_serializing_if = "SecretNames::is_empty")]
    pub secrets: SecretNames,
}

impl LaunchOptions {
    /// Whether every field has its default value.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// An upper bound on the stored size of the variable parts, in bytes.
    pub fn bytes(&self) -> usize {
        let Self { secrets } = self;
        secrets.bytes()
    }
}
