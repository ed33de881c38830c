//! The reasons that an explanation can give.

use antfarm_model::{CostClass, EffectClass, Fence, Labels, MissingSecrets, Name, Rate, Span, WallTime, When};

use crate::command::Blocker;
use crate::state::{CancelReason, InstanceState, RejectReason};

/// Why an instance is in its current state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    /// Some of the instance's dependencies have not succeeded yet.
    WaitsFor {
        /// The names of the first few unfinished dependencies.
        first: Vec<String>,
        /// The total number of unfinished dependencies.
        count: usize,
    },
    /// The instance's `not_before` time is in the future.
    NotBefore(WallTime),
    /// The instance is in a retry backoff after a failure.
    HeldBack {
        /// Time until the backoff ends.
        left: Span,
        /// The number of failed attempts.
        failures: u32,
        /// The number of allowed attempts.
        tries: u32,
    },
    /// The cluster was restored, and the leases of the previous cluster have not ended.
    PreviousCluster {
        /// Time until the previous cluster's leases end.
        left: Span,
    },
    /// The instance's graph is paused.
    Paused,
    /// The instance's graph has been paused since a restore, and a deadline has passed meanwhile.
    DeadlineHeld,
    /// The instance's deadline has passed, and it is about to expire.
    DeadlinePassed,
    /// No forager has the tool.
    NoForagerWithTool {
        /// The tool.
        tool: Name,
        /// The first few lost foragers that had the tool.
        lost: Vec<Name>,
    },
    /// The instance is pinned to a forager that cannot accept it.
    PinNotMet {
        /// The forager.
        forager: Name,
        /// Why the forager cannot accept the instance.
        obstacle: Obstacle,
    },
    /// No forager with the tool can accept the instance, for reasons other than full slots.
    NoForagerAvailable {
        /// The tool.
        tool: Name,
        /// The first few foragers with the tool, each with its obstacle.
        obstacles: Vec<(Name, Obstacle)>,
        /// The number of foragers with the tool.
        count: usize,
    },
    /// The instance is next in its cost class, and every eligible forager is full.
    NoFreeSlot {
        /// The tool.
        tool: Name,
        /// The number of eligible foragers.
        full: usize,
        /// The obstacles of the first few other foragers with the tool.
        others: Vec<(Name, Obstacle)>,
    },
    /// Other instances of the same cost class are queued ahead, and every eligible forager is full.
    InQueue {
        /// The instance's cost class.
        class: CostClass,
        /// The number of instances queued ahead, counted up to a bound.
        before: usize,
        /// The number of eligible foragers.
        full: usize,
    },
    /// The instance is about to be assigned.
    AboutToBeAssigned,
    /// The instance is assigned to a forager that has not reported its start.
    Assigned {
        /// The forager.
        forager: Name,
        /// The attempt's fence.
        fence: Fence,
        /// Time since the assignment.
        ago: Span,
    },
    /// The instance is running on a forager.
    Runs {
        /// The forager.
        forager: Name,
        /// The attempt's fence.
        fence: Fence,
        /// Time since the start.
        ran_for: Span,
        /// Time until the timeout.
        left: Span,
    },
    /// The instance's attempt is cancelled, and the forager has not reported its end.
    BeingCancelled {
        /// The forager.
        forager: Name,
        /// The attempt's fence.
        fence: Fence,
        /// The reason for the cancellation.
        why: CancelReason,
    },
    /// The attempt's forager is not connected to the leader.
    ForagerSilent {
        /// The forager.
        forager: Name,
        /// Maximum time until the forager's lease expires.
        lease_left: Span,
        /// The tool's effect class, which determines what happens if the forager is lost.
        effects: EffectClass,
    },
    /// It is unknown whether the attempt took effect, so an operator must decide.
    NeedsDecision {
        /// Why the outcome is unknown.
        why: String,
        /// The attempt's fence.
        fence: Fence,
        /// The attempt's forager, if it is still registered.
        forager: Option<Name>,
        /// Whether the attempt has certainly stopped.
        proven: bool,
    },
    /// The instance has a result.
    Succeeded {
        /// The last attempt's forager, if it is still registered.
        forager: Option<Name>,
        /// The operator who marked the instance as succeeded, if any.
        decided_by: Option<String>,
    },
    /// The instance failed and will not be retried.
    Failed {
        /// The error message.
        why: String,
        /// The number of attempts.
        attempts: u32,
    },
    /// The instance's deadline passed.
    Expired {
        /// The deadline.
        deadline: Option<WallTime>,
        /// The number of attempts.
        attempts: u32,
    },
    /// The instance was cancelled, or will not start.
    Cancelled(Cause),
    /// The instance will not run.
    Skipped(Cause),
    /// The attempt's forager is unreachable, and the attempt may outlive the lease.
    DisconnectGrace {
        /// The forager.
        forager: Name,
        /// The attempt's disconnect grace.
        grace: Span,
        /// Time until the attempt is closed.
        left: Span,
    },
    /// The node has a `when` condition, and some upstream nodes have not ended.
    WaitsForEnd {
        /// The first few dependencies that have not ended or have an unfinished upstream node. The upstream instances
        /// that need a decision come before them, each with a note.
        first: Vec<String>,
        /// The total number of these, including those not listed.
        count: usize,
        /// The node's `when` condition.
        when: When,
    },
    /// The instance's tool has as many open attempts as `max_concurrent` allows.
    ToolAtLimit {
        /// The tool.
        tool: Name,
        /// The tool's `max_concurrent`.
        limit: u32,
    },
    /// The `rate` of the instance's tool allows no start now.
    RateLimited {
        /// The tool.
        tool: Name,
        /// The tool's rate limit.
        rate: Rate,
        /// Time until the tool's next start; `None` while assigned attempts must start first.
        left: Option<Span>,
    },
    /// The instance's graph has as many open attempts as `max_parallel` allows.
    GraphAtLimit {
        /// The graph's `max_parallel`.
        limit: u32,
    },
    /// Like `ToolAtLimit`, but the count includes programs whose end is unconfirmed.
    ToolBlocked {
        /// The tool.
        tool: Name,
        /// The tool's `max_concurrent`.
        limit: u32,
        /// The first few programs that may still be running.
        blockers: Vec<Blocker>,
    },
    /// Like `GraphAtLimit`, but the count includes programs whose end is unconfirmed.
    GraphBlocked {
        /// The graph's `max_parallel`.
        limit: u32,
        /// The first few programs that may still be running.
        blockers: Vec<Blocker>,
    },
    /// Foragers have the tool, but none of them has the required labels.
    NoForagerWithLabels {
        /// The tool.
        tool: Name,
        /// The node's `requires`.
        requires: Labels,
    },
    /// Under the fair order, other graphs wait in the same cost class, and every eligible forager is full.
    FairShare {
        /// The instance's cost class.
        class: CostClass,
        /// The number of open attempts that the instance's graph has in the class.
        open: u32,
        /// The number of other graphs that wait in the class.
        others: usize,
    },
    /// The node has inputs or outputs, and no forager that could otherwise run it has the cluster's store.
    NoForagerWithStore {
        /// The tool.
        tool: Name,
        /// Whether the cluster has identified its store.
        has_store: bool,
    },
    /// The program has succeeded, and its forager is storing the outputs.
    Uploading {
        /// The forager.
        forager: Name,
        /// The attempt's fence.
        fence: Fence,
    },
    /// The program has succeeded, and its forager became silent while storing the outputs.
    UploaderSilent {
        /// The forager.
        forager: Name,
        /// Maximum time until the forager's lease expires.
        lease_left: Span,
        /// The tool's effect class, which determines what happens if the forager is lost.
        effects: EffectClass,
    },
    /// A condition, a sub-graph, an approval or `optional` decides the state.
    Flow(super::FlowReason),
    /// No forager could hold the request, even if it ran nothing else.
    NoForagerWithResources(Box<super::Shortage>),
    /// The request fits on no forager now.
    NoFreeResources {
        /// What is free on the forager that is reserved for the instance, or else on the closest one.
        shortage: Box<super::Shortage>,
        /// The path of the instance for which that forager keeps resources free, if any.
        reserved_for: Option<String>,
    },
    /// No forager that could otherwise run the node has all of its secrets.
    NoForagerWithSecrets {
        /// The forager that the node is pinned to.
        pin: Option<Name>,
        /// The secrets.
        missing: MissingSecrets,
    },
}

