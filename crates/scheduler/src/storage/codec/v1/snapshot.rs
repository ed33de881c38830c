//! Version 1 of a snapshot record.

use std::sync::Arc;

use antfarm_model::Name;

use super::graph::{NodeV1, OnDeadlineV1, OnFailureV1};
use super::values::{
    AttemptIdV1, BackoffV1, CostClassV1, EffectClassV1, FailureKindV1, InstanceIdV1, ManifestV1, RejectReasonV1,
};
use crate::state::{
    Attempt, AttemptHistory, AttemptTimes, Backoff as NodeBackoff, CancelReason, ClosedAttempt, Counts, Decided,
    Ending, Forager, ForagerRecord, GraphPhase, GraphState, History, Instance, InstanceState, NodeProgress,
    OlderAttempts, OpenAttempt, Penalties, Position, ToolQuarantine, ToolUse, Turns, VerdictKind,
};
use crate::storage::codec::buffers::Bytes;
use crate::storage::codec::frozen::{Frozen, frozen, unwrapped};
use crate::storage::snapshot::{GraphHead, Record};

frozen! {
    enum RecordV1 for Record {
        Header {
            generation: u16,
            applied: PositionV1,
            wall: u64,
            elapsed: u64,
            turns: [CostClassV1; 3],
            next_graph: u64,
            next_tool: u32,
            next_forager: u32,
        },
        Tool { no: u32, name: Name, manifest: Option<Box<ManifestV1>>, users: u32 },
        Forager(forager: Box<ForagerV1>),
        Upload { upload: u64, part: u32, bytes: Bytes, dropped_at: u64 },
        Tombstone { name: Name, until: u64 },
        Graph(head: GraphHeadV1),
        Nodes(nodes: Vec<NodeV1>),
        Progress(progress: Vec<NodeProgressV1>),
        Instances(instances: Vec<InstanceV1>),
        GraphEnd,
        End,
        RemovedMembers(members: Vec<u64>),
    }
    except Record::FeatureLevel(_) | Record::Lease(_) | Record::Settings { .. }
        | Record::Backlog(_) | Record::Access(_) | Record::Schedules(_) | Record::Limiter(..)
        | Record::Restore(_) | Record::Workflow(_)
        | Record::ClusterUid(_) | Record::RemovedGraph { .. } | Record::Drill(_)
        | Record::Requests(_) | Record::Files(_) | Record::DrillHistory(_) | Record::Resources(_) | Record::Outbox(_)
}

frozen! { struct PositionV1 for Position { index: u64, term: u64 } }
unwrapped!([CostClassV1; 3]: Turns);

frozen! {
    struct ForagerV1 for Forager {
        no: u32,
        name: Name,
        incarnation: u64,
        registered_at: u64,
        process: Option<u64>,
        slots: u32,
        class_slots: [Option<u32>; 3],
        prefetch: u32,
        tools: Box<Vec<u32>>,
        poison_limit: u32,
        draining: bool,
        suspect: bool,
        lost: bool,
        forget_at: Option<u64>,
        standing: PenaltiesV1,
        open: [Vec<(AttemptIdV1, AttemptV1)>; 3],
    }
}

/// Stores only the fields that version 1 has. Separate records store the others.
impl Frozen<ForagerRecord> for ForagerV1 {
    fn fits(record: &ForagerRecord) -> bool {
        let ForagerRecord {
            forager,
            protocol: _,
            labels: _,
            secrets,
            prefetch_tools: _,
            absence: _,
            files: _,
            capacity: _,
        } = record;
        Self::fits(forager) && secrets.is_empty()
    }

    fn freeze(record: &ForagerRecord) -> Self {
        Self::freeze(&record.forager)
    }

    fn thaw(self) -> ForagerRecord {
        Frozen::<Forager>::thaw(self).into()
    }
}

frozen! {
    struct PenaltiesV1 for Penalties {
        rejects: u32,
        last_reject: Option<RejectReasonV1>,
        quarantined_until: Option<u64>,
        rejected: u64,
        quarantines: u32,
        backoffs: Vec<((u64, u32), NodeBackoffV1)>,
        tools: Vec<(u32, ToolQuarantineV1)>,
    }
    except commands
}

