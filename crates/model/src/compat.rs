//! The graph types of releases 0.1.0 and 0.1.1, which are frozen, and their conversions to and from [`GraphDefinition`].

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    Args, Constraints, Control, Dependency, Fault, GraphDefinition, Limits, Name, NodeDefinition, NodeNo, OnDeadline,
    OnFailure, Schedule, ScheduledTime, Span, Unsound, WallTime,
};

/// A checked task graph. The order of `nodes` is the submission order; a [`NodeNo`] is a position in it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Graph {
    /// The graph's name, which is also the submission's idempotency key.
    pub id: Name,
    /// The policy for the rest of the graph when a node fails.
    pub on_failure: OnFailure,
    /// The policy for the rest of the graph when a node misses its deadline.
    pub on_deadline: OnDeadline,
    /// The nodes. There is at least one, and their dependencies form no cycle.
    pub nodes: Vec<Node>,
}

/// A node of a graph: one call of a tool, or an array of calls.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// The node's name, unique in its graph.
    pub id: Name,
    /// The tool that the node calls.
    pub tool: Name,
    /// The tool's arguments.
    pub args: Args,
    /// The nodes that must succeed first, without duplicates. Dependencies in `args.references` are not repeated here.
    pub after: Vec<Dependency>,
    /// The time at which the node expires if it has not finished.
    pub deadline: Option<WallTime>,
    /// The earliest time at which the node may start.
    pub not_before: Option<WallTime>,
    /// The time limit of an attempt. `None` uses the manifest's timeout.
    pub timeout: Option<Span>,
    /// The number of retries after the first attempt. `None` uses the manifest's value.
    pub retries: Option<u32>,
    /// The only forager that may run the node.
    pub pin: Option<Name>,
    /// The number of instances, at least 1, if the node is an array.
    pub array: Option<u32>,
}

impl Node {
    /// The number of instances: 1, unless the node is an array.
    pub fn instances(&self) -> u32 {
        self.array.unwrap_or(1)
    }
}

/// A [`Graph`] together with the settings that `Graph` has no fields for: `for_each`, `when`, relative times,
/// `requires` and `max_parallel`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Workflow {
    /// The nodes and their dependencies.
    pub graph: Graph,
    /// Each node's `for_each`, `when` and relative times. Nodes that use none of these have no entry.
    pub controls: BTreeMap<NodeNo, Control>,
    /// The graph's `max_parallel` and its nodes' `requires`.
    pub constraints: Constraints,
}

impl From<Graph> for Workflow {
    fn from(graph: Graph) -> Self {
        Self { graph, controls: BTreeMap::new(), constraints: Constraints::default() }
    }
}

impl From<Node> for NodeDefinition {
    fn from(Node { id, tool, args, after, deadline, not_before, timeout, retries, pin, array }: Node) -> Self {
        Self { after, deadline, not_before, timeout, retries, pin, array, ..Self::new(id, tool, args) }
    }
}

impl From<Graph> for GraphDefinition {
    fn from(Graph { id, on_failure, on_deadline, nodes }: Graph) -> Self {
        Self { on_failure, on_deadline, ..Self::new(id, nodes.into_iter().map(Into::into).collect()) }
    }
}

/// Drops the fields of feature level 3. Code that must not lose them uses [`GraphDefinition::into_workflow`].
impl From<GraphDefinition> for Workflow {
    fn from(graph: GraphDefinition) -> Self {
        let controls = graph.numbered().filter_map(|(no, node)| Some((no, node.control()?))).collect();
        let requires = graph.numbered().filter_map(|(no, node)| Some((no, node.requires.clone()?))).collect();
        let GraphDefinition {
            id,
            on_failure,
            on_deadline,
            max_parallel,
            bundle: _,
            on_cancel: _,
            params: _,
            document: _,
            result: _,
            nodes,
        } = graph;
        let constraints = Constraints { max_parallel, requires };
        // Destructure without `..`, so that a new field causes a compile error here instead of being silently dropped.
        let nodes = nodes.into_iter().map(|node| {
            let NodeDefinition {
                id,
                tool,
                args,
                after,
                deadline,
                not_before,
                timeout,
                retries,
                pin,
                array,
                placeholders: _,
                when: _,
                relative_deadline: _,
                relative_not_before: _,
                requires: _,
                for_each: _,
                files: _,
                options: _,
            } = node;
            Node { id, tool, args, after, deadline, not_before, timeout, retries, pin, array }
        });
        Self { graph: Graph { id, on_failure, on_deadline, nodes: nodes.collect() }, controls, constraints }
    }
}

