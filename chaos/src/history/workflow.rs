//! Workflows, which are graphs with `for_each`, `when` and relative deadlines, and the recorded results of their runs.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::OnDeadline;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::files::FileSet;
use super::flow::{Child, GraphFlow, RESULT_NODE, StepFlow, is_within, name_in};
use super::graph::Tool;
use super::record::{Record, What};
use crate::work::files::output_directory;

/// The timeout of a node with files. Its program needs much less, and its transfers often take longer.
const TIMEOUT_WITH_FILES_MS: u32 = 1_500;

/// The timeout of another node whose settings were edited. It never passes.
const LONG_TIMEOUT_MS: u32 = 3_600_000;

/// A graph that can use `for_each`, `when` and relative deadlines, and so needs feature level 2.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Workflow {
    pub(crate) id: String,
    pub(crate) fail_graph: bool,
    pub(crate) on_deadline: OnDeadline,
    /// The number of the graph's bundle. With one, nodes have outputs, and take those of their dependencies as inputs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) bundle: Option<usize>,
    /// Set if the workflow uses the features of level 3.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) flow: Option<GraphFlow>,
    /// Whether the document lists the nodes in the order of `steps`. Otherwise they are in the order of their names.
    #[serde(default)]
    pub(crate) is_listed: bool,
    pub(crate) steps: Vec<Step>,
}

/// A node of a workflow. Its program returns its `fence`, its `args` and a `list` that depends on the fence.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Step {
    pub(crate) id: String,
    pub(crate) tool: Tool,
    pub(crate) when: When,
    pub(crate) after: Vec<String>,
    /// The dependency whose result this node gets as `args.input`. In a `when: failure` node, `args.input` is
    /// `$failures` instead.
    pub(crate) input: Option<String>,
    pub(crate) for_each: Option<Items>,
    /// Instances with an even index fail up to this attempt number. In the child of an item, only those of `a` do.
    pub(crate) failing_attempts: u64,
    /// The node's deadline, relative to the submission, the start of its child or the latest retry.
    pub(crate) deadline_ms: Option<u64>,
    #[serde(default)]
    pub(crate) flow: StepFlow,
    #[serde(default)]
    pub(crate) edits: Edits,
}

/// The runs after which a revision last changed a node; 0 if none has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Edits {
    /// The node gets this as `args.version`.
    pub(crate) arguments: u32,
    /// This is added to the node's timeout.
    pub(crate) settings: u32,
}

/// The new document in a request to continue a workflow.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Revision {
    pub(crate) spec: Workflow,
    pub(crate) bypasses_approvals: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum When {
    Success,
    Failure,
    Always,
    NoneFailed,
    AnySucceeded,
}

impl When {
    pub(crate) fn is_join(self) -> bool {
        matches!(self, Self::NoneFailed | Self::AnySucceeded)
    }
}

/// The list of a `for_each` node. Each instance gets its item as `args.item`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum Items {
    Literal(Vec<Value>),
    /// The items are the `list` field in the result of the named dependency.
    From(String),
}

/// An action or observation of a workflow's operator.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum WorkflowEvent {
    /// The operator is about to send the first submission request.
    Submitting(Workflow),
    /// The operator is about to request a retry of the latest finished run, for the first time with these options.
    Retrying {
        from: Option<String>,
        confirmed: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        revision: Option<Revision>,
    },
    /// The cluster accepted a request to retry the run `retried`, and responded with the current `run`.
    Retried {
        retried: u32,
        run: u32,
        new: bool,
    },
    Finished(RunEnd),
    /// The cluster was at feature level 3 before the first submission, so a `for_each` item must keep its idempotency
    /// key even if its position in the list changes.
    KeysFollowItems,
    /// The cluster was at feature level 4 before the first submission, so a kept result lets nothing overtake a guard.
    RetriesObeyGuards,
    /// The operator listed and read all outputs of an instance, after the run had finished and before the next.
    Downloaded {
        run: u32,
        instance: String,
        files: FileSet,
    },
    /// A queen reported that the outputs of the attempt with this fence are not in the store.
    FilesGone {
        instance: String,
        fence: u64,
    },
    /// The operator is about to request the deletion of the graph, after its last run.
    Deleting,
}

