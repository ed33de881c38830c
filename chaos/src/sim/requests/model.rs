//! The sequential specification: how each state-changing route affects its subject.

use antfarm_client::api::Operation;

/// A resource that routes change. Subjects are independent of each other.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    Decision,
    Drill,
    Graph,
    Leader,
    Level,
    LiveForager,
    LostForager,
    Member,
    RevokedName,
    Schedule,
    Token,
    Tool,
    /// The marker of the store.
    Store,
    /// The objects of another cluster.
    Inherited,
    /// An approval that callers approve. It takes only one answer, so each route has its own.
    Approved,
    Rejected,
    /// The graphs that batches add, two at a time. The second id is free only if the caller saw all earlier batches.
    Batches,
    /// The graph of a scheduled run, which callers retry and revise. It finishes by itself, so only its runs count.
    Continued,
}

/// The state of a subject.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Value {
    pub(super) phase: Phase,
    /// The [`Change::number`] of the change that last defined the subject. For `Subject::Leader`, the leader's id.
    pub(super) version: u32,
    /// The number of runs of a graph or schedule, of tokens that have had the subject's name, of adoptions, or of
    /// graphs from batches.
    pub(super) count: u32,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    #[default]
    Absent,
    Active,
    Paused,
    Ended,
    /// The subject reads as absent, but its id stays taken.
    Removed,
}

/// One call of a state-changing route.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Change {
    pub(super) operation: Operation,
    /// The call's number, unique within the subject. It determines the request's content.
    pub(super) number: u32,
    /// The subject's state as the caller read it before the call.
    pub(super) seen: Value,
}

impl Subject {
    #[expect(clippy::wildcard_enum_match_arm, reason = "a test requires a subject for every changing route")]
    pub(super) fn of(operation: Operation) -> Option<Self> {
        use Operation as O;
        Some(match operation {
            O::DecideNode => Self::Decision,
            O::PutDrill | O::EndDrill => Self::Drill,
            O::SubmitGraph | O::DeleteGraph | O::CancelGraph | O::PauseGraph | O::ResumeGraph | O::RetryGraph => {
                Self::Graph
            }
            O::TransferLeadership => Self::Leader,
            O::UpgradeCluster => Self::Level,
            O::DrainForager | O::UndrainForager => Self::LiveForager,
            O::RemoveForager => Self::LostForager,
            O::PutMember | O::MoveMember | O::RemoveMember => Self::Member,
            O::RevokeForager => Self::RevokedName,
            O::PutSchedule
            | O::DeleteSchedule
            | O::PauseSchedule
            | O::ResumeSchedule
            | O::TriggerSchedule
            | O::BackfillSchedule => Self::Schedule,
            O::CreateToken | O::RevokeToken => Self::Token,
            O::PutTool | O::DeleteTool => Self::Tool,
            O::AdoptStore => Self::Store,
            O::PruneStore => Self::Inherited,
            O::ApproveNode => Self::Approved,
            O::RejectNode => Self::Rejected,
            O::SubmitBatch => Self::Batches,
            O::StartRun | O::RerunSchedule => Self::Continued,
            _ => return None,
        })
    }

    /// The state that the subject can reach without a request, if any. Only a drill has one, because it expires.
    pub(super) fn by_itself(self, value: Value) -> Option<Value> {
        (self == Self::Drill && value.phase == Phase::Active).then_some(value.with(Phase::Ended))
    }
}

impl Value {
    pub(super) fn new(phase: Phase, version: u32, count: u32) -> Self {
        Self { phase, version, count }
    }

    /// The part of this state that a read returns.
    pub(super) fn visible(self) -> Self {
        if self.phase == Phase::Removed { Self::default() } else { self }
    }

    fn with(self, phase: Phase) -> Self {
        Self { phase, ..self }
    }
}

impl Change {
    /// The run number to send in a retry request. `None` for half of the changes, which omit it.
    pub(super) fn run(self) -> Option<u32> {
        (self.number % 4 < 2).then_some(self.seen.count.max(1))
    }

    /// The id of the queen to which a leadership transfer hands over.
    pub(super) fn queen(self) -> u32 {
        1 + self.number / 2 % 3
    }

    /// Whether this change may be refused in any state. A backfill is refused if its schedule changes during the
    /// request, an adoption if the marker does, and a new run while the one before it is unfinished.
    pub(super) fn may_conflict(self) -> bool {
        use Operation as O;
        matches!(self.operation, O::BackfillSchedule | O::AdoptStore | O::StartRun | O::RerunSchedule)
    }

    /// The subject's state after this change, or `None` if the change must be refused.
    #[expect(clippy::wildcard_enum_match_arm, reason = "only routes with a subject are called")]
    pub(super) fn apply(self, value: Value) -> Option<Value> {
        use Operation as O;
        use Phase::{Absent, Active, Ended, Paused, Removed};
        let Value { phase, version, count } = value;
        let (defined, counted) = (Value::new(Active, self.number, count), Value { count: count + 1, ..value });
        let is_live = matches!(phase, Active | Paused);
        match self.operation {
            O::PutTool => Some(defined),
            O::DeleteTool | O::DeleteSchedule | O::RemoveForager => (phase != Absent).then(Value::default),
            O::PutSchedule => Some(if is_live { defined.with(phase) } else { defined }),
            O::PauseSchedule | O::PauseGraph | O::DrainForager => is_live.then_some(value.with(Paused)),
            O::ResumeSchedule | O::ResumeGraph | O::UndrainForager => is_live.then_some(value.with(Active)),
            O::TriggerSchedule | O::BackfillSchedule => is_live.then_some(counted),
            O::SubmitGraph => Some(if phase == Absent { counted.with(Active) } else { value }),
            O::CancelGraph => (is_live || phase == Ended).then_some(value.with(Ended)),
            O::DeleteGraph => (phase == Ended).then_some(value.with(Removed)),
            O::RetryGraph => match self.run().unwrap_or(count) {
                run if run > count || matches!(phase, Absent | Removed) => None,
                run if run < count || (is_live && count > 1) => Some(value),
                _ => (phase == Ended).then_some(counted.with(Active)),
            },
            O::DecideNode | O::ApproveNode | O::RejectNode => {
                (phase == Paused).then_some(Value::new(Ended, self.number, 0))
            }
            O::StartRun | O::RerunSchedule => Some(if count == self.seen.count { counted } else { value }),
            O::AdoptStore => Some(counted),
            O::SubmitBatch => (count == self.seen.count).then_some(Value::new(Active, 0, count + 2)),
            O::RevokeForager | O::PruneStore => Some(value.with(Ended)),
            O::CreateToken => (phase != Active).then_some(counted.with(Active)),
            O::RevokeToken => (phase != Absent).then_some(value.with(Ended)),
            O::PutMember => (phase == Absent).then_some(defined),
            O::MoveMember => (phase == Active).then_some(defined),
            O::RemoveMember => (phase != Absent).then_some(value.with(Removed)),
            O::PutDrill => (phase != Active).then_some(defined),
            O::EndDrill => (phase != Absent && version == self.seen.version).then_some(value.with(Ended)),
            O::TransferLeadership => Some(Value::new(Active, self.queen(), 0)),
            O::UpgradeCluster => Some(value),
            other => unreachable!("{other:?} has no model"),
        }
    }
}
