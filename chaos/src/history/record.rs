//! The records that make up a history, one per line.
//!
//! Both `real` and `sim` write histories; only `sim` can see inside processes. A variant that only one of them writes
//! is marked with that name. A checker passes if the history has no records of the kind that it reads.
//!
//! A `life` field holds the start count of a process, from 1, so it distinguishes a restarted process from its
//! predecessor.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::attempt::{AttemptName, AttemptStep, HostileEnd, OpenAttempt};
use super::consensus::{Claim, DiskStep, Membership, Progress};
use super::event_log::Event;
use super::files::ObjectEvent;
use super::graph::GraphSpec;
use super::resources::Allocation;
use super::restores::Restored;
use super::schedule::ScheduleEvent;
use super::workflow::{Revision, Workflow, WorkflowEvent};
use super::workload::Workload;

/// One observation, with its time and author.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Record {
    /// Microseconds since the run began, by the harness's monotonic clock.
    pub(crate) at_us: u64,
    /// The observer that wrote the record, such as `client-1`, `watch-2` or `nemesis`.
    pub(crate) by: String,
    /// The sequence number among this author's records, from 0.
    pub(crate) seq: u64,
    #[serde(flatten)]
    pub(crate) what: What,
}

/// The content of a record.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(tag = "what", rename_all = "snake_case")]
pub(crate) enum What {
    /// The run's configuration.
    Plan(Plan),
    /// `real`: the work that the run is meant to cover.
    Workload { workload: Workload },
    /// A phase of the run begins.
    Phase { phase: Phase },
    /// A process was started.
    Started { process: String, life: u32, pid: i32 },
    /// A process exited although the harness had not killed it.
    Died { process: String, life: u32, status: String },
    /// A client sends a request to a queen.
    Invoke { op: u64, queen: u16, call: Call },
    /// The request succeeded. `life` is the queen's start count, or `None` if the queen restarted during the request.
    Ok { op: u64, status: u16, index: u64, life: Option<u32>, graph: Option<GraphShown> },
    /// The request was refused and had no effect.
    Fail { op: u64, status: u16, index: u64, problem: String },
    /// The outcome is unknown: the request may have taken effect, or may do so later.
    Info { op: u64, why: String },
    /// A fault begins. `confirmed_by` is a measurement that shows that the fault took effect.
    FaultOn { fault: u64, kind: FaultKind, on: String, confirmed_by: Option<String> },
    /// A fault ends. Some faults can be confirmed only at this point.
    FaultOff { fault: u64, confirmed_by: Option<String> },
    /// A queen's epoch and leadership, from its metrics.
    Status(QueenStatus),
    /// A queen's applied index, and the digest of its state at that index.
    Position { queen: u16, life: u32, applied: u64, digest: String },
    /// The forager list from one response of the leader.
    Foragers { index: u64, foragers: Vec<ForagerSeen> },
    /// A reader opens an event stream that starts after an index.
    Stream { queen: u16, after: u64 },
    /// A reader received all events of the log entry at `index`.
    Entry { index: u64, events: Vec<Event> },
    /// A reader has received all events up to this index.
    Read { upto: u64 },
    /// The events after `after` were unavailable, so the reader skipped ahead.
    Gap { after: u64, resumed_after: u64 },
    /// A queen logged that it became leader.
    Leads { queen: u16, life: u32, epoch: u64 },
    /// A forager logged that it persisted a new epoch.
    Learnt { forager: String, life: u32, epoch: u64 },
    /// How long it took to reach a liveness goal. If the goal was missed, `after_ms` is `None` and `last_look` holds
    /// the error of the last poll.
    Reached { goal: Goal, after_ms: Option<u64>, last_look: String },
    /// A graph's state and results at the end of the run.
    Final { graph: GraphShown, results: BTreeMap<String, Value> },
    /// The true time in milliseconds since 1970, and the maximum error of a clock that no fault has stepped.
    /// A history needs only one such record.
    Clock { wall_ms: u64, error_ms: u64 },
    /// The term and log indexes that a queen reports.
    Progress(Progress),
    /// The voters that a queen reports or applies.
    Members { queen: u16, membership: Membership },
    /// An event on a queen's disk. `real` records only faults.
    Disk { queen: u16, life: u32, step: DiskStep },
    /// `sim`: a queen sends a message that its recipient relies on, such as a vote or an acknowledgement.
    Claim { queen: u16, life: u32, claim: Claim },
    /// `sim`: a queen applies an entry. `digest` is a hash of the entry's bytes.
    Applied { queen: u16, life: u32, index: u64, term: u64, digest: String },
    /// `real`: a queen loses leadership for any reason. Read from logs after the run, so it has no exact time.
    Leaves { queen: u16, life: u32, epoch: u64 },
    /// `sim`: a queen replaces its state with a snapshot from a leader.
    Installed { queen: u16, life: u32, last: u64 },
    /// `sim`: a leader grants a lease to a forager's incarnation. `until_us` is the latest record time at which the
    /// forager could consider the lease valid.
    Granted { queen: u16, epoch: u64, forager: String, incarnation: u64, until_us: u64 },
    /// `sim`: a committed entry marks an incarnation as lost, or replaces it with an incarnation that lacks its
    /// journal. Recorded when the harness first sees the entry applied.
    Lost { forager: String, incarnation: u64 },
    /// `sim`: an attempt changes state on a forager, or the leader confirms its result. `may_overlap` is set for pure
    /// and idempotent tools.
    Attempt { forager: String, life: u32, attempt: AttemptName, may_overlap: bool, step: AttemptStep },
    /// `sim`: all open attempts in a queen's state.
    Open { queen: u16, applied: u64, attempts: Vec<OpenAttempt> },
    /// `real`: a queen's explanation of why a node waits, and the number of ready foragers at that time.
    Waits { graph: String, node: String, reason: String, ready_foragers: u32 },
    /// `real`: a process's resident memory in KiB.
    Memory { process: String, life: u32, kib: u64 },
    /// The length of a bounded queue. `real` records it only if metrics expose it.
    Queue { process: String, queue: String, length: u64, limit: u64 },
    /// The harness sent a hostile message to a process, with this outcome.
    Hostile { to: String, sent: String, end: HostileEnd },
    /// A leader reported that this queen lost acknowledged entries.
    Regressed { queen: u16 },
    /// `real`: a queen was removed from the cluster, and another took its place.
    Replaced { queen: u16, successor: u16 },
    /// `real`: a queen lost its disk. From the start `life` on, it has another Raft identity.
    Wiped { queen: u16, life: u32 },
    /// An action or observation of a workflow's operator.
    Workflow { graph: String, event: WorkflowEvent },
    /// An action or observation of a schedule's operator.
    Schedule { id: String, event: ScheduleEvent },
    /// The graph template that a schedule submits. The template has the schedule's id.
    Template { graph: GraphSpec },
    /// Something happened to the objects of the store.
    Object { event: ObjectEvent },
    /// `sim`: the leader applied an assignment of attempts with a request.
    Allocation(Allocation),
    /// `sim`: the cluster and its clients were destroyed. Later records are about the rebuilt cluster.
    Destroyed,
    /// `sim`: the rebuilt cluster has been activated.
    Restored(Restored),
}

