//! How an attempt ended, as its forager journals and reports it.

use std::sync::Arc;

use antfarm_model::{Outputs, ResourceUsage};
use serde::{Deserialize, Serialize};

use super::{UnknownFields, is_default};
use crate::attempt::AttemptRef;
use crate::forager_message::RejectReason;
use crate::json_text::JsonText;
use crate::outcome::FailureKind;

/// The final report of an attempt. The forager resends it to every new leader until one confirms it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AttemptEnd {
    pub attempt: AttemptRef,
    pub ending: Ending,
    /// Only an attempt whose program ran has them.
    #[serde(default, skip_serializing_if = "is_default")]
    pub details: Option<Arc<Details>>,
}

impl AttemptEnd {
    /// An end without details.
    pub fn new(attempt: AttemptRef, ending: Ending) -> Self {
        Self { attempt, ending, details: None }
    }

    pub fn usage(&self) -> Option<ResourceUsage> {
        self.details.as_ref()?.usage
    }

    /// The approximate memory use, in bytes.
    pub fn size(&self) -> usize {
        let text = match &self.ending {
            Ending::Succeeded { result, .. } => result.as_str().len(),
            Ending::Failed(failure) => failure.message.len(),
            Ending::Interrupted | Ending::Cancelled { .. } | Ending::Rejected(_) | Ending::Returned => 0,
        };
        size_of::<Self>() + text
    }
}

/// What decides the instance's next state. A leader must understand all of it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Ending {
    Succeeded {
        result: JsonText,
        /// Whether masking a secret changed the result.
        #[serde(default, skip_serializing_if = "is_default")]
        masked: bool,
        /// The stored files. Their key is the attempt's own.
        #[serde(default, skip_serializing_if = "is_default")]
        outputs: Option<Box<Outputs>>,
    },
    /// The attempt failed without being stopped.
    Failed(Failure),
    /// A forager's exit, an expired lease or a machine failure stopped the attempt. Its progress is unknown.
    Interrupted,
    /// The leader cancelled the attempt, and none of its processes remains.
    Cancelled { started: bool },
    /// The forager has not started the attempt and never will.
    Rejected(RejectReason),
    /// Like a rejection, but the forager is not to blame.
    Returned,
}

impl Ending {
    /// A success without masking or outputs.
    pub fn success(result: JsonText) -> Self {
        Self::Succeeded { result, masked: false, outputs: None }
    }

    pub fn is_success(&self) -> bool {
        matches!(self, Self::Succeeded { .. })
    }

    pub fn is_masked(&self) -> bool {
        matches!(self, Self::Succeeded { masked: true, .. })
    }

    /// Whether the forager took the attempt, and the leader did not cancel it.
    pub fn is_result(&self) -> bool {
        matches!(self, Self::Succeeded { .. } | Self::Failed(_) | Self::Interrupted)
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Failure {
    pub kind: FailureKind,
    /// A description for people, such as the exit status and the end of standard error.
    pub message: Arc<str>,
    /// Whether a retry would fail in the same way.
    #[serde(default, skip_serializing_if = "is_default")]
    pub permanent: bool,
}

/// What was observed about a program. A peer may ignore a field that it does not know.
///
/// The record travels whole from the sentry to the replicated state, which keeps all but `usage` as JSON.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Details {
    #[serde(skip_serializing_if = "is_default")]
    pub usage: Option<ResourceUsage>,
    /// The status with which the program exited, unless that is 0.
    #[serde(skip_serializing_if = "is_default")]
    pub exit_code: Option<i32>,
    /// The signal that ended the program.
    #[serde(skip_serializing_if = "is_default")]
    pub signal: Option<i32>,
    /// The files that a failed attempt has stored for `keep_on_failure`.
    #[serde(skip_serializing_if = "is_default")]
    pub kept_files: Option<Box<Outputs>>,
    /// Why it has stored none.
    #[serde(skip_serializing_if = "is_default")]
    pub keep_error: Option<String>,
    /// The size of the inputs that the forager moved from its cache without a copy.
    #[serde(skip_serializing_if = "is_default")]
    pub moved_input_bytes: Option<u64>,
    /// What a worker has added to its reply for the graph's owner, as one line.
    #[serde(skip_serializing_if = "is_default")]
    pub warning: Option<String>,
    /// What a newer forager has journaled or sent.
    #[serde(flatten)]
    pub unknown: UnknownFields,
}

impl Details {
    /// All fields but `usage`, which releases send and store in their own ways. `None` if none of them is set.
    pub fn json_without_usage(&self) -> Option<String> {
        let rest = Self { usage: None, ..self.clone() };
        (!is_default(&rest)).then(|| serde_json::to_string(&rest).expect("details serialize"))
    }
}
