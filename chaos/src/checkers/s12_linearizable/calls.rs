//! The input of both linearizability checks: each graph's operations, with their requests, responses and positions.

use std::collections::BTreeMap;
use std::fmt;

use crate::history::{Call, Evidence, GraphShown, Op, Outcome, What};

const CREATED: u16 = 201;
const NOT_FOUND: u16 = 404;
const CONFLICT: u16 = 409;

/// All graph operations of a history.
pub(super) struct Calls<'a> {
    /// Each graph's operations, in invocation order.
    pub(super) by_graph: BTreeMap<&'a str, Vec<Operation<'a>>>,
}

/// An operation on a graph.
#[derive(Debug, Clone)]
pub(super) struct Operation<'a> {
    pub(super) op: &'a Op,
    pub(super) request: Request,
    pub(super) response: Response<'a>,
    pub(super) invoked: usize,
    /// The response's position in the history. `usize::MAX` if the outcome is unknown, because the request may then
    /// take effect at any time.
    pub(super) returned: usize,
    /// The highest log index in any response that preceded the invocation.
    pub(super) known: u64,
    /// Whether a schedule submits this operation's graph. Clients do not know when that happens.
    is_scheduled: bool,
}

impl fmt::Display for Operation<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { op, invoked, returned, known, .. } = self;
        write!(f, "at {invoked} {} asked queen-{} to {}, knowing {known}", op.client, op.queen, op.call)?;
        match self.response {
            Response::Shown { graph: GraphShown { state, finished, .. }, index, new } => {
                write!(f, "; at {returned} it was {state} (finished: {finished}, new: {new}) at index {index}")
            }
            Response::NotFound => write!(f, "; at {returned} there was none"),
            Response::Conflict => write!(f, "; at {returned} it was refused"),
            Response::Nothing { may_take_effect } => {
                write!(f, "; its outcome is unknown (may have taken effect: {may_take_effect})")
            }
        }
    }
}

/// The kind of request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Request {
    /// Submits the graph that clients normally submit under this id.
    Submit,
    /// Submits a conflicting graph under the same id.
    SubmitOther,
    /// With `cleanup`, the graph may keep running before it is cancelled.
    Cancel {
        cleanup: bool,
    },
    /// Retries the run with this number.
    Retry(u32),
    Read,
    /// Reads one queen's local state, which may be arbitrarily stale.
    ReadStale,
}

/// The response to an operation, reduced to what it reveals about the graph.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Response<'a> {
    /// The graph's state at log index `index`. `new` is whether this submission created it.
    Shown { graph: &'a GraphShown, index: u64, new: bool },
    /// The graph does not exist.
    NotFound,
    /// The id belongs to a different graph, or the graph has already ended.
    Conflict,
    /// No response arrived, or it reveals nothing about the graph. `may_take_effect` is false after a definite refusal.
    Nothing { may_take_effect: bool },
}

pub(super) fn of(evidence: &Evidence) -> Calls<'_> {
    let mut returns: Vec<(usize, u64)> =
        evidence.succeeded().map(|success| (success.returned, success.index)).collect();
    returns.sort_unstable();
    let (mut returns, mut known) = (returns.into_iter().peekable(), 0);
    let mut by_graph: BTreeMap<&str, Vec<Operation<'_>>> = BTreeMap::new();
    let schedules = evidence.schedules();
    for op in &evidence.ops {
        while let Some((_, index)) = returns.next_if(|(place, _)| *place < op.invoked) {
            known = index.max(known);
        }
        let (graph, request) = match &op.call {
            Call::Submit { graph } => (graph.id.as_str(), Request::Submit),
            Call::SubmitWorkflow { workflow } => (workflow.id.as_str(), Request::Submit),
            Call::Retry { graph, run, .. } => (graph.as_str(), Request::Retry(*run)),
            Call::Conflict { graph } => (graph.as_str(), Request::SubmitOther),
            Call::Cancel { graph } | Call::CancelWith { graph, .. } => {
                let cleanup = evidence.cancellation(&op.call).is_some_and(|(_, cleanup)| cleanup);
                (graph.as_str(), Request::Cancel { cleanup })
            }
            Call::Read { graph, stale: false } => (graph.as_str(), Request::Read),
            Call::Read { graph, stale: true } => (graph.as_str(), Request::ReadStale),
            // These affect a node; the model lets a graph end at any time.
            Call::Decide { .. } | Call::Answer { .. } => continue,
        };
        let response = response(evidence, op, request);
        let open = matches!(response, Response::Nothing { may_take_effect: true });
        let returned = op.returned.as_ref().map(|(place, _)| *place).filter(|_| !open).unwrap_or(usize::MAX);
        let is_scheduled = schedules.iter().any(|schedule| schedule.owns(graph));
        let operation = Operation { op, request, response, invoked: op.invoked, returned, known, is_scheduled };
        by_graph.entry(graph).or_default().push(operation);
    }
    Calls { by_graph }
}

pub(super) fn is_scheduled(calls: &[Operation<'_>]) -> bool {
    calls.iter().any(|operation| operation.is_scheduled)
}

fn response<'a>(evidence: &Evidence, op: &'a Op, request: Request) -> Response<'a> {
    // A refusal for too low a feature level or an unknown bundle has the same HTTP status as a conflict, but reveals
    // nothing about the graph.
    let is_about_graph = |place: usize| !matches!(&evidence.records[place].what, What::Fail { problem, .. } if problem == "feature-level-too-low" || problem == "unknown-bundle");
    let submits = matches!(request, Request::Submit | Request::SubmitOther);
    match &op.returned {
        Some((_, Outcome::Ok { status, index, graph: Some(graph), .. })) => {
            Response::Shown { graph, index: *index, new: submits && *status == CREATED }
        }
        Some((_, Outcome::Fail { status: NOT_FOUND })) => Response::NotFound,
        // A retry can be refused in any state: for a missing confirmation, or while attempts stop.
        Some((place, Outcome::Fail { status: CONFLICT }))
            if is_about_graph(*place) && !matches!(request, Request::Retry(_)) =>
        {
            Response::Conflict
        }
        Some((_, Outcome::Fail { .. })) => Response::Nothing { may_take_effect: false },
        Some((_, Outcome::Ok { graph: None, .. } | Outcome::Unknown)) | None => {
            Response::Nothing { may_take_effect: true }
        }
    }
}