/// The configuration of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Plan {
    pub(crate) scenario: String,
    pub(crate) seed: u64,
    /// Whether each process had its own network namespace or simulated host.
    pub(crate) hosts: bool,
    pub(crate) queens: u16,
    pub(crate) foragers: u16,
    pub(crate) slots: u32,
    /// Each forager's slots for the cost class `model`.
    pub(crate) model_slots: u32,
    /// Whether foragers size their own prefetch.
    #[serde(default)]
    pub(crate) auto_prefetch: bool,
    /// The kinds of fault that the run is meant to inject.
    pub(crate) faults: Vec<FaultKind>,
}

/// A phase of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Phase {
    /// Clients work, and no fault is active.
    Calm,
    /// Clients work while faults are injected.
    Faults,
    /// All faults have ended, and the submitted work finishes.
    Healed,
    /// The harness only reads the final state.
    Closing,
}

/// A kind of fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum FaultKind {
    /// A process is killed with SIGKILL and restarted.
    Kill,
    /// A process is paused with SIGSTOP and resumed with SIGCONT.
    Stop,
    /// Packets between two groups of hosts are dropped, both ways.
    Partition,
    /// Packets are dropped in one direction only.
    OneWay,
    /// A link goes down and up repeatedly.
    Flapping,
    /// Messages are lost.
    Loss,
    Delay,
    Duplication,
    Reordering,
    /// A disk stops responding.
    DiskStall,
    DiskError,
    DiskFull,
    /// The process is killed and its unsynced writes are lost.
    PowerLoss,
    /// A power loss that leaves the last write incomplete.
    TornWrite,
    /// A file is damaged while its process is stopped.
    Damage,
    /// A clock of one process jumps.
    ClockJump,
    /// A member joins or leaves.
    Membership,
    /// Leadership is handed over.
    Transfer,
    /// A snapshot and a log purge are forced.
    Snapshot,
    /// A second forager starts under a name that is in use.
    Impostor,
    /// A process receives unauthorized, malformed or long outdated messages.
    Hostile,
    /// A link carries fewer bytes per second than its users send.
    Bandwidth,
    /// One end of a connection discards its socket without notifying the other end.
    HalfOpen,
    /// Connections are reset repeatedly while many new ones arrive.
    ReconnectStorm,
    /// Every sync takes longer.
    SlowDisk,
    /// A data directory is replaced by an old copy.
    Rollback,
    /// A process gets a small share of a core.
    CpuStarvation,
    /// A rolling restart changes the queens' configuration.
    Reconfiguration,
    /// The object store refuses requests or does not respond.
    StoreOutage,
    /// The object store responds slowly.
    SlowStore,
    /// Writes to the object store time out, and take effect later.
    LateWrite,
    /// A queen starts with an empty data directory.
    LostDisk,
    /// A voter stays down until a spare has taken its place.
    DeadVoter,
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Kill => "kill",
            Self::Stop => "stop",
            Self::Partition => "partition",
            Self::OneWay => "one-way",
            Self::Flapping => "flapping",
            Self::Loss => "loss",
            Self::Delay => "delay",
            Self::Duplication => "duplication",
            Self::Reordering => "reordering",
            Self::DiskStall => "disk-stall",
            Self::DiskError => "disk-error",
            Self::DiskFull => "disk-full",
            Self::PowerLoss => "power-loss",
            Self::TornWrite => "torn-write",
            Self::Damage => "damage",
            Self::ClockJump => "clock-jump",
            Self::Membership => "membership",
            Self::Transfer => "transfer",
            Self::Snapshot => "snapshot",
            Self::Impostor => "impostor",
            Self::Hostile => "hostile",
            Self::Bandwidth => "bandwidth",
            Self::HalfOpen => "half-open",
            Self::ReconnectStorm => "reconnect-storm",
            Self::SlowDisk => "slow-disk",
            Self::Rollback => "rollback",
            Self::CpuStarvation => "cpu-starvation",
            Self::Reconfiguration => "reconfiguration",
            Self::StoreOutage => "store-outage",
            Self::SlowStore => "slow-store",
            Self::LateWrite => "late-write",
            Self::LostDisk => "lost-disk",
            Self::DeadVoter => "dead-voter",
        })
    }
}

