//! The history of a real or simulated run: records ordered by one clock, and the ledger that the tools wrote.
//!
//! Checkers read only two files, `history.jsonl` and `ledger`, so a saved run can be checked again. Records are
//! appended under one lock, so a response that precedes a request in the file arrived before that request was sent.

mod attempt;
mod consensus;
mod coverage;
mod event_log;
mod evidence;
mod files;
mod flow;
mod graph;
mod ledger;
mod record;
mod recorder;
mod resources;
mod responses;
mod restores;
mod schedule;
mod workflow;
mod workload;

pub(crate) use attempt::{AttemptName, AttemptStep, ClosedBy, HostileEnd, OpenAttempt};
pub(crate) use consensus::{
    Ballot, Claim, DiskStep, EntryId, Membership, NOT_ADMITTED, Progress, Span, identity, identity_of, split_identity,
};
pub(crate) use event_log::Event;
pub(crate) use evidence::{Evidence, Op, Outcome, Success};
pub(crate) use files::{FileSet, ObjectEvent};
pub(crate) use flow::{Action, Condition, GraphFlow, RESULT_NODE, StepFlow, is_within, name_in, path_of};
pub(crate) use graph::{GraphSpec, NodeSpec, RunMode, Tool};
pub(crate) use ledger::{Invocation, Line, LineKind};
pub(crate) use record::{
    Call, FaultKind, ForagerSeen, Goal, GraphShown, Phase, Plan, QueenStatus, Record, Verdict as DecidedVerdict, What,
};
pub(crate) use recorder::{RecordWriter, Recorder};
pub(crate) use resources::{Allocation, Grant, GrantedStart, Reserved};
pub(crate) use responses::metric;
pub(crate) use restores::{Clusters, Restored};
pub(crate) use schedule::{SCHEDULED_CLEANUP, ScheduleEnd, ScheduleEvent, ScheduleHistory, Skip};
pub(crate) use workflow::{
    Document, Edits, InstanceEnd, Items, Revision, RunEnd, Step, When, Workflow, WorkflowEvent, WorkflowHistory,
};
pub(crate) use workload::Workload;
