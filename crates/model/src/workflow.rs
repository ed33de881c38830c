//! A graph with the node fields that feature level 2 adds: `for_each`, `when` and relative times.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::Arc;

use crate::{Constraints, Dependency, Fault, Graph, Node, NodeNo, Reference, Span, Unsound, WallTime, labels_fit};

/// A checked graph and the controls of its nodes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Workflow {
    /// The nodes and their dependencies.
    pub graph: Graph,
    /// Only nodes whose controls differ from the default have an entry.
    pub controls: BTreeMap<NodeNo, Control>,
    /// Its `max_parallel` and `requires`.
    pub constraints: Constraints,
}

/// When and how often a node runs.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Control {
    /// The condition on the nodes before it.
    pub when: When,
    /// The list that has an instance for each item.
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
    /// Its dependencies have succeeded.
    #[default]
    Success,
    /// All nodes before it have ended, and one of them failed, expired or was stopped by a failure.
    Failure,
    /// All nodes before it have ended.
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

/// A place in the arguments for a value that is not a result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placeholder {
    /// The byte offset of the `null` that the value replaces.
    pub at: u32,
    /// The value.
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

impl From<Graph> for Workflow {
    fn from(graph: Graph) -> Self {
        Self { graph, controls: BTreeMap::new(), constraints: Constraints::default() }
    }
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

impl Workflow {
    /// Like [`Graph::check_sound`], and checks that the controls fit their nodes.
    pub fn check_sound(&self) -> Result<(), Unsound> {
        self.graph.check_sound()?;
        for (&no, control) in &self.controls {
            let node = self.graph.nodes.get(no.0 as usize).ok_or(Unsound::Dependency(no))?;
            if !control.has_list_for(node) || *control == Control::default() {
                return Err(Unsound::Dependency(no));
            }
            if !control.has_places_in(node) {
                return Err(Unsound::Reference(no));
            }
        }
        if self.constraints.max_parallel == Some(0) {
            return Err(Unsound::Empty);
        }
        for (&no, labels) in &self.constraints.requires {
            if no.0 as usize >= self.graph.nodes.len() || labels.is_empty() || !labels_fit(labels) {
                return Err(Unsound::Dependency(no));
            }
        }
        Ok(())
    }

    /// [`Graph::warnings`] for a submission at `now`.
    pub fn warnings(&self, now: WallTime) -> Vec<Fault> {
        let mut graph = Cow::Borrowed(&self.graph);
        for (no, control) in self.controls.iter().filter(|(_, control)| control.has_relative_time()) {
            let node = &mut graph.to_mut().nodes[no.0 as usize];
            node.deadline = control.deadline.map(|span| now.plus(span)).or(node.deadline);
            node.not_before = control.not_before.map(|span| now.plus(span)).or(node.not_before);
        }
        graph.warnings(now)
    }
}

impl Control {
    /// The dependency whose result holds the `for_each` list.
    pub fn list_source(&self) -> Option<Dependency> {
        match self.for_each {
            Some(ForEach::Result { of, .. }) => Some(of),
            Some(ForEach::List(_)) | None => None,
        }
    }

    /// Whether the deadline or the earliest start depends on the time of submission.
    pub fn has_relative_time(&self) -> bool {
        self.deadline.is_some() || self.not_before.is_some()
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

    fn has_list_for(&self, node: &Node) -> bool {
        match &self.for_each {
            Some(ForEach::List(items)) => node.array.unwrap_or(0) as usize == items.len(),
            Some(ForEach::Result { of, .. }) => {
                node.array.is_none() && node.dependencies().any(|dependency| dependency == *of)
            }
            None => self.placeholders.iter().all(|one| one.variable != Variable::Item),
        }
    }

    /// Whether each placeholder has a `null` of its own, in order.
    fn has_places_in(&self, node: &Node) -> bool {
        let is_free = |at: u32| {
            node.args.json.get(at as usize..).is_some_and(|rest| rest.starts_with(Reference::PLACEHOLDER))
                && node.args.references.binary_search_by_key(&at, |reference| reference.at).is_err()
        };
        self.placeholders.is_sorted_by(|one, next| one.at < next.at)
            && self.placeholders.iter().all(|one| is_free(one.at))
    }
}
