//! The commands in the Raft log. Their stored forms are in `codec`.

mod access;
mod archive;
mod backup;
mod blocker;
mod codec_error;
mod compat;
mod drill;
mod entry;
mod event;
mod files;
mod flow;
mod lease;
mod notify;
mod outcome;
mod request;
mod resources;
mod restore;
mod retry;
mod schedule;

use std::sync::Arc;

use antfarm_model::{
    CostClass, FeatureLevel, Fence, ForagerNo, GraphNo, Incarnation, Manifest, Name, NodeNo, Outputs, Span,
};
use serde::{Deserialize, Serialize};

use crate::state::{
    AttemptId, Attempts, FailureKind, InstanceId, Instances, RejectReason, Settings, Tool, VerdictKind,
};
pub use access::{AccessCommand, AccessEvent};
pub use archive::ArchiveCommand;
pub use backup::BackupCommand;
pub use blocker::{Blocker, BlockerState};
pub use codec_error::CodecError;
pub use compat::LimitedTool;
pub use drill::DrillCommand;
pub use entry::Entry;
pub use event::Event;
pub use files::FilesCommand;
pub use flow::FlowCommand;
pub use lease::LeaseCommand;
pub use notify::NotifyCommand;
pub use outcome::{Outcome, Refusal};
pub use request::RequestCommand;
pub use resources::ResourceCommand;
pub use restore::{Activation, PassedDeadlines, RestoreCommand};
pub use retry::{NewRevision, RetryCommand};
pub use schedule::ScheduleCommand;

