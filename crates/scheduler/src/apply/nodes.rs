//! Ends or retries instances, and starts the tasks that propagate their final states through the graph.

use std::sync::Arc;

use antfarm_model::{Elapsed, Fence, ForagerNo, OnDeadline, OnFailure};

use super::Step;
use super::conditions::defers_halt;
use super::failure::Failure;
use crate::index::Timer;
use crate::state::{Attempts, CancelReason, GraphState, InstanceId, InstanceState, Instances, Shape, Task};

impl Step<'_> {
    /// Marks identical instances as succeeded with `result`, and releases their successors.
    pub(super) fn succeed(&mut self, instances: &Instances, result: &Arc<str>, attempt: Option<(ForagerNo, Fence)>) {
        self.set_equal(instances, InstanceState::Succeeded, attempt, |instance| {
            instance.history_mut().text = Some(Arc::clone(result));
        });
        if let Some(graph) = self.graph_mut(instances.graph) {
            graph.results.add(&graph.shape, instances.node, instances.range(), result);
        }
        self.cancel_open(instances, CancelReason::Superseded);
        let release = self.settle(instances, true);
        self.spawn(instances.graph, [release]);
        self.finish_graph(instances.graph);
    }

    /// Fails an instance permanently.
    pub(super) fn fail(&mut self, id: InstanceId, why: Failure<'_>) {
        self.fail_equal(&Instances::one(id), why.text());
    }

    /// Fails identical instances in bulk. Pass only one instance if a successor depends on individual instances of the
    /// node.
    pub(super) fn fail_equal(&mut self, instances: &Instances, why: Arc<str>) {
        let id = instances.first();
        let Some(shape) = self.shape(id.graph) else { return };
        self.set_equal(instances, InstanceState::Failed, None, |instance| instance.history_mut().text = Some(why));
        self.cancel_open(instances, CancelReason::Superseded);
        match shape.policies(id.node).0 {
            _ if shape.options(id.node).optional => self.tolerate(instances),
            OnFailure::FailGraph => self.fail_graph(&shape, id, GraphState::Failed),
            OnFailure::Continue => self.spawn(id.graph, [skip_task(&shape, id, false)]),
        }
        self.finish_graph(id.graph);
    }

    /// Expires identical instances in bulk, with the same restriction as [`Step::fail_equal`].
    pub(super) fn expire(&mut self, instances: &Instances) {
        let id = instances.first();
        let Some(shape) = self.shape(id.graph) else { return };
        let Some(instance) = self.instance(id) else { return };
        if instance.state.is_final() {
            return;
        }
        let is_attempted = !instance.open.is_empty();
        self.cancel_open(instances, CancelReason::Deadline);
        if is_attempted && shape.is_irrevocable(id.node) {
            return; // the program's exit or an operator's decision sets the final state
        }
        self.set_equal(instances, InstanceState::Expired, None, |_| {});
        match self.state.graph(id.graph).map_or_default(|graph| graph.on_deadline(id.node)) {
            _ if shape.options(id.node).optional => self.tolerate(instances),
            OnDeadline::FailGraph => self.fail_graph(&shape, id, GraphState::Expired),
            OnDeadline::SkipSuccessors => self.spawn(id.graph, [skip_task(&shape, id, false)]),
            OnDeadline::Continue => {
                let release = self.settle(instances, false);
                self.spawn(id.graph, [skip_task(&shape, id, true), release]);
            }
        }
        self.finish_graph(id.graph);
    }

    fn tolerate(&mut self, instances: &Instances) {
        let release = self.settle(instances, true);
        self.spawn(instances.graph, [release]);
    }

    /// Applies the `fail_graph` policy. If the graph has conditional nodes, they can still run while its other nodes
    /// are skipped or cancelled. Otherwise the whole graph stops.
    fn fail_graph(&mut self, shape: &Shape, by: InstanceId, final_state: GraphState) {
        if shape.has_conditions() {
            let halt = if defers_halt(shape, by.node) { None } else { self.halt_graph(shape, by) };
            self.spawn(by.graph, [skip_task(shape, by, false), halt]);
        } else {
            self.stop_graph(by.graph, final_state, Some(by));
        }
    }

    /// Counts a failed attempt. The instance is retried after a backoff if a retry is allowed, and fails otherwise.
    pub(super) fn fail_attempt(&mut self, id: InstanceId, retryable: bool, why: Failure<'_>) {
        let Some(shape) = self.shape(id.graph) else { return };
        let now = self.elapsed();
        let Some(instance) = self.instance_mut(id) else { return };
        let history = instance.history_mut();
        history.losses = 0;
        history.failures += 1;
        let failures = history.failures;
        if retryable && failures <= shape.retries(id.node) {
            let wait = shape.backoff(id.node).after(failures);
            self.start_backoff(id, now.plus(wait));
        } else {
            self.fail(id, why);
        }
    }

    /// Makes an instance ready again, unless its graph has stopped or its deadline has passed.
    pub(super) fn requeue(&mut self, id: InstanceId) {
        if !self.cancel_or_expire(id) {
            self.set(id, InstanceState::Ready, None);
            if let Some(instance) = self.instance_mut(id) {
                instance.history_mut().text = None;
            }
        }
    }

    /// Cancels or expires the instance if its graph's state or its deadline forbids another attempt. Returns whether
    /// another attempt is forbidden.
    pub(super) fn cancel_or_expire(&mut self, id: InstanceId) -> bool {
        let Some(graph) = self.state.graph(id.graph) else { return true };
        let deadline = graph.shape().node(id.node).and_then(|node| node.deadline).filter(|_| !graph.holds_deadlines());
        if graph.forbids_start(id.node) {
            self.set(id, InstanceState::Cancelled, None);
            self.finish_graph(id.graph);
            true
        } else if deadline.is_some_and(|deadline| deadline <= self.wall()) {
            self.expire(&Instances::one(id));
            true
        } else {
            false
        }
    }

    /// Moves an instance to `needs_decision`, because it is unknown whether its attempt took effect.
    pub(super) fn need_decision(&mut self, id: InstanceId, why: Failure<'_>) {
        if let Some(instance) = self.instance_mut(id) {
            instance.history_mut().text = Some(why.text());
        }
        self.set(id, InstanceState::NeedsDecision, None);
    }

    fn start_backoff(&mut self, id: InstanceId, until: Elapsed) {
        if self.cancel_or_expire(id) {
            return;
        }
        self.set(id, InstanceState::Waiting, None);
        if let Some(instance) = self.instance_mut(id) {
            instance.history_mut().held_until = Some(until);
        }
        self.state.index.timers.at_elapsed(until, Timer::Backoff(id));
    }

    /// Cancels the open attempts of identical instances.
    fn cancel_open(&mut self, instances: &Instances, reason: CancelReason) {
        let open = self.instance(instances.first()).map_or_default(|instance| instance.open.clone());
        for attempt in open {
            for id in (Attempts { instances: *instances, fence: attempt.fence }).iter() {
                self.cancel_attempt(id, attempt.forager, reason);
            }
        }
    }
}

/// The task that skips an instance's dependents. With `only_results`, it skips only those that need the instance's
/// result.
fn skip_task(shape: &Shape, InstanceId { node, index, .. }: InstanceId, only_results: bool) -> Option<Task> {
    shape.has_successors(node).then_some(Task::SkipDependents { node, index, only_results })
}
