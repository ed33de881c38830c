//! The reasons that there are.

use antfarm_model::{CostClass, EffectClass, Fence, Labels, Name, Rate, Span, WallTime, When};

use crate::blocker::Blocker;
use crate::command::RejectReason;
use crate::forager::CancelReason;
use crate::instance::InstanceState;

/// Why an instance is where it is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    /// Nodes that it waits for have not succeeded: the first of them, and how many there are.
    WaitsFor {
        /// The first.
        first: Vec<String>,
        /// All.
        count: usize,
    },
    /// Its time has not come.
    NotBefore(WallTime),
    /// A back-off after a failure.
    HeldBack {
        /// How long it lasts.
        left: Span,
        /// Attempts that failed by themselves.
        failures: u32,
        /// Attempts that may be made.
        tries: u32,
    },
    /// The cluster was restored, and the leases of the previous cluster have not ended.
    PreviousCluster {
        /// Until they have.
        left: Span,
    },
    /// Its graph is paused.
    Paused,
    /// Its graph is paused since a restore, and a deadline has passed meanwhile.
    DeadlineHeld,
    /// Its deadline has passed, and is about to be noted.
    DeadlinePassed,
    /// No forager has the tool.
    NoForagerWithTool {
        /// The tool.
        tool: Name,
        /// The first foragers that had it and are lost.
        lost: Vec<Name>,
    },
    /// The forager that it is pinned to cannot take it.
    PinNotMet {
        /// The forager.
        forager: Name,
        /// What stands in the way.
        obstacle: Obstacle,
    },
    /// None of the foragers with the tool takes it, and none of them only because it is full.
    NoForagerAvailable {
        /// The tool.
        tool: Name,
        /// What stands in the way at the first of them.
        obstacles: Vec<(Name, Obstacle)>,
        /// How many have the tool.
        count: usize,
    },
    /// It is the next of its class, and every forager that would take it is full.
    NoFreeSlot {
        /// The tool.
        tool: Name,
        /// How many would take it.
        full: usize,
        /// What stands in the way at the first of the others that have the tool.
        others: Vec<(Name, Obstacle)>,
    },
    /// Others of its class stand before it, and every forager that would take it is full.
    InQueue {
        /// The class.
        class: CostClass,
        /// How many stand before it, counted up to a bound.
        before: usize,
        /// How many foragers would take it.
        full: usize,
    },
    /// It is about to be assigned.
    AboutToBeAssigned,
    /// A forager was told to run it, and has not said that it does.
    Assigned {
        /// The forager.
        forager: Name,
        /// The attempt.
        fence: Fence,
        /// How long ago.
        ago: Span,
    },
    /// A forager runs it.
    Runs {
        /// The forager.
        forager: Name,
        /// The attempt.
        fence: Fence,
        /// For how long already.
        ran_for: Span,
        /// For how long it may at most.
        left: Span,
    },
    /// A forager was told to end it, and has not said that it has.
    BeingCancelled {
        /// The forager.
        forager: Name,
        /// The attempt.
        fence: Fence,
        /// Why.
        why: CancelReason,
    },
    /// Its forager is not heard.
    ForagerSilent {
        /// The forager.
        forager: Name,
        /// How long its lease may last.
        lease_left: Span,
        /// What the loss of the forager would mean.
        effects: EffectClass,
    },
    /// Nobody knows whether it took effect; somebody must decide.
    NeedsDecision {
        /// What is known.
        why: String,
        /// The attempt.
        fence: Fence,
        /// Who ran it, if that one is remembered.
        forager: Option<Name>,
        /// Whether it is certain that the attempt runs no more.
        proven: bool,
    },
    /// It has a result.
    Succeeded {
        /// Who brought it, if that one is remembered.
        forager: Option<Name>,
        /// Who decided that it succeeded, if somebody did.
        decided_by: Option<String>,
    },
    /// It will have none.
    Failed {
        /// Why.
        why: String,
        /// Attempts that were made.
        attempts: u32,
    },
    /// Its deadline passed.
    Expired {
        /// The deadline.
        deadline: Option<WallTime>,
        /// Attempts that were made.
        attempts: u32,
    },
    /// It was cancelled, or will not start.
    Cancelled(Cause),
    /// It will not run.
    Skipped(Cause),
    /// Its forager is unreachable, and the attempt may outlive the lease.
    DisconnectGrace {
        /// The forager.
        forager: Name,
        /// The attempt's disconnect grace.
        grace: Span,
        /// Time until the attempt is closed.
        left: Span,
    },
    /// It is conditional, and nodes before it have not ended.
    WaitsForEnd {
        /// Its first dependencies that have not ended, or before which something has not.
        first: Vec<String>,
        /// The number of those dependencies.
        count: usize,
        /// Its condition.
        when: When,
    },
    /// Its tool has as many open attempts as `max_concurrent` allows.
    ToolAtLimit {
        /// The tool.
        tool: Name,
        /// Its `max_concurrent`.
        limit: u32,
    },
    /// Its tool's `rate` allows no start now.
    RateLimited {
        /// The tool.
        tool: Name,
        /// Its rate.
        rate: Rate,
        /// Time until the tool's next start; `None` while assigned attempts must start first.
        left: Option<Span>,
    },
    /// Its graph has as many open attempts as `max_parallel` allows.
    GraphAtLimit {
        /// The graph's `max_parallel`.
        limit: u32,
    },
    /// Like `ToolAtLimit`, where programs count that may or may not still run.
    ToolBlocked {
        /// The tool.
        tool: Name,
        /// Its `max_concurrent`.
        limit: u32,
        /// The first of those programs.
        blockers: Vec<Blocker>,
    },
    /// Like `GraphAtLimit`, where programs count that may or may not still run.
    GraphBlocked {
        /// The graph's `max_parallel`.
        limit: u32,
        /// The first of those programs.
        blockers: Vec<Blocker>,
    },
    /// Foragers have the tool, but none of them has the required labels.
    NoForagerWithLabels {
        /// The tool.
        tool: Name,
        /// The node's `requires`.
        requires: Labels,
    },
    /// Under the fair order, other graphs wait in its class too, and every forager that would take it is full.
    FairShare {
        /// The class.
        class: CostClass,
        /// The open attempts of its graph in the class.
        open: u32,
        /// The other graphs that wait in the class.
        others: usize,
    },
}

