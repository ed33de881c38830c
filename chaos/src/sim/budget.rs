//! Lowers the scheduler's work budget during the faults, so that small graphs leave a backlog.

use std::time::Duration;

use antfarm_scheduler::State;
use tokio::time::{Instant, sleep, timeout};

use super::features::Feature;
use super::harness::{Harness, TIMEOUT};
use super::plan::Plan;

const RETRY_AFTER: Duration = Duration::from_millis(500);

/// Lowers the budget, and restores the default after the last fault has started, because the time limits of the
/// liveness checks assume the default.
pub(super) fn lower(harness: &Harness, plan: &Plan) {
    if let Some(last) = plan.faults.last() {
        lower_for(harness, plan, last.at);
    }
}

pub(super) fn lower_for(harness: &Harness, plan: &Plan, duration: Duration) {
    let Some(units) = plan.work_budget else { return };
    let (own, until) = (harness.clone(), Instant::now() + duration);
    harness.clients.spawn(Box::pin(async move {
        // This times out if the cluster stays at feature level 1, which has no work budget setting.
        if tokio::time::timeout_at(until, set(&own, units)).await.is_ok() {
            own.mark_used(Feature::SmallBudget);
        }
        tokio::time::sleep_until(until).await;
        set(&own, State::DEFAULT_WORK_BUDGET).await;
    }));
}

async fn set(harness: &Harness, units: u32) {
    while harness.has_work() {
        for queen in harness.queens() {
            if let Some(Some(proposal)) =
                queen.with_queen(|handle, _| handle.leads().then(|| handle.set_work_budget(units)))
                && timeout(TIMEOUT, proposal).await == Ok(true)
            {
                return;
            }
        }
        sleep(RETRY_AFTER).await;
    }
}

#[cfg(test)]
mod tests {
    use super::super::features::Features;
    use super::super::plan::{Fault, FaultAction, Victim};
    use super::super::verdict::sound_run;
    use super::*;

    #[test]
    fn work_deferred_by_a_small_work_budget_survives_leader_crashes() {
        let crash = |number| Fault {
            number,
            at: Duration::from_secs(number),
            lasts: Duration::from_millis(300),
            action: FaultAction::PowerLoss(Victim::Leader),
            pick: 0,
        };
        let plan = Plan {
            work_budget: Some(1),
            faults: (1..=3).map(crash).collect(),
            ..Plan::with_features(1, Features::default())
        };
        let log = sound_run(&plan).evidence.log;
        let submitted_at = |graph| {
            let mut entries = log.entries.iter();
            entries
                .find(|(_, events)| events.iter().any(|event| event.graph.as_deref() == Some(graph)))
                .map(|(at, _)| *at)
        };
        let mut seen = std::collections::BTreeSet::new();
        let first_changes = log.changes().filter(|change| seen.insert(change.graph));
        let deferred = first_changes.filter(|change| submitted_at(change.graph) == Some(change.index - 1)).count();
        assert!(deferred > 0, "no submission was continued in the next entry");
    }
}