/// Why an instance was cancelled or skipped.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// A client cancelled the instance's graph.
    GraphCancelled,
    /// Another instance of the graph failed, expired or was skipped.
    Node {
        /// The other instance's display name.
        name: String,
        /// The other instance's state.
        state: InstanceState,
        /// Whether the other instance ended the whole graph.
        ended_graph: bool,
    },
    /// The cause could not be determined.
    Unknown,
    /// The node with this name has `when: failure`, and no upstream node failed.
    NoFailure(String),
    /// The `if` of this instance is false.
    ConditionFalse {
        /// The instance's display name.
        name: String,
        /// The expression.
        condition: String,
        /// The values that it read, each with its path.
        values: Vec<(String, String)>,
        /// The first node on the way from there that also depends on another node.
        join: Option<String>,
    },
    /// A node has `when: any_succeeded`, and each of its dependencies was skipped, or is optional and has no result.
    NoSuccess {
        /// The node's name.
        join: String,
        /// What happened to one of the dependencies.
        example: Box<Cause>,
    },
}

/// Why a forager cannot accept an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// No forager of that name has registered.
    Unknown,
    /// The forager does not have the tool.
    LacksTool,
    /// The forager's lease has expired.
    Lost,
    /// The forager is disconnected or has missed heartbeats, but its lease has not expired.
    Suspect,
    /// The forager is not connected to this leader.
    NotConnected,
    /// The forager is draining.
    Draining,
    /// The forager is quarantined after too many consecutive rejections.
    Quarantined {
        /// Time until the quarantine ends.
        left: Span,
        /// The reason for the forager's last rejection.
        reason: Option<RejectReason>,
    },
    /// The node's tool or command is quarantined on the forager, or is being tried on others, after too many consecutive quick failures.
    ToolQuarantined {
        /// Time until the quarantine ends.
        left: Span,
    },
    /// The forager recently rejected this node.
    BacksOff {
        /// Time until the backoff ends.
        left: Span,
    },
    /// The forager already has an open attempt of this instance.
    HasAttempt,
    /// All of the forager's slots for the cost class are taken.
    Full,
    /// The forager stopped cleanly.
    Stopped,
    /// The forager's protocol level is too low for the instance.
    Outdated,
    /// The forager lacks a label that the node requires.
    LacksLabels,
    /// The node has inputs or outputs, and the forager has not found the cluster's marker in its store.
    LacksStore,
}

