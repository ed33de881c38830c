//! Updates the metrics counters from events.

use antfarm_scheduler::{Event, InstanceState, ScheduleEvent, State};

use crate::metrics::Metrics;

/// Updates `metrics` from `events`. `state` may already include later entries.
pub(super) fn count(state: &State, events: &[Event], metrics: &Metrics) {
    for event in events {
        if let Event::Rejected { number, reason, .. } = event {
            metrics.rejected(*reason, (*number).into());
        }
        if let Event::Schedule { change: ScheduleEvent::Run(runs), .. } = event {
            metrics.schedule_runs(runs);
        }
        let Event::Instances { instances, state: now, .. } = event else { continue };
        if *now == InstanceState::Succeeded && state.graph(instances.graph).is_some_and(|it| it.shape().has_outputs()) {
            let outputs = instances.iter().filter_map(|id| state.instance(id)?.1.outputs());
            outputs.for_each(|outputs| metrics.outputs_committed(outputs.bytes));
        }
        if matches!(now, InstanceState::Failed | InstanceState::Expired)
            && state.graph(instances.graph).is_some_and(|it| it.shape().options(instances.node).optional)
        {
            metrics.tolerated(instances.len.into());
        }
        match now {
            InstanceState::Assigned => {
                let Some(graph) = state.graph(instances.graph) else { continue };
                metrics.assigned(graph.shape().tool(instances.node).class, instances.len.into());
                for (_, instance) in instances.iter().filter_map(|id| state.instance(id)) {
                    if instance.open.len() > 1 {
                        metrics.reissued_from_suspect();
                    } else if let Some(former) = instance.closed.last() {
                        metrics.reissued_after(former.ending);
                    }
                }
            }
            InstanceState::Succeeded
            | InstanceState::Failed
            | InstanceState::Expired
            | InstanceState::Cancelled
            | InstanceState::NeedsDecision => metrics.ended(*now, instances.len.into()),
            InstanceState::Waiting | InstanceState::Ready | InstanceState::Running | InstanceState::Skipped => {}
        }
    }
}
