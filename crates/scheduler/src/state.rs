//! The records that snapshots store. They do not depend on commands, indexes or stored formats.

mod access;
mod archive;
mod arguments;
mod backlog;
mod backups;
mod cluster_uid;
mod dataset;
mod drill;
mod drill_history;
mod files;
mod flow;
mod forager;
mod gate;
mod graph;
mod ids;
mod inputs;
mod instance;
mod kinds;
mod lease;
mod limiter;
mod memory;
mod outbox;
mod quarantine;
mod reply;
mod request;
mod resources;
mod restore;
mod result_index;
mod retry;
mod revision;
mod schedule;
mod settings;
mod shape;
mod tombstone;
mod tool;
mod turns;
mod work;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use antfarm_model::{Elapsed, FeatureLevel, ForagerNo, GraphNo, LogIndex, MemberId, Name, ToolNo, WallTime};
use antfarm_planted::{Bug, planted};
use serde::{Deserialize, Serialize};

use crate::collections::{GraphMap, SharedMap};
use crate::levels::Rule;
pub(crate) use access::Access;
pub use access::{Stamp, Token};
pub(crate) use archive::Archive;
pub use archive::{ArchiveRoot, OutputsHorizon, TokenChange};
pub(crate) use arguments::{Template, render_leniently};
pub(crate) use backlog::{Backlog, Change, Checkpoint, Edges, Settled, Task};
pub use backups::{BackupRecord, Backups};
pub use cluster_uid::ClusterUid;
pub use dataset::Dataset;
pub use drill::{Drill, DrillOutcome};
pub use drill_history::{DrillHistory, DrillResult, DrillRun};
pub use files::StoredBundle;
pub(crate) use files::{BundleRecord, Files};
pub use flow::{ApprovalAnswer, ConditionState, Stage};
pub(crate) use flow::{ChildProgress, Halt};
pub(crate) use forager::{Absence, CLASSES, ForagerFiles, ForagerRecord};
pub use forager::{Attempt, CancelReason, Forager, ForagerState};
pub(crate) use gate::Gate;
pub(crate) use graph::NodeProgress;
pub use graph::{Counts, GraphPhase, GraphRecord, GraphState};
pub use ids::{AttemptId, Attempts, InstanceId, Instances};
pub use inputs::PlacedInput;
pub use instance::{
    AttemptHistory, AttemptTimes, ClosedAttempt, Decided, Ending, Instance, InstanceState, OlderAttempts, OpenAttempt,
};
pub(crate) use instance::{Extras, History};
pub use kinds::{FailureKind, RejectReason, VerdictKind};
pub use lease::LeaseTerms;
pub(crate) use limiter::Limiter;
pub use limiter::ToolUsage;
pub(crate) use memory::of_core;
pub use outbox::{Cursor, Notice, NoticeKind, Outbox};
pub(crate) use quarantine::Backoff;
pub use quarantine::{Penalties, ToolQuarantine};
pub use reply::Reply;
pub(crate) use request::{Remembered, Requests, RequestsRecord, hash_pair};
pub use request::{Request, RequestAnswer, RequestCounts, RequestError, RequestId};
pub use resources::{ForagerCapacity, Observed, Reservation, UsageTotals};
pub(crate) use restore::{Activated, Continuation, Restore, RestoredRecord};
pub use restore::{Predecessor, RestorePause, RestorePlan};
pub(crate) use result_index::ResultIndex;
pub use retry::RetryReason;
pub(crate) use retry::{PlannedNode, RetryPlan, Scope, Starts};
pub use revision::Revision;
pub(crate) use revision::{Carried, CompileChild, Moved, Moves, Renumbering};
pub use schedule::{
    Advance, Run, RunKind, RunOutcome, RunRecord, RunTotals, ScheduleEvent, ScheduleRecord, SkipReason, Times,
};
pub use schedule::{Health, HealthStatus, Reported, Streak};
pub(crate) use schedule::{Next, Pause, Queued, Schedules, Trigger, definition_bytes};
pub use settings::{Policy, Settings};
pub(crate) use shape::{
    Anchor, FileSupport, Origin, Outline, QueueKey, Requirements, Scheduled, Slot, Successor, ToolUse, files_bytes,
};
pub use shape::{Child, GraphSpec, NodeSpec, Shape};
pub use tombstone::GraphSummary;
pub(crate) use tombstone::Tombstone;
pub use tool::Tool;
pub(crate) use tool::ToolRecord;
pub(crate) use turns::Turns;
pub(crate) use work::{CommandDigest, Work};

