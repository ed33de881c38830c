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
    let seats = [followers[0], if trial.outcome.number % 2 == 1 { before.leader } else { followers[1] }];
    let [first, second] = seats.map(|seat| before.queens[seat].member);
    let start = trial.begin_fault(format!("kill queens {first} and {second}")).await;
    seats.iter().try_for_each(|seat| local.kill(*seat))?;
    let are_dead = || seats.iter().all(|seat| local.pid(*seat).is_none());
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

/// Follows "Replace a queen" in `docs/membership.md`.
pub(super) async fn lose_disk(trial: &mut Trial<'_>) -> anyhow::Result<String> {
    let (local, before, session) = (local(trial)?, trial.before.clone(), trial.session);
    let (client, within, seat) = (&session.queens.client, session.plan.recovery, before.leader);
    let members = &session.queens.cluster.cluster.members;
    let old = before.leader_id();
    let new = before.queens.iter().map(|queen| queen.member).max().unwrap_or(0) + 1;
    let join = before.followers(0).into_iter().map(|seat| members[seat].raft.clone()).collect();
    let (config, old_pid) = (local.prepare_replacement(seat, new, join)?, local.pid(seat));
    let start = trial.begin_fault(format!("destroy queen {old}")).await;
    local.kill(seat)?;
    wait::until("the queen did not die", within, async || {
        (local.pid(seat) != old_pid).then_some(()).context("it runs")
    })
    .await?;
    std::fs::remove_dir_all(&config.data_dir).context("cannot remove the queen's data")?;
    trial.failover(before.term(), start, within).await?;
    wait::until("the old member was not removed", within, async || match client.remove_member(old, false).await {
        Err(error) if !error.is_not_found() => Err(error.into()),
        Ok(()) | Err(_) => Ok(()),
    })
    .await?;
    let (http, raft) = (&members[seat].http, &members[seat].raft);
    wait::until("the replacement was not added", within, async || {
        session.queens.status(seat).await?;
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