/// One change to the state. Commands refer to graphs and foragers by number, and by name only where a number may not
/// exist yet.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Declares a tool without a disconnect grace or limits.
    #[deprecated(since = "0.2.0", note = "use `Command::define_tool`")]
    PutTool(Manifest),
    /// Deletes a tool's manifest. Refused until all graphs that use it are removed.
    DeleteTool {
        /// The tool.
        name: Name,
    },
    /// A part of a graph that is too large for one entry.
    Upload {
        /// The upload's id, which the leader chooses and never reuses.
        upload: u64,
        /// The number of the part, from 0.
        part: u32,
        /// The part's content.
        bytes: Arc<[u8]>,
        /// The total number of parts. The graph can be decoded once the last has arrived.
        parts: u32,
    },
    /// Submits a graph.
    Submit(GraphSource),
    /// Cancels a graph according to its `on_cancel`.
    #[deprecated(since = "0.3.0", note = "use `Command::Cancel`")]
    CancelGraph {
        /// The graph.
        graph: GraphNo,
    },
    /// Stops assigning a graph's instances until it is resumed.
    PauseGraph {
        /// The graph.
        graph: GraphNo,
    },
    /// Resumes a paused graph.
    #[deprecated(since = "0.3.0", note = "use `Command::Resume`")]
    ResumeGraph {
        /// The graph.
        graph: GraphNo,
    },
    /// Removes a finished graph and reserves its id for `dedupe_window`.
    RemoveGraph {
        /// The graph.
        graph: GraphNo,
        /// How long the id stays reserved.
        dedupe_window: Span,
    },
    /// Resolves an instance in `needs_decision`.
    Decide(Decision),
    /// Registers a forager process.
    Register(Registration),
    /// Stops assignments to a forager.
    Drain {
        /// The forager.
        forager: ForagerNo,
    },
    /// Ends a drain, and clears the forager's backoffs and quarantines.
    Undrain {
        /// The forager.
        forager: ForagerNo,
    },
    /// Marks a silent forager as suspect, and requeues its `pure` and `idempotent` instances, except those that are
    /// uploading their outputs.
    Suspect {
        /// The forager.
        forager: ForagerNo,
        /// The silent incarnation.
        incarnation: Incarnation,
    },
    /// Marks a suspect forager as healthy again, because its heartbeats have resumed.
    Trust {
        /// The forager.
        forager: ForagerNo,
        /// The incarnation that is responsive again.
        incarnation: Incarnation,
    },
    /// Marks a forager with an expired lease as lost. Closes its attempts, except those with a disconnect grace.
    Lose {
        /// The forager.
        forager: ForagerNo,
        /// The incarnation whose lease has expired.
        incarnation: Incarnation,
    },
    /// Opens an attempt for each instance. The entry's log index determines their fence.
    Assign {
        /// The forager that will run the instances.
        forager: ForagerNo,
        /// The forager's incarnation at the time of the decision.
        incarnation: Incarnation,
        /// The instances to run.
        instances: Instances,
    },
    /// A forager reports that attempts have started.
    Started {
        /// The reporting forager.
        forager: ForagerNo,
        /// The started attempts.
        attempts: Attempts,
    },
    /// A forager refuses attempts that it has not started.
    Reject {
        /// The reporting forager.
        forager: ForagerNo,
        /// The rejected attempts.
        attempts: Attempts,
        /// The forager's reason.
        reason: RejectReason,
    },
    /// A forager returns attempts that it has not started. Unlike a rejection, this causes no backoff.
    Return {
        /// The reporting forager.
        forager: ForagerNo,
        /// The returned attempts.
        attempts: Attempts,
    },
    /// A forager reports that attempts have ended.
    End {
        /// The reporting forager.
        forager: ForagerNo,
        /// The ended attempts.
        attempts: Attempts,
        /// The outcome that all these attempts share.
        outcome: AttemptOutcome,
    },
    /// Raises the cluster's feature level; does nothing if the cluster is already at or above `level`. The proposer
    /// must first check that every member supports the level.
    RaiseFeatureLevel {
        /// The new level.
        level: FeatureLevel,
    },
    /// Removes a lost forager from the registry. Needs feature level 2.
    RemoveForager {
        /// The forager.
        forager: ForagerNo,
    },
    /// Replaces the replicated settings. Needs feature level 2. If the lease terms change, the proposer must grant no
    /// lease under the old terms afterwards.
    Configure(Box<Settings>),
    /// Lowers the work budget, for small queens and so that simulations reach the backlog with small graphs.
    /// Needs feature level 2.
    SetWorkBudget {
        /// The new budget, clamped to between 1 and [`State::DEFAULT_WORK_BUDGET`](crate::State::DEFAULT_WORK_BUDGET).
        units: u32,
    },
    /// A command about a forager's lease. Needs feature level 2.
    Lease(LeaseCommand),
    /// Sets the cluster's unique id to these random bits, unless it has one. Needs feature level 2.
    SetClusterUid([u64; 2]),
    /// Sets the cluster's wall clock back to the entry's time, before any of the entry's timers and commands. Needs
    /// feature level 2.
    RewindWall,
    /// Gives a restored cluster its unique id and its range of epochs and fences, once. Needs feature level 2.
    Activate(Activation),
    /// Starts, renews or ends a drill. Needs feature level 2.
    Drill(DrillCommand),
    /// A command about tokens, revoked foragers or authorship. Needs feature level 2.
    Access(AccessCommand),
    /// Runs a finished graph again, keeping the results of succeeded instances. Needs feature level 2.
    #[deprecated(since = "0.3.0", note = "use `Command::Retry`")]
    RetryGraph(Retry),
    /// Changes a schedule or starts one of its runs. Needs feature level 2.
    Schedule(ScheduleCommand),
    /// Like `PutTool`, for a manifest with limits. Needs feature level 2.
    #[deprecated(since = "0.2.0", note = "use `Command::define_tool`")]
    PutLimitedTool(Box<LimitedTool>),
    /// Records a client's request, so that it takes effect at most once. Needs feature level 3.
    Request(Box<RequestCommand>),
    /// A command that applies only to a cluster restored from a backup. Needs feature level 3.
    Restore(RestoreCommand),
    /// Declares a tool, or replaces its definition. A disconnect grace or limits need feature level 2, and
    /// resources level 3.
    DefineTool(Box<Tool>),
    /// A command about bundles, the object store or an upload of outputs. Needs feature level 3.
    Files(Box<FilesCommand>),
    /// A command about a condition, a sub-graph, an approval or a graph's memory. Needs feature level 3.
    Flow(Box<FlowCommand>),
    /// A command about capacities, reservations or usage. Needs feature level 3.
    Resources(Box<ResourceCommand>),
    /// Submits all of these encoded graphs, or none if one is refused. Needs feature level 3.
    SubmitBatch(Vec<Arc<[u8]>>),
    /// Cancels a graph.
    Cancel {
        /// The graph.
        graph: GraphNo,
        /// Whether the nodes with `when: always` still run; `None` follows the graph's `on_cancel`. `false` also stops
        /// a clean-up that has begun. A choice needs feature level 3.
        cleanup: Option<bool>,
    },
    /// Resumes a paused graph.
    Resume {
        /// The graph.
        graph: GraphNo,
        /// What becomes of the deadlines that passed while a restored graph was paused. A choice needs feature level 3.
        deadlines: Option<PassedDeadlines>,
    },
    /// A step of an automatic backup. Needs feature level 3.
    Backup(BackupCommand),
    /// A change of the archive. Needs feature level 3.
    Archive(Box<ArchiveCommand>),
    /// Runs a finished graph again, keeping the results that still hold. Needs feature level 2.
    Retry(Box<RetryCommand>),
    /// A change of the notifications' outbox. Needs feature level 4.
    Notify(Box<NotifyCommand>),
}