impl GraphDefinition {
    /// Converts to the released type. Fails if the graph has a field of feature level 3, which that type cannot hold.
    pub fn into_workflow(self) -> Result<Workflow, Vec<Fault>> {
        if let Some(node) = self.nodes.iter().find(|node| node.files.is_some()) {
            let field = if node.outputs().is_empty() { "inputs" } else { "outputs" };
            return Err(not_in_workflow(format!("nodes.{}.{field}", node.id)));
        }
        if self.has_options() {
            let node = self.nodes.iter().find(|node| node.options.is_some());
            return Err(not_in_workflow(
                node.map_or_else(|| "on_cancel".to_owned(), |node| format!("nodes.{}", node.id)),
            ));
        }
        if self.bundle.is_some() { Err(not_in_workflow("files".to_owned())) } else { Ok(self.into()) }
    }
}

fn not_in_workflow(path: String) -> Vec<Fault> {
    let message = "cannot be held by a `Graph` or a `Workflow`; submit the document's text instead".to_owned();
    vec![Fault { path, position: None, message }]
}

impl Graph {
    /// The hard limit on a graph's instances, regardless of configuration.
    pub const MAX_INSTANCES: u32 = GraphDefinition::MAX_INSTANCES;

    /// The maximum number of warnings reported for one graph.
    pub const MAX_WARNINGS: usize = GraphDefinition::MAX_WARNINGS;

    /// See [`GraphDefinition::digest`].
    pub fn digest(&self) -> [u8; 32] {
        GraphDefinition::from(self.clone()).digest()
    }

    /// See [`GraphDefinition::check_sound`].
    pub fn check_sound(&self) -> Result<(), Unsound> {
        GraphDefinition::from(self.clone()).check_sound()
    }

    /// See [`GraphDefinition::warnings`].
    pub fn warnings(&self, now: WallTime) -> Vec<Fault> {
        GraphDefinition::from(self.clone()).warnings(now)
    }
}

impl Workflow {
    /// See [`GraphDefinition::digest`].
    pub fn digest(&self) -> [u8; 32] {
        self.definition().map_or_else(|_| self.graph.digest(), |graph| graph.digest())
    }

    /// See [`GraphDefinition::check_sound`].
    pub fn check_sound(&self) -> Result<(), Unsound> {
        self.definition()?.check_sound()
    }

    /// See [`GraphDefinition::warnings`].
    pub fn warnings(&self, now: WallTime) -> Vec<Fault> {
        self.definition().map_or_else(|_| self.graph.warnings(now), |graph| graph.warnings(now))
    }

    fn definition(&self) -> Result<GraphDefinition, Unsound> {
        let Self { graph, controls, constraints } = self.clone();
        GraphDefinition::from(graph).with(controls, constraints)
    }
}

impl Control {
    /// Whether the deadline or the earliest start depends on the time of submission.
    pub fn has_relative_time(&self) -> bool {
        self.deadline.is_some() || self.not_before.is_some()
    }
}

impl Schedule {
    /// Like [`Self::run_graph`], with the id [`Self::run_id`].
    pub fn workflow(&self, time: ScheduledTime, limits: &Limits) -> Result<Workflow, Vec<Fault>> {
        self.to_workflow(self.run_graph(self.run_id(time.at), time, limits)?, limits)
    }

    /// Like [`Self::run_graph`], with the id [`Self::manual_run_id`].
    pub fn manual_workflow(&self, time: ScheduledTime, limits: &Limits) -> Result<Workflow, Vec<Fault>> {
        self.to_workflow(self.run_graph(self.manual_run_id(time.at), time, limits)?, limits)
    }

    /// Converts the graph of a run. That graph has no bundle yet, so this checks the schedule's text for `files`.
    pub(crate) fn to_workflow(&self, run: GraphDefinition, limits: &Limits) -> Result<Workflow, Vec<Fault>> {
        if self.declared_files(limits)?.is_empty() {
            run.into_workflow()
        } else {
            Err(not_in_workflow("files".to_owned()))
        }
    }
}