/// A finished run, as linearizable reads showed it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct RunEnd {
    pub(crate) run: u32,
    /// The log index of the read, which separates the fences of this run from those of the next.
    pub(crate) index: u64,
    pub(crate) state: String,
    pub(crate) instances: Vec<InstanceEnd>,
    /// The run's results, by instance id.
    pub(crate) results: BTreeMap<String, Value>,
}

/// The fields of a node view that the checkers use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InstanceEnd {
    pub(crate) id: String,
    pub(crate) node: String,
    pub(crate) index: Option<u32>,
    pub(crate) state: String,
    pub(crate) attempts: u32,
}

/// One revision of a workflow, with the children that it can start.
#[derive(Debug)]
pub(crate) struct Document {
    pub(crate) spec: Workflow,
    pub(crate) children: Vec<Child>,
}

/// A workflow's definitions and its recorded runs.
#[derive(Debug)]
pub(crate) struct WorkflowHistory {
    /// The submitted document, and then each revision that was requested.
    documents: Vec<Document>,
    /// The runs that were requested. Only the last run can be unfinished or refused.
    pub(crate) runs: Vec<Run>,
    /// Whether the operator requested the deletion of the graph.
    pub(crate) may_be_deleted: bool,
    /// Whether all its retries were planned at feature level 4.
    pub(crate) obeys_guards: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Run {
    pub(crate) requested_at_us: u64,
    pub(crate) from: Option<String>,
    /// Whether a request to start this run allowed irrevocable nodes to run again.
    pub(crate) confirmed: bool,
    /// The position of the run's document in the workflow's history.
    document: usize,
    /// Whether the run began with a new document.
    pub(crate) is_revised: bool,
    /// Whether a request to start this run allowed changed work under earlier answers.
    pub(crate) bypasses_approvals: bool,
    /// The finished run, and the record time at which the operator read it.
    pub(crate) end: Option<(u64, RunEnd)>,
}

impl Workflow {
    pub(crate) fn document(&self) -> Value {
        let mut document = self.body(self.bundle.is_some(), false);
        document["id"] = json!(self.id);
        if self.flow.is_some_and(|flow| flow.cleans_up) {
            document["on_cancel"] = "cleanup".into();
        }
        if self.flow.is_some_and(|flow| flow.near_inputs) {
            document["defaults"] = json!({"near_inputs": true});
        }
        if let Some(most) = self.flow.and_then(|flow| flow.max_parallel) {
            document["max_parallel"] = most.into();
        }
        document
    }

    /// The fields that a graph and a sub-graph share.
    pub(super) fn body(&self, has_files: bool, is_child: bool) -> Value {
        let nodes = self.steps.iter().map(|step| (step.id.clone(), step.document(self, has_files, is_child)));
        let with_id = |(id, mut node): (String, Value)| {
            node["id"] = id.into();
            node
        };
        let nodes: Value = if self.is_listed { nodes.map(with_id).collect() } else { nodes.collect() };
        let on_failure = if self.fail_graph { "fail_graph" } else { "continue" };
        json!({"on_failure": on_failure, "on_deadline": self.on_deadline, "nodes": nodes})
    }

    pub(crate) fn step(&self, id: &str) -> Option<&Step> {
        self.steps.iter().find(|step| step.id == id)
    }

    /// All ancestors of a node. A conditional node without `after` is a finalizer: its ancestors are all nodes except
    /// finalizers and their descendants.
    pub(crate) fn ancestors<'a>(&'a self, step: &'a Step) -> BTreeSet<&'a str> {
        if step.is_finalizer() {
            let others = self.steps.iter().filter(|other| !self.is_or_follows(other, Step::is_finalizer));
            return others.map(|other| other.id.as_str()).collect();
        }
        let parents = step.after.iter().filter_map(|id| self.step(id));
        parents.flat_map(|parent| self.ancestors(parent).into_iter().chain([parent.id.as_str()])).collect()
    }

    pub(crate) fn is_or_follows(&self, step: &Step, test: fn(&Step) -> bool) -> bool {
        test(step) || step.after.iter().filter_map(|id| self.step(id)).any(|parent| self.is_or_follows(parent, test))
    }
}

impl Step {
    fn is_finalizer(&self) -> bool {
        self.when != When::Success && self.after.is_empty()
    }

