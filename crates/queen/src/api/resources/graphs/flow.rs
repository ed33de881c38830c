//! Builds the views of conditions, sub-graphs, optional nodes, approvals and clean-up.

use std::ops::Range;

use antfarm_api::view;
use antfarm_api::views::{
    AnswerView, ApprovalView, ConditionValue, ConditionView, GraphFlowView, NodeFlowView, SubGraphs, Trouble,
};
use antfarm_model::{Name, NodeNo, OnCancel, When};
use antfarm_scheduler::{
    ApprovalAnswer, Child, ConditionState, GraphRecord, GraphState, Instance, InstanceState, Pending, Stage, State,
};

use super::snapshot::{GraphSnapshot, MAX_LISTED, NodeRef, consecutive};
use crate::api::http::problem::Problem;
use crate::api::resources::nodes::pending;

/// Why a failed or expired instance is not among its graph's `troubles`.
pub(super) enum Excuse {
    /// It only repeats the failure of a node in its sub-graph.
    Repeated,
    /// It or one of its parents is optional.
    Tolerated,
}

impl GraphSnapshot {
    /// Takes a snapshot, unless the counts in the graph's list row are certain to be 0.
    pub(super) fn for_flow_counts(state: &State, graph: &GraphRecord) -> Option<Self> {
        let failures = graph.counts().of(InstanceState::Failed) + graph.counts().of(InstanceState::Expired);
        let may_excuse = graph.tolerated() > 0 || (failures > 0 && graph.shape().children().next().is_some());
        let asks = state.pending_count(Pending::Approval, Some(graph.no)) > 0;
        (may_excuse || asks).then(|| Self::of(state, graph.shape().graph().id.as_str()).ok())?
    }

    /// The ids of the `troubles` that have failed and meet `condition`.
    pub(super) fn failed_with(&self, troubles: &[Trouble], condition: fn(&Instance) -> bool) -> Vec<String> {
        let matches = |name: &&String| {
            let one = self.instance_id(name).ok().and_then(|id| self.graph.instance(id.node, id.index));
            one.is_some_and(|one| one.state == InstanceState::Failed && condition(one))
        };
        troubles.iter().map(|trouble| &trouble.id).filter(matches).cloned().collect()
    }

    pub(super) fn graph_flow(&self) -> GraphFlowView {
        let (graph, counts, mut flow) = (&self.graph, self.graph.counts(), GraphFlowView::default());
        flow.cleaning_up = graph.is_cleaning_up() && matches!(graph.state(), GraphState::Running | GraphState::Paused);
        flow.cleanup_on_cancel = graph.shape().on_cancel() == OnCancel::Cleanup;
        if matches!(graph.state(), GraphState::Running | GraphState::Paused | GraphState::Cancelled) {
            flow.cleanup_left = count(self.cleanup_left());
        }
        flow.children = count(graph.shape().children());
        flow.approvals = self.approvals;
        flow.pending_approvals = self.asking.iter().filter_map(|id| pending::view(graph, *id)).collect();
        if flow.children == 0 && graph.tolerated() == 0 {
            return flow;
        }
        let failures = counts.of(InstanceState::Failed) + counts.of(InstanceState::Expired);
        for (node_ref, one) in self.instances().filter(|(_, one)| is_failure(one.state)).take(failures as usize) {
            match self.excuse(node_ref, one.state) {
                Some(Excuse::Repeated) => flow.failed_parents += 1,
                Some(Excuse::Tolerated) => {
                    flow.tolerated += 1;
                    if flow.tolerated_failures.len() < MAX_LISTED {
                        flow.tolerated_failures.push(self.trouble(node_ref, one));
                    }
                }
                None => {}
            }
        }
        flow
    }

    /// The instances with `when: always` that have not ended or were cancelled.
    pub(super) fn cleanup_left(&self) -> impl Iterator<Item = NodeRef> {
        let nodes = self.numbers().take_while(|_| self.graph.shape().has_conditions());
        self.instances_of(nodes.filter(|node| self.graph.shape().is_cleanup(*node)))
            .filter(|(_, one)| !one.state.is_final() || one.state == InstanceState::Cancelled)
            .map(|(node_ref, _)| node_ref)
    }

    pub(super) fn excuse(&self, NodeRef { node, index }: NodeRef, state: InstanceState) -> Option<Excuse> {
        if !is_failure(state) {
            None
        } else if self.graph.failure_below(node, index?).is_some() {
            Some(Excuse::Repeated)
        } else {
            self.may_fail(node).then_some(Excuse::Tolerated)
        }
    }

    /// Whether the node or one of its parents is optional.
    fn may_fail(&self, node: NodeNo) -> bool {
        let shape = self.graph.shape();
        shape.owners(node).map(|child| child.parent().0).chain([node]).any(|node| shape.options(node).optional)
    }

    pub(super) fn has_tolerated_failure(&self, node: NodeNo) -> bool {
        self.may_fail(node) && self.instances_of(std::iter::once(node)).any(|(_, one)| is_failure(one.state))
    }

    /// The number of the selected instances that wait for an answer.
    pub(super) fn approvals(&self, node_ref: NodeRef) -> u32 {
        let indexes = if self.asking.is_empty() { 0..0 } else { self.indexes(node_ref) };
        count(
            indexes
                .filter_map(|index| self.graph.instance(node_ref.node, index))
                .filter(|one| one.stage() == Stage::Asking),
        )
    }

