//! The replicated state machine and the leader's decisions.
//!
//! This crate is pure. Only [`State::apply`] changes the state; it is total, deterministic and free of side effects.
//! [`decide()`] reads a state and proposes commands, which may be wrong or stale because `apply` checks them again.
//! A forager's work follows from the state ([`State::forager`]); this crate sends nothing.

mod access;
mod apply;
mod arguments;
mod backlog;
mod blocker;
mod chunked;
mod cluster_uid;
mod codec;
mod command;
mod compat;
mod decide;
mod draft;
mod drill;
mod entry;
mod event;
mod explain;
mod feature_level;
mod forager;
mod forager_queries;
mod garbage;
mod gate;
mod graph_record;
mod in_flight;
mod index;
mod instance;
mod instances;
mod invariants;
mod item_keys;
mod lease;
mod levels;
mod limiter;
mod memo;
mod memory;
mod outcome;
mod render;
mod request;
mod restore;
mod result_index;
mod retry;
mod rows;
mod schedule;
mod settings;
mod shape;
mod shared_map;
mod snapshot;
mod standing;
mod state;
mod subjects;
mod tombstone;
mod tool;
mod turns;

pub use access::{AccessCommand, AccessEvent, Stamp, Token};
pub use blocker::{Blocker, BlockerState};
pub use chunked::Chunked;
pub use cluster_uid::ClusterUid;
pub use codec::CodecError;
pub use command::{
    AttemptOutcome, Command, Decision, FailureKind, GraphSource, Registration, RejectReason, Verdict, VerdictKind,
};
pub use compat::LimitedTool;
pub use decide::{Budget, Contact, Foreseen, Liveness, Now, Policy, decide, foresee, mark_silent, recalls};
pub use draft::{Draft, Drafts};
pub use drill::{Drill, DrillCommand, DrillOutcome};
pub use entry::{Entry, Position};
pub use event::Event;
pub use explain::{Cause, Explanation, Obstacle, Reason, explain, explain_dependencies};
pub use forager::{Attempt, CancelReason, Forager, ForagerState};
pub use garbage::Garbage;
pub use graph_record::{Counts, GraphPhase, GraphRecord, GraphState};
pub use in_flight::InFlight;
pub use instance::{
    AttemptTimes, ClosedAttempt, Decided, Ending, Instance, InstanceState, OlderAttempts, OpenAttempt, Story,
};
pub use instances::{AttemptId, Attempts, InstanceId, Instances};
pub use item_keys::ItemKeys;
pub use lease::{LeaseCommand, LeaseTerms, stall};
#[doc(hidden)]
pub use levels::{Capability, Rule};
pub use limiter::ToolUsage;
pub use outcome::{Outcome, Refusal, Reply};
pub use request::{Request, RequestAnswer, RequestCommand, RequestCounts, RequestError, RequestId};
pub use restore::{Activation, PassedDeadlines, Predecessor, RestoreCommand, RestorePause, RestorePlan};
pub use retry::Retry;
pub use schedule::{
    Advance, PendingSchedule, Run, RunKind, RunOutcome, RunRecord, RunTotals, ScheduleCommand, ScheduleEvent,
    SchedulePlan, ScheduleRecord, SkipReason, Times,
};
pub use settings::Settings;
pub use shape::{GraphSpec, NodeSpec, Shape};
pub use snapshot::{LoadError, Snapshot};
pub use standing::{Standing, ToolStanding};
pub use state::State;
pub use subjects::Subjects;
pub use tombstone::GraphSummary;
#[doc(hidden)]
pub use tool::Tool;
