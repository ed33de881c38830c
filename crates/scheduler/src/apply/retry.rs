//! `RetryGraph`: resets the unsuccessful instances of a finished graph, and starts the graph again.

use std::cmp::Ordering;
use std::sync::Arc;

use antfarm_model::{GraphNo, NodeNo, When};
use antfarm_planted::{Bug, planted};

use super::{Answer, Step};
use crate::command::{Event, Refusal, Retry};
use crate::machine::State;
use crate::state::{
    Anchor, Checkpoint, Gate, GraphPhase, GraphRecord, GraphState, Instance, InstanceState, NodeProgress, Reply,
    ResultIndex, Scope, Task,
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
        let plan = record.retry_plan(retry.from);
        if !retry.repeat_irrevocable {
            self.state.check_no_repeats(record, &plan)?;
        }
        self.state.index.finished.remove(&(finished, retry.graph));
        self.restart(retry.graph, &plan);
        Ok(Reply::Retried { new: true })
    }

    /// Resets the planned instances without emitting an event for each. Watchers re-read the graph after the single
    /// graph event.
    fn restart(&mut self, graph: GraphNo, plan: &[(NodeNo, Scope)]) {
        let State { core, index, garbage, .. } = &mut *self.state;
        let Some(record) = core.graphs.get_mut(&graph).map(Arc::make_mut) else { return };
        for &(node, scope) in plan {
            let unsettled = reset_instances(record, node, scope);
            reset_progress(record, node, unsettled);
        }
        Arc::make_mut(&mut record.shape).set_anchor(Anchor {
            submitted_at: record.submitted_at,
            retried_at: Some(core.wall),
            waived_until: None,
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
        self.emit(Event::Graph { graph, state: GraphState::Running, finished: false });
        self.update_run(graph);
        self.spawn(graph, [Some(Task::Roots { next: 0 })]);
    }
}

impl State {
    /// Refuses a retry plan that resets an irrevocable instance which may already have taken effect.
    fn check_no_repeats(&self, record: &GraphRecord, plan: &[(NodeNo, Scope)]) -> Result<(), Refusal> {
        // In a restored graph, any irrevocable instance may have run: the previous cluster may have retried the graph
        // after the backup.
        let is_restored = self.restore_base().is_some_and(|base| record.no.0 < base);
        let is_repeated = |&&(node, scope): &&(NodeNo, Scope)| {
            record.shape.is_irrevocable(node)
                && (record.distinct_instances(node))
                    .any(|one| scope.includes(one) && (is_restored || one.may_have_taken_effect()))
        };
        let mut nodes: Vec<NodeNo> = plan.iter().filter(is_repeated).map(|(node, _)| *node).collect();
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
    if let Some(restored) = record.restored.as_mut().filter(|_| scope == Scope::All) {
        restored.unreleased.remove(&node);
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
    for run in record.equal_ranges(&all).collect::<Vec<_>>() {
        let Some(first) = record.instance(node, run.start).filter(|first| scope.includes(first)) else { continue };
        reset += run.len;
        if *first == Instance::default() {
            continue; // already reset; a write would needlessly copy shared chunks
        }
        record.counts.shift(first.state, InstanceState::Waiting, run.len);
        record.change_equal(&run, |instance| {
            (instance.state, instance.masked) = (InstanceState::Waiting, false);
            instance.set_outputs(None);
            if instance.history.is_some() {
                let history = instance.history_mut();
                (history.failures, history.losses, history.held_until, history.text) = (0, 0, None, None);
            }
        });
    }
    reset
}

/// Recomputes a node's dependency counts. Its dependencies must have been reset already.
fn reset_progress(record: &mut GraphRecord, node: NodeNo, reset: u32) {
    let unsettled = reset + record.unreleased_count(node);
    let (mut unresolved, mut closed_gates) = (0, 0);
    for of in record.shape.node(node).into_iter().flat_map(|spec| spec.dependencies().into_keys()) {
        let has_succeeded = match of.index {
            Some(index) if record.is_unreleased(of.node, index) => false,
            Some(index) => record.instance(of.node, index).is_some_and(|one| one.state == InstanceState::Succeeded),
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
        *gate = Gate { pending: reset + closed_gates, failures: Vec::new() };
    }
}