    /// Whether the node has outputs if its workflow has files.
    pub(crate) fn has_outputs(&self) -> bool {
        self.when != When::Always && !self.is_approval()
    }

    /// Whether an instance of this node succeeded, or its failure is tolerated.
    pub(crate) fn is_done(&self, instance: &InstanceEnd) -> bool {
        instance.state == "succeeded" || (self.flow.optional && instance.has_failed())
    }

    fn args(&self, is_in_child: bool) -> Value {
        let mut args = json!({"failing_attempts": self.failing_attempts});
        if self.edits.arguments > 0 {
            args["version"] = self.edits.arguments.into();
        }
        if self.when == When::Failure {
            args["input"] = json!({"$failures": ""});
        } else if let Some(input) = &self.input {
            args["input"] = json!({"$ref": input});
        }
        if self.for_each.is_some() {
            args["item"] = json!({"$item": ""});
        }
        if is_in_child {
            args["given"] = json!({"$param": "given"});
        }
        args
    }

    fn document(&self, graph: &Workflow, has_files: bool, is_in_child: bool) -> Value {
        let args = self.args(is_in_child);
        let mut node = match &self.flow.action {
            None => json!({"tool": self.tool.name(), "retries": 0, "args": args}),
            Some(action) => action.document(&args, has_files),
        };
        node["after"] = json!(self.after);
        if self.when != When::Success {
            node["when"] = json!(self.when);
        }
        if let Some(condition) = &self.flow.condition {
            node["if"] = condition.expression().into();
        }
        if self.flow.optional {
            node["optional"] = true.into();
        }
        if let Some(items) = &self.for_each {
            node["for_each"] = match items {
                Items::Literal(items) => json!(items),
                Items::From(source) => json!({"$ref": format!("{source}#/list")}),
            };
        }
        if let Some(ms) = self.deadline_ms {
            node["deadline"] = format!("{ms}ms").into();
        }
        if !self.flow.resources.is_empty() {
            node["resources"] = json!(self.flow.resources);
        }
        if let Some(producer) = &self.flow.import {
            node["inputs"] = json!([producer]);
        }
        if self.is_program() && (has_files || self.edits.settings > 0) {
            let ms = if has_files { TIMEOUT_WITH_FILES_MS } else { LONG_TIMEOUT_MS };
            node["timeout"] = format!("{}ms", ms + self.edits.settings).into();
        }
        if has_files && self.is_program() {
            let inputs: Vec<_> = self.after.iter().filter(|id| graph.step(id).is_some_and(Self::has_outputs)).collect();
            if !inputs.is_empty() {
                node["inputs"] = json!(inputs);
            }
            if self.has_outputs() {
                node["outputs"] = output_directory(&self.id).into();
            }
        }
        node
    }
}

impl InstanceEnd {
    pub(crate) fn has_failed(&self) -> bool {
        matches!(self.state.as_str(), "failed" | "expired")
    }
}

impl RunEnd {
    pub(crate) fn has_child(&self, parent: &InstanceEnd) -> bool {
        self.instances_of(&name_in(&parent.id, RESULT_NODE)).next().is_some()
    }

    pub(crate) fn instances_of(&self, node: &str) -> impl Iterator<Item = &InstanceEnd> {
        self.instances.iter().filter(move |instance| instance.node == node)
    }

    pub(crate) fn has_succeeded(&self, node: &str) -> bool {
        self.instances_of(node).all(|instance| instance.state == "succeeded")
    }
}

impl Document {
    pub(crate) fn new(spec: &Workflow) -> Self {
        Self { spec: spec.clone(), children: spec.children() }
    }

    /// The workflow, and then each child that it can start.
    pub(crate) fn graphs(&self) -> impl Iterator<Item = &Workflow> {
        std::iter::once(&self.spec).chain(self.children.iter().map(|child| &child.spec))
    }

    /// Looks up a node at any depth by its full name.
    pub(crate) fn step(&self, node: &str) -> Option<&Step> {
        self.graphs().find_map(|graph| graph.step(node))
    }

