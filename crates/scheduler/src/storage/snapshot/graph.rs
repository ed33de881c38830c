//! The snapshot records of one graph.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{
    Constraints, ContentDigest, Control, Elapsed, GivenParams, GraphDefinition, GraphNo, Labels, Name, NodeDefinition,
    NodeFiles, NodeNo, OnDeadline, OnFailure, WallTime, label_bytes,
};

use super::flow::FlowRecord;
use super::{Record, Records, concat};
use crate::collections::{Chunked, SharedMap};
use crate::state::{
    Anchor, Checkpoint, Continuation, Core, Counts, Gate, GraphPhase, GraphRecord, Instance, InstanceId, NodeProgress,
    RestoredRecord, ResultIndex, Revision, Shape, ToolUse, files_bytes,
};

/// The approximate size limit of a record. A single element may exceed it.
pub(super) const RECORD_BYTES: usize = 1 << 20;

/// A smaller instance is not worth a `Repeat` record.
const MIN_REPEATED_BYTES: usize = 512;

#[derive(Debug)]
pub(crate) struct GraphHead {
    pub(crate) no: GraphNo,
    pub(crate) submitted_at: WallTime,
    pub(crate) finished_at: Option<(WallTime, Elapsed)>,
    pub(crate) digest: [u8; 32],
    pub(crate) phase: GraphPhase,
    pub(crate) stopped_by: Option<InstanceId>,
    pub(crate) counts: Counts,
    pub(crate) id: Name,
    pub(crate) on_failure: OnFailure,
    pub(crate) on_deadline: OnDeadline,
    pub(crate) tools: Vec<ToolUse>,
}

/// The parts of a graph that feature levels after 1 add.
#[derive(Debug)]
pub(crate) enum WorkflowRecord {
    Controls(Vec<(NodeNo, Control)>),
    Retried {
        run: u32,
        at: WallTime,
    },
    Expanded {
        node: NodeNo,
        instances: Vec<Instance>,
    },
    Gates(Vec<Gate>),
    MaxParallel(u32),
    Requires(Vec<(NodeNo, Arc<Labels>)>),
    ItemKeys,
    Restored(RestoredRecord),
    Bundle(ContentDigest),
    Files(Vec<(NodeNo, Arc<NodeFiles>)>),
    Flow(FlowRecord),
    Params(GivenParams),
    /// The submitted text.
    Document(Arc<str>),
    Revision(Arc<Revision>),
    /// `count` more copies of the last instance of the graph, or of its expanded `node`.
    Repeat {
        node: Option<NodeNo>,
        count: u32,
    },
}

impl WorkflowRecord {
    /// The records that add newer fields to a graph's `GraphHead`.
    pub(super) fn of_head(graph: &GraphRecord) -> impl Iterator<Item = Self> {
        let retried = graph.shape.anchor().retried_at.map(|at| Self::Retried { run: graph.run, at });
        let revisions = graph.revisions.iter().cloned().map(Self::Revision);
        retried.into_iter().chain(graph.item_keys.then_some(Self::ItemKeys)).chain(revisions)
    }

    pub(super) fn restored(graph: &GraphRecord) -> impl Iterator<Item = Record> + use<> {
        graph.restored_records().into_iter().map(|record| Record::Workflow(Self::Restored(record)))
    }
}

pub(super) fn graph_records(graph: &GraphRecord, may_repeat: bool) -> Records<'_> {
    let expanded = graph.expanded.iter().flat_map(move |(&node, all)| instance_records(all, Some(node), may_repeat));
    let gates = pieces(graph.gates.iter().cloned(), |gate| 8 + 10 * gate.failures.len()).map(WorkflowRecord::Gates);
    concat([
        Box::new(std::iter::once(Record::Graph(GraphHead::of(graph)))),
        Box::new(node_records(&graph.shape)),
        Box::new(pieces(graph.progress.iter().copied(), |_| size_of::<NodeProgress>()).map(Record::Progress)),
        instance_records(&graph.instances, None, may_repeat),
        Box::new(WorkflowRecord::of_head(graph).map(Record::Workflow)),
        Box::new(expanded),
        Box::new(gates.map(Record::Workflow)),
        Box::new(WorkflowRecord::restored(graph)),
        Box::new(FlowRecord::of_children(graph).chain(FlowRecord::of_requests(graph)).map(Record::from)),
        Box::new(std::iter::once(Record::GraphEnd)),
    ])
}

