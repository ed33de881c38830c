//! Keeps the names of the graphs and foragers that an entry's events refer to by number.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{ForagerNo, GraphNo, Name};

use super::State;
use crate::command::Event;
use crate::state::Shape;

/// The graphs and foragers that some events refer to. They are copied, because a later entry may remove them from the
/// state before the events are read.
#[derive(Debug, Default)]
pub struct Subjects {
    graphs: BTreeMap<GraphNo, Option<Arc<Shape>>>,
    foragers: BTreeMap<ForagerNo, Option<Name>>,
}

impl Subjects {
    /// Looks up the graphs and foragers that `events` refer to. The result is the same on every replica if this is
    /// called right after applying the entry that emitted the events.
    pub fn of(state: &State, events: &[Event]) -> Self {
        let mut subjects = Self::default();
        for (graph, forager) in events.iter().map(numbers) {
            if let Some(no) = graph {
                subjects.graphs.entry(no).or_insert_with(|| state.graph(no).map(|graph| Arc::clone(&graph.shape)));
            }
            if let Some(no) = forager {
                subjects.foragers.entry(no).or_insert_with(|| state.forager(no).map(|forager| forager.name.clone()));
            }
        }
        subjects
    }

    /// The definition of a graph.
    pub fn graph(&self, graph: GraphNo) -> Option<&Shape> {
        self.graphs.get(&graph)?.as_deref()
    }

    /// The name of a forager.
    pub fn forager(&self, forager: ForagerNo) -> Option<&Name> {
        self.foragers.get(&forager)?.as_ref()
    }
}

/// The graph and the forager that the event identifies only by number.
fn numbers(event: &Event) -> (Option<GraphNo>, Option<ForagerNo>) {
    match event {
        Event::Graph { graph, .. } => (Some(*graph), None),
        Event::Instances { instances, attempt, .. } => (Some(instances.graph), attempt.map(|(forager, _)| forager)),
        Event::Rejected { forager, attempts, .. } => (Some(attempts.instances.graph), Some(*forager)),
        Event::Forager { forager, .. } => (None, Some(*forager)),
        Event::GraphRemoved { .. }
        | Event::ForagerForgotten { .. }
        | Event::Tool { .. }
        | Event::Drill { .. }
        | Event::Access(_)
        | Event::Schedule { .. }
        | Event::Author(_) => (None, None),
    }
}
