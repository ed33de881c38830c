//! `Retry`: resets the unsuccessful instances of a finished graph, and starts the graph again.

use std::collections::BTreeSet;
use std::sync::Arc;

use antfarm_model::{GraphNo, Name, NodeNo, When};
use antfarm_planted::{Bug, planted};

use super::{Answer, Step};
use crate::collections::SharedMap;
use crate::command::{Event, Refusal, RetryCommand};
use crate::levels::Rule;
use crate::machine::State;
use crate::state::{
    Anchor, Checkpoint, Child, ChildProgress, ConditionState, Gate, GraphPhase, GraphRecord, GraphState, Instance,
    InstanceId, InstanceState, NodeProgress, PlannedNode, Reply, ResultIndex, RetryPlan, Scope, Shape, Stage, Starts,
    Successor, Task,
};

/// Maximum number of nodes that a refusal lists.
const MAX_NAMED: usize = 20;

impl Step<'_> {
    pub(super) fn retry_graph(&mut self, retry: &RetryCommand) -> Answer {
        if let Some(revision) = &retry.revision {
            return self.revise_graph(retry, revision);
        }
        let record = self.graph(retry.graph)?;
        let has_succeeded = record.finished_at.is_some() && record.state() == GraphState::Succeeded;
        let is_resent = retry.run < record.run && !planted(Bug::ResentRetryRuns);
        if is_resent || (retry.run <= record.run && has_succeeded && retry.from.is_empty()) {
            return Ok(Reply::Retried { new: false });
        }
        self.state.check_retry(retry.graph, retry.run, &retry.from)?;
        let starts = Starts::requested(&record.shape, retry.from.iter().copied());
        let plan = record.retry_plan(&starts, self.state.feature_level());
        if let Some(node) =
            record.answers_before_new_code(&plan, &retry.from).last().and_then(|it| record.shape.node(*it))
        {
            return Err(Refusal::AnswerPrecedesCode(node.name()));
        }
        if !retry.repeat_irrevocable {
            let precedes_restore = self.state.is_from_backup(record.no);
            let (first, count) = named(&record.shape, &record.repeated_irrevocable(&plan, precedes_restore));
            if count > 0 {
                return Err(Refusal::RepeatsIrrevocable { first, count });
            }
        }
        let (obeys_guards, is_restored) = (self.state.follows(Rule::RetryGuards), self.is_restored(retry.graph));
        if let Some(record) = self.graph_mut(retry.graph) {
            reset(record, &plan, obeys_guards, is_restored);
        }
        self.begin_run(retry.graph, &plan);
        Ok(Reply::Retried { new: true })
    }

    /// Starts a graph whose instances have been reset. Watchers read the graph again after the single graph event.
    pub(super) fn begin_run(&mut self, graph: GraphNo, plan: &RetryPlan) {
        let State { core, index, garbage, .. } = &mut *self.state;
        let Some(record) = core.graphs.get_mut(&graph).map(Arc::make_mut) else { return };
        if let Some((_, finished)) = record.finished_at {
            index.finished.remove(&(finished, graph));
        }
        record.cleaning_up = false;
        Arc::make_mut(&mut record.shape).set_anchor(Anchor {
            submitted_at: record.submitted_at,
            retried_at: Some(core.wall),
            ..Anchor::default()
        });
        if let Some(restored) = &mut record.continuation {
            restored.pause = None;
        }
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
    /// Checks that a graph can be retried now, whatever the retry would run.
    #[doc(hidden)]
    pub fn check_retry(&self, graph: GraphNo, run: u32, from: &[NodeNo]) -> Result<(), Refusal> {
        let record = self.graph(graph).ok_or(Refusal::UnknownGraph)?;
        if run > record.run {
            Err(Refusal::UnknownRun { current: record.run })
        } else if from.iter().any(|node| record.shape.node(*node).is_none()) {
            Err(Refusal::UnknownInstance)
        } else if record.finished_at.is_none() {
            Err(Refusal::GraphUnfinished)
        } else if self.has_expired_outputs(record) {
            Err(Refusal::RetentionEnded)
        } else if self.open_attempts(graph).next().is_some() {
            Err(Refusal::AttemptsStopping)
        } else {
            self.check_overlap(graph)
        }
    }

    /// Refuses to retry a scheduled graph while another run of its schedule is active, unless overlap is allowed.
    fn check_overlap(&self, no: GraphNo) -> Result<(), Refusal> {
        let is_checked = self.follows(Rule::RetryOverlap) && !planted(Bug::RetryIgnoresOverlap);
        let Some(id) = self.schedule_of(no).filter(|_| is_checked) else { return Ok(()) };
        match self.schedule_blockers(id).into_iter().next() {
            Some(blocker) => Err(Refusal::RunsWouldOverlap { schedule: id.clone(), blocker: Box::new(blocker) }),
            None => Ok(()),
        }
    }
}

/// The names of the first few nodes, and the number of all.
pub(super) fn named(shape: &Shape, nodes: &BTreeSet<NodeNo>) -> (Vec<Name>, usize) {
    (nodes.iter().take(MAX_NAMED).filter_map(|node| Some(shape.node(*node)?.name())).collect(), nodes.len())
}

/// Resets the planned instances without an event for each.
pub(super) fn reset(record: &mut GraphRecord, plan: &RetryPlan, obeys_guards: bool, is_restored: bool) {
    for planned @ &PlannedNode { node, ref scope, is_held, .. } in &plan.nodes {
        // Each retry decides anew what is held, except for successes that were taken over after a restore.
        let ends_hold = *scope == Scope::All || (obeys_guards && !(is_restored && record.shape.is_irrevocable(node)));
        if let Some(restored) = record.continuation.as_mut().filter(|_| ends_hold) {
            restored.unreleased.remove(&node);
        }
        let unsettled = reset_instances(record, planned);
        if is_held {
            hold(record, node);
        }
        reset_progress(record, node, unsettled);
    }
    if let Some(continuation) = &mut record.continuation {
        continuation.corrected = SharedMap::default();
    }
    plan.discarded.iter().for_each(|child| discard_child(record, *child));
    plan.resumed.iter().for_each(|child| resume_child(record, *child));
    record.results = ResultIndex::of(record);
}

/// Resets the instances in `scope` to waiting, keeping their attempt history and clearing their failure counts. Returns
/// the number of instances reset.
fn reset_instances(record: &mut GraphRecord, planned @ &PlannedNode { node, ref scope, .. }: &PlannedNode) -> u32 {
    if record.shape.options(node).approval().is_some() {
        // An early answer that was not used stays, unless what it approved is computed again.
        for index in 0..record.instance_count(node) {
            let is_rejected =
                record.instance(node, index).is_some_and(|it| it.state == InstanceState::Failed && !it.is_done());
            if (*scope == Scope::All && !planted(Bug::AnswerSurvivesRetry)) || is_rejected {
                record.answers.remove(&(node, index));
            }
        }
    }
    if *scope == Scope::All
        && let Some(expanded) = record.expanded.get(&node).cloned()
    {
        // Discard the expanded instances, because the retry may compute a different list.
        expanded.iter().for_each(|instance| record.counts.remove(instance.state, 1));
        record.counts.add(InstanceState::Waiting, 1);
        record.expanded.remove(&node);
        return 1;
    }
    let mut reset = 0;
    for run in planned.ranges(record) {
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
        record.continuation_mut().withhold(node, kept);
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
