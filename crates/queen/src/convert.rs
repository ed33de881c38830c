//! Converts scheduler values to API values.

use std::fmt::Write as _;

use antfarm_api::view;
use antfarm_api::views::{CountsView, Graph};
use antfarm_model::Name;
use antfarm_scheduler::{GraphRecord, GraphSummary, InstanceState};

/// An internal enum that has a counterpart in the API.
pub(crate) trait ToApi {
    type Api;

    fn to_api(&self) -> Self::Api;
}

/// Maps variants by name. The match is exhaustive, so a new internal variant does not compile until the API has it.
macro_rules! to_api {
    ($($from:ty => $to:ident { $($variant:ident $(| $also:ident)?),+ $(; $nested:ident)? })+) => {$(
        impl ToApi for $from {
            type Api = antfarm_api::$to;

            fn to_api(&self) -> Self::Api {
                match self {
                    $(Self::$variant { .. } $(| Self::$also { .. })? => antfarm_api::$to::$variant,)+
                    $(Self::$nested(inner) => inner.to_api(),)?
                }
            }
        }
    )+};
}

to_api! {
    antfarm_scheduler::GraphState => GraphState { Running, Paused, Succeeded, Failed, Cancelled, Expired }
    antfarm_scheduler::InstanceState => InstanceState {
        Waiting, Ready, Assigned, Running, Succeeded, Failed, Expired, Cancelled, Skipped, NeedsDecision
    }
    antfarm_scheduler::Ending => AttemptState {
        Succeeded | SucceededMasked, Failed, Cancelled, TimedOut, Interrupted, Lost, Rejected, Returned
    }
    antfarm_scheduler::ForagerState => ForagerState { Ready, Draining, Suspect, Lost, Quarantined, Stopped }
    antfarm_scheduler::DrillOutcome => DrillState { Passed, Failed, Aborted, Expired }
    antfarm_model::CostClass => CostClass { Cpu, Io, Model }
    antfarm_model::EffectClass => EffectClass { Pure, Idempotent, Guarded, Irrevocable }
    antfarm_model::OnFailure => OnFailure { FailGraph, Continue }
    antfarm_model::OnDeadline => OnDeadline { FailGraph, SkipSuccessors, Continue }
    antfarm_scheduler::VerdictKind => Verdict { Retry, Succeed, Fail }
    antfarm_scheduler::RejectReason => RejectReason { NoSlot, UnknownTool, Draining, DeadlinePassed, StaleEpoch }
    antfarm_scheduler::Reason => Reason {
        WaitsFor, WaitsForEnd, ToolAtLimit | ToolBlocked, RateLimited, GraphAtLimit | GraphBlocked,
        NoForagerWithLabels, FairShare,
        NotBefore, HeldBack, PreviousCluster, Paused | DeadlineHeld, DeadlinePassed, NoForagerWithTool,
        PinNotMet, NoForagerAvailable,
        NoFreeSlot, InQueue, AboutToBeAssigned, Assigned, Runs, BeingCancelled, ForagerSilent | UploaderSilent,
        NeedsDecision, Succeeded, Failed, Expired, Cancelled, Skipped, DisconnectGrace, NoForagerWithStore, Uploading,
        NoForagerWithResources, NoFreeResources, NoForagerWithSecrets; Flow
    }
    antfarm_scheduler::Obstacle => Obstacle {
        Unknown, LacksTool, Lost, Suspect, NotConnected, Draining, Quarantined, ToolQuarantined, BacksOff, HasAttempt,
        Full, Stopped, Outdated, LacksLabels, LacksStore
    }
    antfarm_protocol::StoreStatus => StoreStatus { Unconfigured, Same, Different, Unreachable }
}

impl ToApi for antfarm_scheduler::FlowReason {
    type Api = antfarm_api::Reason;

    fn to_api(&self) -> Self::Api {
        match self {
            Self::Evaluating(_) => Self::Api::EvaluatingCondition,
            Self::StartingChild => Self::Api::StartingSubGraph,
            Self::InChild { .. } => Self::Api::RunsSubGraph,
            Self::Asking { .. } => Self::Api::NeedsApproval,
            Self::Answered(answer) if answer.value.is_some() => Self::Api::Succeeded,
            Self::Answered(_) | Self::ChildEnded { why: Some(_), .. } => Self::Api::Failed,
            Self::Unanswered(_) | Self::ChildEnded { why: None, .. } => Self::Api::Expired,
            Self::Tolerated(reason) => reason.to_api(),
        }
    }
}

/// Formats bytes as lowercase hexadecimal.
pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        let _ = write!(text, "{byte:02x}"); // writing to a String cannot fail
        text
    })
}

pub(crate) fn label_map(labels: Option<&antfarm_model::Labels>) -> std::collections::BTreeMap<String, String> {
    labels.into_iter().flatten().map(|(name, value)| (name.to_string(), value.clone())).collect()
}

pub(crate) fn usage_summary(totals: &antfarm_scheduler::UsageTotals) -> antfarm_api::views::UsageSummary {
    antfarm_api::views::UsageSummary {
        attempts: totals.attempts,
        cpu_ms: totals.cpu_ms,
        run_ms: totals.run_ms,
        requested_cpu_us: totals.requested_cpu_us,
        peak_memory_bytes: totals.peak_memory_bytes,
        requested_memory_bytes: totals.requested_memory_bytes,
        out_of_memory: totals.out_of_memory,
    }
}

/// Builds a graph's view without the `troubles` list of failed instances, and so without scanning its instances.
pub(crate) fn graph_view(graph: &GraphRecord) -> Graph {
    summary_view(&graph.shape().graph().id, &graph.summary())
}

pub(crate) fn summary_view(id: &Name, graph: &GraphSummary) -> Graph {
    let (counts, mut nodes) = (graph.counts, CountsView::default());
    for state in InstanceState::ALL {
        nodes.count(state.to_api(), counts.of(state));
    }
    view!(Graph {
        id: id.to_string(),
        state: graph.state.to_api().into(),
        submitted_at: graph.submitted_at.to_string(),
        finished_at: graph.finished_at.map(|at| at.to_string()),
        nodes,
        number: graph.no.0,
        digest: hex(&graph.digest),
        on_failure: graph.on_failure.to_api().into(),
        on_deadline: graph.on_deadline.to_api().into(),
    })
}
