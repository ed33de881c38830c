//! Starts a follower from an old copy of its data. The leader must report the lost entries and send them again.
//!
//! Raft tolerates this only if no vote is lost and the other queens have the lost entries, so the copy is put back only
//! then. The changed files confirm the fault.

use anyhow::{Context, ensure};

use super::injection::{Confirmation, Injection, await_effect};
use super::status::{all_ready, applied, cluster_status, has_alarm, last_index};
use crate::history::{DiskStep, Goal, QueenStatus};
use crate::real::backup::Backup;
use crate::real::closing::linearizable;
use crate::real::cluster::queen_name;

/// The maximum number of tries. A try fails if there is an election between the copy and the rollback.
const ATTEMPTS: usize = 8;

pub(super) fn roll_back(injection: &mut Injection<'_>) -> Confirmation {
    for _ in 0..ATTEMPTS {
        let cluster = injection.cluster;
        let leader = injection.expect(Goal::Maintenance, || {
            all_ready(cluster)?;
            cluster.leader().context("no queen leads")
        });
        let Some(leader) = leader else { return Ok(None) };
        if injection.queen()? == leader.queen {
            injection.victims = vec![queen_name(cluster.queen_after(leader.queen))];
        }
        if let Some(confirmation) = attempt(injection, leader)? {
            return Ok(Some(confirmation));
        }
        injection.hold /= 2;
    }
    Ok(None)
}

fn attempt(injection: &mut Injection<'_>, leader: QueenStatus) -> Confirmation {
    let (cluster, victim, queen) = (injection.cluster, injection.victim(), injection.queen()?);
    let (process, data) = (cluster.process(&victim)?, &cluster.machine(&victim)?.data);
    antfarm_testkit::pause(process.pid().context("the follower is not running")?);
    let copy = Backup::read(data);
    process.resume();
    let copy = copy?;
    // Wait until the follower has acknowledged entries that the copy lacks, so that the rollback loses something.
    let Some(copied) = last_index(cluster, leader.queen) else { return Ok(None) };
    let acknowledged = injection.hold_and_count(|| Ok(applied(cluster, queen).unwrap_or(0).saturating_sub(copied)))?;
    let has_same_vote = cluster.status(queen).is_some_and(|status| status.epoch == leader.epoch);
    injection.kill(&victim)?;
    let is_safe = acknowledged.is_some() && has_same_vote && others_have_everything(injection, leader)?;
    let changed = if is_safe { copy.restore(data)? } else { 0 };
    if changed > 0 {
        injection.record_disk(DiskStep::RolledBack)?;
    }
    cluster.start(&victim)?;
    let Some(lost) = acknowledged.filter(|_| changed > 0) else { return Ok(None) };
    injection.expect(Goal::Maintenance, || applied(cluster, queen));
    injection.expect(Goal::LogRepaired, || {
        ensure!(applied(cluster, queen)? >= copied + lost, "{victim} is behind");
        let status = cluster_status(cluster, leader.queen)?;
        ensure!(has_alarm(&status, "log_regressed", queen) || status["term"] != leader.epoch, "no log_regressed alarm");
        Ok(())
    });
    Ok(Some(format!("{victim} lost at least {lost} entries from {changed} files")))
}

/// Whether all other queens apply the leader's whole log without an election.
fn others_have_everything(injection: &Injection<'_>, leader: QueenStatus) -> anyhow::Result<bool> {
    let (cluster, victim) = (injection.cluster, injection.queen()?);
    let others: Vec<u16> = cluster.queens().into_iter().filter(|queen| *queen != victim).collect();
    let Some(last) = last_index(cluster, leader.queen) else { return Ok(false) };
    let have_applied = || others.iter().all(|queen| applied(cluster, *queen).is_ok_and(|applied| applied >= last));
    let same_term = |queen: &u16| cluster.status(*queen).is_some_and(|status| status.epoch == leader.epoch);
    Ok(await_effect(|| Ok(have_applied().into()))?.is_some()
        && others.iter().all(same_term)
        && linearizable(injection.harness, "/v1/graphs?limit=1").is_ok())
}
