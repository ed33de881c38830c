//! The replicated state machine and the leader's decisions.
//!
//! This crate is pure. Only [`State::apply`] changes the state; it is total, deterministic and free of side effects.
//! [`decide()`] reads a state and proposes commands, which may be wrong or stale because `apply` checks them again.
//! A forager's work follows from the state ([`State::forager`]); this crate sends nothing.
//!
//! A module imports only those above it in this list:
//!
//! | Module | Contents |
//! | --- | --- |
//! | `collections` | Copy-on-write and packed containers |
//! | `levels` | The rules that depend on a feature level or a protocol level |
//! | `state` | The records that snapshots store |
//! | `command` | Commands, their outcomes and their events |
//! | `index` | Indexes derived from the records |
//! | `machine` | [`State`], which holds both, and its queries |
//! | `storage` | Stored formats and snapshots |
//! | `apply` | State transitions |
//! | `decide` | The leader's decisions |
//! | `explain` | Why an instance waits |
//! | `compat` | Commands and functions of earlier releases |

mod apply;
mod collections;
mod command;
mod compat;
mod decide;
mod explain;
mod index;
mod levels;
mod machine;
mod state;
mod storage;

pub use apply::{Draft, Drafts};
pub use collections::{Chunked, Garbage};
pub use command::{
    AccessCommand, AccessEvent, Activation, AttemptOutcome, CodecError, Command, Decision, DrillCommand, Entry, Event,
    GraphSource, LeaseCommand, LimitedTool, NewRevision, Outcome, Refusal, Registration, Retry, RetryCommand,
    ScheduleCommand, Verdict,
};
pub use compat::{Standing, Story, ToolStanding};
pub use decide::{
    Budget, Contact, Foreseen, InFlight, Liveness, Now, PendingSchedule, SchedulePlan, decide, foresee, mark_silent,
    recalls, stall,
};
pub use explain::{Cause, Explanation, Obstacle, Reason, explain, explain_dependencies};
pub use machine::State;
pub use state::{
    Advance, Attempt, AttemptHistory, AttemptId, AttemptTimes, Attempts, CancelReason, ClosedAttempt, ClusterUid,
    Counts, Decided, Drill, DrillOutcome, Ending, FailureKind, Forager, ForagerState, GraphPhase, GraphRecord,
    GraphSpec, GraphState, GraphSummary, Instance, InstanceId, InstanceState, Instances, LeaseTerms, NodeSpec,
    OlderAttempts, OpenAttempt, Penalties, Policy, Position, RejectReason, Reply, RestorePlan, Run, RunKind,
    RunOutcome, RunRecord, RunTotals, ScheduleEvent, ScheduleRecord, Settings, Shape, SkipReason, Stamp, Times, Token,
    ToolQuarantine, ToolUsage, VerdictKind,
};
#[doc(hidden)]
pub use storage::decode_graph;
pub use storage::{LoadError, Snapshot};

// The following exports are for Antfarm's own crates, and may change in any release.
#[doc(hidden)]
pub use apply::RetryBasis;
#[doc(hidden)]
pub use command::{
    ArchiveCommand, BackupCommand, Blocker, BlockerState, FilesCommand, FlowCommand, NotifyCommand, PassedDeadlines,
    RequestCommand, ResourceCommand, RestoreCommand,
};
#[doc(hidden)]
pub use decide::{
    Evaluated, Evaluations, Growth, ItemKeys, RetryAction, RetryPreview, RetryStep, Room, assign_exhaustively,
};
#[doc(hidden)]
pub use explain::{FlowReason, Shortage};
#[doc(hidden)]
pub use index::Demand;
#[doc(hidden)]
pub use levels::{Capability, Rule};
#[doc(hidden)]
pub use machine::{Pending, Subjects};
#[doc(hidden)]
pub use state::{
    ApprovalAnswer, ArchiveRoot, BackupRecord, Backups, Child, ConditionState, Dataset, DrillHistory, DrillResult,
    DrillRun, ForagerCapacity, Observed, OutputsHorizon, PlacedInput, Predecessor, Request, RequestAnswer,
    RequestCounts, RequestError, RequestId, Reservation, RestorePause, RetryReason, Revision, Stage, StoredBundle,
    TokenChange, Tool, UsageTotals,
};
#[doc(hidden)]
pub use state::{Cursor, Health, HealthStatus, Notice, NoticeKind, Outbox, Reported, Streak};
#[doc(hidden)]
pub use storage::Loader;
