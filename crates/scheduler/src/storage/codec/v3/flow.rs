//! The stored forms of conditions, sub-graphs, approvals and clean-up.

use std::sync::Arc;

use antfarm_model::{
    Action, Approval, GraphDefinition, Name, NodeCondition, NodeOptions, OnCancel, RunOptions, SubGraph,
};
use serde::{Deserialize, Serialize};

use super::command_group::command_group;
use crate::command::{Command, FlowCommand};
use crate::state::{ApprovalAnswer, ChildProgress, ConditionState, Gate, Origin, Stage};
use crate::storage::codec::buffers::Bytes;
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v1::graph::ArgsV1;
use crate::storage::codec::v1::values::{BackoffV1, CostClassV1, EffectClassV1, InstanceIdV1};
use crate::storage::snapshot::{FlowRecord, StoredChild};

command_group! {
    enum FlowCommandV3 for Flow(FlowCommand) {
        Verdict { graph: u64, run: u32, node: u32, item: Option<u32>, verdict: Result<bool, Arc<str>> },
        StartChild { instance: InstanceIdV1, run: u32, child: Result<Arc<[u8]>, Arc<str>> },
        Answer { instance: InstanceIdV1, run: u32, value: Option<Arc<str>>, by: Arc<str>, why: Arc<str> },
    }
    moved {
        Cancel { graph: u64, cleanup: bool } => Command::Cancel { graph: graph.thaw(), cleanup: Some(cleanup) },
    }
    except FlowCommand::Defer { .. } | FlowCommand::Outgrown { .. }
}

frozen! {
    enum FlowRecordV3 for FlowRecord {
        Options(nodes: Vec<(u32, Box<NodeOptionsV3>)>),
        OnCancel(on_cancel: OnCancelV3),
        Children(children: Vec<StoredChildV3>),
        Progress(progress: Vec<ChildProgressV3>),
        Answer { node: u32, index: u32, answer: Box<ApprovalAnswerV3> },
        CleaningUp,
    }
}

frozen! {
    struct NodeOptionsV3 for NodeOptions {
        description: Option<Arc<str>>,
        backoff: Option<BackoffV1>,
        optional: bool,
        none_failed: bool,
        condition: Option<NodeConditionV3>,
        action: Option<ActionV3>,
        resources: Option<Box<super::resources::ResourcesV3>>,
        run: RunOptionsV3,
    }
    except launch, any_succeeded, near_inputs, datasets
}

frozen! {
    struct RunOptionsV3 for RunOptions {
        effects: Option<EffectClassV1>,
        cost_class: Option<CostClassV1>,
        persistent: bool,
    }
}

frozen! {
    struct NodeConditionV3 for NodeCondition {
        text: Arc<str>,
        results: Vec<(Name, u32)>,
        params: Vec<(Arc<str>, Arc<str>)>,
        uses_item: bool,
    }
}

frozen! {
    struct SubGraphV3 for SubGraph { document: Arc<str>, tools: Vec<Name>, imports: Vec<(Name, u32)>, uses_store: bool }
    except needs_level_4, may_attach
}

frozen! {
    struct ChildProgressV3 for ChildProgress {
        pending: u32,
        failure: Option<(u32, u32)>,
        halted: bool,
        next_time: Option<u64>,
    }
}

frozen! {
    struct ApprovalAnswerV3 for ApprovalAnswer {
        value: Option<Arc<str>>,
        by: Arc<str>,
        token: Option<Name>,
        why: Arc<str>,
        at: u64,
    }
}

frozen! { enum ActionV3 for Action { Approval(approval: ApprovalV3), Graph(graph: SubGraphV3) } }
frozen! { struct ApprovalV3 for Approval { prompt: Arc<str>, tokens: Vec<Name> } }
frozen! { enum OnCancelV3 for OnCancel { Stop, Cleanup } }
frozen! { enum StoredChildV3 for StoredChild { Live(origin: OriginV3), Discarded { nodes: u32, instances: u32 } } }
frozen! { struct OriginV3 for Origin { node: u32, index: u32, started_at: u64, encoded: Bytes } }
frozen! { enum StageV3 for Stage { None, Evaluating, Starting, InChild, Asking, Filtered, Tolerated } }
frozen! { enum ConditionV3 for ConditionState { Unknown, Evaluating, Known(verdict: bool), PerItem { bytes: u32 } } }
frozen! { struct GateV3 for Gate { pending: u32, failures: Vec<(u32, u32)>, condition: ConditionV3 } }

/// What a graph of version 3 stores after its files. Later versions have another form of the nodes' options.
#[derive(Serialize, Deserialize)]
pub(in crate::storage) struct GraphFlowV3<Options> {
    on_cancel: OnCancelV3,
    result: Option<ArgsV1>,
    nodes: Vec<(u32, Box<Options>)>,
}

impl<Options: Frozen<NodeOptions>> GraphFlowV3<Options> {
    pub(in crate::storage::codec) fn of(graph: &GraphDefinition) -> Self {
        let nodes = graph.numbered().filter_map(|(no, node)| Some((no.0, Frozen::freeze(node.options.as_ref()?))));
        Self {
            on_cancel: Frozen::freeze(&graph.on_cancel),
            result: Frozen::freeze(&graph.result),
            nodes: nodes.collect(),
        }
    }

    /// Adds the fields to their graph. Returns `None` if they name a node that it does not have.
    pub(in crate::storage::codec) fn add_to(self, mut graph: GraphDefinition) -> Option<GraphDefinition> {
        (graph.on_cancel, graph.result) = (self.on_cancel.thaw(), self.result.thaw());
        for (node, options) in self.nodes {
            graph.nodes.get_mut(node as usize)?.options = Some(Frozen::thaw(options));
        }
        Some(graph)
    }
}