/// Equal adjacent instances share memory. Unless they are repeated here too, a small state can fill a disk.
fn instance_records(all: &Chunked<Instance>, node: Option<NodeNo>, may_repeat: bool) -> Records<'_> {
    let is_repeat = move |at: usize| {
        let is_large = |one: &&Instance| may_repeat && at > 0 && size_of_instance(one) >= MIN_REPEATED_BYTES;
        all.get(at).filter(is_large).is_some_and(|one| Some(one) == all.get(at - 1))
    };
    let mut next = 0;
    Box::new(std::iter::from_fn(move || {
        let count = (next..all.len()).take_while(|at| is_repeat(*at)).count();
        if count > 0 {
            next += count;
            return Some(Record::Workflow(WorkflowRecord::Repeat { node, count: u32::try_from(count).ok()? }));
        }
        let distinct = (next..all.len()).take_while(|at| !is_repeat(*at)).filter_map(|at| all.get(at).cloned());
        let instances = pieces(distinct, size_of_instance).next()?;
        next += instances.len();
        Some(match node {
            Some(node) => Record::Workflow(WorkflowRecord::Expanded { node, instances }),
            None => Record::Instances(instances),
        })
    }))
}

pub(super) fn node_records(shape: &Shape) -> impl Iterator<Item = Record> + Send + '_ {
    let controls = shape.controls().iter().map(|(node, control)| (*node, control.clone()));
    let controls = pieces(controls, |(_, control)| control.bytes()).map(WorkflowRecord::Controls);
    let requires = pieces(shape.required_labels(), |(_, labels)| label_bytes(labels)).map(WorkflowRecord::Requires);
    let added = controls.chain(shape.max_parallel().map(WorkflowRecord::MaxParallel)).chain(requires);
    let files = pieces(shape.nodes_with_files(), |(_, files)| files_bytes(files)).map(WorkflowRecord::Files);
    let added = added
        .chain(shape.bundle().map(WorkflowRecord::Bundle))
        .chain(files)
        .chain(shape.params().map(|params| WorkflowRecord::Params(GivenParams::clone(params))))
        .chain(shape.document().cloned().map(WorkflowRecord::Document))
        .chain(FlowRecord::of_shape(shape).map(WorkflowRecord::Flow));
    pieces(shape.nodes().take(shape.submitted_count()).map(|(_, spec)| spec.to_node()), size_of_node)
        .map(Record::Nodes)
        .chain(added.map(Record::Workflow))
}

impl GraphHead {
    pub(super) fn of(graph: &GraphRecord) -> Self {
        let spec = graph.shape.graph();
        Self {
            no: graph.no,
            submitted_at: graph.submitted_at,
            finished_at: graph.finished_at,
            digest: graph.digest,
            phase: graph.phase,
            stopped_by: graph.stopped_by,
            counts: graph.counts,
            id: spec.id.clone(),
            on_failure: spec.on_failure,
            on_deadline: spec.on_deadline,
            tools: graph.shape.tools().to_vec(),
        }
    }
}

/// Groups elements into non-empty batches of about [`RECORD_BYTES`].
pub(super) fn pieces<T>(all: impl Iterator<Item = T>, size: fn(&T) -> usize) -> impl Iterator<Item = Vec<T>> {
    let mut all = all.peekable();
    std::iter::from_fn(move || {
        let first = all.next()?;
        let mut bytes = size(&first);
        let mut piece = vec![first];
        while let Some(element) = all.next_if(|next| bytes + size(next) <= RECORD_BYTES) {
            bytes += size(&element);
            piece.push(element);
        }
        Some(piece)
    })
}

/// The approximate size of a node in a record, in bytes.
fn size_of_node(node: &NodeDefinition) -> usize {
    512 + node.args.json.len() + 32 * (node.args.references.len() + node.after.len())
}

/// The approximate size of an instance in a record, in bytes.
fn size_of_instance(instance: &Instance) -> usize {
    16 + instance.history_bytes()
}

/// Accumulates the records that follow a `GraphHead` while a snapshot is loaded.
#[derive(Default)]
pub(super) struct GraphBody {
    pub(super) nodes: Vec<NodeDefinition>,
    pub(super) progress: Chunked<NodeProgress>,
    pub(super) instances: Chunked<Instance>,
    controls: BTreeMap<NodeNo, Control>,
    constraints: Constraints,
    retried: Option<(u32, WallTime)>,
    expanded: BTreeMap<NodeNo, Chunked<Instance>>,
    gates: Chunked<Gate>,
    item_keys: bool,
    restored: Vec<RestoredRecord>,
    bundle: Option<ContentDigest>,
    files: Vec<(NodeNo, Arc<NodeFiles>)>,
    flow: Vec<FlowRecord>,
    params: GivenParams,
    document: Option<Arc<str>>,
    revisions: Vec<Arc<Revision>>,
}

