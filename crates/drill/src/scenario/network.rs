//! Drills that cut a queen off from the other queens.

use std::time::Duration;

use antfarm_client::api::FaultKind;
use antfarm_client::views::DrillStatus;
use tokio::time::timeout;

use crate::trial::{Trial, Unconfirmed};
use crate::wait::{self, now};

/// The minimum duration of an isolation, so that the queen's own timers fire before it rejoins. It is capped at half
/// the fault duration.
const MIN_ISOLATION: Duration = Duration::from_millis(1_500);

pub(super) async fn isolate_leader(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let before = trial.before.clone();
    let start = trial.inject(&before, before.leader, FaultKind::Isolate).await?;
    trial.failover(before.term(), start, before.fault_duration() + before.expected_failover()).await?;
    // Wait for a write to succeed during the isolation. A timeout is not an error here; it shows in the write gap.
    let _ = timeout((start + before.fault_duration()).saturating_sub(now()), trial.writer.acked_after(now())).await;
    let (isolated, other) = observe_and_heal(trial, before.leader, before.followers(0)[0], start).await?;
    if isolated.term >= other.term {
        return Err(Unconfirmed(format!("queen {} learned of the new term", isolated.member)).into());
    }
    Ok(format!(
        "queen {} stayed in term {} while the others moved to term {}",
        isolated.member, isolated.term, other.term
    ))
}

pub(super) async fn lose_follower(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let before = trial.before.clone();
    let queen_index = before.followers(trial.outcome.number)[0];
    let start = trial.inject(&before, queen_index, FaultKind::Isolate).await?;
    let (isolated, leader) = observe_and_heal(trial, queen_index, before.leader, start).await?;
    match leader.applied_index.saturating_sub(isolated.applied_index) {
        0 => Err(Unconfirmed(format!("queen {} did not fall behind", isolated.member)).into()),
        lag => Ok(format!("queen {} fell {lag} entries behind, and caught up", isolated.member)),
    }
}

/// Ends the isolation. Returns the statuses of the queens `isolated` and `other` from just before it ended.
async fn observe_and_heal(
    trial: &mut Trial<'_>,
    isolated: usize,
    other: usize,
    start: Duration,
) -> anyhow::Result<(DrillStatus, DrillStatus)> {
    wait::sleep_until(start + MIN_ISOLATION.min(trial.before.fault_duration() / 2)).await;
    let queens = trial.session.queens;
    let (isolated, other) = tokio::try_join!(queens.status(isolated), queens.status(other))?;
    trial.heal().await;
    trial.end_fault();
    if !isolated.fault.is_some_and(|fault| fault.held_traffic) {
        return Err(Unconfirmed(format!("queen {} held back no traffic", isolated.member)).into());
    }
    Ok((isolated, other))
}
