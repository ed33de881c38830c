//! The parts of a workflow that need feature level 3: `if`, sub-graphs, optional nodes, approvals and clean-up.

use antfarm_model::Resources;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::workflow::{Items, Step, Workflow};

/// The node whose result is that of its sub-graph.
pub(crate) const RESULT_NODE: &str = "end";

/// The length of the longest list that a program returns.
const MAX_ITEMS: usize = 4;

/// The settings of a workflow that uses these features.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GraphFlow {
    /// Whether the graph has `on_cancel: cleanup`.
    pub(crate) cleans_up: bool,
    pub(crate) max_parallel: Option<u32>,
    /// Whether the graph's `defaults` have `near_inputs`.
    #[serde(default)]
    pub(crate) near_inputs: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct StepFlow {
    pub(crate) condition: Option<Condition>,
    pub(crate) optional: bool,
    pub(crate) action: Option<Action>,
    /// A node of the submitted graph whose outputs this sub-graph passes on, or this node of a child takes.
    pub(crate) import: Option<String>,
    pub(crate) resources: Resources,
}

/// What a node does instead of running its tool.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Action {
    /// Each node of the sub-graph gets this node's arguments as `args.given`.
    Graph(Box<Workflow>),
    /// Only the named token may answer.
    Approval { token: Option<String> },
}

/// An `if`. The checkers evaluate it without a CEL library.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Condition {
    /// The node's result has a `list` of at least two items.
    HasSeveral(String),
    /// The node's `list` starts with `a`. An empty list is an error.
    StartsWithA(String),
    IsNull(String),
    ItemIsNot(String),
    /// In a sub-graph, tests the parent's item through `params`.
    GivenIsNot(String),
}

/// A child that an instance may start. Its nodes have their full names, such as `each.3.end`.
#[derive(Debug)]
pub(crate) struct Child {
    /// The id of the instance, such as `each[3]`.
    pub(crate) parent: String,
    pub(crate) spec: Workflow,
}

impl Condition {
    pub(super) fn expression(&self) -> String {
        match self {
            Self::HasSeveral(node) => format!("size(results.{node}.list) > 1"),
            Self::StartsWithA(node) => format!("results.{node}.list[0] == 'a'"),
            Self::IsNull(node) => format!("results.{node} == null"),
            Self::ItemIsNot(item) => format!("item != '{item}'"),
            Self::GivenIsNot(item) => format!("params.given.item != '{item}'"),
        }
    }
}

impl Action {
    /// The fields of a node with this action and these arguments.
    pub(super) fn document(&self, args: &Value, has_files: bool) -> Value {
        match self {
            Self::Graph(graph) => {
                let mut graph = graph.body(has_files, true);
                graph["result"] = json!({"$ref": RESULT_NODE});
                json!({"graph": graph, "args": {"given": args}})
            }
            Self::Approval { token: None } => json!({"approval": {"prompt": "Continue?"}}),
            Self::Approval { token: Some(token) } => json!({"approval": {"prompt": "Continue?", "tokens": [token]}}),
        }
    }
}

impl Workflow {
    /// All children that the workflow can start, at any depth.
    pub(crate) fn children(&self) -> Vec<Child> {
        let mut children = Vec::new();
        for step in &self.steps {
            let Some(Action::Graph(graph)) = &step.flow.action else { continue };
            let parents = match &step.for_each {
                None => vec![step.id.clone()],
                Some(_) => (0..MAX_ITEMS).map(|index| format!("{}[{index}]", step.id)).collect(),
            };
            for parent in parents {
                let steps = graph.steps.iter().map(|step| step.clone().placed_in(&parent)).collect();
                let spec = Self { id: self.id.clone(), bundle: self.bundle, steps, ..**graph };
                children.extend(spec.children());
                children.push(Child { parent, spec });
            }
        }
        children
    }
}

impl Step {
    pub(crate) fn is_program(&self) -> bool {
        self.flow.action.is_none()
    }

    pub(crate) fn is_sub_graph(&self) -> bool {
        matches!(self.flow.action, Some(Action::Graph(_)))
    }

    pub(crate) fn is_approval(&self) -> bool {
        matches!(self.flow.action, Some(Action::Approval { .. }))
    }

    /// Whether the node is an approval, or has one in its sub-graph.
    pub(crate) fn asks(&self) -> bool {
        self.is_approval() || matches!(&self.flow.action, Some(Action::Graph(it)) if it.steps.iter().any(Self::asks))
    }

    /// The index of this node's instance that is, or contains, the instance `index` of `node`.
    pub(crate) fn index_around(&self, node: &str, index: u32) -> Option<u32> {
        match node.strip_prefix(&self.id)? {
            "" => Some(index),
            below => Some(below.strip_prefix('.')?.split('.').next()?.parse().unwrap_or(0)),
        }
    }

    fn placed_in(mut self, parent: &str) -> Self {
        let mut names: Vec<_> = self.after.iter_mut().chain(&mut self.input).chain([&mut self.id]).collect();
        if let Some(Items::From(node)) = &mut self.for_each {
            names.push(node);
        }
        if let Some(Condition::HasSeveral(node) | Condition::StartsWithA(node) | Condition::IsNull(node)) =
            &mut self.flow.condition
        {
            names.push(node);
        }
        for name in names {
            *name = name_in(parent, name);
        }
        self
    }
}

/// The full name of a node in the child of the instance `parent`.
pub(crate) fn name_in(parent: &str, node: &str) -> String {
    format!("{}.{node}", parent.trim_end_matches(']').replace('[', "."))
}

/// Whether `node` is `outer`, or belongs to one of its children at any depth.
pub(crate) fn is_within(node: &str, outer: &str) -> bool {
    node.strip_prefix(outer).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// The parts of a node's full name without the indexes, outermost first.
pub(crate) fn path_of(node: &str) -> Vec<&str> {
    node.split('.').filter(|part| part.parse::<u32>().is_err()).collect()
}
