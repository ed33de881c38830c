//! Which foragers hold open attempts of which graph.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use antfarm_model::{CostClass, ForagerNo, GraphNo};

use crate::collections::of_map;

/// The number of open attempts per graph and forager; zeros are omitted. The forager's record lists the attempts.
#[derive(Debug, Default, PartialEq)]
pub(crate) struct OpenAttempts {
    of: BTreeMap<(GraphNo, ForagerNo), usize>,
    by_class: BTreeMap<GraphNo, [u32; CostClass::ALL.len()]>,
    total: usize,
}

impl OpenAttempts {
    /// Counts `number` attempts as opened.
    pub(crate) fn open(&mut self, graph: GraphNo, class: usize, forager: ForagerNo, number: u32) {
        self.by_class.entry(graph).or_default()[class] += number;
        *self.of.entry((graph, forager)).or_default() += number as usize;
        self.total += number as usize;
    }

    /// Counts `number` attempts as closed.
    pub(crate) fn close(&mut self, graph: GraphNo, class: usize, forager: ForagerNo, number: u32) {
        if let Entry::Occupied(mut counts) = self.by_class.entry(graph) {
            counts.get_mut()[class] -= number;
            if counts.get().iter().all(|count| *count == 0) {
                counts.remove();
            }
        }
        let Some(count) = self.of.get_mut(&(graph, forager)) else { return };
        *count -= number as usize;
        self.total -= number as usize;
        if *count == 0 {
            self.of.remove(&(graph, forager));
        }
    }

    /// The foragers that hold attempts of a graph, in registry order.
    pub(crate) fn holders(&self, graph: GraphNo) -> impl Iterator<Item = ForagerNo> {
        self.of.range((graph, ForagerNo(0))..=(graph, ForagerNo(u32::MAX))).map(|((_, forager), _)| *forager)
    }

    /// The graphs that have open attempts.
    pub(crate) fn graphs(&self) -> impl Iterator<Item = GraphNo> {
        self.by_class.keys().copied()
    }

    /// The open attempts of a graph in each cost class.
    pub(crate) fn open_in(&self, graph: GraphNo) -> [u32; CostClass::ALL.len()] {
        self.by_class.get(&graph).copied().unwrap_or_default()
    }

    /// The open attempts of a graph.
    pub(crate) fn open_of(&self, graph: GraphNo) -> u32 {
        self.open_in(graph).iter().sum()
    }

    /// Approximate memory use in bytes.
    pub(crate) fn bytes(&self) -> usize {
        of_map(&self.of) + of_map(&self.by_class)
    }

    /// The open attempts of all graphs.
    pub(crate) fn total(&self) -> usize {
        self.total
    }
}
