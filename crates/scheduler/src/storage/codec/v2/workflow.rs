//! The stored forms of `for_each`, `when` and relative times, of the state that they add to a graph, and of a graph
//! retry.

use std::sync::Arc;

use antfarm_model::{Constraints, Control, ForEach, NodeDefinition, Placeholder, Variable, When};

use super::limits::LabelsV2;
use crate::command::Retry;
use crate::state::Gate;
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v1::graph::{DependencyV1, GraphV1};
use crate::storage::codec::v1::snapshot::InstanceV1;
use crate::storage::snapshot::WorkflowRecord;

frozen! { struct ConstraintsV2 for Constraints { max_parallel: Option<u32>, requires: Vec<(u32, Box<LabelsV2>)> } }

/// A graph, its controls and its constraints.
pub(in crate::storage) type WorkflowV2 = (GraphV1, ControlsV2, ConstraintsV2);
pub(in crate::storage) type ControlsV2 = Vec<(u32, ControlV2)>;

frozen! {
    struct ControlV2 for Control {
        when: WhenV2,
        for_each: Option<ForEachV2>,
        placeholders: Vec<PlaceholderV2>,
        deadline: Option<u64>,
        not_before: Option<u64>,
    }
}

impl ControlV2 {
    /// The stored form of the node's control fields; `None` if all have their defaults.
    pub(in crate::storage) fn of(node: &NodeDefinition) -> Option<Self> {
        node.has_control().then(|| Self {
            when: Frozen::freeze(&node.when),
            for_each: node.for_each.as_deref().map(Frozen::freeze),
            placeholders: Frozen::freeze(&node.placeholders),
            deadline: Frozen::freeze(&node.relative_deadline),
            not_before: Frozen::freeze(&node.relative_not_before),
        })
    }
}

frozen! { enum WhenV2 for When { Success, Failure, Always } }
frozen! { enum ForEachV2 for ForEach { List(items: Vec<Arc<str>>), Result { of: DependencyV1, pointer: Arc<str> } } }
frozen! { struct PlaceholderV2 for Placeholder { at: u32, variable: VariableV2, pointer: Arc<str> } }
frozen! { enum VariableV2 for Variable { Item, Failures } }
frozen! { struct GateV2 for Gate { pending: u32, failures: Vec<(u32, u32)> } except condition }
frozen! { struct RetryV2 for Retry { graph: u64, run: u32, from: Option<u32>, repeat_irrevocable: bool } }

frozen! {
    enum WorkflowRecordV2 for WorkflowRecord {
        Controls(controls: Vec<(u32, ControlV2)>),
        Retried { run: u32, at: u64 },
        Expanded { node: u32, instances: Vec<InstanceV1> },
        Gates(gates: Vec<GateV2>),
        MaxParallel(most: u32),
        Requires(requires: Vec<(u32, Box<LabelsV2>)>),
    }
    except WorkflowRecord::ItemKeys | WorkflowRecord::Restored(_) | WorkflowRecord::Bundle(_) | WorkflowRecord::Files(_)
        | WorkflowRecord::Flow(_) | WorkflowRecord::Repeat { .. } | WorkflowRecord::Params(_)
        | WorkflowRecord::Document(_)
        | WorkflowRecord::Revision(_)
}
