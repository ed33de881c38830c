//! The capacities of foragers, and random graphs that request CPUs, memory, GPUs and named resources.

use antfarm_model::Resources;
use serde_json::{Value, json};

use super::workflows::choose;
use super::{SIZED_PROGRAMS, limits};
use crate::history::{Action, GraphSpec, NodeSpec, RunMode, Tool, Workflow};
use crate::random::Random;

/// The number of revisions of a forager's `[resources]`.
pub(crate) const REVISIONS: u32 = 2;

/// How long each small task of a [`contest`] runs.
pub(crate) const SMALL_TASK_MS: u64 = 1_000;

/// The node of a [`contest`] that needs a reservation.
pub(crate) const LARGE_NODE: &str = "large";

/// A forager's capacity. Every request fits the smaller revision of the first forager, and every request outside a
/// [`contest`] that of the second. The third then declares nothing, like an older build.
pub(crate) fn capacity(forager: &str, revision: u32) -> Resources {
    let mut capacity = match (forager, revision) {
        (_, 0) => json!({"cpus": 6, "memory": "16GiB", "seats": 3}),
        ("forager-3", _) => return Resources::default(),
        (_, _) => json!({"cpus": 4, "memory": "8GiB", "seats": 2}),
    };
    capacity["gpus"] = gpu_ids(revision).len().into();
    if matches!(forager, "forager-1" | "impostor") {
        capacity["dongles"] = 2.into();
    }
    amounts(capacity)
}

/// The revisions share two GPUs, in a different order.
pub(crate) fn gpu_ids(revision: u32) -> &'static [&'static str] {
    if revision == 0 { &["0", "1", "2", "GPU-7f"] } else { &["1", "0"] }
}

/// The `resources` in a tool's manifest.
pub(crate) fn default_request(tool: &str) -> Resources {
    match tool {
        "train" => amounts(json!({"cpus": 1.5, "memory": "2GiB", "gpus": 1})),
        "infer" => amounts(json!({"cpus": 0.5, "gpus": 1})),
        _ => Resources::default(),
    }
}

/// The manifests of the tools that have `resources`.
pub(crate) fn manifests() -> [Value; 2] {
    SIZED_PROGRAMS.map(|program| {
        let mut manifest = program.manifest();
        (manifest["name"], manifest["resources"]) = (program.name.into(), json!(default_request(program.name)));
        manifest
    })
}

/// A node's own amounts, which may be none. A zero removes an amount of the manifest.
pub(crate) fn request(random: &mut Random) -> Resources {
    amounts(match random.below(9) {
        0 => json!({"cpus": 0.25}),
        1 => json!({"cpus": 1, "seats": 1}),
        2 => json!({"cpus": 2, "gpus": 0}),
        3 => json!({"cpus": 4}),
        4 => json!({"memory": format!("{}MiB", 1_024 + random.below(7_168))}),
        5 => json!({"gpus": 2}),
        6 => json!({"cpus": 1, "gpus": 1}),
        _ => json!({}),
    })
}

/// A graph with requests: one with limits and labels, or one with tools and a `run` node of any effect class.
pub(crate) fn graph(id: String, has_limits: bool, random: &mut Random) -> GraphSpec {
    let mut graph = if has_limits { limits::graph(id, random) } else { mixed(id, random) };
    for node in &mut graph.nodes {
        node.resources = request(random);
    }
    if !has_limits {
        let tool = choose(&[Tool::Work, Tool::Compute, Tool::Pay, Tool::PayTwice], random);
        let run = Some(choose(&[RunMode::PerAttempt, RunMode::Persistent], random));
        graph.nodes.push(NodeSpec { run, count: Some(3), ..NodeSpec::new("submitted", tool, &[]) });
    }
    graph
}

fn mixed(id: String, random: &mut Random) -> GraphSpec {
    let ms = random.below(600);
    let others = [Tool::Work, Tool::Pay, Tool::PayTwice, Tool::Sleep { ms }, Tool::Append { ms, guard: true }];
    let after: &[&str] = if random.percent(30) { &["train"] } else { &[] };
    let mut nodes = vec![
        NodeSpec::new("infer", Tool::Infer, &[]),
        NodeSpec::new("train", Tool::Train, &[]),
        NodeSpec::new("other", choose(&others, random), after),
    ];
    for (node, most) in nodes.iter_mut().zip([3, 6, 4]) {
        node.count = u32::try_from(random.below(most + 1)).ok().filter(|count| *count > 0);
    }
    GraphSpec::new(id, nodes)
}

/// A node that needs both dongles, ahead of small ones that keep them busy for 12 s and never end together.
pub(crate) fn contest(id: String) -> GraphSpec {
    let node = |id, ms, after: &[&str], dongles: u32| NodeSpec {
        resources: amounts(json!({"dongles": dongles})),
        ..NodeSpec::new(id, Tool::Sleep { ms }, after)
    };
    let small = NodeSpec { count: Some(24), ..node("small", SMALL_TASK_MS, &[], 1) };
    GraphSpec::new(id, vec![node("gate", SMALL_TASK_MS / 2, &[], 1), node(LARGE_NODE, 50, &["gate"], 2), small])
}

/// Attempts that are short enough to wait in a keeper, where some get stuck behind slow ones.
pub(crate) fn pipelined(id: String, is_persistent: bool) -> GraphSpec {
    let nodes = [("a", Tool::Instant, 300), ("b", Tool::Compute, 30), ("c", Tool::Instant, 40)];
    let run = Some(if is_persistent { RunMode::Persistent } else { RunMode::PerAttempt });
    let array = |(id, tool, count)| NodeSpec { count: Some(count), run, ..NodeSpec::new(id, tool, &[]) };
    GraphSpec::new(id, nodes.map(array).into())
}

/// Gives requests to the programs of a workflow and its sub-graphs.
pub(super) fn add_requests(workflow: &mut Workflow, random: &mut Random) {
    for step in &mut workflow.steps {
        if let Some(Action::Graph(graph)) = &mut step.flow.action {
            add_requests(graph, random);
        } else if step.is_program() && random.percent(60) {
            step.flow.resources = request(random);
            if step.tool == Tool::Work && random.percent(30) {
                step.tool = Tool::Train;
            }
        }
    }
}

fn amounts(document: Value) -> Resources {
    serde_json::from_value(document).expect("the amounts are valid")
}
