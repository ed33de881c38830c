//! The labels that foragers have and nodes require.

use std::collections::BTreeMap;

use crate::Name;

/// The labels of a forager, or those that a node requires.
pub type Labels = BTreeMap<Name, String>;

/// The maximum number of labels on a forager or a node.
pub const MAX_LABELS: usize = 64;

/// The maximum length of a label's value, in bytes.
pub const MAX_LABEL_BYTES: usize = 256;

/// Whether the labels are within [`MAX_LABELS`] and [`MAX_LABEL_BYTES`].
pub fn labels_fit(labels: &Labels) -> bool {
    labels.len() <= MAX_LABELS && labels.values().all(|value| value.len() <= MAX_LABEL_BYTES)
}

/// An upper bound on the stored size of labels, which also approximates their size in memory.
pub fn label_bytes(labels: &Labels) -> usize {
    labels.iter().map(|(name, value)| 80 + name.as_str().len() + value.len()).sum()
}