impl Command {
    /// Hard limit on the size of a result in bytes, regardless of the configured limit.
    pub const MAX_RESULT_BYTES: usize = 1 << 20;

    /// Maximum length of a failure message in bytes.
    pub const MAX_MESSAGE_BYTES: usize = 64 << 10;

    /// A [`Command::DefineTool`].
    pub fn define_tool(tool: impl Into<Tool>) -> Self {
        Self::DefineTool(Box::new(tool.into()))
    }

    /// The encoded graphs that this command submits and carries whole.
    #[doc(hidden)]
    #[expect(clippy::wildcard_enum_match_arm, reason = "of the other commands, only a schedule's can submit a graph")]
    pub fn inline_graphs(&self) -> &[Arc<[u8]>] {
        match self {
            Self::Submit(GraphSource::Inline(graph)) => std::slice::from_ref(graph),
            Self::SubmitBatch(graphs) => graphs,
            _ => self.scheduled_graph().map_or(&[], std::slice::from_ref),
        }
    }

    /// The new document of a revision, with the command that carries it.
    #[doc(hidden)]
    pub fn revision(&self) -> Option<(&RetryCommand, &GraphSource)> {
        let Self::Retry(retry) = self else { return None };
        Some((retry, retry.source()?))
    }

    /// Merges `next` into this command if it is the same report for the adjacent attempts. Returns whether it did. The
    /// result is equivalent to applying both in order. Rejections are never merged, because each one counts towards
    /// backoffs and quarantines.
    pub fn join(&mut self, next: &Self) -> bool {
        match (self, next) {
            (Self::End { forager, attempts, outcome }, Self::End { forager: of, attempts: more, outcome: equal }) => {
                forager == of && outcome == equal && attempts.join(more)
            }
            (Self::Started { forager, attempts }, Self::Started { forager: of, attempts: more })
            | (Self::Return { forager, attempts }, Self::Return { forager: of, attempts: more }) => {
                forager == of && attempts.join(more)
            }
            (_, _) => false,
        }
    }
}

/// Where the bytes of a submitted graph or of a bundle are.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum GraphSource {
    /// In the command itself.
    Inline(Arc<[u8]>),
    /// In earlier `Upload` commands.
    Uploaded {
        /// The upload's id.
        upload: u64,
        /// The number of parts that the upload must have.
        parts: u32,
    },
}

/// An operator's decision about an instance whose outcome is unknown.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// The instance.
    pub instance: InstanceId,
    /// The attempt with the unknown outcome. A decision that names an older attempt changes nothing.
    pub fence: Fence,
    /// How to resolve the instance.
    pub verdict: Verdict,
    /// The operator who decided.
    pub by: Arc<str>,
    /// The operator's reason.
    pub why: Arc<str>,
}

/// The ways to resolve `needs_decision`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Verdict {
    /// Runs the instance again. The previous attempt must be known or assumed to have ended.
    Retry {
        /// Allows the retry without proof that the previous attempt has ended.
        assume_ended: bool,
    },
    /// Marks the instance as succeeded.
    Succeed {
        /// The result, as JSON.
        result: Arc<str>,
    },
    /// Marks the instance as failed.
    Fail,
}

impl Verdict {
    /// The verdict without its fields.
    pub const fn kind(&self) -> VerdictKind {
        match self {
            Self::Retry { .. } => VerdictKind::Retry,
            Self::Succeed { .. } => VerdictKind::Succeed,
            Self::Fail => VerdictKind::Fail,
        }
    }
}

