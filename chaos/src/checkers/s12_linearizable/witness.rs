//! The log-based check: uses the log as the order of operations. It takes linear time and names the wrong response.
//!
//! A response is placed at the index of the last entry that it reflects, and a change at its own entry. This order is a
//! linearization if it respects real time (no operation is placed before a response that preceded its invocation), and
//! if each response shows the state that the log gives its graph at that index.

use super::calls::{Calls, Operation, Request, Response, is_scheduled};
use crate::history::{Call, Evidence, GraphSpec};

/// A graph's changes in the log: the index, the new state, and whether it has finished.
type Timeline<'a> = Vec<(u64, &'a str, bool)>;

const CANCELLED: &str = "cancelled";

/// Checks that no response has a lower log index than a response that preceded its request. Stale reads are exempt.
pub(super) fn indexes_are_monotonic(calls: &Calls<'_>) -> Result<(), String> {
    for operation in calls.by_graph.values().flatten().filter(|operation| operation.request != Request::ReadStale) {
        if let Response::Shown { index, .. } = operation.response
            && index < operation.known
        {
            return Err(format!(
                "{} was answered at index {index}, although {} had been returned before it was sent",
                describe(operation),
                operation.known
            ));
        }
    }
    Ok(())
}

/// Whether the log-based check is complete for a graph: events cover the graph from its creation to its last response,
/// and it was never retried. Retried graphs are excluded because a refusal has no log index, so only `black_box` can
/// determine which run it concerns.
pub(super) fn is_fully_covered(evidence: &Evidence, graph: &str, calls: &[Operation<'_>]) -> bool {
    if is_retried(calls) {
        return false;
    }
    let last = calls.iter().map(|operation| match operation.response {
        Response::Shown { index, .. } => index.max(operation.known),
        Response::NotFound | Response::Conflict | Response::Nothing { .. } => operation.known,
    });
    let last = last.max().unwrap_or(0);
    let created = creation(evidence, graph, &timeline(evidence, graph), calls);
    created.is_some_and(|created| evidence.log.coverage.has_all(created, last))
}

/// The log index at which a graph was created. `None` if all readers may have missed that entry: after a gap, the first
/// `running` event can also belong to a retry, or to the expansion of a workflow's `for_each` or a sub-graph.
fn creation(evidence: &Evidence, graph: &str, timeline: &Timeline<'_>, calls: &[Operation<'_>]) -> Option<u64> {
    let &(first, "running", false) = timeline.first()? else { return None };
    let is_workflow = calls.iter().any(|operation| matches!(operation.op.call, Call::SubmitWorkflow { .. }));
    let before_submission = calls.first().filter(|_| !is_scheduled(calls)).map_or(0, |call| call.known);
    let is_nested = evidence.graphs.get(graph).is_some_and(GraphSpec::is_nested);
    let is_ambiguous = is_workflow || is_nested || is_retried(calls);
    (!is_ambiguous || evidence.log.coverage.has_all(before_submission + 1, first)).then_some(first)
}

/// Checks the responses about a graph against the part of the log that events cover.
pub(super) fn check(evidence: &Evidence, graph: &str, calls: &[Operation<'_>]) -> Result<(), String> {
    one_graph_under_one_id(calls)?;
    let timeline = timeline(evidence, graph);
    let Some(created) = creation(evidence, graph, &timeline, calls) else { return Ok(()) };
    let is_retried = is_retried(calls);
    let has_other =
        calls.iter().any(|operation| operation.request == Request::SubmitOther && may_have_applied(operation));
    let established =
        Established { created, timeline: &timeline, evidence, refused: Refused::of(calls), has_other, is_retried };
    calls.iter().try_for_each(|operation| established.fits(operation))?;
    let cancelled = timeline.iter().filter(|(_, state, _)| *state == CANCELLED);
    let cancelled = cancelled.map(|(index, ..)| (*index, Request::Cancel { cleanup: false }, usize::MAX));
    let submitted = (!is_scheduled(calls)).then_some((created, Request::Submit, established.refused.exists_from));
    for (index, wanted, before) in cancelled.chain(submitted) {
        let might = |operation: &Operation<'_>| {
            is_kind(operation.request, wanted)
                && may_have_applied(operation)
                && operation.known < index
                && operation.invoked < before
        };
        if !calls.iter().any(might) {
            let what = format!(
                "graph {graph} changed at index {index}, but no request for that change had been sent when it was seen"
            );
            return Err(what);
        }
    }
    Ok(())
}

