//! The finished graphs, in the order in which retention removes them.

use std::collections::BTreeSet;

use antfarm_model::{Elapsed, GraphNo, Span};

use crate::collections::of_set;
use crate::state::{GraphState, OutputsHorizon};

/// The time at which a graph finished, and the graph.
type End = (Elapsed, GraphNo);

/// One set for each retention, so that finding the due graphs never passes over a kept one.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct Finished {
    ordinary: BTreeSet<End>,
    /// The graphs that failed or expired.
    pub(crate) failed: BTreeSet<End>,
}

impl Finished {
    pub(crate) fn insert(&mut self, end: End, state: GraphState) {
        let has_failed = matches!(state, GraphState::Failed | GraphState::Expired);
        if has_failed { &mut self.failed } else { &mut self.ordinary }.insert(end);
    }

    pub(crate) fn remove(&mut self, end: &End) {
        self.ordinary.remove(end);
        self.failed.remove(end);
    }

    /// All graphs, each with the time at which its retention ends, the earliest first. O(1) for each.
    pub(crate) fn by_due_time(&self, ordinary: Span, failed: Span) -> impl Iterator<Item = End> + Clone {
        let after = |retention| move |&(finished, graph): &End| (finished.plus(retention), graph);
        let mut ordinary = self.ordinary.iter().map(after(ordinary)).peekable();
        let mut failed = self.failed.iter().map(after(failed)).peekable();
        std::iter::from_fn(move || {
            failed.next_if(|next| ordinary.peek().is_none_or(|other| next < other)).or_else(|| ordinary.next())
        })
    }

    /// The graphs that `to` covers and `from` does not. O(1) for each.
    pub(crate) fn between(&self, from: OutputsHorizon, to: OutputsHorizon) -> impl Iterator<Item = GraphNo> {
        let range = |from: Elapsed, to| (from, GraphNo(0))..(from.max(to), GraphNo(0));
        let ordinary = self.ordinary.range(range(from.ordinary, to.ordinary));
        ordinary.chain(self.failed.range(range(from.failed, to.failed))).map(|(_, graph)| *graph)
    }

    pub(crate) fn bytes(&self) -> usize {
        of_set(&self.ordinary) + of_set(&self.failed)
    }
}
