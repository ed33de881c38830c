//! The fields that few nodes set, such as conditions, sub-graphs, approvals and secrets.

use std::sync::Arc;

use crate::{
    Backoff, CostClass, DatasetInput, Dependency, EffectClass, ForEach, GraphDefinition, LaunchOptions, Name,
    NodeDefinition, NodeNo, Resources, SecretNames,
};

/// What `graph cancel` does unless the request chooses.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum OnCancel {
    /// Nothing more starts.
    #[default]
    Stop,
    /// The nodes with `when: always` still run.
    Cleanup,
}

/// The fields that few nodes set. A node has this value only if one of them differs from its default.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is an independent field of the document")]
pub struct NodeOptions {
    /// A text for people.
    pub description: Option<Arc<str>>,
    /// Replaces the manifest's backoff.
    pub backoff: Option<Backoff>,
    /// Whether the graph continues as if the result were `null` when the node fails or expires.
    pub optional: bool,
    /// `when: none_failed` or `any_succeeded`. The released [`When`](crate::When) cannot grow, so the node then has
    /// `When::Always`.
    pub none_failed: bool,
    /// `when: any_succeeded`: in addition to `none_failed`, one of the node's dependencies must have succeeded.
    pub any_succeeded: bool,
    /// The node's `if`.
    pub condition: Option<NodeCondition>,
    /// What the node does instead of calling a tool.
    pub action: Option<Action>,
    /// Overrides amounts of the manifest's request.
    pub resources: Option<Arc<Resources>>,
    /// The settings of a node with `run`.
    pub run: RunOptions,
    /// What a node with `run` asks of its forager.
    pub launch: LaunchOptions,
    /// Whether placement prefers the foragers that produced the node's inputs.
    pub near_inputs: bool,
    /// The `inputs` that name datasets, sorted. A node with `graph` has those of the sub-graph's nodes, without
    /// paths and places.
    pub datasets: Vec<DatasetInput>,
}

/// What a node with `run` states about its own code. For a declared tool, only the operator does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct RunOptions {
    /// Replaces the shell tool's effect class.
    pub effects: Option<EffectClass>,
    /// Replaces the shell tool's cost class.
    pub cost_class: Option<CostClass>,
    /// Whether the command starts a worker that takes many attempts.
    pub persistent: bool,
}

/// A CEL expression with everything that it reads.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeCondition {
    /// The expression.
    pub text: Arc<str>,
    /// The nodes whose results it reads. The node depends on each of them.
    pub results: Vec<(Name, NodeNo)>,
    /// The parameters that it reads, with their values as JSON.
    pub params: Vec<(Arc<str>, Arc<str>)>,
    /// Whether it is evaluated for each item, instead of once for the node.
    pub uses_item: bool,
}

/// The work of a node that no forager runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Waits for an answer.
    Approval(Approval),
    /// Runs a child graph for each instance.
    Graph(SubGraph),
}

/// A node's `approval`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Approval {
    /// The question.
    pub prompt: Arc<str>,
    /// The names of the tokens that may answer. If there are none, any token with the route's role may.
    pub tokens: Vec<Name>,
}

/// A node's `graph`. The leader compiles it for each instance, once the arguments are known.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubGraph {
    /// The graph document as JSON, with its parameters not substituted.
    pub document: Arc<str>,
    /// The tools that its nodes call, at any depth.
    pub tools: Vec<Name>,
    /// The node's `inputs`: the nodes outside whose files the sub-graph's nodes may take. In a compiled child they
    /// are numbered after its own nodes.
    pub imports: Vec<(Name, NodeNo)>,
    /// Whether any of its nodes has `inputs` or `outputs`, at any depth. An empty list counts.
    pub uses_store: bool,
    /// Whether its document has a field or a value of feature level 4, at any depth. An empty list counts, because an
    /// older leader could not compile it.
    pub needs_level_4: bool,
    /// Whether its document has `attachments`, at any depth and with any value.
    pub may_attach: bool,
}

impl SubGraph {
    /// How deep sub-graphs may nest. An idempotency key has room for this many items.
    pub const MAX_DEPTH: usize = 5;
    /// The most nodes that one sub-graph lists. A child is added in one log entry.
    pub const MAX_NODES: usize = 2_000;
    /// The most children that a graph has, at all depths.
    pub const MAX_CHILDREN: usize = 100_000;
    /// The most bytes that a graph's compiled children take together.
    pub const MAX_TOTAL_BYTES: usize = 256 << 20;
}

impl Action {
    /// The name that such a node shows as its tool. It has no manifest.
    pub const fn tool(&self) -> &'static str {
        match self {
            Self::Approval(_) => "antfarm.approval",
            Self::Graph(_) => "antfarm.graph",
        }
    }
}

impl RunOptions {
    /// Whether the node sets its effect class or its cost class.
    pub const fn has_classes(self) -> bool {
        self.effects.is_some() || self.cost_class.is_some()
    }
}

impl NodeOptions {
    /// The node's `graph`.
    pub fn sub_graph(&self) -> Option<&SubGraph> {
        if let Some(Action::Graph(graph)) = &self.action { Some(graph) } else { None }
    }

    /// The node's `approval`.
    pub fn approval(&self) -> Option<&Approval> {
        if let Some(Action::Approval(approval)) = &self.action { Some(approval) } else { None }
    }

