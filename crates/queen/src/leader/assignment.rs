//! Builds `task.assign` messages from the state.

use std::sync::Arc;

use antfarm_model::{Epoch, Incarnation, WallTime};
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

    /// Builds the assignment for an attempt. Returns `None` if the node is gone or past its deadline, and a failure
    /// message if its arguments cannot be rendered.
    pub(super) fn build(&mut self, incarnation: Incarnation, id: AttemptId) -> Result<Option<Assign>, Arc<str>> {
        let Some((graph, instance)) = self.state.instance(id.instance) else { return Ok(None) };
        let Some(node) = graph.shape().node(id.instance.node) else { return Ok(None) };
        if node.deadline.is_some_and(|deadline| deadline <= self.now) {
            return Ok(None); // the forager gets a cancellation once the expiry is applied
        }
        let key = InstanceId {
            index: if graph.has_item_arguments(id.instance.node) { id.instance.index } else { 0 },
            ..id.instance
        };
        let work = match &self.cached {
            Some((cached, work)) if *cached == key => Arc::clone(work),
            Some(_) | None => {
                let Some(work) = render(self.state, graph, id.instance)? else { return Ok(None) };
                self.rendered_bytes += work.args.as_str().len() + node.references().len() * REFERENCE_BYTES;
                Arc::clone(&self.cached.insert((key, Arc::new(work))).1)
            }
        };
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

fn render(
    state: &State,
    graph: &GraphRecord,
    InstanceId { node: no, index, .. }: InstanceId,
) -> Result<Option<Work>, Arc<str>> {
    let shape = graph.shape();
    let (tool, node) = (shape.tool(no), shape.node(no));
    let (Some(name), Some(node)) = (state.tool_name(tool.tool), node) else { return Ok(None) };
    // Use the hard maximum: `apply` checked the configured limit when the node became ready, and that limit may have
    // been lowered since.
    let limit = if state.follows(Rule::ArgumentLimit) {
        Settings::MAX_ARGS_BYTES as usize
    } else {
        GraphRecord::MAX_ARGS_BYTES
    };
    let args = graph.arguments_within(no, Some(index), limit).map_err(|error| Arc::from(error.to_string()))?;
    Ok(Some(Work {
        graph_id: shape.graph().id.clone(),
        node_id: node.name(),
        array: graph.array_len(no).is_some(),
        tool: name.clone(),
        effects: tool.effects,
        class: tool.class,
        args: JsonText::new(args).map_err(|error| Arc::from(error.to_string()))?,
        timeout_ms: shape.timeout(no).0,
    }))
}
