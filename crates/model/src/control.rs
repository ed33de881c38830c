//! When, how often and where a node runs: the fields that format version 2 stores apart from the nodes.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::{Dependency, GraphDefinition, Labels, NodeDefinition, NodeNo, Span, Unsound};

/// The fields of a node that determine when and how often it runs. Few nodes set any of them, so they are stored
/// separately from the nodes.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Control {
    /// Which outcomes of the node's predecessors allow the node to run.
    pub when: When,
    /// The list to iterate over. The node gets one instance per item.
    pub for_each: Option<ForEach>,
    /// The positions in the node's arguments where the scheduler inserts `$item` or `$failures`, sorted by offset.
    pub placeholders: Vec<Placeholder>,
    /// The deadline, relative to the graph's submission or its latest retry.
    pub deadline: Option<Span>,
    /// The earliest start, relative to the graph's submission.
    pub not_before: Option<Span>,
}

/// How many of a graph's instances may run at once, and where.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Constraints {
    /// The maximum number of the graph's attempts that are assigned or running at once; at least 1.
    pub max_parallel: Option<u32>,
    /// The labels that a forager needs to run a node. None of the sets is empty.
    pub requires: BTreeMap<NodeNo, Arc<Labels>>,
}

impl Constraints {
    /// Whether the graph has neither `max_parallel` nor `requires`.
    pub fn is_empty(&self) -> bool {
        self.max_parallel.is_none() && self.requires.is_empty()
    }
}

/// The condition under which a node runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum When {
    /// All of the node's dependencies have succeeded.
    #[default]
    Success,
    /// All of the node's predecessors have ended, and at least one failed, expired or was stopped by `fail_graph`.
    Failure,
    /// All of the node's predecessors have ended, with any outcome.
    Always,
}

/// The source of a node's `for_each` items.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ForEach {
    /// A literal list, with each item as JSON. If the list is not empty, the node is an array of the same length.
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
    /// The JSON pointer to a part of the variable's value; empty for the whole value.
    pub pointer: Arc<str>,
}

/// The variable whose value fills a [`Placeholder`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Variable {
    /// `$item`: the instance's item of the `for_each` list.
    Item,
    /// `$failures`: the first ten failures among the predecessors of a node with `when`.
    Failures,
}

impl When {
    /// Pairs each condition with its name in a node's `when` field.
    pub const NAMED: [(&'static str, Self); 3] =
        [("success", Self::Success), ("failure", Self::Failure), ("always", Self::Always)];

    /// The condition's name in a node's `when` field.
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
    /// Whether any of the node's control fields differs from its default.
    pub fn has_control(&self) -> bool {
        let has_relative_time = self.relative_deadline.is_some() || self.relative_not_before.is_some();
        self.when != When::Success || self.for_each.is_some() || !self.placeholders.is_empty() || has_relative_time
    }

    /// A copy of the node's control fields; `None` if all have their defaults.
    pub fn control(&self) -> Option<Control> {
        self.has_control().then(|| Control {
            when: self.when,
            for_each: self.for_each.as_deref().cloned(),
            placeholders: self.placeholders.clone(),
            deadline: self.relative_deadline,
            not_before: self.relative_not_before,
        })
    }

    /// Replaces the node's control fields.
    pub fn set_control(&mut self, Control { when, for_each, placeholders, deadline, not_before }: Control) {
        (self.when, self.for_each, self.placeholders) = (when, for_each.map(Box::new), placeholders);
        (self.relative_deadline, self.relative_not_before) = (deadline, not_before);
    }
}

impl GraphDefinition {
    /// The nodes with their numbers.
    pub fn numbered(&self) -> impl Iterator<Item = (NodeNo, &NodeDefinition)> + Clone {
        (0..).map(NodeNo).zip(&self.nodes)
    }

    /// Adds controls and constraints to a graph that has none. Fails if a control has only default values, or if an
    /// entry refers to a node that does not exist.
    pub fn with(mut self, controls: BTreeMap<NodeNo, Control>, constraints: Constraints) -> Result<Self, Unsound> {
        for (no, control) in controls {
            let node = self.nodes.get_mut(no.0 as usize).filter(|_| control != Control::default());
            node.ok_or(Unsound::Dependency(no))?.set_control(control);
        }
        for (no, labels) in constraints.requires {
            self.nodes.get_mut(no.0 as usize).ok_or(Unsound::Dependency(no))?.requires = Some(labels);
        }
        Ok(Self { max_parallel: constraints.max_parallel, ..self })
    }
}

impl Control {
    /// The dependency whose result holds the `for_each` list.
    pub fn list_source(&self) -> Option<Dependency> {
        self.for_each.as_ref()?.source()
    }

    /// An upper bound on the stored size of these fields in bytes, which also approximates their size in memory.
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
