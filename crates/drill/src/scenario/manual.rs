//! The drill in which the operator causes the fault and repairs it.

use std::time::Duration;

use antfarm_report::longest_gap;
use anyhow::{Context, ensure};
use tokio::time::{sleep, timeout};

use crate::trial::Trial;
use crate::wait::{self, now};

/// How long the operator has to cause the fault. The same time is allowed to repair it.
const OPERATOR_TIMEOUT: Duration = Duration::from_mins(10);

const POLL_INTERVAL: Duration = Duration::from_millis(200);

pub(super) async fn manual(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let (before, session) = (trial.before.clone(), trial.session);
    let queen_indexes = 0..before.queens.len();
    trial.target(queen_indexes.clone());
    let pid = session.local.and_then(|local| local.pid(before.leader)).map(|pid| format!(", pid {pid}"));
    session.console.end_progress();
    session.console.notice(&format!(
        "Measuring. Cause a fault now, within {} minutes. The leader is queen {} at {}{}.",
        OPERATOR_TIMEOUT.as_secs() / 60,
        before.leader_id(),
        session.queens.at(before.leader).servers().join(""),
        pid.unwrap_or_default()
    ));
    let mut healthy_at = now();
    let noticing = async {
        loop {
            let began = now();
            match session.queens.statuses().await.into_healthy(before.scope, 0) {
                Err(problem) => return problem,
                Ok(cluster) if cluster.term() != before.term() => return "the leader changed".to_owned(),
                Ok(cluster) => {
                    match queen_indexes
                        .clone()
                        .find(|queen_index| cluster.queens[*queen_index].process != before.queens[*queen_index].process)
                    {
                        Some(queen_index) => return format!("queen {} restarted", cluster.queens[queen_index].member),
                        None => healthy_at = began,
                    }
                }
            }
            sleep(POLL_INTERVAL).await;
        }
    };
    let problem = timeout(OPERATOR_TIMEOUT, noticing).await.ok().context("no fault was observed")?;
    let noticed_at = now();
    session.console.notice(&format!("Observed: {problem}. Repair the fault when you are ready."));
    trial.record_fault("manual fault".to_owned(), healthy_at);
    let after = wait::until("the fault was not repaired", OPERATOR_TIMEOUT, async || {
        sleep(POLL_INTERVAL).await;
        let cluster = session.queens.statuses().await.into_healthy(before.scope, 0).map_err(anyhow::Error::msg)?;
        ensure!(trial.writer.error().is_none(), "writes still fail");
        Ok(cluster)
    })
    .await?;
    trial.end_fault();
    let _ = timeout(session.plan.recovery, trial.writer.acked_after(now())).await; // the trial reports a timeout
    let writes = trial.writer.writes();
    // The operator caused the fault, so its start time is unknown. If the leader changed, use the start of the longest
    // write gap instead.
    if after.term() != before.term() {
        let assigned = timeout(session.plan.recovery, session.canaries.sightings.above(before.term())).await;
        let assigned = assigned.ok().context("the new leader assigned no work")?.at;
        let gap = longest_gap(&writes, &(healthy_at..assigned.max(noticed_at)));
        trial.outcome.failover = gap.filter(|gap| gap.start < assigned).map(|gap| gap.start..assigned);
    }
    Ok(format!("observed: {problem}"))
}