/// The registration that a forager process sends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registration {
    /// The forager's name.
    pub name: Name,
    /// A random number that the process picks at startup and sends in every registration. It makes a resend after a
    /// lost reply idempotent.
    pub process: Option<u64>,
    /// The earlier incarnation whose journal the process holds. The journal entitles the process to take over that
    /// incarnation's attempts.
    pub former: Option<Incarnation>,
    /// The earlier incarnation's attempts that are in the journal.
    pub known: Vec<AttemptId>,
    /// Whether the machine has rebooted since the earlier incarnation ran. If so, attempts that are missing from the
    /// journal may have started.
    pub rebooted: bool,
    /// How many attempts the forager runs at once.
    pub slots: u32,
    /// The slot limit of each cost class, indexed by [`CostClass::index`].
    pub class_slots: [Option<u32>; CostClass::ALL.len()],
    /// How many attempts the forager queues beyond its slots, to start as soon as a slot is free.
    pub prefetch: u32,
    /// The tools that the forager offers.
    pub tools: Vec<Name>,
    /// The number of consecutive forager losses after which an instance fails as poison.
    pub poison_limit: u32,
}

/// How an attempt ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum AttemptOutcome {
    /// The program returned a result.
    Succeeded {
        /// The result, as JSON.
        result: Arc<str>,
    },
    /// The program failed or could not be started.
    Failed {
        /// The kind of failure.
        kind: FailureKind,
        /// Details, such as the tail of the program's standard error.
        message: Arc<str>,
    },
    /// The forager stopped the attempt after a cancellation.
    Cancelled {
        /// Whether the attempt had started.
        started: bool,
    },
    /// The attempt was stopped by a forager crash, a lease expiry or a reboot. Its effect is unknown.
    Interrupted,
    /// Like `Succeeded`, but masking replaced a secret in the result. Needs feature level 3.
    SucceededMasked {
        /// The result, after masking.
        result: Arc<str>,
    },
    /// Like `Failed`, for a failure that another attempt would repeat.
    FailedPermanently {
        /// The kind of failure.
        kind: FailureKind,
        /// Details, such as the tail of the program's standard error.
        message: Arc<str>,
    },
    /// The program returned a result, and its outputs are stored. This describes one attempt. Needs feature level 3.
    SucceededWithOutputs {
        /// The result, as JSON.
        result: Arc<str>,
        /// Whether masking replaced a secret in the result.
        masked: bool,
        /// The attempt's files.
        outputs: Box<Outputs>,
    },
}

impl AttemptOutcome {
    /// The files that the attempt stored.
    #[doc(hidden)]
    pub fn outputs(&self) -> Option<&Outputs> {
        if let Self::SucceededWithOutputs { outputs, .. } = self { Some(outputs) } else { None }
    }

    /// Whether the attempt succeeded with a result in which masking replaced a secret.
    #[doc(hidden)]
    pub const fn is_masked(&self) -> bool {
        matches!(self, Self::SucceededMasked { .. } | Self::SucceededWithOutputs { masked: true, .. })
    }

    /// The result, if the attempt succeeded.
    #[doc(hidden)]
    pub const fn result(&self) -> Option<&Arc<str>> {
        match self {
            Self::Succeeded { result }
            | Self::SucceededMasked { result }
            | Self::SucceededWithOutputs { result, .. } => Some(result),
            Self::Failed { .. } | Self::FailedPermanently { .. } | Self::Cancelled { .. } | Self::Interrupted => None,
        }
    }

    /// The kind and the message, if the attempt failed.
    #[doc(hidden)]
    pub const fn failure(&self) -> Option<(FailureKind, &Arc<str>)> {
        let (Self::Failed { kind, message } | Self::FailedPermanently { kind, message }) = self else { return None };
        Some((*kind, message))
    }

    /// Whether the failure is permanent, or the program succeeded with unusable output.
    pub(crate) const fn forbids_retry(&self) -> bool {
        use FailureKind::{BadResult, ResultTooLarge};
        matches!(self, Self::FailedPermanently { .. } | Self::Failed { kind: BadResult | ResultTooLarge, .. })
    }
}

/// A request to rerun the unsuccessful instances of a finished graph.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Retry {
    /// The graph.
    pub graph: GraphNo,
    /// The [run](crate::GraphRecord::run) to retry. Once a later run has begun, the request changes nothing.
    pub run: u32,
    /// A node to rerun together with all its downstream nodes, even if they succeeded.
    pub from: Option<NodeNo>,
    /// Allows repeating irrevocable instances that may already have taken effect.
    pub repeat_irrevocable: bool,
}
