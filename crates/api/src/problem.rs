//! RFC 9457 problem documents, the body of every error response.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::string_enum::string_enum;

/// An RFC 9457 problem document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Problem {
    /// Stable identifier, such as `urn:antfarm:problem:conflict`.
    #[cfg_attr(test, schema(value_type = ProblemType))]
    pub r#type: String,
    /// Summary of the problem type.
    #[serde(default)]
    #[cfg_attr(test, schema(required))]
    pub title: String,
    /// The HTTP status.
    pub status: u16,
    /// What went wrong in this request.
    #[serde(default)]
    #[cfg_attr(test, schema(required))]
    pub detail: String,
    /// The validation errors in a submitted document.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<Fault>,
}

/// A validation error in a submitted document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Fault {
    /// Path in the document, such as `nodes.fetch.tool`.
    pub path: String,
    /// Line number from 1, if known.
    pub line: Option<u32>,
    /// Column number from 1, if known.
    pub column: Option<u32>,
    /// What is wrong.
    pub message: String,
}

macro_rules! problem_types {
    (
        { $($variant:ident = $slug:literal, $status:literal, retry: $retry:literal, $title:literal;)+ }
        added { $($added:ident = $a_slug:literal, $a_status:literal, retry: $a_retry:literal, $a_title:literal;)+ }
    ) => {
        string_enum! {
            /// The stable identifier of a problem.
            ProblemType { $($variant = concat!("urn:antfarm:problem:", $slug),)+ }
            added { $($added = concat!("urn:antfarm:problem:", $a_slug),)+ }
        }

        impl ProblemType {
            const fn row(self) -> (u16, bool, &'static str) {
                match self {
                    $(Self::$variant => ($status, $retry, $title),)+
                    $(Self::$added => ($a_status, $a_retry, $a_title),)+
                    Self::Unrecognized => Self::Internal.row(),
                }
            }
        }
    };
}

problem_types! {
    {
        BadRequest = "bad-request", 400, retry: false, "The request is malformed";
        Unauthorized = "unauthorized", 401, retry: false, "The request needs a valid token";
        Forbidden = "forbidden", 403, retry: false, "The request is not allowed";
        NotFound = "not-found", 404, retry: false, "The resource was not found";
        MethodNotAllowed = "method-not-allowed", 405, retry: false, "The method is not allowed";
        Conflict = "conflict", 409, retry: false, "The request conflicts with the current state";
        ChangeUnderWay = "change-under-way", 409, retry: true, "Another membership change is in progress";
        NotCaughtUp = "not-caught-up", 409, retry: true, "The member has not caught up";
        QuorumAtRisk = "quorum-at-risk", 409, retry: false, "The cluster would lose its quorum";
        FeatureLevelTooLow = "feature-level-too-low", 409, retry: false, "The cluster must be upgraded first";
        AttemptsStopping = "attempts-stopping", 409, retry: true, "Cancelled attempts are still stopping";
        ConfirmationRequired = "confirmation-required", 409, retry: false, "The request could repeat an irrevocable effect";
        Gone = "gone", 410, retry: false, "The requested events are no longer retained";
        TooLarge = "too-large", 413, retry: false, "The body is too large";
        Invalid = "invalid", 422, retry: false, "The document has errors";
        UpgradeRequired = "upgrade-required", 426, retry: false, "The connection cannot be upgraded";
        Overloaded = "overloaded", 429, retry: true, "The queen is overloaded";
        Internal = "internal", 500, retry: false, "The queen could not produce a response";
        NoQuorum = "no-quorum", 503, retry: true, "No quorum is reachable";
        NoLeader = "no-leader", 503, retry: true, "This queen is not the leader";
        OutcomeUnknown = "outcome-unknown", 503, retry: true, "The request may or may not take effect";
        NotReady = "not-ready", 503, retry: true, "This queen is not ready";
        OutOfCapacity = "out-of-capacity", 507, retry: false, "The cluster is short of memory or disk space";
    }
    added {
        RequestExpired = "request-expired", 410, retry: false, "The request is too old to be applied";
        RequestApplied = "request-applied", 410, retry: false, "The request took effect, and its subject is gone";
        KeyReused = "key-reused", 422, retry: false, "The Idempotency-Key belongs to a different request";
        UnknownBundle = "unknown-bundle", 409, retry: false, "The bundle was not uploaded, or has expired";
        NoStore = "no-store", 409, retry: false, "The request needs an object store";
        FilesGone = "files-gone", 410, retry: false, "The files are missing from the store, or damaged";
        StoreUnavailable = "store-unavailable", 503, retry: true, "This queen cannot use the cluster's store";
        ApprovalBypassed = "approval-bypassed", 409, retry: false, "Changed work could run under an earlier approval";
    }
}

impl ProblemType {
    /// The HTTP status.
    pub const fn status(self) -> u16 {
        self.row().0
    }

    /// Whether the same request may succeed later. Such responses carry `Retry-After`.
    pub const fn is_retryable(self) -> bool {
        self.row().1
    }

    /// Whether this problem settles the outcome of a request and of all retries with the same `Idempotency-Key`. If
    /// false, a retry or a delayed duplicate may still succeed.
    pub const fn is_conclusive(self) -> bool {
        let depends_on_the_copy = matches!(self, Self::Unauthorized | Self::Forbidden | Self::RequestExpired);
        self.status() < 500 && !self.is_retryable() && !depends_on_the_copy
    }

    /// The `title` of the document.
    pub const fn title(self) -> &'static str {
        self.row().2
    }
}

impl Problem {
    /// A phrase in the `detail` of a `no-quorum` problem. It is present if the queen had already forwarded the write.
    pub const MAY_TAKE_EFFECT: &str = "may or may not take effect";

    /// The `Content-Type` of a problem document.
    pub const MEDIA_TYPE: &str = "application/problem+json";

    /// A problem with the status and title of its type.
    pub fn new(r#type: ProblemType, detail: String) -> Self {
        Self {
            r#type: r#type.into(),
            title: r#type.title().to_owned(),
            status: r#type.status(),
            detail,
            faults: Vec::new(),
        }
    }

    /// The `type` field as an enum.
    pub fn problem_type(&self) -> ProblemType {
        ProblemType::from_name(&self.r#type)
    }

    /// The last segment of `type`, such as `conflict`.
    pub fn kind(&self) -> &str {
        self.r#type.rsplit(':').next().unwrap_or_default()
    }
}

impl From<antfarm_model::Fault> for Fault {
    fn from(antfarm_model::Fault { path, position, message }: antfarm_model::Fault) -> Self {
        let (line, column) = position.unzip();
        Self { path, line, column, message }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.faults.is_empty() {
            return f.write_str(if self.detail.is_empty() { &self.title } else { &self.detail });
        }
        f.write_str(&self.title)?;
        self.faults.iter().try_for_each(|fault| write!(f, "\n  {fault}"))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let (Some(line), Some(column)) = (self.line, self.column) {
            write!(f, "{line}:{column}: ")?;
        }
        if !self.path.is_empty() {
            write!(f, "{}: ", self.path)?;
        }
        f.write_str(&self.message)
    }
}
