//! Client errors, and the exit status of the command line for each.

use antfarm_api::Problem;

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClientError {
    /// A queen address is invalid.
    #[error(
        "{0:?} is not a queen address: expected http://host:port, or https://host:port for all queens, with a /path only for a proxy"
    )]
    BadServer(String),
    /// No queen address was given.
    #[error("no queen address was given: use --server http://host:port[,…]")]
    NoServer,
    /// No leader responded in time. Nothing was changed.
    #[error("no leader responded, and nothing was changed; a retry is safe. {0}")]
    NoLeader(String),
    /// No final response arrived in time, but the request may have taken effect.
    #[error("the outcome is unknown: it may or may not take effect. {0}")]
    OutcomeUnknown(String),
    /// A queen refused the request.
    #[error("{0}")]
    Refused(Problem),
    /// The response could not be parsed.
    #[error("cannot parse the response from {server} ({why}): is it a queen of this version?")]
    NotUnderstood {
        /// The server that responded.
        server: String,
        /// What is wrong with the response.
        why: String,
    },
}

impl ClientError {
    /// Replaces a refusal that has the HTTP status `status` with a hint to upgrade. `status` is what an older queen
    /// returns for a route that it lacks.
    pub(crate) fn or_old_queen(self, status: u16) -> Self {
        if !matches!(&self, Self::Refused(problem) if problem.status == status) {
            return self;
        }
        let detail = "the queen that responded runs an older version: start the new version on every queen, then \
                      run `antfarm cluster upgrade`";
        Self::Refused(Problem::new(antfarm_api::ProblemType::FeatureLevelTooLow, detail.to_owned()))
    }

    /// Replaces the 404 for an unknown route with a hint to upgrade. Released queens give it the same problem type as a
    /// missing subject, so only its text, which names the OpenAPI document in every release, tells them apart.
    pub(crate) fn or_unknown_route(self) -> Self {
        let is_unknown = matches!(&self, Self::Refused(problem) if problem.detail.contains("/openapi.json"));
        if is_unknown { self.or_old_queen(404) } else { self }
    }

    /// Whether a queen refused the request with this type of problem.
    pub fn is_problem(&self, kind: antfarm_api::ProblemType) -> bool {
        matches!(self, Self::Refused(problem) if problem.problem_type() == kind)
    }

    /// Whether no final response arrived in time, as during an election. A request that is safe to repeat may succeed
    /// later.
    pub const fn is_outage(&self) -> bool {
        matches!(self, Self::NoLeader(_) | Self::OutcomeUnknown(_))
    }

    /// The exit status that the `antfarm` command uses for this error.
    pub const fn exit_code(&self) -> u8 {
        match self {
            Self::BadServer(_) | Self::NoServer => 2,
            Self::NoLeader(_) | Self::OutcomeUnknown(_) | Self::NotUnderstood { .. } => 3,
            Self::Refused(_) => 4,
        }
    }

    /// Whether a queen responded with 404 Not Found.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::Refused(problem) if problem.status == 404)
    }
}