    /// Whether the node is an approval, or a sub-graph with the key `approval` at any depth. The document is not
    /// parsed, so a node or an argument of that name counts too.
    pub fn may_ask(&self) -> bool {
        self.approval().is_some() || self.sub_graph().is_some_and(|graph| graph.document.contains(r#""approval":"#))
    }

    /// Whether the node has an `if` that reads `item`.
    pub fn filters_items(&self) -> bool {
        self.condition.as_ref().is_some_and(|condition| condition.uses_item)
    }

    /// The nodes whose results the condition reads, and those whose files the sub-graph may take.
    pub fn sources(&self) -> impl Iterator<Item = Dependency> {
        let results = self.condition.iter().flat_map(|condition| &condition.results);
        let imports = self.sub_graph().into_iter().flat_map(|graph| &graph.imports);
        results.chain(imports).map(|(_, node)| Dependency { node: *node, index: None })
    }

    /// An upper bound on the stored size in bytes, which also approximates the size in memory.
    pub fn bytes(&self) -> usize {
        const OVERHEAD: usize = 48;
        let mut texts: Vec<&str> = self.description.as_deref().into_iter().collect();
        if let Some(NodeCondition { text, results, params, .. }) = &self.condition {
            texts.extend(results.iter().map(|(name, _)| name.as_str()).chain([&**text]));
            texts.extend(params.iter().flat_map(|(name, value)| [&**name, &**value]));
        }
        match &self.action {
            Some(Action::Approval(Approval { prompt, tokens })) => {
                texts.extend(tokens.iter().map(Name::as_str).chain([&**prompt]));
            }
            Some(Action::Graph(SubGraph { document, tools, imports, .. })) => {
                let names = tools.iter().chain(imports.iter().map(|(name, _)| name));
                texts.extend(names.map(Name::as_str).chain([&**document]));
            }
            None => {}
        }
        size_of::<Self>()
            + self.launch.bytes()
            + self.datasets.iter().map(DatasetInput::bytes).sum::<usize>()
            + self.resources.as_deref().map_or(0, Resources::bytes)
            + texts.iter().map(|text| OVERHEAD + text.len()).sum::<usize>()
    }
}

impl GraphDefinition {
    /// Whether the graph uses a field of this module.
    pub fn has_options(&self) -> bool {
        self.on_cancel != OnCancel::Stop
            || self.result.is_some()
            || self.nodes.iter().any(|node| node.options.is_some())
    }

    /// Whether a node or a sub-graph has [`LaunchOptions`], datasets, `near_inputs` or `when: any_succeeded`.
    pub fn needs_level_4(&self) -> bool {
        let mut options = self.nodes.iter().filter_map(|node| node.options.as_deref());
        options.any(|it| {
            !it.launch.is_empty()
                || it.near_inputs
                || !it.datasets.is_empty()
                || it.any_succeeded
                || it.sub_graph().is_some_and(|graph| graph.needs_level_4)
        })
    }
}

impl NodeDefinition {
    /// The node's `secrets`, or those of `defaults`.
    pub fn secrets(&self) -> &SecretNames {
        static NONE: SecretNames = SecretNames::NONE;
        self.options.as_ref().map_or(&NONE, |options| &options.launch.secrets)
    }

    /// The datasets that the node or its sub-graph takes.
    pub fn datasets(&self) -> &[DatasetInput] {
        self.options.as_ref().map_or(&[], |options| &options.datasets)
    }

    /// Whether the node has `keep_on_failure`.
    pub fn keeps_files(&self) -> bool {
        self.options.as_ref().is_some_and(|options| options.launch.keeps_files())
    }

    /// Whether the node, or a node of its sub-graph, may attach files to its result.
    pub fn may_attach(&self) -> bool {
        self.options.as_ref().is_some_and(|options| options.launch.attachments)
            || self.sub_graph().is_some_and(|graph| graph.may_attach)
    }

    /// The node's `graph`.
    pub fn sub_graph(&self) -> Option<&SubGraph> {
        self.options.as_ref()?.sub_graph()
    }

    /// The tools that need a manifest: the node's own, those of its sub-graph, or none for an approval.
    pub fn tools(&self) -> &[Name] {
        match self.options.as_ref().and_then(|options| options.action.as_ref()) {
            Some(Action::Approval(_)) => &[],
            Some(Action::Graph(graph)) => &graph.tools,
            None => std::slice::from_ref(&self.tool),
        }
    }

    /// Whether the node, or a node of its sub-graph, has `run`.
    pub fn runs_shell(&self) -> bool {
        self.tools().iter().any(|tool| tool.as_str() == crate::SHELL_TOOL)
    }

    /// Replaces every node number in the node.
    pub fn renumber(&mut self, number: impl Fn(NodeNo) -> NodeNo) {
        let change = |node: &mut NodeNo| *node = number(*node);
        self.args.references.iter_mut().for_each(|reference| change(&mut reference.of.node));
        self.after.iter_mut().for_each(|of| change(&mut of.node));
        if let Some(ForEach::Result { of, .. }) = self.for_each.as_deref_mut() {
            change(&mut of.node);
        }
        if let Some(files) = &mut self.files {
            Arc::make_mut(files).inputs.iter_mut().for_each(|input| change(&mut input.of.node));
        }
        let Some(options) = self.options.as_mut().map(Arc::make_mut) else { return };
        options.condition.iter_mut().flat_map(|condition| &mut condition.results).for_each(|(_, node)| change(node));
        if let Some(Action::Graph(graph)) = &mut options.action {
            graph.imports.iter_mut().for_each(|(_, node)| change(node));
        }
    }
}