/// What made an instance end without its own doing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// Somebody cancelled its graph.
    GraphCancelled,
    /// An instance of its graph failed, expired or was skipped.
    Node {
        /// What people call it.
        name: String,
        /// What became of it.
        state: InstanceState,
        /// Whether that ended the whole graph.
        ended_graph: bool,
    },
    /// It is not remembered.
    Unknown,
    /// The node with this name has `when: failure`, and nothing before it failed.
    NoFailure(String),
}

/// What keeps a forager from taking an instance.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle {
    /// No forager of that name has registered.
    Unknown,
    /// It does not have the tool.
    LacksTool,
    /// Its lease is over.
    Lost,
    /// It is not heard, and its lease is not over.
    Suspect,
    /// It does not talk to this leader.
    NotConnected,
    /// It finishes what it has.
    Draining,
    /// It rejected too much in a row.
    Quarantined {
        /// How long it gets nothing.
        left: Span,
        /// Why it rejected last.
        reason: Option<RejectReason>,
    },
    /// Everything of the tool failed there quickly.
    ToolQuarantined {
        /// How long it gets nothing of the tool.
        left: Span,
    },
    /// It would not run the node not long ago.
    BacksOff {
        /// How long it is not asked again.
        left: Span,
    },
    /// An attempt at the same instance is open there.
    HasAttempt,
    /// All its slots for the class are taken.
    Full,
    /// It stopped cleanly.
    Stopped,
    /// Its protocol level is too low for the instance.
    Outdated,
    /// It lacks a label that the node requires.
    LacksLabels,
}

impl Reason {
    /// The name in documents.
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
            Self::FairShare { .. } => "fair_share",
            Self::AboutToBeAssigned => "about_to_be_assigned",
            Self::Assigned { .. } => "assigned",
            Self::Runs { .. } => "runs",
            Self::BeingCancelled { .. } => "being_cancelled",
            Self::ForagerSilent { .. } => "forager_silent",
            Self::DisconnectGrace { .. } => "disconnect_grace",
            Self::NeedsDecision { .. } => "needs_decision",
            Self::Succeeded { .. } => "succeeded",
            Self::Failed { .. } => "failed",
            Self::Expired { .. } => "expired",
            Self::Cancelled(_) => "cancelled",
            Self::Skipped(_) => "skipped",
        }
    }

    /// The foragers in question, with what stands in the way at each; the first of them.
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
            | Self::FairShare { .. }
            | Self::AboutToBeAssigned
            | Self::Assigned { .. }
            | Self::Runs { .. }
            | Self::BeingCancelled { .. }
            | Self::ForagerSilent { .. }
            | Self::DisconnectGrace { .. }
            | Self::NeedsDecision { .. }
            | Self::Succeeded { .. }
            | Self::Failed { .. }
            | Self::Expired { .. }
            | Self::Cancelled(_)
            | Self::Skipped(_) => Vec::new(),
        }
    }
}

impl Obstacle {
    /// The name in documents.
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
        }
    }

    /// How long it lasts at most, if that is known.
    pub const fn left(self) -> Option<Span> {
        match self {
            Self::Quarantined { left, .. } | Self::ToolQuarantined { left } | Self::BacksOff { left } => Some(left),
            Self::Unknown
            | Self::LacksTool
            | Self::Lost
            | Self::Stopped
            | Self::Outdated
            | Self::LacksLabels
            | Self::Suspect
            | Self::NotConnected
            | Self::Draining
            | Self::HasAttempt
            | Self::Full => None,
        }
    }
}
