//! Drills that kill, pause or restart a queen's process, with or without its data.

use std::time::Duration;

use antfarm_client::api::FaultKind;
use antfarm_report::{format_ms, millis};
use anyhow::{Context, anyhow, ensure};
use tokio::time::timeout;

use crate::health::Healthy;
use crate::trial::{Trial, Unconfirmed};
use crate::wait::{self, now};

pub(super) async fn kill_leader(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let (before, within) = (trial.before.clone(), trial.session.plan.recovery);
    let member = before.leader_id();
    let start = trial.inject(&before, before.leader, FaultKind::Kill).await?;
    trial.failover(before.term(), start, within).await?;
    new_process(trial, &before, before.leader).await.map_err(|_| {
        anyhow!(
            "queen {member} was killed and did not come back within {within:.0?}: start it now, because the cluster has \
             lost redundancy. This drill needs a supervisor that restarts queens, such as systemd with Restart=on-failure"
        )
    })?;
    Ok(format!("queen {member} came back as a new process after {}", since(start)))
}

pub(super) async fn pause_leader(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let (before, queens) = (trial.before.clone(), trial.session.queens);
    let (member, duration) = (before.leader_id(), before.fault_duration());
    let start = trial.inject(&before, before.leader, FaultKind::Pause).await?;
    // Probe only the middle of the pause, which leaves the queen time to stop and avoids a race with its resumption.
    let frozen = start + duration / 4..start + duration * 7 / 8;
    wait::sleep_until(frozen.start).await;
    let response =
        timeout(frozen.end.saturating_sub(now()), async { while queens.status(before.leader).await.is_err() {} });
    if response.await.is_ok() {
        return Err(Unconfirmed(format!("queen {member} responded during its pause")).into());
    }
    trial.failover(before.term(), start, duration + before.expected_failover()).await?;
    let resumed = format!("queen {member} did not resume");
    let status =
        wait::until(&resumed, trial.session.plan.recovery, async || Ok(queens.status(before.leader).await?)).await?;
    trial.end_fault();
    ensure!(status.process == before.queens[before.leader].process, "queen {member} restarted instead of resuming");
    Ok(format!("queen {member} did not respond, and the same process resumed after {}", since(start)))
}

pub(super) async fn rolling_restart(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let mut cluster = trial.before.clone();
    let mut members = Vec::new();
    for queen_index in cluster.followers(0).into_iter().chain([cluster.leader]) {
        let start = trial.inject(&cluster, queen_index, FaultKind::Restart).await?;
        if queen_index == cluster.leader {
            trial.failover(cluster.term(), start, trial.session.plan.recovery).await?;
        }
        new_process(trial, &cluster, queen_index).await?;
        members.push(cluster.queens[queen_index].member.to_string());
        cluster = trial.recover().await?;
    }
    Ok(format!("queens {} came back as new processes and caught up, one at a time", members.join(", ")))
}

/// The leader restarts without its data, and must become a voter again by self-repair.
pub(super) async fn lose_disk(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let (before, queens, within) = (trial.before.clone(), trial.session.queens, trial.session.plan.recovery);
    let member = before.leader_id();
    let role = async || {
        let redundancy = queens.at(before.followers(0)[0]).find_cluster().await?.redundancy;
        redundancy.into_iter().flat_map(|all| all.members).find(|role| role.id == member).context("it is not a member")
    };
    let old = role().await?.generation;
    let start = trial.inject(&before, before.leader, FaultKind::LoseDisk).await?;
    new_process(trial, &before, before.leader).await?;
    trial.failover(before.term(), start, within).await?;
    let failure =
        format!("queen {member} was not repaired, and keeps its old data in `set-aside` in its data directory");
    let new = wait::until(&failure, within, async || {
        let role = role().await?;
        ensure!(role.generation > old && role.replaces.is_none(), "see `antfarm cluster status`");
        Ok(role.generation)
    })
    .await?;
    trial.end_fault();
    Ok(format!("queen {member} lost its data, and was a voter again in generation {new} after {}", since(start)))
}

async fn new_process(trial: &mut Trial<'_>, before: &Healthy, queen_index: usize) -> anyhow::Result<()> {
    let (old, session) = (&before.queens[queen_index], trial.session);
    trial.progress(&format!("waiting for queen {} to come back", old.member));
    wait::until(&format!("queen {} did not restart", old.member), session.plan.recovery, async || {
        ensure!(
            session.queens.status(queen_index).await?.process != old.process,
            "the old process still runs, as it does if its configuration has become invalid; see its log"
        );
        Ok(())
    })
    .await?;
    trial.end_fault();
    Ok(())
}

pub(super) fn since(start: Duration) -> String {
    format_ms(millis(now().saturating_sub(start)))
}
