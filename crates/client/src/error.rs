//! Why a request has no good answer, and with which code the command line ends because of it.

use antfarm_api::Problem;

/// Why a request has no good answer.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// An address cannot be used.
    #[error("{0:?} is not a queen address: expected http://host:port, or https://host:port for all queens")]
    BadServer(String),
    /// No queen is named.
    #[error("no queen address was given: use --server http://host:port[,…]")]
    NoServer,
    /// No leader answered in time; nothing has happened.
    #[error("no leader responded, and nothing was changed; a retry is safe. {0}")]
    NoLeader(String),
    /// No answer came in time, but the request may have arrived.
    #[error("the outcome is unknown: it may or may not take effect. {0}")]
    OutcomeUnknown(String),
    /// A queen said no.
    #[error("{0}")]
    Refused(Problem),
    /// What answered does not speak as a queen does.
    #[error("cannot parse the response from {server} ({why}): is it a queen of this version?")]
    NotUnderstood {
        /// Who answered.
        server: String,
        /// What is wrong with it.
        why: String,
    },
}

impl ClientError {
    /// Explains the HTTP status with which an older queen rejects a route that it does not have.
    pub(crate) fn or_old_queen(self, status: u16) -> Self {
        if !matches!(&self, Self::Refused(problem) if problem.status == status) {
            return self;
        }
        let detail = "the queen that responded runs an older version: start the new version on every queen, then \
                      run `antfarm cluster upgrade`";
        Self::Refused(Problem::new(antfarm_api::ProblemType::FeatureLevelTooLow, detail.to_owned()))
    }

    /// The exit code of the command line.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::BadServer(_) | Self::NoServer => 2,
            Self::NoLeader(_) | Self::OutcomeUnknown(_) | Self::NotUnderstood { .. } => 3,
            Self::Refused(_) => 4,
        }
    }

    /// Whether a queen said that there is no such thing.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::Refused(problem) if problem.status == 404)
    }
}
