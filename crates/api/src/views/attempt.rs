//! Responses about attempts.

use antfarm_model::failure_cause;
use serde::{Deserialize, Serialize};

use super::{OutputsView, Revision};
use crate::{AttemptState, Verdict};

/// One attempt to run an instance.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct Attempt {
    /// The fencing token.
    pub fence: u64,
    /// The epoch of the leader that assigned the attempt.
    pub epoch: u64,
    /// The forager name.
    pub forager: String,
    /// `open`, or how the attempt ended.
    #[cfg_attr(test, schema(value_type = AttemptState))]
    pub state: String,
    /// The kind of failure or rejection, or `masked` for a success whose result was changed by masking a secret.
    pub manner: Option<String>,
    /// Assignment time (RFC 3339).
    pub assigned_at: String,
    /// Time at which the attempt's start was recorded (RFC 3339).
    pub started_at: Option<String>,
    /// Time at which the attempt was closed (RFC 3339).
    pub closed_at: Option<String>,
    /// Details of the outcome.
    pub message: Option<String>,
    /// The cause in `message`, as one line of at most 500 characters. Queens before 0.3.0 omit it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The decision that resolved an unknown outcome.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub decided: Option<DecidedView>,
    /// The instance's outputs, if this attempt's result committed them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outputs: Option<OutputsView>,
    /// The files that a failed attempt has stored for `keep_on_failure`. The routes for files serve them as `NODE@FENCE`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kept: Option<OutputsView>,
    /// What the forager observed about the program. It needs feature level 4, and a forager and keeper from 0.3.0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub details: Option<AttemptDetails>,
    /// The revision that the attempt ran; omitted for the submitted document.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub revision: Option<Revision>,
}

/// What a forager observed about a program, apart from its usage.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[non_exhaustive]
pub struct AttemptDetails {
    /// The status with which the program exited; omitted if it is 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub exit_code: Option<i32>,
    /// The signal that ended the program.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub signal: Option<i32>,
    /// Why a failed attempt has stored no files for `keep_on_failure`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_error: Option<String>,
    /// The size of the inputs that the forager moved from its cache without a copy; omitted if it is 0.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub moved_input_bytes: Option<u64>,
    /// The warning in a worker's reply.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

impl Attempt {
    /// The `cause` field, which is derived from `message` if an older queen omitted it.
    pub fn cause(&self) -> Option<String> {
        self.cause.clone().or_else(|| self.message.as_deref().map(failure_cause))
    }

    /// Whether the attempt succeeded and a secret was masked in its result.
    pub fn is_masked(&self) -> bool {
        self.manner.as_deref() == Some("masked")
    }

    /// The `state` field as an enum.
    pub fn state(&self) -> AttemptState {
        AttemptState::from_name(&self.state)
    }
}

/// A decision about an attempt whose outcome was unknown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DecidedView {
    /// What was decided.
    #[cfg_attr(test, schema(value_type = Verdict))]
    pub verdict: String,
    /// Who decided.
    pub by: String,
    /// The reason given.
    pub why: String,
    /// Decision time (RFC 3339).
    pub at: String,
}

impl DecidedView {
    /// The `verdict` field as an enum.
    pub fn verdict(&self) -> Verdict {
        Verdict::from_name(&self.verdict)
    }
}

/// The attempts of an instance.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = AttemptPage))]
#[non_exhaustive]
pub struct AttemptList {
    /// Retained attempts, oldest first.
    pub attempts: Vec<Attempt>,
    /// Counts of earlier attempts that are no longer retained.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub older: Vec<OlderView>,
}

/// A count of attempts with the same outcome.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct OlderView {
    /// How the attempts ended.
    #[cfg_attr(test, schema(value_type = AttemptState))]
    pub state: String,
    /// The kind of failure or rejection, or `masked`.
    pub manner: Option<String>,
    /// Number of attempts.
    pub count: u32,
}

impl OlderView {
    /// The `state` field as an enum.
    pub fn state(&self) -> AttemptState {
        AttemptState::from_name(&self.state)
    }
}
