//! When and how often a node runs: `for_each`, `when` and relative times.

use std::sync::Arc;

use crate::{Dependency, NodeDefinition, Span};

/// The fields of a node that determine when and how often it runs. Few nodes have any, so they are stored apart.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Control {
    /// The condition on the node's predecessors under which it runs.
    pub when: When,
    /// The list to iterate over. The node gets one instance per item.
    pub for_each: Option<ForEach>,
    /// The values that the scheduler puts into the arguments, sorted by offset.
    pub placeholders: Vec<Placeholder>,
    /// The deadline, counted from the submission or the latest retry.
    pub deadline: Option<Span>,
    /// The earliest start, counted from the submission.
    pub not_before: Option<Span>,
}

/// The condition under which a node runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum When {
    /// All of the node's dependencies have succeeded.
    #[default]
    Success,
    /// All of the node's predecessors have ended, and one failed, expired or was stopped by a failure.
    Failure,
    /// All of the node's predecessors have ended, with any outcome.
    Always,
}

/// The source of a node's items.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ForEach {
    /// The items as JSON. Unless there are none, the node is an array of that length.
    List(Vec<Arc<str>>),
    /// A list in a result. The node depends on `of`, and becomes an array when the list is known.
    Result {
        /// The node or instance whose result holds the list.
        of: Dependency,
        /// The JSON pointer to the list; empty for the whole result.
        pointer: Arc<str>,
    },
}

/// A position in a node's arguments where the scheduler inserts `$item` or `$failures`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placeholder {
    /// The byte offset of the `null` that the value replaces.
    pub at: u32,
    /// The variable whose value is inserted.
    pub variable: Variable,
    /// The JSON pointer to a part of the value; empty for all of it.
    pub pointer: Arc<str>,
}

/// What a [`Placeholder`] stands for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Variable {
    /// `$item`: the instance's item of the `for_each` list.
    Item,
    /// `$failures`: the first failures before a conditional node.
    Failures,
}

impl When {
    /// All values, with their names in documents.
    pub const NAMED: [(&'static str, Self); 3] =
        [("success", Self::Success), ("failure", Self::Failure), ("always", Self::Always)];

    /// The name in documents.
    pub const fn as_str(self) -> &'static str {
        Self::NAMED[self as usize].0
    }
}

impl ForEach {
    pub(crate) const fn source(&self) -> Option<Dependency> {
        if let Self::Result { of, .. } = self { Some(*of) } else { None }
    }
}

impl NodeDefinition {
    /// A copy of the node's control fields; `None` if all have their defaults.
    pub fn control(&self) -> Option<Control> {
        let control = Control {
            when: self.when,
            for_each: self.for_each.as_deref().cloned(),
            placeholders: self.placeholders.clone(),
            deadline: self.relative_deadline,
            not_before: self.relative_not_before,
        };
        (control != Control::default()).then_some(control)
    }

    /// Replaces the node's control fields.
    pub fn set_control(&mut self, Control { when, for_each, placeholders, deadline, not_before }: Control) {
        (self.when, self.for_each, self.placeholders) = (when, for_each.map(Box::new), placeholders);
        (self.relative_deadline, self.relative_not_before) = (deadline, not_before);
    }
}

impl Control {
    /// The dependency whose result holds the `for_each` list.
    pub fn list_source(&self) -> Option<Dependency> {
        self.for_each.as_ref()?.source()
    }

    /// An upper bound of its stored size, and about its size in memory.
    pub fn bytes(&self) -> usize {
        const OVERHEAD: usize = 48;
        let list = match &self.for_each {
            Some(ForEach::List(items)) => items.iter().map(|item| OVERHEAD + item.len()).sum(),
            Some(ForEach::Result { pointer, .. }) => OVERHEAD + pointer.len(),
            None => 0,
        };
        size_of::<Self>() + list + self.placeholders.iter().map(|one| OVERHEAD + one.pointer.len()).sum::<usize>()
    }
}
