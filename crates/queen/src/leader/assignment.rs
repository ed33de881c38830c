//! Builds assignments from the state.

use std::sync::Arc;

use antfarm_model::{Epoch, Incarnation, Namespace, WallTime};
use antfarm_protocol::JsonText;
use antfarm_protocol::session::{Acceptance, Assignment, Command, Options, Task};
use antfarm_scheduler::{AttemptId, GraphRecord, InstanceId, Rule, Settings, State};

use super::context::Context;
use super::{convert, task_files};

/// Bytes of arguments that one dispatch may render before it releases the state lock and yields.
const MAX_RENDERED_BYTES: usize = 1 << 20;

/// The cost of each reference against the rendering budget, in bytes, in addition to the size of its value.
const REFERENCE_BYTES: usize = 32;

pub(super) struct AssignmentBuilder<'a> {
    state: &'a State,
    epoch: Epoch,
    /// Where attachments go; `None` if this queen has no store.
    namespace: Option<Namespace>,
    now: WallTime,
    /// The most recently rendered task, which all instances of a node reuse unless its arguments contain `$item`.
    cached: Option<(InstanceId, Arc<Task>)>,
    rendered_bytes: usize,
}

impl<'a> AssignmentBuilder<'a> {
    pub(super) fn new(state: &'a State, context: &Context, now: WallTime) -> Self {
        let namespace = context.shared.store.get().and(state.namespace());
        Self { state, epoch: context.epoch, namespace, now, cached: None, rendered_bytes: 0 }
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
    ) -> Result<Option<Assignment>, Arc<str>> {
        let Some((graph, instance)) = self.state.instance(id.instance) else { return Ok(None) };
        let Some(node) = graph.shape().node(id.instance.node) else { return Ok(None) };
        if node.deadline.is_some_and(|deadline| deadline <= self.now) {
            return Ok(None); // the forager gets a cancellation once the expiry is applied
        }
        let key = InstanceId {
            index: if graph.has_item_arguments(id.instance.node) { id.instance.index } else { 0 },
            ..id.instance
        };
        let task = match (args, &self.cached) {
            (Some(args), _) => task(self.state, self.namespace, graph, id.instance, args),
            (None, Some((cached, task))) if *cached == key => Some(Arc::clone(task)),
            (None, _) => {
                let args = render_arguments(graph, id.instance, argument_limit(self.state))?;
                self.rendered_bytes += args.as_str().len() + node.references().len() * REFERENCE_BYTES;
                self.cached = task(self.state, self.namespace, graph, id.instance, args).map(|task| (key, task));
                self.cached.as_ref().map(|(_, task)| Arc::clone(task))
            }
        };
        let Some(task) = task else { return Ok(None) };
        task_files::refuse_attachments(graph, &task)?;
        tracing::debug!(epoch = self.epoch.0, fence = id.fence.0, "sending assignment");
        Ok(Some(Assignment {
            epoch: self.epoch,
            incarnation,
            attempt: convert::attempt_ref(id),
            attempt_number: instance.attempts,
            deadline_ms: node.deadline.map(|deadline| deadline.0.saturating_sub(self.now.0)),
            item_key: None,
            task,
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

fn task(
    state: &State,
    namespace: Option<Namespace>,
    graph: &GraphRecord,
    id: InstanceId,
    args: JsonText,
) -> Option<Arc<Task>> {
    let (shape, node) = (graph.shape(), id.node);
    let (node_id, tool) = (shape.node(node)?.name(), shape.tool(node));
    let name = state.tool_name(tool.tool)?;
    let accept = if !state.needs_slot(id.graph, node) {
        Acceptance::Early
    } else if state.node_has_rate(id.graph, node) {
        Acceptance::OnceStarted
    } else {
        Acceptance::WithSlot
    };
    let (files, launch) = (task_files::of_node(state, shape, node, args.as_str()), shape.options(node).launch.clone());
    Some(Arc::new(Task {
        graph_id: shape.graph().id.clone(),
        node_id,
        array: graph.array_len(node).is_some(),
        tool: name.clone(),
        effects: tool.effects,
        class: tool.class,
        command: Command::new(name, args),
        timeout_ms: shape.timeout(node).0,
        options: Options {
            grace_ms: state.disconnect_grace(id).unwrap_or_default().0,
            accept,
            files,
            resources: shape.request(node),
            attach_in: namespace.filter(|_| launch.attachments),
            launch,
            cache_outputs: shape.caches_outputs(node),
            ..Options::default()
        },
    }))
}