    /// What tells a node's work from that in another revision: the versions of the arguments around it, and its own.
    pub(crate) fn work(&self, node: &str) -> Vec<u32> {
        names_around(node).filter_map(|name| Some(self.step(name)?.edits.arguments)).collect()
    }
}

/// The prefixes of a node's full name, shortest first.
fn names_around(node: &str) -> impl Iterator<Item = &str> {
    node.match_indices('.').map(|(dot, _)| &node[..dot]).chain([node])
}

impl WorkflowHistory {
    /// All workflows of a history, by id.
    pub(super) fn all(records: &[Record]) -> BTreeMap<String, Self> {
        let mut all = BTreeMap::new();
        for record in records {
            let What::Workflow { graph, event } = &record.what else { continue };
            let requested = || Run { requested_at_us: record.at_us, ..Run::default() };
            if let WorkflowEvent::Submitting(spec) = event {
                let (documents, runs) = (vec![Document::new(spec)], vec![requested()]);
                all.insert(graph.clone(), Self { documents, runs, may_be_deleted: false, obeys_guards: false });
            }
            let Some(Self { documents, runs, may_be_deleted, obeys_guards }) = all.get_mut(graph) else { continue };
            if matches!(event, WorkflowEvent::Retrying { .. }) && runs.iter().all(|run| run.end.is_some()) {
                runs.push(Run { document: documents.len() - 1, ..requested() });
            }
            let Some(run) = runs.last_mut() else { continue };
            match event {
                WorkflowEvent::Retrying { from, confirmed, revision } => {
                    (run.from, run.confirmed) = (from.clone(), *confirmed);
                    if let Some(Revision { spec, bypasses_approvals }) = revision {
                        documents.extend((documents[run.document].spec != *spec).then(|| Document::new(spec)));
                        (run.document, run.is_revised) = (documents.len() - 1, true);
                        run.bypasses_approvals = *bypasses_approvals;
                    }
                }
                WorkflowEvent::RetriesObeyGuards => *obeys_guards = true,
                WorkflowEvent::Finished(end) => run.end = Some((record.at_us, end.clone())),
                WorkflowEvent::Deleting => *may_be_deleted = true,
                WorkflowEvent::Submitting(_)
                | WorkflowEvent::Retried { .. }
                | WorkflowEvent::KeysFollowItems
                | WorkflowEvent::Downloaded { .. }
                | WorkflowEvent::FilesGone { .. } => {}
            }
        }
        all
    }

    pub(crate) fn submitted(&self) -> &Workflow {
        &self.documents[0].spec
    }

    /// The document of a run, which counts from 1. A run that was never requested has the latest.
    pub(crate) fn document(&self, run: u32) -> &Document {
        &self.documents[self.runs.get(run as usize - 1).map_or(self.documents.len() - 1, |run| run.document)]
    }

    /// The graphs and children of all revisions.
    pub(crate) fn graphs(&self) -> impl Iterator<Item = &Workflow> {
        self.documents.iter().flat_map(Document::graphs)
    }

    /// Looks up a node at any depth by its full name, in the first revision that has it. Later ones change only its
    /// `edits` and `failing_attempts`.
    pub(crate) fn step(&self, node: &str) -> Option<&Step> {
        self.documents.iter().find_map(|document| document.step(node))
    }

    /// The nodes whose children contain this node, outermost first, and then the node itself.
    pub(crate) fn around(&self, node: &str) -> impl Iterator<Item = &Step> {
        names_around(node).filter_map(|name| self.step(name))
    }

    /// Whether the node has `when: always`, or is inside such a node.
    pub(crate) fn is_cleanup(&self, node: &str) -> bool {
        self.around(node).any(|step| step.when == When::Always)
    }

    /// The deadlines that can expire a node: its own, and those around and inside it.
    pub(crate) fn deadlines(&self, node: &str) -> impl Iterator<Item = u64> {
        let steps = self.graphs().flat_map(|graph| &graph.steps);
        steps.filter_map(|step| step.deadline_ms.filter(|_| is_within(node, &step.id) || is_within(&step.id, node)))
    }

    /// The finished runs, in order.
    pub(crate) fn ends(&self) -> impl Iterator<Item = &RunEnd> {
        self.runs.iter().filter_map(|run| run.end.as_ref().map(|(_, end)| end))
    }

    /// The position in `runs` of the run that a log index or fence belongs to.
    pub(crate) fn run_at(&self, index: u64) -> usize {
        self.ends().filter(|end| end.index < index).count()
    }
}