impl Reason {
    /// The stable code used in JSON output.
    pub const fn code(&self) -> &'static str {
        match self {
            Self::WaitsFor { .. } => "waits_for",
            Self::WaitsForEnd { .. } => "waits_for_end",
            Self::NotBefore(_) => "not_before",
            Self::HeldBack { .. } => "held_back",
            Self::PreviousCluster { .. } => "previous_cluster",
            Self::Paused | Self::DeadlineHeld => "paused",
            Self::DeadlinePassed => "deadline_passed",
            Self::NoForagerWithTool { .. } => "no_forager_with_tool",
            Self::PinNotMet { .. } => "pin_not_met",
            Self::NoForagerAvailable { .. } => "no_forager_available",
            Self::NoFreeSlot { .. } => "no_free_slot",
            Self::InQueue { .. } => "in_queue",
            Self::ToolAtLimit { .. } | Self::ToolBlocked { .. } => "tool_at_limit",
            Self::RateLimited { .. } => "rate_limited",
            Self::GraphAtLimit { .. } | Self::GraphBlocked { .. } => "graph_at_limit",
            Self::NoForagerWithLabels { .. } => "no_forager_with_labels",
            Self::NoForagerWithSecrets { .. } => "no_forager_with_secrets",
            Self::NoForagerWithStore { .. } => "no_forager_with_store",
            Self::FairShare { .. } => "fair_share",
            Self::AboutToBeAssigned => "about_to_be_assigned",
            Self::Assigned { .. } => "assigned",
            Self::Runs { .. } => "runs",
            Self::Uploading { .. } => "uploading",
            Self::BeingCancelled { .. } => "being_cancelled",
            Self::ForagerSilent { .. } | Self::UploaderSilent { .. } => "forager_silent",
            Self::DisconnectGrace { .. } => "disconnect_grace",
            Self::NeedsDecision { .. } => "needs_decision",
            Self::Succeeded { .. } => "succeeded",
            Self::Failed { .. } => "failed",
            Self::Expired { .. } => "expired",
            Self::Cancelled(_) => "cancelled",
            Self::Skipped(_) => "skipped",
            Self::Flow(reason) => reason.code(),
            Self::NoForagerWithResources(_) => "no_forager_with_resources",
            Self::NoFreeResources { .. } => "no_free_resources",
        }
    }

    /// The foragers that this reason lists, each with its obstacle.
    pub fn obstacles(&self) -> Vec<(&Name, Obstacle)> {
        match self {
            Self::PinNotMet { forager, obstacle } => vec![(forager, *obstacle)],
            Self::NoForagerAvailable { obstacles, .. } | Self::NoFreeSlot { others: obstacles, .. } => {
                obstacles.iter().map(|(forager, obstacle)| (forager, *obstacle)).collect()
            }
            Self::WaitsFor { .. }
            | Self::WaitsForEnd { .. }
            | Self::NotBefore(_)
            | Self::HeldBack { .. }
            | Self::PreviousCluster { .. }
            | Self::Paused
            | Self::DeadlineHeld
            | Self::DeadlinePassed
            | Self::NoForagerWithTool { .. }
            | Self::InQueue { .. }
            | Self::ToolAtLimit { .. }
            | Self::RateLimited { .. }
            | Self::GraphAtLimit { .. }
            | Self::ToolBlocked { .. }
            | Self::GraphBlocked { .. }
            | Self::NoForagerWithLabels { .. }
            | Self::NoForagerWithSecrets { .. }
            | Self::NoForagerWithStore { .. }
            | Self::FairShare { .. }
            | Self::AboutToBeAssigned
            | Self::Assigned { .. }
            | Self::Runs { .. }
            | Self::Uploading { .. }
            | Self::BeingCancelled { .. }
            | Self::ForagerSilent { .. }
            | Self::UploaderSilent { .. }
            | Self::DisconnectGrace { .. }
            | Self::NeedsDecision { .. }
            | Self::Succeeded { .. }
            | Self::Failed { .. }
            | Self::Expired { .. }
            | Self::Cancelled(_)
            | Self::Flow(_)
            | Self::NoForagerWithResources(_)
            | Self::NoFreeResources { .. }
            | Self::Skipped(_) => Vec::new(),
        }
    }
}