fn is_retried(calls: &[Operation<'_>]) -> bool {
    calls.iter().any(|operation| matches!(operation.request, Request::Retry(_)) && may_have_applied(operation))
}

fn may_have_applied(operation: &Operation<'_>) -> bool {
    matches!(operation.response, Response::Shown { .. } | Response::Nothing { may_take_effect: true })
}

fn is_kind(request: Request, wanted: Request) -> bool {
    request == wanted
        || matches!(
            (wanted, request),
            (Request::Submit, Request::SubmitOther) | (Request::Cancel { .. }, Request::Cancel { .. })
        )
}

/// Checks that all responses show the same graph, and that at most one reports it as new.
fn one_graph_under_one_id(calls: &[Operation<'_>]) -> Result<(), String> {
    let (mut first, mut creator): (Option<&Operation<'_>>, Option<&Operation<'_>>) = (None, None);
    for operation in calls {
        let Response::Shown { graph, new, .. } = operation.response else { continue };
        let known = *first.get_or_insert(operation);
        if let Response::Shown { graph: other, .. } = known.response
            && (other.number, &other.digest) != (graph.number, &graph.digest)
        {
            return Err(format!("{} saw a different graph from {}", describe(operation), describe(known)));
        }
        if let Some(creator) = creator.filter(|_| new) {
            return Err(format!(
                "both {} and {} got the response that their graph is new",
                describe(creator),
                describe(operation)
            ));
        }
        creator = creator.or(new.then_some(operation));
    }
    Ok(())
}

/// What the earliest refused requests prove about a graph. A refusal has no log index, so these are positions in the
/// history.
struct Refused {
    /// The graph exists from this history position on.
    exists_from: usize,
    /// From this history position on, the graph has ended without being cancelled.
    ended_from: usize,
}

impl Refused {
    fn of(calls: &[Operation<'_>]) -> Self {
        let first = |is_cancel| {
            let refused = calls.iter().filter(|operation| {
                operation.response == Response::Conflict
                    && matches!(operation.request, Request::Cancel { .. }) == is_cancel
            });
            refused.map(|operation| operation.returned).min().unwrap_or(usize::MAX)
        };
        let ended_from = first(true);
        Self { exists_from: first(false).min(ended_from), ended_from }
    }
}

/// The facts about a graph that follow from the log and from refused requests.
struct Established<'a> {
    created: u64,
    timeline: &'a Timeline<'a>,
    evidence: &'a Evidence,
    refused: Refused,
    /// Whether a conflicting graph may have been created under the id.
    has_other: bool,
    is_retried: bool,
}

impl Established<'_> {
    /// Checks that an operation's response is consistent with the established facts.
    fn fits(&self, operation: &Operation<'_>) -> Result<(), String> {
        let created = self.created;
        let was_known = created <= operation.known || self.refused.exists_from < operation.invoked;
        let why = match (operation.request, operation.response) {
            (_, Response::Nothing { .. }) | (Request::ReadStale, Response::NotFound | Response::Conflict) => None,
            (_, Response::NotFound) => was_known.then(|| {
                format!("it was not there; it was created at index {created}, which had already been observed")
            }),
            (Request::Cancel { .. }, Response::Conflict) if !self.is_retried => {
                let cancelled = self.timeline.iter().find(|(_, state, _)| *state == CANCELLED);
                cancelled.map(|(index, ..)| format!("it had already finished; it was cancelled at index {index}"))
            }
            (Request::Read, Response::Conflict) => Some("it conflicts, which no read can return".to_owned()),
            (Request::Submit, Response::Conflict) if !self.has_other => {
                Some("another graph has its id; no other graph had been submitted".to_owned())
            }
            (_, Response::Conflict) => None,
            (_, Response::Shown { index, .. }) if index < created => {
                Some(format!("it was there at index {index}; it was created at index {created}"))
            }
            (Request::Submit | Request::SubmitOther, Response::Shown { new: true, .. }) if was_known => {
                Some(format!("it was new; it was created at index {created}, which had already been observed"))
            }
            (_, Response::Shown { graph, index, .. }) => self.differs(operation, (&graph.state, graph.finished), index),
        };
        why.map_or(Ok(()), |why| Err(format!("{} got the response that {why}", describe(operation))))
    }

    /// Describes how the state shown at `index` contradicts the log or an earlier refusal, if it does.
    fn differs(&self, operation: &Operation<'_>, shown: (&str, bool), index: u64) -> Option<String> {
        if !self.evidence.log.coverage.has_all(self.created, index) {
            return None;
        }
        let (changed, state, finished) = self.timeline.iter().rfind(|(changed, ..)| *changed <= index)?;
        let description = format!("it was {} (finished: {}) at index {index}", shown.0, shown.1);
        if shown != (*state, *finished) {
            return Some(format!("{description}; it was {state} (finished: {finished}) from index {changed} on"));
        }
        let has_not_ended = matches!(*state, "running" | "paused" | CANCELLED);
        let refused =
            !self.is_retried && operation.request != Request::ReadStale && self.refused.ended_from < operation.invoked;
        (refused && has_not_ended)
            .then(|| format!("{description}; a cancellation had been refused, because it had ended"))
    }
}

fn timeline<'a>(evidence: &'a Evidence, graph: &str) -> Timeline<'a> {
    let events = evidence.log.of_graph(graph);
    events.filter_map(|(index, event)| Some((index, event.state.as_deref()?, event.finished?))).collect()
}

fn describe(operation: &Operation<'_>) -> String {
    format!("{} of {} at queen-{}", operation.op.call, operation.op.client, operation.op.queen)
}
