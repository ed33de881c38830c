//! The black-box check: searches for any order of the operations on one graph that explains their responses.
//!
//! This is Wing and Gong's search (1993) with Lowe's memoization (2017). Each step linearizes an operation that no
//! remaining one must precede, if its response matches the model of the graph. An operation with an unknown outcome
//! may take effect at any later time or never, and is tried only where it would change the model.

use std::collections::BTreeSet;

use super::calls::{Operation, Request, Response, is_scheduled};

/// The maximum number of search states per graph. A normal history needs only a few states per operation.
const MAX_STATES: usize = 2_000_000;

/// Why the search found no order.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Failure {
    /// No order exists. Describes where the search got stuck.
    NoOrder(String),
    /// The search stopped without a result after this many states.
    LimitReached(usize),
}

/// The model of a graph, as far as responses reveal it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Graph<'a> {
    Absent,
    Present {
        /// Whether this is the graph that clients normally submit under its id, as opposed to a conflicting graph.
        own: bool,
        /// The graph's number and digest, once a response has shown them.
        identity: Option<(u64, &'a str)>,
        /// The graph's current run, counted from 1.
        run: u32,
        end: GraphEnd<'a>,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum GraphEnd<'a> {
    Runs,
    /// The graph runs its clean-up, and can only end as cancelled.
    CleansUp,
    /// The graph has ended without being cancelled, and no response has shown its state yet.
    Ended,
    /// The graph has this state until a retry. The flag is whether the graph has finished.
    Is(&'a str, bool),
}

const CANCELLED: &str = "cancelled";

/// A search state: the operations linearized so far, and the resulting graph.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct SearchState<'a> {
    /// All completed operations before this position are linearized.
    first: usize,
    /// The positions after `first` that are linearized too.
    beyond: BTreeSet<usize>,
    graph: Graph<'a>,
}

pub(super) fn check(calls: &[Operation<'_>]) -> Result<(), Failure> {
    let (open, answered): (Vec<&Operation<'_>>, Vec<&Operation<'_>>) = calls
        .iter()
        .filter(|operation| {
            operation.request != Request::ReadStale
                && operation.response != Response::Nothing { may_take_effect: false }
        })
        .partition(|operation| matches!(operation.response, Response::Nothing { .. }));
    let beginning = SearchState { first: 0, beyond: BTreeSet::new(), graph: Graph::Absent };
    let is_scheduled = is_scheduled(calls);
    let mut furthest = beginning.clone();
    let (mut seen, mut next) = (BTreeSet::from([beginning.clone()]), vec![beginning]);
    while let Some(current) = next.pop() {
        if current.first == answered.len() {
            return Ok(());
        }
        if seen.len() > MAX_STATES {
            return Err(Failure::LimitReached(seen.len()));
        }
        if current.progress() > furthest.progress() {
            furthest.clone_from(&current);
        }
        for successor in current.successors(&answered, &open, is_scheduled) {
            if seen.insert(successor.clone()) {
                next.push(successor);
            }
        }
    }
    Err(Failure::NoOrder(furthest.explain(&answered)))
}

impl<'a> SearchState<'a> {
    fn progress(&self) -> usize {
        self.first + self.beyond.len()
    }

    /// The successor states. The earliest invoked operation comes last, so that the stack tries it first.
    fn successors(&self, answered: &[&Operation<'a>], open: &[&Operation<'a>], is_scheduled: bool) -> Vec<Self> {
        let (candidates, before) = self.candidates(answered);
        let may_happen = open.iter().filter(|operation| operation.invoked < before);
        let changed = may_happen.map(|operation| operation.request).chain(is_scheduled.then_some(Request::Submit));
        let changed = changed.filter_map(|request| self.graph.changed_by(request));
        let mut successors: Vec<Self> = changed.map(|graph| Self { graph, ..self.clone() }).collect();
        for place in candidates.into_iter().rev() {
            let Some(graph) = self.graph.after_operation(answered[place]) else { continue };
            let mut successor = Self { graph, ..self.clone() };
            successor.beyond.insert(place);
            while successor.beyond.remove(&successor.first) {
                successor.first += 1;
            }
            successors.push(successor);
        }
        successors
    }

    /// The operations that can be linearized next, and the position of their earliest response. The next operation
    /// must have been invoked before that position.
    fn candidates(&self, answered: &[&Operation<'a>]) -> (Vec<usize>, usize) {
        let (mut candidates, mut before) = (Vec::new(), usize::MAX);
        for (place, operation) in answered.iter().enumerate().skip(self.first) {
            if operation.invoked > before {
                break;
            }
            if !self.beyond.contains(&place) {
                before = before.min(operation.returned);
                candidates.push(place);
            }
        }
        (candidates, before)
    }

    fn explain(&self, answered: &[&Operation<'a>]) -> String {
        let (candidates, _) = self.candidates(answered);
        let stuck = candidates
            .iter()
            .map(|place| format!("{} at queen-{}", answered[*place].op.call, answered[*place].op.queen));
        let stuck: Vec<String> = stuck.take(3).collect();
        format!("when it is {:?}, none of these can follow: {}", self.graph, stuck.join("; "))
    }
}

impl<'a> Graph<'a> {
    /// The graph after a request with an unknown outcome takes effect; `None` if that would change nothing.
    fn changed_by(self, request: Request) -> Option<Self> {
        match (request, self) {
            (Request::Submit | Request::SubmitOther, Self::Absent) => {
                Some(Self::Present { own: request == Request::Submit, identity: None, run: 1, end: GraphEnd::Runs })
            }
            (Request::Cancel { cleanup }, Self::Present { own, identity, run, end }) => {
                Some(Self::Present { own, identity, run, end: end.cancelled(cleanup).filter(|new| *new != end)? })
            }
            (Request::Retry(retried), Self::Present { own, identity, run, .. }) if retried == run => {
                Some(Self::Present { own, identity, run: run + 1, end: GraphEnd::Runs })
            }
            (
                Request::Submit
                | Request::SubmitOther
                | Request::Cancel { .. }
                | Request::Retry(_)
                | Request::Read
                | Request::ReadStale,
                _,
            ) => None,
        }
    }

    /// The graph after this operation; `None` if its response is impossible in this state.
    fn after_operation(self, operation: &Operation<'a>) -> Option<Self> {
        match (self, operation.response) {
            (Self::Absent, Response::NotFound) => Some(self),
            // Even the request that creates the graph may get "already exists", because a queen forwards it again if
            // the leader's response is lost.
            (Self::Absent, Response::Shown { graph, .. }) => {
                let identity = Some((graph.number, graph.digest.as_str()));
                let own = match operation.request {
                    Request::Submit => true,
                    Request::SubmitOther => false,
                    Request::Cancel { .. } | Request::Retry(_) | Request::Read | Request::ReadStale => return None,
                };
                Some(Self::Present { own, identity, run: 1, end: GraphEnd::Runs })
            }
            (Self::Present { own, identity, mut run, end }, Response::Shown { graph, new: false, .. }) => {
                let shown = (graph.number, graph.digest.as_str());
                let end = match operation.request {
                    Request::Submit | Request::SubmitOther if own != (operation.request == Request::Submit) => {
                        return None;
                    }
                    // The queen reads the graph's state after it looks up the id, so the state in a submission's
                    // response is not checked.
                    Request::Submit | Request::SubmitOther => end,
                    Request::Cancel { cleanup } => end.cancelled(cleanup)?,
                    Request::Retry(retried) if retried < run => end,
                    Request::Retry(retried) if retried == run => {
                        run += 1;
                        GraphEnd::Runs
                    }
                    Request::Retry(_) => return None,
                    Request::Read | Request::ReadStale => end.shown(&graph.state, graph.finished)?,
                };
                identity.is_none_or(|known| known == shown).then_some(Self::Present {
                    own,
                    identity: Some(shown),
                    run,
                    end,
                })
            }
            (Self::Present { own, identity, run, end }, Response::Conflict) => match operation.request {
                Request::Submit => (!own).then_some(self),
                Request::SubmitOther => own.then_some(self),
                Request::Cancel { .. } => Some(Self::Present { own, identity, run, end: end.ended()? }),
                Request::Retry(_) | Request::Read | Request::ReadStale => None,
            },
            (Self::Absent | Self::Present { .. }, _) => None,
        }
    }
}

impl<'a> GraphEnd<'a> {
    /// The state after a successful cancellation; `None` if a cancellation cannot succeed in this state.
    fn cancelled(self, cleanup: bool) -> Option<Self> {
        match self {
            Self::Runs | Self::CleansUp if cleanup => Some(Self::CleansUp),
            Self::Runs | Self::CleansUp => Some(Self::Is(CANCELLED, false)),
            Self::Is(CANCELLED, _) => Some(self),
            Self::Ended | Self::Is(..) => None,
        }
    }

    /// The state after a cancellation was refused because the graph had ended; `None` if that refusal is impossible.
    fn ended(self) -> Option<Self> {
        match self {
            Self::Runs => Some(Self::Ended),
            Self::CleansUp | Self::Is(CANCELLED, _) => None,
            Self::Ended | Self::Is(..) => Some(self),
        }
    }

    /// The state after a read showed `state`; `None` if that read is impossible. A graph may end by itself, but not as
    /// cancelled.
    fn shown(self, state: &'a str, finished: bool) -> Option<Self> {
        let runs = matches!(state, "running" | "paused");
        match self {
            Self::Runs | Self::CleansUp if runs && !finished => Some(self),
            Self::CleansUp if state == CANCELLED => Some(Self::Is(state, finished)),
            Self::Runs | Self::Ended if !runs && state != CANCELLED => Some(Self::Is(state, finished)),
            Self::Is(known, was_finished) if known == state && finished >= was_finished => {
                Some(Self::Is(known, finished))
            }
            Self::Runs | Self::CleansUp | Self::Ended | Self::Is(..) => None,
        }
    }
}