    /// The view for lists, which omits the values of a condition.
    pub(crate) fn node_flow(&self, node_ref: NodeRef) -> NodeFlowView {
        let (graph, node, mut flow) = (&self.graph, node_ref.node, NodeFlowView::default());
        let options = graph.shape().options(node);
        flow.description = options.description.as_deref().map(str::to_owned);
        flow.has_outputs = graph.shape().has_outputs_at(node);
        flow.optional = options.optional;
        flow.persistent = options.run.persistent;
        flow.tolerated = self.may_fail(node) && is_failure(self.states(node_ref).0);
        flow.when = match graph.shape().when(node) {
            When::Success => None,
            When::Failure => Some("failure".to_owned()),
            When::Always if options.any_succeeded => Some("any_succeeded".to_owned()),
            When::Always => Some(if options.none_failed { "none_failed" } else { "always" }.to_owned()),
        };
        flow.parent =
            graph.shape().owner(node).map(Child::parent).map(|(node, index)| graph.instance_name(node, index));
        flow.condition = self.condition(node_ref);
        flow.approval = options.approval().map(|approval| ApprovalView {
            prompt: approval.prompt.to_string(),
            tokens: approval.tokens.iter().map(ToString::to_string).collect(),
            pending: self.approvals(node_ref) > 0,
            answer: node_ref.index.and_then(|index| graph.answer(node, index)).map(answer_view),
        });
        flow.sub_graph = options.sub_graph().map(|_| {
            view!(SubGraphs {
                started: count(self.indexes(node_ref).filter_map(|index| graph.shape().child_of(node, index))),
                failure: self.indexes(node_ref).find_map(|index| {
                    let (node, index) = graph.failure_below(node, index)?;
                    Some(self.trouble(NodeRef { node, index: Some(index) }, graph.instance(node, index)?))
                }),
            })
        });
        flow
    }

    /// The node's `if`, with its values once it was evaluated. Parses results, so it belongs on a blocking thread.
    pub(crate) fn condition_with_values(&self, node_ref: NodeRef) -> Option<ConditionView> {
        let mut view = self.condition(node_ref)?;
        let is_evaluated = view.verdict.is_some() || self.states(node_ref).0 == InstanceState::Failed;
        if is_evaluated && (node_ref.index.is_some() || !view.per_item) {
            let values = self.graph.condition_values(node_ref.node, node_ref.index.unwrap_or(0));
            view.values = values.into_iter().map(|(path, value)| ConditionValue { path, value }).collect();
        }
        Some(view)
    }

    fn condition(&self, NodeRef { node, index }: NodeRef) -> Option<ConditionView> {
        let condition = self.graph.shape().options(node).condition.as_ref()?;
        let verdict = match self.graph.condition(node) {
            ConditionState::Known(verdict) => Some(verdict),
            ConditionState::PerItem { .. } => index.and_then(|index| self.item_verdict(node, index)),
            ConditionState::Unknown | ConditionState::Evaluating => None,
        };
        let expression = condition.text.trim().to_owned();
        Some(ConditionView { expression, per_item: condition.uses_item, verdict, values: Vec::new() })
    }

    /// The state stores only an item's false verdict. A true one shows in the work that followed it.
    fn item_verdict(&self, node: NodeNo, index: u32) -> Option<bool> {
        let one = self.graph.instance(node, index).filter(|_| !self.graph.lacks_items(node))?;
        match one.stage() {
            Stage::Filtered => Some(false),
            Stage::Evaluating => None,
            Stage::Starting | Stage::InChild | Stage::Asking => Some(true),
            Stage::None | Stage::Tolerated => {
                let has_begun = one.attempts > 0 || self.graph.shape().child_of(node, index).is_some();
                (has_begun || matches!(one.state, InstanceState::Ready | InstanceState::Succeeded)).then_some(true)
            }
        }
    }

    /// The nodes in the sub-graph of the instance `parent`, or `None` before it starts. An empty name selects the
    /// submitted nodes.
    pub(crate) fn nodes_below(&self, parent: &str) -> Result<Option<Range<u32>>, Problem> {
        let shape = self.graph.shape();
        let extent = if parent.is_empty() {
            Some((NodeNo(0), shape.submitted_count()))
        } else {
            let id = self.instance_id(parent)?;
            if shape.options(id.node).sub_graph().is_none() {
                return Err(Problem::not_found(format!("{parent} has no sub-graph")));
            }
            shape.child_of(id.node, id.index).and_then(|child| Some((child.nodes().next()?, child.nodes().count())))
        };
        Ok(extent.map(|(first, len)| consecutive(first, len)))
    }

    /// The instance whose sub-graph would have a node of this name, if that sub-graph has not started.
    pub(crate) fn unstarted_parent(&self, name: &Name) -> Option<String> {
        let shape = self.graph.shape();
        let name = name.as_str();
        let (node, rest) = name.rmatch_indices('.').find_map(|(at, _)| {
            let node = shape.node_named(&name[..at]).filter(|node| shape.options(*node).sub_graph().is_some())?;
            Some((node, &name[at + 1..]))
        })?;
        let index = match self.graph.array_len(node) {
            Some(len) => rest.split('.').next()?.parse().ok().filter(|index| *index < len)?,
            None => 0,
        };
        shape.child_of(node, index).is_none().then(|| self.graph.instance_name(node, index))
    }
}

fn answer_view(ApprovalAnswer { value, by, token, why, at }: &ApprovalAnswer) -> AnswerView {
    AnswerView {
        approved: value.is_some(),
        by: by.to_string(),
        token: token.as_ref().map(ToString::to_string),
        why: why.to_string(),
        at: at.to_string(),
    }
}

const fn is_failure(state: InstanceState) -> bool {
    matches!(state, InstanceState::Failed | InstanceState::Expired)
}

fn count(items: impl Iterator) -> u32 {
    items.map(|_| 1).sum()
}