/// A client request.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Call {
    /// Submits or resubmits a graph.
    Submit {
        graph: GraphSpec,
    },
    SubmitWorkflow {
        workflow: Workflow,
    },
    Retry {
        graph: String,
        /// The finished run to retry.
        run: u32,
        from: Option<String>,
        confirmed: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        revision: Option<Revision>,
    },
    /// Submits a different graph under an id that is already in use.
    Conflict {
        graph: String,
    },
    Cancel {
        graph: String,
    },
    /// Cancels a graph, overriding its `on_cancel`.
    CancelWith {
        graph: String,
        cleanup: bool,
    },
    /// Approves an instance with a value, or rejects it.
    Answer {
        graph: String,
        node: String,
        run: u32,
        value: Option<u64>,
        /// Whether the request's token may answer.
        is_entitled: bool,
    },
    Read {
        graph: String,
        stale: bool,
    },
    Decide {
        graph: String,
        /// The node or instance as it appears in the URL path, such as `pay` or `each[3]`.
        node: String,
        index: u32,
        fence: u64,
        verdict: Verdict,
    },
}

impl Call {
    /// The bundle that this call needs, if any.
    pub(crate) fn bundle(&self) -> Option<usize> {
        let (Self::SubmitWorkflow { workflow } | Self::Retry { revision: Some(Revision { spec: workflow, .. }), .. }) =
            self
        else {
            return None;
        };
        workflow.bundle
    }

