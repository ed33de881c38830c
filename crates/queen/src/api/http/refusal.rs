//! Maps the state machine's refusals and failed proposals to HTTP problems.

use antfarm_model::{Fault, FeatureLevel, SHELL_TOOL};
use antfarm_scheduler::{Refusal, Rule};

use super::problem::{Kind, Problem};
use crate::proposal_queue::ProposeFailure;

impl From<Refusal> for Problem {
    fn from(refusal: Refusal) -> Self {
        let detail = refusal.to_string();
        match refusal {
            // From feature level 2 the shell tool always has a manifest, so this refusal means that the cluster is at
            // level 1.
            Refusal::UnknownTools(names) if names.iter().any(|name| name.as_str() == SHELL_TOOL) => {
                let refusal = Refusal::UpgradeRequired { needed: Rule::ShellTool.since(), current: FeatureLevel::V1 };
                Self::new(Kind::FeatureLevelTooLow, format!("the graph has a node with `run`: {refusal}"))
            }
            Refusal::UnknownTools(names) => {
                let message = |name| format!("the tool {name} has no manifest: declare it with `antfarm tool apply`");
                let error = |name| Fault { path: "nodes".into(), position: None, message: message(name) };
                Self::invalid(names.into_iter().map(error).collect())
            }
            Refusal::BadGraph(_)
            | Refusal::UnsoundGraph(_)
            | Refusal::ResultTooLarge
            | Refusal::UnlistedDataset(_)
            | Refusal::ParamsTooLarge { .. }
            | Refusal::InvalidRunTimes => Self::new(Kind::Invalid, detail),
            Refusal::UnknownGraph
            | Refusal::UnknownTool(_)
            | Refusal::UnknownForager
            | Refusal::UnknownInstance
            | Refusal::UnknownSchedule(_)
            | Refusal::UnknownToken(_) => Self::not_found(detail),
            Refusal::UpgradeRequired { .. } => Self::new(Kind::FeatureLevelTooLow, detail),
            Refusal::AttemptsStopping => Self::new(Kind::AttemptsStopping, detail),
            Refusal::BypassesApprovals { .. } | Refusal::AnswerPrecedesCode(_) => {
                Self::new(Kind::ApprovalBypassed, detail)
            }
            Refusal::RepeatsIrrevocable { .. } | Refusal::DeadlinePassedInRestore { .. } => {
                Self::new(Kind::ConfirmationRequired, detail)
            }
            Refusal::UnknownBundle(_) | Refusal::UnknownDataset(_) => Self::new(Kind::UnknownBundle, detail),
            Refusal::TooManyUploads => Self::overloaded(detail),
            Refusal::RequestExpired => Self::new(Kind::RequestExpired, detail),
            Refusal::RequestIdReused => Self::new(Kind::KeyReused, detail),
            Refusal::TooManyRequestKeys(_) => Self::new(Kind::OutOfCapacity, detail),
            Refusal::UploadIncomplete | Refusal::StaleEpoch { .. } | Refusal::RequestRepeated => {
                Self::outcome_unknown()
            }
            Refusal::NotAnApprover(_) => Self::new(Kind::Forbidden, detail),
            Refusal::GraphConflict(_)
            | Refusal::IdTaken(_)
            | Refusal::GraphEnded
            | Refusal::GraphActive
            | Refusal::GraphUnfinished
            | Refusal::UnknownRun { .. }
            | Refusal::RunSuperseded { .. }
            | Refusal::RetentionEnded
            | Refusal::TooManyRevisions(_)
            | Refusal::ToolInUse(_)
            | Refusal::StaleIncarnation
            | Refusal::NameHeld(_)
            | Refusal::UnknownAttempt
            | Refusal::NotReady
            | Refusal::ForagerUnavailable
            | Refusal::NoSlot
            | Refusal::NoSuchToolThere
            | Refusal::PinnedElsewhere
            | Refusal::LabelsNotMet
            | Refusal::SecretsNotThere
            | Refusal::NoStoreThere
            | Refusal::NoResources
            | Refusal::NotAnApproval
            | Refusal::AlreadyAnswered { .. }
            | Refusal::ApprovalClosed
            | Refusal::ApprovalWithoutItems
            | Refusal::StoreChanged
            | Refusal::AtLimit
            | Refusal::NothingToDecide
            | Refusal::WrongFence
            | Refusal::EndNotProven
            | Refusal::ListUnknown
            | Refusal::AlreadyDecided { .. }
            | Refusal::ForagerNotLost(_)
            | Refusal::DrillInProgress(_)
            | Refusal::DrillNotRunning(_)
            | Refusal::TokenNameTaken(_)
            | Refusal::TokenSecretUsed
            | Refusal::RunsWouldOverlap { .. }
            | Refusal::ScheduleChanged(_)
            | Refusal::ScheduleQueueFull { .. }
            | Refusal::TooManySchedules(_)
            | Refusal::TooManyTokens(_)
            | Refusal::TooManyBootstrapTokens(_)
            | Refusal::ForagerRevoked(_)
            | Refusal::TooManyRevokedForagers(_)
            | Refusal::BacksOff
            | Refusal::ToolQuarantined => Self::conflict(detail),
        }
    }
}

impl From<ProposeFailure> for Problem {
    fn from(failure: ProposeFailure) -> Self {
        match failure {
            ProposeFailure::NotLeading => Self::no_leader(),
            ProposeFailure::Overloaded => Self::overloaded(format!("{failure}: try again in a moment")),
            ProposeFailure::OutcomeUnknown => Self::outcome_unknown(),
        }
    }
}
