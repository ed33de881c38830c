//! Builds `task.assign` messages from the state.

use std::sync::Arc;

use antfarm_model::{Epoch, Incarnation, NodeNo, WallTime};
use antfarm_protocol::{Assign, JsonText, Work};
use antfarm_scheduler::{AttemptId, GraphRecord, InstanceId, Rule, Settings, State};

use super::convert;

/// Bytes of arguments that one dispatch may render before it releases the state lock and yields.
const MAX_RENDERED_BYTES: usize = 1 << 20;

/// The cost of each reference against the rendering budget, in bytes, in addition to the size of its value.
const REFERENCE_BYTES: usize = 32;

pub(super) struct AssignmentBuilder<'a> {
    state: &'a State,
    epoch: Epoch,
    now: WallTime,
    /// The most recently rendered work, which all instances of a node reuse unless its arguments contain `$item`.
    cached: Option<(InstanceId, Arc<Work>)>,
    rendered_bytes: usize,
}

impl<'a> AssignmentBuilder<'a> {
    pub(super) fn new(state: &'a State, epoch: Epoch, now: WallTime) -> Self {
        Self { state, epoch, now, cached: None, rendered_bytes: 0 }
    }

    /// Whether the rendering budget is used up, so that further assignments must wait for the next dispatch.
    pub(super) fn is_budget_exhausted(&self) -> bool {
        self.rendered_bytes >= MAX_RENDERED_BYTES
    }

    /// Builds the assignment for an attempt, and renders its arguments unless they are given. Returns `None` if the
    /// node is gone or past its deadline, and a failure message if its arguments cannot be rendered.
    pub(super) fn build(
        &mut self,
        incarnation: Incarnation,
        id: AttemptId,
        args: Option<JsonText>,
    ) -> Result<Option<Assign>, Arc<str>> {
        let Some((graph, instance)) = self.state.instance(id.instance) else { return Ok(None) };
        let Some(node) = graph.shape().node(id.instance.node) else { return Ok(None) };
        if node.deadline.is_some_and(|deadline| deadline <= self.now) {
            return Ok(None); // the forager gets a cancellation once the expiry is applied
        }
        let key = InstanceId {
            index: if graph.has_item_arguments(id.instance.node) { id.instance.index } else { 0 },
            ..id.instance
        };
        let work = match (args, &self.cached) {
            (Some(args), _) => work(self.state, graph, id.instance.node, args),
            (None, Some((cached, work))) if *cached == key => Some(Arc::clone(work)),
            (None, _) => {
                let args = render_arguments(graph, id.instance, argument_limit(self.state))?;
                self.rendered_bytes += args.as_str().len() + node.references().len() * REFERENCE_BYTES;
                self.cached = work(self.state, graph, id.instance.node, args).map(|work| (key, work));
                self.cached.as_ref().map(|(_, work)| Arc::clone(work))
            }
        };
        let Some(work) = work else { return Ok(None) };
        tracing::debug!(epoch = self.epoch.0, fence = id.fence.0, "sending assignment");
        Ok(Some(Assign {
            epoch: self.epoch,
            incarnation,
            attempt: convert::attempt_ref(id),
            attempt_number: instance.attempts,
            deadline_ms: node.deadline.map(|deadline| deadline.0.saturating_sub(self.now.0)),
            work,
        }))
    }
}

/// The hard maximum. `apply` checked the configured limit when the node became ready, and that limit may have been
/// lowered since.
pub(super) fn argument_limit(state: &State) -> usize {
    if state.follows(Rule::ArgumentLimit) { Settings::MAX_ARGS_BYTES as usize } else { GraphRecord::MAX_ARGS_BYTES }
}

pub(super) fn render_arguments(graph: &GraphRecord, id: InstanceId, limit: usize) -> Result<JsonText, Arc<str>> {
    let args = graph.arguments_within(id.node, Some(id.index), limit).map_err(|error| Arc::from(error.to_string()))?;
    JsonText::new(args).map_err(|error| Arc::from(error.to_string()))
}

fn work(state: &State, graph: &GraphRecord, no: NodeNo, args: JsonText) -> Option<Arc<Work>> {
    let (shape, tool) = (graph.shape(), graph.shape().tool(no));
    Some(Arc::new(Work {
        graph_id: shape.graph().id.clone(),
        node_id: shape.node(no)?.name(),
        array: graph.array_len(no).is_some(),
        tool: state.tool_name(tool.tool)?.clone(),
        effects: tool.effects,
        class: tool.class,
        args,
        timeout_ms: shape.timeout(no).0,
    }))
}