/// In a cluster that was never restored, each epoch and fence contains `Core::generation`, shifted left by this many
/// bits.
pub(crate) const GENERATION_SHIFT: u32 = 48;

/// A graph or a bundle that is being uploaded in parts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Upload {
    pub(crate) parts: BTreeMap<u32, Arc<[u8]>>,
    pub(crate) dropped_at: Elapsed,
}

impl Upload {
    /// All parts in order, if exactly the parts `0..parts` have arrived.
    pub(crate) fn whole(&self, parts: u32) -> Option<Vec<Arc<[u8]>>> {
        (0..parts).eq(self.parts.keys().copied()).then(|| self.parts.values().cloned().collect())
    }
}

/// The state that snapshots store. A clone shares all graphs, chunks and foragers with the original.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Core {
    pub(crate) generation: u16,
    pub(crate) feature_level: FeatureLevel,
    pub(crate) settings: Option<Settings>,
    pub(crate) lease_horizon: Elapsed,
    pub(crate) restore: Option<Restore>,
    pub(crate) cluster_uid: Option<ClusterUid>,
    pub(crate) drill: Option<Drill>,
    pub(crate) drill_history: Arc<DrillHistory>,
    pub(crate) schedules: Schedules,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) access: Access,
    pub(crate) requests: Requests,
    pub(crate) files: Files,
    /// The oldest comes first.
    pub(crate) reservations: Vec<Reservation>,
    pub(crate) applied: Position,
    pub(crate) wall: WallTime,
    pub(crate) elapsed: Elapsed,
    /// The cost classes, least recently served first.
    pub(crate) turns: Turns,
    pub(crate) next_graph: GraphNo,
    pub(crate) next_tool: ToolNo,
    pub(crate) next_forager: ForagerNo,
    pub(crate) tools: BTreeMap<ToolNo, ToolRecord>,
    pub(crate) foragers: BTreeMap<ForagerNo, Arc<ForagerRecord>>,
    pub(crate) graphs: GraphMap<Arc<GraphRecord>>,
    pub(crate) backlog: Backlog,
    pub(crate) uploads: BTreeMap<u64, Upload>,
    pub(crate) tombstones: SharedMap<Name, Tombstone>,
    /// Removed cluster members, whose ids are never reused.
    pub(crate) removed_members: BTreeSet<MemberId>,
}

impl Core {
    /// Whether `rule` applies at the cluster's feature level.
    pub(crate) fn follows(&self, rule: Rule) -> bool {
        rule.applies_at(self.feature_level)
    }

    /// Whether limits and `overlap` count programs that may outlive their attempt or their graph.
    pub(crate) fn counts_lingering(&self) -> bool {
        self.follows(Rule::LingeringPrograms) && !planted(Bug::LostProgramNotCounted)
    }

    pub(crate) fn limiter(&self, tool: ToolNo) -> Option<&Limiter> {
        self.tools.get(&tool)?.limiter.as_deref()
    }

    /// The tools that have limits. O(tools).
    pub(crate) fn limited_tools(&self) -> impl Iterator<Item = ToolNo> {
        self.tools.iter().filter(|(_, tool)| tool.limiter.is_some()).map(|(no, _)| *no)
    }

    /// An empty state, without even the built-in tools.
    pub(crate) fn empty(generation: u16) -> Self {
        Self { generation, next_graph: GraphNo(1), ..Self::default() }
    }
}

/// A position in the Raft log.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize)]
pub struct Position {
    /// The entry's log index.
    pub index: LogIndex,
    /// The entry's term.
    pub term: u64,
}
