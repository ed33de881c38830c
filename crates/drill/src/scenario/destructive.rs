//! Drills that could endanger users' work, and therefore run only on the temporary cluster.

use anyhow::{Context, ensure};

use super::process::since;
use crate::local::Local;
use crate::outcome::ViolationKind;
use crate::trial::Trial;
use crate::wait::{self, now};

/// Kills two of three queens: the leader and a follower in odd trials, and both followers in even trials.
pub(super) async fn lose_quorum(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let (local, before, within) = (local(trial)?, trial.before.clone(), trial.session.plan.recovery);
    let followers = before.followers(trial.outcome.number / 2);
    let queen_indexes = [followers[0], if trial.outcome.number % 2 == 1 { before.leader } else { followers[1] }];
    let [first, second] = queen_indexes.map(|queen_index| before.queens[queen_index].member);
    let start = trial.begin_fault(format!("kill queens {first} and {second}")).await;
    queen_indexes.iter().try_for_each(|queen_index| local.kill(*queen_index))?;
    let are_dead = || queen_indexes.iter().all(|queen_index| local.pid(*queen_index).is_none());
    wait::until("the queens did not die", within, async || are_dead().then_some(()).context("one still runs")).await?;
    let mut outage = now()..now();
    wait::until("no queen was restarted", within, async || {
        let checked_at = now();
        if are_dead() {
            outage.end = checked_at;
        }
        ensure!(!are_dead(), "both are down");
        Ok(())
    })
    .await?;
    trial.end_fault();
    let writes = trial.writer.writes();
    let acked = writes.iter().filter(|write| write.sent > outage.start && write.acked < outage.end).count();
    if acked > 0 {
        let message = format!("{acked} writes were acknowledged while queens {first} and {second} were dead");
        trial.outcome.violate(ViolationKind::WriteWithoutQuorum, message);
    }
    Ok(format!("queens {first} and {second} were dead for {}, and {acked} writes succeeded meanwhile", since(start)))
}

/// Destroys the leader's data, and replaces that queen by the procedure "Replace a queen" in `docs/membership.md`.
pub(super) async fn lose_disk(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let (local, before, session) = (local(trial)?, trial.before.clone(), trial.session);
    let (client, within, queen_index) = (&session.queens.client, session.plan.recovery, before.leader);
    let members = &session.queens.cluster.cluster.members;
    let old = before.leader_id();
    let new = before.queens.iter().map(|queen| queen.member).max().unwrap_or(0) + 1;
    let join = before.followers(0).into_iter().map(|queen_index| members[queen_index].raft.clone()).collect();
    let (config, old_pid) = (local.prepare_replacement(queen_index, new, join)?, local.pid(queen_index));
    let start = trial.begin_fault(format!("destroy queen {old}")).await;
    local.kill(queen_index)?;
    wait::until("the queen did not die", within, async || {
        (local.pid(queen_index) != old_pid).then_some(()).context("it runs")
    })
    .await?;
    std::fs::remove_dir_all(&config.data_dir).context("cannot remove the queen's data")?;
    trial.failover(before.term(), start, within).await?;
    wait::until("the old member was not removed", within, async || match client.remove_member(old, false).await {
        Err(error) if !error.is_not_found() => Err(error.into()),
        Ok(()) | Err(_) => Ok(()),
    })
    .await?;
    let (http, raft) = (&members[queen_index].http, &members[queen_index].raft);
    wait::until("the replacement was not added", within, async || {
        session.queens.status(queen_index).await?;
        Ok(client.add_member(new, http, raft).await?)
    })
    .await?;
    wait::until("the replacement was not promoted", within, async || Ok(client.promote_member(new).await?)).await?;
    trial.end_fault();
    Ok(format!("queen {old} lost its data, and queen {new} replaced it as a voter after {}", since(start)))
}

/// Returns the temporary cluster, and marks all queens as disturbed, since any may raise alarms in these drills.
fn local<'a>(trial: &Trial<'a>) -> anyhow::Result<&'a Local> {
    trial.target(0..trial.before.queens.len());
    trial.session.local.context("this drill needs --local")
}
