//! A drill that could endanger users' work, and therefore runs only on the temporary cluster.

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

/// Returns the temporary cluster, and marks all queens as disturbed, since any may raise alarms in this drill.
fn local<'a>(trial: &Trial<'a>) -> anyhow::Result<&'a Local> {
    trial.target(0..trial.before.queens.len());
    trial.session.local.context("this drill needs --local")
}
