//! The output of `apply`: a reply or a refusal for each command, and the events.

use std::sync::Arc;

use antfarm_model::{ContentDigest, DrillId, Epoch, FeatureLevel, Name, WallTime};

use super::Command;
use super::blocker::Blocker;
use super::event::Event;
use crate::state::{Position, Reply, RunKind, VerdictKind};

/// The result of applying an entry. It is the same on every replica.
#[derive(Debug, Clone, PartialEq, Default)]
pub struct Outcome {
    /// The entry's position in the log.
    pub position: Position,
    /// One answer for each command, in order.
    pub answers: Vec<Result<Reply, Refusal>>,
    /// The events, in order.
    pub events: Vec<Event>,
}

/// Why a command was refused. The state is unchanged, except that a refused submission discards its upload.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The entry was proposed in one epoch but written to the log in another.
    #[error("decided in epoch {decided}, written in epoch {written}")]
    StaleEpoch {
        /// The epoch in which the commands were decided.
        decided: Epoch,
        /// The epoch of the entry's term.
        written: Epoch,
    },
    /// The submitted bytes do not decode as a graph.
    #[error("the submitted bytes are not a graph: {0}")]
    BadGraph(super::CodecError),
    /// The submitted bytes decode, but the graph fails validation.
    #[error("the submitted graph is not valid: {0}")]
    UnsoundGraph(antfarm_model::Unsound),
    /// A result exceeds the hard size limit.
    #[error("a result may have at most {} bytes", Command::MAX_RESULT_BYTES)]
    ResultTooLarge,
    /// Parts of the upload are missing.
    #[error("the upload is incomplete or was dropped after waiting too long: submit again")]
    UploadIncomplete,
    /// There are too many unfinished uploads.
    #[error("too many unfinished uploads: try again later")]
    TooManyUploads,
    /// A different graph already has the submitted id.
    #[error(
        "another graph with the id {0} exists: continue it with the new document (`antfarm graph retry {0} --with \
         FILE`), or choose another id to run everything again (`antfarm submit --id`)"
    )]
    GraphConflict(Name),
    /// The id is still reserved by a recently removed graph.
    #[error("the id {0} belonged to a graph that was removed recently: choose another id (`antfarm submit --id`)")]
    IdTaken(Name),
    /// Nodes name tools that have no manifest.
    #[error("{} without a manifest: declare each with `antfarm tool apply`, then submit again", tools(.0))]
    UnknownTools(Vec<Name>),
    /// There is no such graph.
    #[error("there is no such graph")]
    UnknownGraph,
    /// The graph has ended.
    #[error(
        "the graph has already ended, so it cannot be paused, resumed or cancelled; `antfarm graph show` shows its state"
    )]
    GraphEnded,
    /// The graph has not ended.
    #[error("the graph has not ended: cancel it first, and wait until its attempts have stopped")]
    GraphActive,
    /// There is no such tool.
    #[error("there is no tool {0}")]
    UnknownTool(Name),
    /// The tool is used by graphs that have not been removed.
    #[error("running or finished graphs use the tool {0}: delete them first, or wait until they are removed")]
    ToolInUse(Name),
    /// There is no such forager.
    #[error("there is no such forager")]
    UnknownForager,
    /// The command names an earlier incarnation of the forager.
    #[error("the forager has registered again with a newer incarnation")]
    StaleIncarnation,
    /// Another process holds the forager name, and its lease has not expired.
    #[error(
        "the name {0} belongs to another process, which is sending heartbeats or still holds a lease: give this one \
         another name, start it with that process's data directory, or stop that process and wait until its lease \
         expires"
    )]
    NameHeld(Name),
    /// The attempt is not open at this forager: it was closed before, or never opened.
    #[error("the attempt is not open at this forager")]
    UnknownAttempt,
    /// The instance is not ready.
    #[error("the instance is not ready")]
    NotReady,
    /// The forager is not accepting work.
    #[error("the forager is not accepting work")]
    ForagerUnavailable,
    /// The forager has no free slot.
    #[error("the forager has no free slot")]
    NoSlot,
    /// The forager does not have the tool.
    #[error("the forager does not have the tool")]
    NoSuchToolThere,
    /// The node is pinned to another forager.
    #[error("the node is pinned to another forager")]
    PinnedElsewhere,
    /// The node requires labels that the forager does not have.
    #[error("the forager lacks a label that the node requires")]
    LabelsNotMet,
    /// The assignment would exceed `max_concurrent`, `rate` or `max_parallel`.
    #[error("the tool or the graph is at its limit")]
    AtLimit,
    /// There is no such instance.
    #[error("there is no such instance")]
    UnknownInstance,
    /// The instance needs no decision.
    #[error("the instance needs no decision")]
    NothingToDecide,
    /// The decision does not name the attempt whose outcome is unknown.
    #[error("the decision does not name the attempt whose outcome is unknown: `antfarm node explain` shows its fence")]
    WrongFence,
    /// The previous attempt may still be running.
    #[error("the previous attempt may still be running: make sure that it has ended, then decide with --assume-ended")]
    EndNotProven,
    /// The attempt already has a different decision.
    #[error("{by} decided {} about this attempt at {at}: nothing was changed; check the node again", .verdict.as_str())]
    AlreadyDecided {
        /// The author of the earlier decision.
        by: Arc<str>,
        /// The earlier verdict.
        verdict: VerdictKind,
        /// The time of the earlier decision.
        at: WallTime,
    },
    /// The forager recently rejected this node.
    #[error("the forager recently rejected this node: it can be assigned again after a backoff")]
    BacksOff,
    /// The tool, or the node's command, is quarantined at the forager.
    #[error("the forager is quarantined for this tool after too many consecutive failures")]
    ToolQuarantined,
    /// The command belongs to a higher feature level than the cluster's.
    #[error(
        "this request needs feature level {needed}, but the cluster is at level {current}: install the new version on \
         every queen, then run `antfarm cluster upgrade`"
    )]
    UpgradeRequired {
        /// The level of the command.
        needed: FeatureLevel,
        /// The level of the cluster.
        current: FeatureLevel,
    },
    /// The forager may still hold a lease.
    #[error(
        "forager {0} may still hold a lease: stop it, and wait until `antfarm forager list` shows it as stopped or lost"
    )]
    ForagerNotLost(Name),
    /// Another drill is running, or its canaries (test graphs, foragers and tools) are not removed yet.
    #[error("another drill, {0}, is running or still has canaries: wait until it has ended and they are removed")]
    DrillInProgress(DrillId),
    /// The drill has ended, or never started.
    #[error("{0} is not running: it has ended or expired")]
    DrillNotRunning(DrillId),
    /// A valid token has this name, or the name is reserved.
    #[error("the token name {0} is in use or reserved: choose another name, or revoke that token first")]
    TokenNameTaken(Name),
    /// Another token has this secret, or had it until it was revoked.
    #[error("this secret belongs to another token or was revoked: generate a new one")]
    TokenSecretUsed,
    /// There is no such token.
    #[error("there is no token {0}: `antfarm token list` shows the existing ones")]
    UnknownToken(Name),
    /// The limit on valid tokens is reached.
    #[error("a cluster holds at most {0} valid tokens: revoke one first")]
    TooManyTokens(usize),
    /// The limit on revoked bootstrap tokens is reached.
    #[error("at most {0} bootstrap tokens can be revoked: remove this one from every queen's configuration instead")]
    TooManyBootstrapTokens(usize),
    /// The forager's name is revoked.
    #[error("the forager name {0} is permanently revoked: use another name, with a new certificate")]
    ForagerRevoked(Name),
    /// The limit on revoked foragers is reached.
    #[error("at most {0} forager names can be revoked: rotate the CA to exclude more")]
    TooManyRevokedForagers(usize),
    /// Only a finished graph can be retried.
    #[error(
        "the graph has not finished: it runs, or waits for a decision or an approval; see `antfarm graph show`, or stop it \
         first with `antfarm graph cancel`"
    )]
    GraphUnfinished,
    /// Cancelled attempts of the graph may still be running.
    #[error("cancelled attempts of the graph are still stopping: try again when they have ended")]
    AttemptsStopping,
    /// The graph is a run of a schedule that forbids overlap, and another run is active.
    #[error(
        "the schedule {schedule} does not allow runs to overlap, and {blocker}: retry when that run has ended; \
         `antfarm schedule pause {schedule}` keeps the next one from starting"
    )]
    RunsWouldOverlap {
        /// The schedule.
        schedule: Name,
        /// The active run that the retry would overlap.
        blocker: Box<Blocker>,
    },
    /// The retry request names a run of the graph that has not begun.
    #[error("there is no such run: the graph is in run {current}")]
    UnknownRun {
        /// The graph's current run.
        current: u32,
    },
    /// A retry would repeat irrevocable nodes.
    #[error(
        "a retry can repeat irrevocable nodes that may already have had their effect: {}; check them, then confirm \
         with --repeat-irrevocable",
        abbreviated_list(.first, *.count)
    )]
    RepeatsIrrevocable {
        /// The names of the first few irrevocable nodes.
        first: Vec<Name>,
        /// The total number of irrevocable nodes that would be repeated.
        count: usize,
    },
    /// A `for_each` node cannot be marked as succeeded before its list is known.
    #[error(
        "the list of this for_each node is not known, so it has no items that could have succeeded: resume the graph to \
         compute the list, then decide each item"
    )]
    ListUnknown,
    /// A deadline passed while the restored graph was paused, so resuming the graph would start its conditional nodes.
    #[error(
        "the deadline of {node} passed at {deadline}, while the restored graph was paused, and the previous cluster may \
         have met it: resume with `--deadlines waive` to continue the graph, or with `--deadlines expire` to expire the \
         node and run the nodes with `when`"
    )]
    DeadlinePassedInRestore {
        /// The first overdue node.
        node: Name,
        /// The overdue node's deadline.
        deadline: WallTime,
    },
    /// There is no such schedule.
    #[error("there is no schedule {0}: `antfarm schedule list` shows the existing ones")]
    UnknownSchedule(Name),
    /// The command was computed from an earlier state of the schedule.
    #[error("the schedule {0} changed during the request: try again")]
    ScheduleChanged(Name),
    /// The schedule's queue has no room for the requested runs.
    #[error(
        "a schedule queues at most {limit} {} runs: wait until earlier ones have started, or drop them with `antfarm \
         schedule pause`",
        .kind.as_str()
    )]
    ScheduleQueueFull {
        /// The kind of the runs.
        kind: RunKind,
        /// Maximum number of queued runs of that kind.
        limit: usize,
    },
    /// The limit on schedules is reached.
    #[error("a cluster holds at most {0} schedules: delete one first")]
    TooManySchedules(usize),
    /// The requested run times are out of order or in the future.
    #[error("the times of runs must be in ascending order and in the past")]
    InvalidRunTimes,
    /// The request is a duplicate of a finished request, whose answer [`State::request`](crate::State::request)
    /// returns.
    #[error("the request has already been answered")]
    RequestRepeated,
    /// The request is too old to be deduplicated, or this cluster never issued the position in its id.
    #[error(
        "the request's id is too old, or was not issued by this cluster, so this copy was not applied; an earlier copy \
         may have been"
    )]
    RequestExpired,
    /// The request id was already used for a request with different content.
    #[error("this Idempotency-Key belongs to a different request: use a new key for each request")]
    RequestIdReused,
    /// The limit on stored caller-chosen idempotency keys is reached.
    #[error(
        "the cluster remembers at most {0} Idempotency-Key values that callers chose: wait until older ones expire, or \
         build the key from GET /v1/cluster/position"
    )]
    TooManyRequestKeys(usize),
    /// No bundle has this digest.
    #[error("there is no bundle {0}: it was never sent, or it expired unused; send it again")]
    UnknownBundle(ContentDigest),
    /// The store's marker is not the one that the proposer has seen, or the new marker is not in the cluster's namespace.
    #[error("the cluster's store or its unique id changed during the request: try again")]
    StoreChanged,
    /// The node has inputs or outputs, and the forager has not found the cluster's marker in its store.
    #[error("the forager does not have the cluster's store")]
    NoStoreThere,
    /// The node has no `approval`.
    #[error("the node has no approval; `antfarm node pending` lists the approvals and decisions that wait")]
    NotAnApproval,
    /// The approval names its tokens, and the request has none of them.
    #[error("only these tokens may answer this approval: {}", abbreviated_list(.0, .0.len()))]
    NotAnApprover(Vec<Name>),
    /// The approval has a different answer.
    #[error("{by} {} this node at {at}: nothing was changed", if *.approved { "approved" } else { "rejected" })]
    AlreadyAnswered {
        /// The author of the earlier answer.
        by: Arc<str>,
        /// Whether that was an approval.
        approved: bool,
        /// The time of the earlier answer.
        at: WallTime,
    },
    /// The approval has expired, was skipped or cancelled, or the answer is for another run.
    #[error("the approval was skipped or cancelled, has expired, or is in a later run; see `antfarm node explain`")]
    ApprovalClosed,
    /// An approval with `for_each` cannot be answered before it has items.
    #[error("this approval has no items yet: answer each item once its for_each list is known")]
    ApprovalWithoutItems,
    /// The requests of the open attempts would exceed the forager's capacity.
    #[error("the forager does not have the requested resources free")]
    NoResources,
    /// The node uses a secret that the forager does not have.
    #[error("the forager lacks a secret that the node uses")]
    SecretsNotThere,
    /// A revision removes or weakens approvals, or would keep their answers for other work.
    #[error(
        "with this revision, changed work could run without a new answer to these approvals: {}; check that, then \
         confirm with --bypass-approvals",
        abbreviated_list(.first, *.count)
    )]
    BypassesApprovals {
        /// The names of the first few approvals.
        first: Vec<Name>,
        /// The total number of such approvals.
        count: usize,
    },
    /// A retry without a document would run revised code under the answer of this approval.
    #[error(
        "a revision has changed the graph's files, and the answer to {0} may not cover them: add --with FILE to ask \
         again, and also --bypass-approvals to keep the answer"
    )]
    AnswerPrecedesCode(Name),
    /// The graph was retried in another way after the revision was planned.
    #[error("the revision was planned for run {planned}, but the graph is now in run {current}: nothing was changed")]
    RunSuperseded {
        /// The run that the request names.
        planned: u32,
        /// The graph's current run.
        current: u32,
    },
    /// The graph only waits for the archive, and its outputs may have been deleted.
    #[error("the graph's retention has ended, and it only waits to be archived: submit it again under another id")]
    RetentionEnded,
    /// The limit on a graph's revisions is reached.
    #[error("a graph has at most {0} revisions: submit the document under another id")]
    TooManyRevisions(u32),
    /// The parameters of a triggered run exceed their size limit.
    #[error("the parameters count as {bytes} bytes, but one run may have at most {limit}: put them in the schedule")]
    ParamsTooLarge {
        /// Their size, including a fixed amount for each.
        bytes: usize,
        /// The limit.
        limit: usize,
    },
    /// No dataset has this digest, or some of its blocks were never sent.
    #[error("there is no complete dataset {0}: it was never sent, or it expired unused; send it again")]
    UnknownDataset(ContentDigest),
    /// This node takes a local path, or a dataset that the graph's bundle does not list.
    #[error(
        "the node {0} takes a local file that was not sent with the graph: use `antfarm submit` or `antfarm schedule \
         apply`, or POST it to /v1/datasets and list it in the bundle"
    )]
    UnlistedDataset(Box<str>),
}

fn abbreviated_list(first: &[Name], count: usize) -> String {
    let names = first.iter().map(Name::as_str).collect::<Vec<_>>().join(", ");
    if count > first.len() { format!("{names} and {} more", count - first.len()) } else { names }
}

fn tools(names: &[Name]) -> String {
    let list: Vec<&str> = names.iter().map(Name::as_str).collect();
    if let [one] = list.as_slice() {
        format!("the tool {one} is")
    } else {
        format!("the tools {} are", list.join(", "))
    }
}
