//! The `manner` of an attempt in API responses.

use antfarm_scheduler::{Ending, FailureKind};

/// The detail of how an attempt ended, if there is any, such as the kind of failure.
pub(super) const fn manner(ending: Ending) -> Option<&'static str> {
    match ending {
        Ending::Failed(kind) => Some(failure(kind)),
        Ending::Rejected(reason) => Some(reason.as_str()),
        Ending::SucceededMasked => Some("masked"),
        Ending::Succeeded
        | Ending::Cancelled
        | Ending::TimedOut
        | Ending::Interrupted
        | Ending::Lost
        | Ending::Returned => None,
    }
}

const fn failure(kind: FailureKind) -> &'static str {
    match kind {
        FailureKind::Exit => "exit",
        FailureKind::Temporary => "temporary",
        FailureKind::Fenced => "fenced",
        FailureKind::Signal => "signal",
        FailureKind::NotStarted => "not_started",
        FailureKind::BadResult => "bad_result",
        FailureKind::ResultTooLarge => "result_too_large",
    }
}
