//! The names of attempt outcomes in API responses and metric labels.

use antfarm_scheduler::{Ending, FailureKind, RejectReason};

/// How an attempt ended, in one word.
pub(crate) const fn ending(ending: Ending) -> &'static str {
    match ending {
        Ending::Succeeded | Ending::SucceededMasked => "succeeded",
        Ending::Failed(_) => "failed",
        Ending::Cancelled => "cancelled",
        Ending::TimedOut => "timed_out",
        Ending::Interrupted => "interrupted",
        Ending::Lost => "lost",
        Ending::Rejected(_) => "rejected",
        Ending::Returned => "returned",
    }
}

/// The detail of how an attempt ended, if there is any, such as the kind of failure.
pub(crate) const fn manner(ending: Ending) -> Option<&'static str> {
    match ending {
        Ending::Failed(kind) => Some(failure(kind)),
        Ending::Rejected(reason) => Some(reject(reason)),
        Ending::SucceededMasked => Some("masked"),
        Ending::Succeeded
        | Ending::Cancelled
        | Ending::TimedOut
        | Ending::Interrupted
        | Ending::Lost
        | Ending::Returned => None,
    }
}

/// Why a forager rejected an attempt.
pub(crate) const fn reject(reason: RejectReason) -> &'static str {
    reason.as_str()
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
