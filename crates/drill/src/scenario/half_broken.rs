//! Drills in which the leader keeps sending heartbeats, but cannot do a part of its work.

use std::pin::pin;
use std::time::Duration;

use antfarm_client::api::FaultKind;
use anyhow::{Context, ensure};
use futures_util::TryFutureExt;

use crate::trial::{Trial, Unconfirmed};
use crate::wait::{self, now};

/// Another queen must assign work before the fault ends.
pub(super) async fn replace_leader(trial: &mut Trial<'_>, kind: FaultKind) -> anyhow::Result<String> {
    let before = trial.before.clone();
    let start = trial.inject(&before, before.leader, kind).await?;
    trial.failover(before.term(), start, before.duration_of(kind)).await?;
    let took = now().saturating_sub(start);
    if kind == FaultKind::LoseStore {
        trial.outcome.failover = None; // the leader assigned work meanwhile, so only the write gap counts for a budget
    }
    heal_and_confirm(trial, start, kind).await?;
    Ok(format!("queen {} was replaced after {took:.1?}, while it still sent heartbeats", before.leader_id()))
}

/// Before the fault ends, either another queen must lead, or a follower must relay the foragers to this one.
pub(super) async fn cut_off_foragers(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let (before, queens) = (trial.before.clone(), trial.session.queens);
    let (old, within) = (before.leader_id(), before.fault_duration());
    let start = trial.inject(&before, before.leader, FaultKind::CutOffForagers).await?;
    let relayed = wait::until("no forager was relayed", 2 * within, async || {
        let health = queens.at(before.leader).cluster_health().await?.context("the leader reports no health")?;
        let own = health.members.into_iter().find(|member| member.id == old).unwrap_or_default();
        ensure!(own.relayed_foragers > 0, "the leader has no relayed session");
        Ok(())
    });
    let mut relayed = pin!(relayed.map_ok(|()| format!("a follower relayed foragers to queen {old}")));
    let evidence = tokio::select! {
        replaced = trial.failover(before.term(), start, within) => match replaced {
            Ok(()) => format!("queen {old} handed over"),
            Err(error) if error.is::<Unconfirmed>() => return Err(error),
            // A tunnel opens only during the fault, but the leader reports it a moment later.
            Err(error) => relayed.await.context(error)?,
        },
        evidence = &mut relayed => evidence?,
    };
    let took = now().saturating_sub(start);
    heal_and_confirm(trial, start, FaultKind::CutOffForagers).await?;
    Ok(format!("{evidence} after {took:.1?}"))
}

async fn heal_and_confirm(trial: &mut Trial<'_>, start: Duration, kind: FaultKind) -> anyhow::Result<()> {
    if kind == FaultKind::BlockApi {
        wait::sleep_until(start + trial.before.fault_duration()).await; // no request can reach the queen to heal it
    }
    trial.heal().await;
    trial.end_fault();
    let status = trial.session.queens.status(trial.before.leader).await?;
    if status.fault.is_some_and(|fault| fault.held_traffic) {
        return Ok(());
    }
    Err(Unconfirmed(format!("queen {} held back no traffic", status.member)).into())
}