impl GraphBody {
    pub(super) fn add(&mut self, record: WorkflowRecord) -> Option<()> {
        match record {
            WorkflowRecord::Repeat { node, count } => {
                let all = if let Some(node) = node { self.expanded.get_mut(&node)? } else { &mut self.instances };
                let last =
                    all.get(all.len().checked_sub(1)?).filter(|_| count <= GraphDefinition::MAX_INSTANCES)?.clone();
                all.push_copies(&last, count as usize);
            }
            WorkflowRecord::Controls(controls) => self.controls.extend(controls),
            WorkflowRecord::ItemKeys => self.item_keys = true,
            WorkflowRecord::MaxParallel(most) => self.constraints.max_parallel = Some(most),
            WorkflowRecord::Requires(requires) => self.constraints.requires.extend(requires),
            WorkflowRecord::Retried { run, at } => self.retried = Some((run, at)),
            WorkflowRecord::Expanded { node, instances } => {
                for instance in instances {
                    self.expanded.entry(node).or_default().push(instance);
                }
            }
            WorkflowRecord::Bundle(digest) => self.bundle = Some(digest),
            WorkflowRecord::Params(params) => self.params = params,
            WorkflowRecord::Document(document) => self.document = Some(document),
            WorkflowRecord::Revision(revision) => self.revisions.push(revision),
            WorkflowRecord::Files(files) => self.files.extend(files),
            WorkflowRecord::Flow(record) => self.flow.push(record),
            WorkflowRecord::Restored(record) => self.restored.push(record),
            WorkflowRecord::Gates(gates) => gates.into_iter().for_each(|gate| self.gates.push(gate)),
        }
        Some(())
    }

    /// Builds the graph from its records. Returns `None` if they are inconsistent.
    pub(super) fn complete(self, head: GraphHead, core: &Core) -> Option<GraphRecord> {
        let Self { nodes, progress, instances, controls, constraints, retried, expanded, gates, item_keys, .. } = self;
        let (continuation, waived_until) = Continuation::load(self.restored);
        let GraphHead { id, on_failure, on_deadline, .. } = head;
        let graph = GraphDefinition {
            on_failure,
            on_deadline,
            bundle: self.bundle,
            params: self.params,
            document: self.document,
            ..GraphDefinition::new(id, nodes)
        };
        let mut graph = graph.with(controls, constraints).ok()?;
        for (node, files) in self.files {
            graph.nodes.get_mut(node.0 as usize)?.files = Some(files);
        }
        FlowRecord::define(&self.flow, &mut graph)?;
        let mut uses = BTreeMap::new();
        for tool in head.tools {
            uses.insert(core.tools.get(&tool.tool)?.name.as_str(), tool);
        }
        graph.check_sound().ok()?;
        let mut shape = Shape::new(graph, |name| uses.get(name).cloned()).ok()?;
        shape.set_anchor(Anchor {
            submitted_at: head.submitted_at,
            retried_at: retried.map(|(_, at)| at),
            waived_until,
            child_started_at: None,
        });
        let mut record = GraphRecord {
            no: head.no,
            submitted_at: head.submitted_at,
            finished_at: head.finished_at,
            digest: head.digest,
            phase: head.phase,
            stopped_by: head.stopped_by,
            checkpoint: Checkpoint::default(),
            results: ResultIndex::default(),
            shape: Arc::new(shape),
            counts: Counts::default(),
            progress,
            instances,
            expanded: SharedMap::default(),
            gates,
            children: Chunked::default(),
            answers: SharedMap::default(),
            cleaning_up: false,
            run: retried.map_or(1, |(run, _)| run),
            revisions: self.revisions,
            item_keys,
            continuation,
            large_arguments: SharedMap::default(),
            submitter: None,
            schedule: None,
        };
        for (node, instances) in expanded {
            record.expanded.insert(node, instances);
        }
        FlowRecord::load(self.flow, &mut record)?;
        fits_its_shape(&record).then_some(())?;
        let mut counts = Counts::default();
        record.each_instance().for_each(|(_, instance)| counts.add(instance.state, 1));
        (record.counts, record.results) = (counts, ResultIndex::of(&record));
        (counts == head.counts).then_some(record)
    }
}

fn fits_its_shape(GraphRecord { shape, progress, instances, gates, expanded, .. }: &GraphRecord) -> bool {
    progress.len() == shape.node_count()
        && instances.len() == shape.instance_count() as usize
        && gates.len() == if shape.has_conditions() { shape.node_count() } else { 0 }
        && expanded.iter().all(|(node, _)| shape.expands(*node))
}
