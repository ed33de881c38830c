//! Node properties that many nodes share, stored once per distinct combination.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{
    Args, ForEach, Labels, Name, NodeDefinition, Resources, RunOptions, SecretNames, Span, WallTime, When,
};

/// A node's properties other than its name, arguments and dependencies.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Kind {
    /// The index of the node's tool in the graph's tool list, or the name that a node without a tool shows.
    pub(super) tool: Result<u32, Name>,
    pub(super) deadline: Option<WallTime>,
    pub(super) not_before: Option<WallTime>,
    pub(super) timeout: Option<Span>,
    pub(super) retries: Option<u32>,
    pub(super) pin: Option<Name>,
    pub(super) requires: Option<Arc<Labels>>,
    pub(super) secrets: SecretNames,
    pub(super) resources: Option<Arc<Resources>>,
    pub(super) run: RunOptions,
    pub(super) array: Option<u32>,
    pub(super) when: When,
    /// Whether the node's `for_each` list comes from a result.
    pub(super) expands: bool,
    /// Whether the node has inputs or outputs, or keeps files on failure.
    pub(super) uses_store: bool,
    pub(super) relative_deadline: Option<Span>,
    pub(super) relative_not_before: Option<Span>,
}

/// The reference times for a graph's relative deadlines and `not_before` times.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Anchor {
    pub(crate) submitted_at: WallTime,
    pub(crate) retried_at: Option<WallTime>,
    /// Deadlines up to this time were waived after a restore.
    pub(crate) waived_until: Option<WallTime>,
    /// For the nodes of a child, its start, which replaces the submission.
    pub(crate) child_started_at: Option<WallTime>,
}

impl Kind {
    /// The kind of a number without a node, such as one of a discarded child.
    pub(super) fn absent() -> Self {
        let name = Name::new("absent").expect("a valid name");
        let args = Args { json: "null".into(), references: Vec::new() };
        Self::new(Err(name.clone()), &NodeDefinition::new(name.clone(), name, args))
    }

    pub(super) fn new(tool: Result<u32, Name>, node: &NodeDefinition) -> Self {
        Self {
            tool,
            deadline: node.deadline,
            not_before: node.not_before,
            timeout: node.timeout,
            retries: node.retries,
            pin: node.pin.clone(),
            requires: node.requires.clone(),
            secrets: node.secrets().clone(),
            resources: node.options.as_ref().and_then(|options| options.resources.clone()),
            run: node.options.as_ref().map_or_default(|options| options.run),
            array: node.array,
            when: node.when,
            expands: matches!(node.for_each.as_deref(), Some(ForEach::Result { .. })),
            uses_store: node.files.is_some() || node.keeps_files() || !node.datasets().is_empty(),
            relative_deadline: node.relative_deadline,
            relative_not_before: node.relative_not_before,
        }
    }

    /// Copies into `node` the fields that a node's snapshot record stores; the inverse of [`Kind::new`]. `Control`
    /// values, labels and files are stored in separate records.
    pub(super) fn stored_with(&self, node: NodeDefinition) -> NodeDefinition {
        let Self { deadline, not_before, timeout, retries, array, .. } = *self;
        NodeDefinition { deadline, not_before, timeout, retries, array, pin: self.pin.clone(), ..node }
    }

    /// The node's deadline in the current run. A graph retry restarts a relative deadline, and drops an absolute
    /// deadline that has passed.
    pub(super) fn deadline_from(&self, anchor: Anchor) -> Option<WallTime> {
        let deadline = match self.relative_deadline {
            Some(span) => {
                Some(anchor.retried_at.max(anchor.child_started_at).unwrap_or(anchor.submitted_at).plus(span))
            }
            None => self.deadline.filter(|deadline| anchor.retried_at.is_none_or(|retried_at| *deadline > retried_at)),
        };
        deadline.filter(|deadline| anchor.waived_until.is_none_or(|until| *deadline > until))
    }

    pub(super) fn not_before_from(&self, anchor: Anchor) -> Option<WallTime> {
        self.relative_not_before
            .map(|span| anchor.child_started_at.unwrap_or(anchor.submitted_at).plus(span))
            .or(self.not_before)
    }
}

/// An interner: numbers distinct values in the order of their first occurrence.
#[derive(Debug)]
pub(super) struct Distinct<T> {
    /// All values but the first, which in most graphs is the only one.
    numbers: BTreeMap<T, u32>,
    values: Vec<T>,
}

impl<T: Ord + Clone> Distinct<T> {
    pub(super) fn new() -> Self {
        Self { numbers: BTreeMap::new(), values: Vec::new() }
    }

    /// Returns the value's number, allocating one if the value is new.
    pub(super) fn number(&mut self, value: T) -> u32 {
        match self.values.first() {
            Some(first) if *first == value => return 0,
            Some(_) => {}
            None => {
                self.values = vec![value];
                return 0;
            }
        }
        if let Some(number) = self.numbers.get(&value) {
            return *number;
        }
        let number = u32::try_from(self.values.len()).expect("a graph has fewer nodes and references");
        self.numbers.insert(value.clone(), number);
        self.values.push(value);
        number
    }

    /// The values, indexed by their numbers.
    pub(super) fn into_values(self) -> Vec<T> {
        self.values
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interning_gives_equal_values_the_same_number() {
        let mut distinct = Distinct::new();
        let numbers = ["b", "a", "b", "c", "a"].map(|value| distinct.number(value));
        assert_eq!(numbers, [0, 1, 0, 2, 1]);
        assert_eq!(distinct.into_values(), ["b", "a", "c"]);
    }
}