impl Obstacle {
    /// The stable code used in JSON output.
    pub const fn code(self) -> &'static str {
        match self {
            Self::Unknown => "unknown",
            Self::LacksTool => "lacks_tool",
            Self::Lost => "lost",
            Self::Suspect => "suspect",
            Self::NotConnected => "not_connected",
            Self::Draining => "draining",
            Self::Quarantined { .. } => "quarantined",
            Self::ToolQuarantined { .. } => "tool_quarantined",
            Self::BacksOff { .. } => "backs_off",
            Self::HasAttempt => "has_attempt",
            Self::Full => "full",
            Self::Stopped => "stopped",
            Self::Outdated => "outdated",
            Self::LacksLabels => "lacks_labels",
            Self::LacksStore => "lacks_store",
        }
    }

    /// Maximum time until the obstacle ends, if known.
    pub const fn left(self) -> Option<Span> {
        match self {
            Self::Quarantined { left, .. } | Self::ToolQuarantined { left } | Self::BacksOff { left } => Some(left),
            Self::Unknown
            | Self::LacksTool
            | Self::Lost
            | Self::Stopped
            | Self::Outdated
            | Self::LacksLabels
            | Self::LacksStore
            | Self::Suspect
            | Self::NotConnected
            | Self::Draining
            | Self::HasAttempt
            | Self::Full => None,
        }
    }
}
