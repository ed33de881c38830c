//! `RetryGraph`: resets the unsuccessful instances of a finished graph, and starts the graph again.

use std::cmp::Ordering;
use std::sync::Arc;

use antfarm_model::{GraphNo, NodeNo, When};
use antfarm_planted::{Bug, planted};

use super::{Answer, Step};
use crate::command::{Event, Refusal, Retry};
use crate::levels::Rule;
use crate::machine::State;
use crate::state::{
    Anchor, Checkpoint, Child, ChildProgress, ConditionState, Gate, GraphPhase, GraphRecord, GraphState, Instance,
    InstanceId, InstanceState, Instances, NodeProgress, PlannedNode, Reply, ResultIndex, RetryPlan, Scope, Stage,
    Successor, Task,
};

/// Maximum number of irrevocable nodes that a refusal lists.
const MAX_NAMED: usize = 20;

impl Step<'_> {
    pub(super) fn retry_graph(&mut self, retry: &Retry) -> Answer {
        let record = self.graph(retry.graph)?;
        match retry.run.cmp(&record.run) {
            Ordering::Less if planted(Bug::ResentRetryRuns) => {}
            Ordering::Less => return Ok(Reply::Retried { new: false }),
            Ordering::Greater => return Err(Refusal::UnknownRun { current: record.run }),
            Ordering::Equal => {}
        }
        if retry.from.is_some_and(|node| record.shape.node(node).is_none()) {
            return Err(Refusal::UnknownInstance);
        }
        let Some((_, finished)) = record.finished_at else { return Err(Refusal::GraphUnfinished) };
        if record.state() == GraphState::Succeeded && retry.from.is_none() {
            return Ok(Reply::Retried { new: false });
        }
        if self.state.open_attempts(retry.graph).next().is_some() {
            return Err(Refusal::AttemptsStopping);
        }
        self.check_overlap(retry.graph)?;
        let plan = record.retry_plan(retry.from, self.state.feature_level());
        if !retry.repeat_irrevocable {
            self.state.check_no_repeats(record, &plan.nodes)?;
        }
        self.state.index.finished.remove(&(finished, retry.graph));
        self.restart(retry.graph, &plan);
        Ok(Reply::Retried { new: true })
    }

    /// Resets the planned instances without emitting an event for each. Watchers re-read the graph after the single
    /// graph event.
    fn restart(&mut self, graph: GraphNo, plan: &RetryPlan) {
        let (obeys_guards, is_restored) = (self.state.follows(Rule::RetryGuards), self.is_restored(graph));
        let State { core, index, garbage, .. } = &mut *self.state;
        let Some(record) = core.graphs.get_mut(&graph).map(Arc::make_mut) else { return };
        for &PlannedNode { node, scope, is_held } in &plan.nodes {
            // Each retry decides anew what is held, except for successes that were taken over after a restore.
            let ends_hold =
                scope == Scope::All || (obeys_guards && !(is_restored && record.shape.is_irrevocable(node)));
            if let Some(restored) = record.restored.as_mut().filter(|_| ends_hold) {
                restored.unreleased.remove(&node);
            }
            let unsettled = reset_instances(record, node, scope);
            if is_held {
                hold(record, node);
            }
            reset_progress(record, node, unsettled);
        }
        plan.discarded.iter().for_each(|child| discard_child(record, *child));
        plan.resumed.iter().for_each(|child| resume_child(record, *child));
        record.cleaning_up = false;
        Arc::make_mut(&mut record.shape).set_anchor(Anchor {
            submitted_at: record.submitted_at,
            retried_at: Some(core.wall),
            ..Anchor::default()
        });
        if let Some(restored) = &mut record.restored {
            restored.pause = None;
        }
        record.results = ResultIndex::of(record);
        record.checkpoint = Checkpoint::default();
        (record.phase, record.stopped_by, record.finished_at) = (GraphPhase::Running, None, None);
        record.run = record.run.saturating_add(1);
        index.ready.finish_removal(graph, garbage);
        index.timers.set_schedule(record);
        index.waits.add_graph(record);
        plan.resumed.iter().for_each(|child| index.timers.set_child(record, *child, Some(core.wall)));
        self.emit(Event::Graph { graph, state: GraphState::Running, finished: false });
        self.update_run(graph);
        self.spawn(graph, [Some(Task::Roots { next: 0 })]);
    }
}

impl State {
    /// Refuses a retry plan that resets an irrevocable instance which may already have taken effect.
    fn check_no_repeats(&self, record: &GraphRecord, plan: &[PlannedNode]) -> Result<(), Refusal> {
        // In a restored graph, any irrevocable instance may have run: the previous cluster may have retried the graph
        // after the backup.
        let is_restored = self.restore_base().is_some_and(|base| record.no.0 < base);
        let is_repeated = |&&PlannedNode { node, scope, .. }: &&PlannedNode| {
            record.shape.is_irrevocable(node)
                && (record.distinct_instances(node))
                    .any(|one| (scope == Scope::All || !one.is_done()) && (is_restored || one.may_have_taken_effect()))
        };
        let mut nodes: Vec<NodeNo> = plan.iter().filter(is_repeated).map(|planned| planned.node).collect();
        if nodes.is_empty() {
            return Ok(());
        }
        nodes.sort_unstable();
        let first = nodes.iter().take(MAX_NAMED).filter_map(|node| Some(record.shape.node(*node)?.name())).collect();
        Err(Refusal::RepeatsIrrevocable { first, count: nodes.len() })
    }
}

