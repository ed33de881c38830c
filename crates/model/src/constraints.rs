//! A graph's scheduling constraints: `max_parallel` and `requires`.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::{Name, NodeNo};

/// The labels of a forager, or those that a node requires.
pub type Labels = BTreeMap<Name, String>;

/// The most labels of a forager or a node.
pub const MAX_LABELS: usize = 64;

/// The longest value of a label, in bytes.
pub const MAX_LABEL_BYTES: usize = 256;

/// Whether the labels are within [`MAX_LABELS`] and [`MAX_LABEL_BYTES`].
pub fn labels_fit(labels: &Labels) -> bool {
    labels.len() <= MAX_LABELS && labels.values().all(|value| value.len() <= MAX_LABEL_BYTES)
}

/// An upper bound of the stored size of labels, and about their size in memory.
pub fn label_bytes(labels: &Labels) -> usize {
    labels.iter().map(|(name, value)| 80 + name.as_str().len() + value.len()).sum()
}

/// How many of a graph's instances may run at once, and where.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Constraints {
    /// The most attempts of the graph that are open at one time; at least 1.
    pub max_parallel: Option<u32>,
    /// The labels that a forager needs to run a node. None of the sets is empty.
    pub requires: BTreeMap<NodeNo, Arc<Labels>>,
}

impl Constraints {
    /// Whether nothing is constrained.
    pub fn is_empty(&self) -> bool {
        self.max_parallel.is_none() && self.requires.is_empty()
    }
}