    /// The id of the graph that this call submits, if any.
    pub(crate) fn submitted(&self) -> Option<&str> {
        match self {
            Self::Submit { graph } => Some(&graph.id),
            Self::SubmitWorkflow { workflow } => Some(&workflow.id),
            Self::Retry { .. }
            | Self::Conflict { .. }
            | Self::Cancel { .. }
            | Self::CancelWith { .. }
            | Self::Answer { .. }
            | Self::Read { .. }
            | Self::Decide { .. } => None,
        }
    }
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Submit { graph } => write!(f, "submit {}", graph.id),
            Self::SubmitWorkflow { workflow } => write!(f, "submit {}", workflow.id),
            Self::Retry { graph, run, .. } => write!(f, "retry run {run} of {graph}"),
            Self::Conflict { graph } => write!(f, "submit another {graph}"),
            Self::Cancel { graph } => write!(f, "cancel {graph}"),
            Self::CancelWith { graph, cleanup } => write!(f, "cancel {graph} (clean-up: {cleanup})"),
            Self::Answer { graph, node, value, .. } => write!(f, "answer {graph}/{node} with {value:?}"),
            Self::Read { graph, stale: false } => write!(f, "read {graph}"),
            Self::Read { graph, stale: true } => write!(f, "read {graph} (stale)"),
            Self::Decide { graph, node, index, verdict, .. } => {
                write!(f, "decide {} for {graph}/{node}[{index}]", verdict.as_str())
            }
        }
    }
}

/// An operator's decision about an instance with an unknown outcome.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Verdict {
    Retry,
    Succeed,
    Fail,
}

impl Verdict {
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Retry => "retry",
            Self::Succeed => "succeed",
            Self::Fail => "fail",
        }
    }
}

/// A graph as an API response describes it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GraphShown {
    pub(crate) id: String,
    /// The graph's position in submission order.
    pub(crate) number: u64,
    /// The digest of the graph's canonical form.
    pub(crate) digest: String,
    pub(crate) state: String,
    pub(crate) finished: bool,
}

/// A queen's epoch and leadership, from its metrics.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct QueenStatus {
    pub(crate) queen: u16,
    pub(crate) life: u32,
    pub(crate) epoch: u64,
    pub(crate) leads: bool,
}

/// A forager as the leader lists it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ForagerSeen {
    pub(crate) name: String,
    pub(crate) state: String,
    pub(crate) slots: u32,
    #[serde(default)]
    pub(crate) prefetch: u32,
    /// The number of open attempts in all cost classes.
    pub(crate) open: u32,
    /// The number of open attempts in the cost class `model`.
    pub(crate) open_model: u32,
}

/// A liveness goal: a condition that must hold within a time limit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Goal {
    /// A quorum acknowledges a leader.
    Leader,
    /// A new submission is acknowledged, timed from `Leader`.
    FreshSubmission,
    /// Every acknowledged graph has finished, timed from `Leader`.
    AllFinal,
    /// All queens have the same state, all foragers are ready and no attempt is open, timed from `AllFinal`.
    Settled,
    /// Work that waited for foragers continues, timed from the arrival of the first forager.
    Resumed,
    /// A healthy majority acknowledges a submission, timed from the failure or stall of the leader's disk.
    ServesAgain,
    /// A submission is acknowledged while a minority of the queens is half broken.
    WorkContinues,
    /// On slow links and disks, the leader does not change, every request succeeds, and a large graph is replicated
    /// only once.
    SlowStable,
    /// On slow links and disks, a submission is acknowledged, timed from the leader's failure.
    SlowFailover,
    /// On slow links and disks, a queen has caught up, timed from its restart or reconnection.
    SlowCatchUp,
    /// A follower that started from an old copy has caught up, and the leader has reported the lost entries.
    LogRepaired,
    /// A second cluster with the same name has been refused.
    ForeignRefused,
    /// Cluster time agrees with a majority of the queens' clocks.
    ClusterTime,
    /// The resubmission of a removed graph returns its final state.
    Resubmission,
    /// A queen has exited, timed from its first failed write.
    FailStop,
    /// A queen has refused a damaged data directory, timed from its start.
    DamageRefused,
    /// A restart or a step of a membership or configuration change is complete.
    Maintenance,
    /// The store and the foragers hold no file that the cluster does not need, timed from the last late write.
    NoGarbage,
    /// A node that competes with a stream of smaller ones has succeeded, timed from their submission.
    LargeNodeRuns,
    /// Each finished graph is in the archive once, and unchanged.
    Archived,
    /// A process on a copy of the store, or a store that lacks outputs, is reported; or no longer, once that is corrected.
    CopyNoticed,
    /// Every lost disk or dead voter is replaced, timed from the end of the faults.
    Redundant,
}