/// Resets the instances in `scope` to waiting, keeping their attempt history and clearing their failure counts. Returns
/// the number of instances reset.
fn reset_instances(record: &mut GraphRecord, node: NodeNo, scope: Scope) -> u32 {
    if record.shape.options(node).approval().is_some() {
        // An early answer that was not used stays, unless what it approved is computed again.
        for index in 0..record.instance_count(node) {
            let is_rejected =
                record.instance(node, index).is_some_and(|it| it.state == InstanceState::Failed && !it.is_done());
            if (scope == Scope::All && !planted(Bug::AnswerSurvivesRetry)) || is_rejected {
                record.answers.remove(&(node, index));
            }
        }
    }
    if scope == Scope::All
        && let Some(expanded) = record.expanded.get(&node).cloned()
    {
        // Discard the expanded instances, because the retry may compute a different list.
        expanded.iter().for_each(|instance| record.counts.remove(instance.state, 1));
        record.counts.add(InstanceState::Waiting, 1);
        record.expanded.remove(&node);
        return 1;
    }
    let (all, mut reset) = (record.all_of(node), 0);
    let runs: Vec<Instances> = match scope {
        Scope::UnsucceededAnd(_) => all.iter().map(Instances::one).collect(),
        Scope::Unsucceeded | Scope::All => record.equal_ranges(&all).collect(),
    };
    for run in runs {
        let Some(first) = record.instance(node, run.start).filter(|first| scope.includes(run.start, first)) else {
            continue;
        };
        reset += run.len;
        if *first == Instance::default() {
            continue; // already reset; a write would needlessly copy shared chunks
        }
        record.counts.shift(first.state, InstanceState::Waiting, run.len);
        record.change_equal(&run, |instance| {
            (instance.state, instance.masked, instance.stage) = (InstanceState::Waiting, false, Stage::None);
            instance.set_outputs(None);
            if instance.history.is_some() {
                let history = instance.history_mut();
                (history.failures, history.losses, history.held_until, history.text) = (0, 0, None, None);
            }
        });
    }
    reset
}

/// Makes the successors of a node's kept instances wait until the node could start again. One unreleased instance is
/// enough for those that wait for the whole node, so the cost does not grow with an array.
fn hold(record: &mut GraphRecord, node: NodeNo) {
    let awaited = record.shape.successors(node).iter().filter_map(Successor::awaited_index).chain([0]);
    let kept: Vec<u32> = awaited.filter(|index| record.instance(node, *index).is_some_and(Instance::is_done)).collect();
    if !kept.is_empty() {
        record.restored_mut().withhold(node, kept);
    }
}

/// Recomputes a node's dependency counts. Its dependencies must have been reset already.
fn reset_progress(record: &mut GraphRecord, node: NodeNo, reset: u32) {
    let unsettled = reset + record.unreleased_count(node);
    let (mut unresolved, mut closed_gates) = (0, 0);
    for of in record.shape.node(node).into_iter().flat_map(|spec| spec.dependencies().into_keys()) {
        let has_succeeded = match of.index {
            Some(index) if record.is_unreleased(of.node, index) => false,
            Some(index) => record.instance(of.node, index).is_some_and(Instance::is_done),
            None => record.progress(of.node).is_some_and(|progress| progress.unsettled == 0),
        };
        unresolved += u32::from(!has_succeeded);
        closed_gates += u32::from(record.gates.get(of.node.0 as usize).is_some_and(|gate| gate.pending > 0));
    }
    let unresolved = match record.shape.when(node) {
        _ if unsettled == 0 => 0, // a completed node must not pass on an upstream failure
        When::Success => unresolved,
        When::Failure | When::Always => closed_gates,
    };
    if let Some(progress) = record.progress_mut(node) {
        *progress = NodeProgress { unresolved, unsettled, skipped: false };
    }
    if let Some(gate) = record.gates.get_mut(node.0 as usize) {
        let is_stale = planted(Bug::VerdictSurvivesRetry) && gate.condition == ConditionState::Known(true);
        let condition = if unsettled == 0 || is_stale { gate.condition } else { ConditionState::Unknown };
        *gate = Gate { pending: reset + closed_gates, failures: Vec::new(), condition };
    }
}

/// Removes a child whose instances have all been reset.
fn discard_child(record: &mut GraphRecord, child: u32) {
    for node in record.shape.child(child).map(Child::nodes).into_iter().flatten() {
        let all = record.all_of(node);
        record.change_equal(&all, |instance| *instance = Instance::default());
        record.counts.remove(InstanceState::Waiting, all.len);
        record.large_arguments.remove(&node);
        if let Some(progress) = record.progress_mut(node) {
            *progress = NodeProgress::default();
        }
    }
    if let Some(progress) = record.children.get_mut(child as usize) {
        *progress = ChildProgress::default();
    }
    Arc::make_mut(&mut record.shape).discard(child);
}

/// Makes the parent of a child wait for the child's reset nodes.
fn resume_child(record: &mut GraphRecord, child: u32) {
    let Some(((node, index), nodes)) = record.shape.child(child).map(|it| (it.parent(), it.nodes())) else { return };
    let pending =
        nodes.filter_map(|node| record.gates.get(node.0 as usize)).map(|gate| u32::from(gate.pending > 0)).sum();
    if let Some(progress) = record.children.get_mut(child as usize) {
        *progress = ChildProgress { pending, ..ChildProgress::default() };
    }
    if let Some(parent) = record.instance_mut(InstanceId { graph: record.no, node, index }) {
        parent.stage = Stage::InChild;
    }
}
