//! Drills in which the leader transfers leadership.

use std::time::Duration;

use antfarm_client::api::FaultKind;
use anyhow::{Context, ensure};
use tokio::time::timeout;

use crate::sightings::{Kind, Sighting};
use crate::trial::{Trial, Unconfirmed};
use crate::wait::{self, now};

const ASSIGN: &str = "task.assign";

/// How long the old leader's delayed assignment may take to reach a forager.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(3);

pub(super) async fn transfer(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let old = trial.before.leader_id();
    let start = trial.begin_fault(format!("transfer from queen {old}")).await;
    let new = hand_over(trial, start).await?;
    trial.end_fault();
    Ok(format!("queen {new} took over from queen {old}"))
}

/// Makes the leader delay a committed assignment, transfer leadership, and then send the assignment, which a forager
/// must reject.
pub(super) async fn stale_leader(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let (before, session) = (trial.before.clone(), trial.session);
    let start = trial.inject(&before, before.leader, FaultKind::DelayCanaries).await?;
    let held = wait::until("the leader held back no assignment", before.fault_duration(), async || {
        ensure!(
            session.queens.status(before.leader).await?.fault.is_some_and(|fault| fault.held_traffic),
            "none was sent"
        );
        Ok(())
    });
    held.await.map_err(|error| Unconfirmed(format!("{error:#}")))?;
    hand_over(trial, now()).await?;
    trial.heal().await;
    trial.end_fault();
    let is_delivery = |sighting: &Sighting| match &sighting.kind {
        Kind::Rejected { message, .. } => message == ASSIGN,
        Kind::AcceptedStale { .. } => true,
        Kind::FirstAssignment => false,
    };
    let delivery = session.canaries.sightings.first(|sighting| sighting.at >= start && is_delivery(sighting));
    let delivery = timeout(DELIVERY_TIMEOUT, delivery).await;
    let Sighting { epoch, kind, .. } =
        delivery.map_err(|_| Unconfirmed("the delayed assignment did not arrive after the new leader's".to_owned()))?;
    let (Kind::Rejected { seen, .. } | Kind::AcceptedStale { seen }) = kind else { unreachable!("it is a delivery") };
    let verdict = if matches!(kind, Kind::Rejected { .. }) { "rejected" } else { "ACCEPTED" };
    Ok(format!(
        "a forager in epoch {seen} {verdict} queen {}'s delayed assignment from epoch {epoch}",
        before.leader_id()
    ))
}

async fn hand_over(trial: &mut Trial<'_>, start: Duration) -> anyhow::Result<u64> {
    let leader = trial.session.queens.client.transfer(None).await.context("the transfer failed")?;
    trial.failover(trial.before.term(), start, trial.session.plan.recovery).await?;
    Ok(leader)
}
