//! Exit statuses, and the errors that select them.

use std::process::ExitCode;

use antfarm_client::ClientError;

/// The outcomes that scripts can distinguish by exit status, ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Exit {
    /// Success.
    Done,
    /// The command failed, or the graph or drill that it reports on failed.
    Failed,
    /// A transient failure that is safe to retry. The status is `EX_TEMPFAIL`, which makes a forager retry a tool.
    Temporary,
    /// The attempt's fencing token is stale. A tool reports this to its forager by exiting with the same status.
    Fenced,
    /// The command line or an input file is invalid.
    Usage,
    /// The cluster refused the request, for example as invalid, conflicting or forbidden, or because of overload.
    Refused,
    /// No leader responded, or the outcome is unknown; a retry is safe.
    Unknown,
}

impl Exit {
    /// The numeric exit status.
    pub fn code(self) -> u8 {
        match self {
            Self::Done => 0,
            Self::Failed => 1,
            Self::Usage => 2,
            Self::Unknown => 3,
            Self::Refused => 4,
            Self::Temporary => 75,
            Self::Fenced => 76,
        }
    }

    /// The exit status for an error. Unclassified errors are `Failed`.
    pub fn of(error: &anyhow::Error) -> Self {
        error.chain().find_map(Self::of_cause).unwrap_or(Self::Failed)
    }

    fn of_cause(cause: &(dyn std::error::Error + 'static)) -> Option<Self> {
        if let Some(stop) = cause.downcast_ref::<Stop>() {
            return Some(stop.exit);
        }
        let code = cause.downcast_ref::<ClientError>()?.exit_code();
        [Self::Usage, Self::Unknown, Self::Refused].into_iter().find(|exit| exit.code() == code)
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        exit.code().into()
    }
}

/// An error with a specific exit status and a message for the user.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Stop {
    exit: Exit,
    message: String,
}

impl Stop {
    /// An error for an invalid command line or input file (exit status 2).
    pub fn usage(message: impl Into<String>) -> anyhow::Error {
        Self { exit: Exit::Usage, message: message.into() }.into()
    }

    /// An error for a request that reached no leader, or whose outcome is unknown (exit status 3).
    pub fn unknown(message: impl Into<String>) -> anyhow::Error {
        Self { exit: Exit::Unknown, message: message.into() }.into()
    }

    /// An error for a transient failure that is safe to retry (exit status 75).
    pub fn temporary(message: impl Into<String>) -> anyhow::Error {
        Self { exit: Exit::Temporary, message: message.into() }.into()
    }

    /// An error for an attempt whose fencing token is stale (exit status 76).
    pub fn fenced(message: impl Into<String>) -> anyhow::Error {
        Self { exit: Exit::Fenced, message: message.into() }.into()
    }

    /// An error for a refused request (exit status 4).
    pub fn refused(message: impl Into<String>) -> anyhow::Error {
        Self { exit: Exit::Refused, message: message.into() }.into()
    }
}

/// Formats an error and its causes on one line, omitting any cause that an outer message already contains.
pub fn describe(error: &anyhow::Error) -> String {
    error
        .chain()
        .skip(1)
        .map(ToString::to_string)
        .fold(error.to_string(), |text, cause| if text.contains(&cause) { text } else { format!("{text}: {cause}") })
}

#[cfg(test)]
mod tests {
    use antfarm_client::Problem;
    use anyhow::Context;

    use super::*;

    #[test]
    fn an_error_description_omits_a_cause_that_an_outer_message_already_contains() {
        let error = anyhow::anyhow!("denied").context("cannot create /a: denied").context("cannot start");
        assert_eq!(describe(&error), "cannot start: cannot create /a: denied");
    }

    #[test]
    fn each_kind_of_error_maps_to_its_exit_status() {
        let problem = Problem {
            r#type: "urn:antfarm:problem:conflict".to_owned(),
            title: String::new(),
            status: 409,
            detail: String::new(),
            faults: Vec::new(),
        };
        let cases: [(anyhow::Error, u8); 10] = [
            (ClientError::NoServer.into(), 2),
            (ClientError::NoLeader(String::new()).into(), 3),
            (ClientError::OutcomeUnknown(String::new()).into(), 3),
            (ClientError::Refused(problem).into(), 4),
            (Stop::usage("a file cannot be read"), 2),
            (Stop::unknown("nobody leads"), 3),
            (Stop::refused("no valid graph"), 4),
            (Stop::temporary("a key is locked"), 75),
            (Stop::fenced("a newer attempt has been there"), 76),
            (anyhow::anyhow!("the disk is full"), 1),
        ];
        for (error, code) in cases {
            let error = Err::<(), _>(error).context("while it was submitted").expect_err("an error");
            assert_eq!(Exit::of(&error).code(), code, "{error:#}");
        }
    }

    #[test]
    fn exit_statuses_are_ordered_from_best_to_worst() {
        assert!(Exit::Done < Exit::Failed && Exit::Failed < Exit::Usage);
        assert!(Exit::Usage < Exit::Refused && Exit::Refused < Exit::Unknown);
    }
}
