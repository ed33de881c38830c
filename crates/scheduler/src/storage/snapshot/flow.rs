//! The snapshot records of a graph's node options, children, answers and clean-up.

use std::sync::Arc;

use antfarm_model::{GraphDefinition, NodeNo, NodeOptions, OnCancel};

use super::Record;
use super::graph::{WorkflowRecord, pieces};
use crate::state::{ApprovalAnswer, ChildProgress, GraphRecord, Origin, Shape, Slot, Stage};
use crate::storage::decode_graph;

#[derive(Debug)]
pub(crate) enum FlowRecord {
    Options(Vec<(NodeNo, Arc<NodeOptions>)>),
    OnCancel(OnCancel),
    Children(Vec<StoredChild>),
    Progress(Vec<ChildProgress>),
    Answer { node: NodeNo, index: u32, answer: Arc<ApprovalAnswer> },
    CleaningUp,
}

#[derive(Debug)]
pub(crate) enum StoredChild {
    Live(Origin),
    Discarded { nodes: u32, instances: u32 },
}

impl From<&Slot> for StoredChild {
    fn from(slot: &Slot) -> Self {
        match *slot {
            Slot::Live(ref child) => Self::Live(child.origin.clone()),
            Slot::Discarded { nodes, instances } => Self::Discarded { nodes, instances },
        }
    }
}

impl From<FlowRecord> for Record {
    fn from(record: FlowRecord) -> Self {
        Self::Workflow(WorkflowRecord::Flow(record))
    }
}

impl FlowRecord {
    /// The records of what was submitted.
    pub(super) fn of_shape(shape: &Shape) -> impl Iterator<Item = Self> + Send + '_ {
        let options = shape.all_options().iter().map(|(node, options)| (*node, Arc::clone(options)));
        let on_cancel = (shape.on_cancel() != OnCancel::Stop).then(|| Self::OnCancel(shape.on_cancel()));
        pieces(options, |(_, options)| options.bytes()).map(Self::Options).chain(on_cancel)
    }

    pub(super) fn of_children(graph: &GraphRecord) -> impl Iterator<Item = Self> + Send + '_ {
        let size =
            |child: &StoredChild| 32 + if let StoredChild::Live(origin) = child { origin.encoded.len() } else { 0 };
        let children = pieces(graph.shape.slots().iter().map(StoredChild::from), size).map(Self::Children);
        children.chain(pieces(graph.children.iter().copied(), size_of_val).map(Self::Progress))
    }

    /// The records of what operators did.
    pub(super) fn of_requests(graph: &GraphRecord) -> impl Iterator<Item = Self> + Send + '_ {
        let answers =
            graph.answers.iter().map(|(&(node, index), it)| Self::Answer { node, index, answer: Arc::clone(it) });
        answers.chain(graph.cleaning_up.then_some(Self::CleaningUp))
    }

    /// Adds the records of [`Self::of_shape`] to a graph that is being loaded.
    pub(super) fn define(records: &[Self], graph: &mut GraphDefinition) -> Option<()> {
        for record in records {
            if let Self::Options(nodes) = record {
                for (node, options) in nodes {
                    graph.nodes.get_mut(node.0 as usize)?.options = Some(Arc::clone(options));
                }
            } else if let Self::OnCancel(on_cancel) = record {
                graph.on_cancel = *on_cancel;
            }
        }
        Some(())
    }

    /// Adds the other records. Returns `None` if they are inconsistent with the graph.
    pub(super) fn load(records: Vec<Self>, graph: &mut GraphRecord) -> Option<()> {
        let shape = Arc::make_mut(&mut graph.shape);
        for record in records {
            match record {
                Self::Options(_) | Self::OnCancel(_) => {}
                Self::Children(children) => {
                    for child in children {
                        (shape.node_count() < graph.progress.len()).then_some(())?;
                        match child {
                            StoredChild::Live(origin) => {
                                shape.attach(origin.clone(), decode_graph(&origin.encoded).ok()?)?;
                            }
                            StoredChild::Discarded { nodes, instances } => shape.attach_discarded(nodes, instances)?,
                        }
                    }
                }
                Self::Progress(progress) => progress.into_iter().for_each(|one| graph.children.push(one)),
                Self::Answer { node, index, answer } => graph.answers.insert((node, index), answer),
                Self::CleaningUp => graph.cleaning_up = true,
            }
        }
        let mut parents = graph.shape.children().map(|child| graph.instance(child.origin.node, child.origin.index));
        let have_parents =
            parents.all(|parent| parent.is_some_and(|it| it.stage == Stage::InChild || it.state.is_final()));
        (have_parents && graph.children.len() == graph.shape.slots().len()).then_some(())
    }
}