frozen! { struct NodeBackoffV1 for NodeBackoff { rejects: u32, until: u64 } }

frozen! {
    struct ToolQuarantineV1 for ToolQuarantine {
        failures: u32,
        quarantined_until: Option<u64>,
        last: InstanceIdV1,
        quarantines: u32,
    }
    except trial_until, failed_at, spans_graphs
}

frozen! {
    struct AttemptV1 for Attempt {
        incarnation: u64,
        epoch: u64,
        assigned_at: u64,
        started_at: Option<u64>,
        cancel: Option<CancelReasonV1>,
        times: AttemptTimesV1,
    }
}

frozen! { enum CancelReasonV1 for CancelReason { GraphStopped, Deadline, Timeout, Superseded } }
frozen! { struct AttemptTimesV1 for AttemptTimes { assigned_at: u64, started_at: Option<u64> } }

frozen! {
    struct GraphHeadV1 for GraphHead {
        no: u64,
        submitted_at: u64,
        finished_at: Option<(u64, u64)>,
        digest: [u8; 32],
        phase: GraphPhaseV1,
        stopped_by: Option<InstanceIdV1>,
        counts: [u32; 10],
        id: Name,
        on_failure: OnFailureV1,
        on_deadline: OnDeadlineV1,
        tools: Vec<ToolUseV1>,
    }
}

unwrapped!([u32; 10]: Counts);
frozen! { enum GraphPhaseV1 for GraphPhase { Running, Paused, Stopped(state: GraphStateV1) } }
frozen! { enum GraphStateV1 for GraphState { Running, Paused, Succeeded, Failed, Cancelled, Expired } }

frozen! {
    struct ToolUseV1 for ToolUse {
        tool: u32,
        class: CostClassV1,
        effects: EffectClassV1,
        timeout: u64,
        retries: u32,
        backoff: BackoffV1,
    }
    apart disconnect_grace, resources;
}

frozen! { struct NodeProgressV1 for NodeProgress { unresolved: u32, unsettled: u32, skipped: bool } }
frozen! { struct InstanceV1 for Instance { state: InstanceStateV1, history: Option<Box<HistoryV1>> } except masked, stage }
frozen! { struct HistoryV1 for History { attempts: AttemptHistoryV1 } except extras }

frozen! {
    enum InstanceStateV1 for InstanceState {
        Waiting,
        Ready,
        Assigned,
        Running,
        Succeeded,
        Failed,
        Expired,
        Cancelled,
        Skipped,
        NeedsDecision,
    }
}

frozen! {
    struct AttemptHistoryV1 for AttemptHistory {
        attempts: u32,
        failures: u32,
        losses: u32,
        held_until: Option<u64>,
        open: Vec<OpenAttemptV1>,
        closed: Vec<ClosedAttemptV1>,
        older: Option<Box<Vec<(EndingV1, u32)>>>,
        text: Option<Arc<str>>,
    }
}

unwrapped!(Vec<(EndingV1, u32)>: OlderAttempts);
frozen! { struct OpenAttemptV1 for OpenAttempt { fence: u64, forager: u32 } }

frozen! {
    struct ClosedAttemptV1 for ClosedAttempt {
        fence: u64,
        forager: u32,
        epoch: u64,
        times: AttemptTimesV1,
        closed_at: u64,
        ending: EndingV1,
        message: Option<Arc<str>>,
        decided: Option<Box<DecidedV1>>,
    }
}

frozen! {
    enum EndingV1 for Ending {
        Succeeded,
        Failed(kind: FailureKindV1),
        Cancelled,
        TimedOut,
        Interrupted,
        Lost,
        Rejected(reason: RejectReasonV1),
        Returned,
    }
    except Ending::SucceededMasked
}

frozen! { struct DecidedV1 for Decided { verdict: VerdictKindV1, by: Arc<str>, why: Arc<str>, at: u64 } }
frozen! { enum VerdictKindV1 for VerdictKind { Retry, Succeed, Fail } }
