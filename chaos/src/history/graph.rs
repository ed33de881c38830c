//! The workload's model of a graph, used to write its document and to check its execution.

use antfarm_model::{OnDeadline, Resources, WallTime};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::work::Program;
use crate::work::files::output_directory;

/// A task graph.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GraphSpec {
    pub(crate) id: String,
    /// How a missed deadline affects the other nodes.
    #[serde(default)]
    pub(crate) on_deadline: OnDeadline,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) max_parallel: Option<u32>,
    /// The number of the graph's bundle. With one, each `Work` node also has outputs. Only schedules use this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) bundle: Option<usize>,
    pub(crate) nodes: Vec<NodeSpec>,
}

/// A node of a `GraphSpec`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeSpec {
    pub(crate) id: String,
    pub(crate) tool: Tool,
    /// The number of instances, if the node is an array.
    pub(crate) count: Option<u32>,
    /// The nodes that must succeed first.
    pub(crate) after: Vec<String>,
    /// The node's deadline, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) deadline_ms: Option<u64>,
    /// The node's earliest start, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) not_before_ms: Option<u64>,
    /// The value of the label `zone` that the node requires.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) zone: Option<String>,
    #[serde(default, skip_serializing_if = "Resources::is_empty")]
    pub(crate) resources: Resources,
    /// If set, the node starts its tool's program with `run`, and states the classes itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) run: Option<RunMode>,
}

/// How a node with `run` starts its program.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum RunMode {
    PerAttempt,
    Persistent,
}

/// The tool that a node runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Tool {
    /// A built-in guarded tool that writes a ledger line at its start and at its end.
    Append { ms: u64, guard: bool },
    /// A built-in pure tool that returns `word`.
    Echo { word: String },
    /// A built-in pure tool that sleeps for `ms` milliseconds.
    Sleep { ms: u64 },
    /// A guarded program that writes ledger lines while it runs.
    Work,
    /// A guarded program that runs for longer than a lease.
    Labour,
    /// A guarded program that runs for longer than a lease. It has a disconnect grace unless some queens start on an
    /// old build.
    Graced,
    /// A guarded program with `max_concurrent`.
    Capped,
    /// A guarded program with a rate limit.
    Paced,
    /// A pure program, whose attempts may overlap.
    Compute,
    /// A guarded program whose manifest has `resources`.
    Train,
    /// An idempotent program whose manifest has `resources`. It outlasts a quick restart of its forager.
    Infer,
    /// A guarded program that ends at once.
    Instant,
    /// An irrevocable program.
    Pay,
    /// An irrevocable program whose first attempt exits with status 75, which allows a retry.
    PayTwice,
}

impl Tool {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Append { .. } => "append",
            Self::Echo { .. } => "echo",
            Self::Sleep { .. } => "sleep",
            Self::Work => "work",
            Self::Labour => "labour",
            Self::Graced => "graced",
            Self::Capped => "capped",
            Self::Paced => "paced",
            Self::Compute => "compute",
            Self::Train => "train",
            Self::Infer => "infer",
            Self::Instant => "instant",
            Self::Pay => "pay",
            Self::PayTwice => "pay-twice",
        }
    }

    /// Whether the tool's attempts write to the ledger.
    pub(crate) fn writes_ledger(&self) -> bool {
        !matches!(self, Self::Echo { .. } | Self::Sleep { .. })
    }

    /// Whether the tool writes to the ledger, and may do so while another attempt of its instance runs.
    pub(crate) fn may_overlap(&self) -> bool {
        matches!(self, Self::Compute | Self::Infer)
    }

    pub(crate) fn is_irrevocable(&self) -> bool {
        matches!(self, Self::Pay | Self::PayTwice)
    }

    fn args(&self, ledger: &str) -> Value {
        match self {
            Self::Append { ms, guard } => json!({"path": ledger, "ms": ms, "guard": guard}),
            Self::Echo { word } => json!(word),
            Self::Sleep { ms } => json!({"ms": ms}),
            Self::Work
            | Self::Labour
            | Self::Graced
            | Self::Capped
            | Self::Paced
            | Self::Compute
            | Self::Train
            | Self::Infer
            | Self::Instant
            | Self::Pay
            | Self::PayTwice => {
                json!({})
            }
        }
    }
}

impl GraphSpec {
    /// A graph with these nodes and default settings.
    pub(crate) fn new(id: String, nodes: Vec<NodeSpec>) -> Self {
        Self { id, on_deadline: OnDeadline::default(), max_parallel: None, bundle: None, nodes }
    }

    /// The JSON document to submit. `ledger` is the path that `append` nodes write to.
    pub(crate) fn document(&self, ledger: &str) -> Value {
        let nodes = self.nodes.iter().map(|node| {
            let mut document = match node.run {
                Some(mode) => run_node(&node.tool, mode),
                None => json!({"tool": node.tool.name(), "args": node.tool.args(ledger)}),
            };
            if let Some(count) = node.count {
                document["array"] = json!({"count": count});
            }
            if !node.after.is_empty() {
                document["after"] = json!(node.after);
            }
            if let Some(deadline) = node.deadline_ms {
                document["deadline"] = json!(WallTime(deadline).to_string());
            }
            if let Some(moment) = node.not_before_ms {
                document["not_before"] = json!(WallTime(moment).to_string());
            }
            if let Some(zone) = &node.zone {
                document["requires"] = json!({"zone": zone});
            }
            if !node.resources.is_empty() {
                document["resources"] = json!(node.resources);
            }
            if self.bundle.is_some() && node.tool == Tool::Work {
                document["outputs"] = output_directory(&node.id).into();
            }
            (node.id.clone(), document)
        });
        let nodes = nodes.collect::<Map<_, _>>();
        let mut document =
            json!({"id": self.id, "on_failure": "continue", "on_deadline": self.on_deadline, "nodes": nodes});
        if let Some(most) = self.max_parallel {
            document["max_parallel"] = most.into();
        }
        document
    }

    /// Whether the nodes are those of a child. Such a graph repeats its `running` event, as when the child starts.
    pub(crate) fn is_nested(&self) -> bool {
        self.nodes.iter().any(|node| node.id.contains('.'))
    }

    pub(crate) fn node(&self, id: &str) -> Option<&NodeSpec> {
        self.nodes.iter().find(|node| node.id == id)
    }
}

/// A node that has the fields of the program's manifest.
fn run_node(tool: &Tool, mode: RunMode) -> Value {
    let mut node = Program::named(tool.name()).expect("the tool is a program").manifest();
    node["run"] = tool.name().into();
    match mode {
        RunMode::PerAttempt => node["output"] = "json".into(),
        RunMode::Persistent => node["persistent"] = true.into(),
    }
    node
}

impl NodeSpec {
    /// A node with one instance and no time constraints.
    pub(crate) fn new(id: &str, tool: Tool, after: &[&str]) -> Self {
        let after = after.iter().map(ToString::to_string).collect();
        Self {
            id: id.to_owned(),
            tool,
            count: None,
            after,
            deadline_ms: None,
            not_before_ms: None,
            zone: None,
            resources: Resources::default(),
            run: None,
        }
    }

    /// The node's number of instances.
    pub(crate) fn instances(&self) -> u32 {
        self.count.unwrap_or(1)
    }

    /// The API's name for an instance: `node[3]` in an array, otherwise the node's id.
    pub(crate) fn instance_name(&self, index: u32) -> String {
        if self.count.is_some() { format!("{}[{index}]", self.id) } else { self.id.clone() }
    }
}
