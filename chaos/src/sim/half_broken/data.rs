//! Directed tests of queens whose data is damaged or wrong.

use std::time::Duration;

use antfarm_client::Ask;
use anyhow::{Context as _, ensure};
use serde_json::json;
use tokio::time::sleep;

use super::promise::{Cluster, PROPERTY, plan};
use crate::checkers::Violation;
use crate::sim::harness::TIMEOUT;
use crate::sim::machine::Machine;
use crate::sim::plan::Plan;
use crate::sim::run::run_script;

/// The documented time in which a divergence is found in a small state.
const DETECTION_WINDOW: Duration = Duration::from_secs(11);

/// A leader whose snapshot is damaged keeps running, and still brings a lagging follower up to date.
pub(crate) fn run_damaged_snapshot(seed: u64) -> Result<(), Violation> {
    let plan = Plan { snapshot_floor: 1 << 10, entries_kept: 16, ..plan(seed, &[]) };
    let result = run_script(&plan, async |harness, plan, mut exits| {
        let mut cluster = Cluster::start(harness, plan).await?;
        let (leader, follower) = (cluster.queen(true)?, cluster.queen(false)?);
        let status = |queen: &Machine| queen.with_queen(|handle, _| handle.status()).context("a queen is down");
        let left_at = status(leader)?.last_index;
        follower.kill();
        while status(leader)?.purged_index <= left_at {
            cluster.work_for(Duration::from_secs(1)).await?;
        }
        sleep(Duration::from_secs(1)).await;
        leader.damage_snapshot().context("the leader has no snapshot")?;
        follower.start();
        sleep(Duration::from_secs(5)).await;
        ensure!(exits.try_recv().is_err() && leader.leads(), "the leader stopped leading");
        ensure!(status(follower)?.applied_index >= status(leader)?.snapshot_index, "the follower did not catch up");
        cluster.check_alarm(leader, "files_damaged")
    });
    result.map(drop).map_err(|error| Violation::new(PROPERTY, format!("a damaged snapshot: {error:#}")))
}

/// S51: a diverged queen neither leads nor serves reads, also after a restart. In even seeds it leads at first.
pub(crate) fn run_diverged(seed: u64) -> Result<(), Violation> {
    let result = run_script(&plan(seed, &[]), async |harness, plan, _| {
        let mut cluster = Cluster::start(harness, plan).await?;
        let graph = json!({"id": "pay", "nodes": {"n": {"tool": "echo", "args": "pay-1000"}}});
        cluster.client.submit_graph(graph.to_string(), "application/json").await?;
        cluster.work_for(Duration::from_secs(1)).await?;
        let victim = cluster.queen(false)?;
        victim.kill();
        ensure!(victim.rewrite_log(b"pay-1000", b"pay-9000"), "the log lacks the graph");
        victim.start();
        if seed.is_multiple_of(2) {
            cluster.client.transfer(Some(victim.host.0.into())).await?;
        }
        cluster.work_for(DETECTION_WINDOW).await?;
        let own = harness.client(&[victim.host.0], TIMEOUT);
        let is_fenced = async |when: &str| {
            for path in ["/readyz", "/v1/graphs/pay/nodes/n/result?consistency=stale"] {
                ensure!(!victim.leads(), "the diverged queen leads {when}");
                ensure!(own.ask(&Ask::read(path)).await.is_err(), "the diverged queen serves {path} {when}");
            }
            Ok(())
        };
        is_fenced("after the detection window").await?;
        cluster.check_alarm(victim, "digests_differ")?;
        ensure!(cluster.client.transfer(Some(victim.host.0.into())).await.is_err(), "a transfer to it succeeded");

        // With one other queen left, only the stored mark shows which of the two is wrong.
        cluster.queen(true)?.kill();
        victim.cut_power();
        victim.start();
        is_fenced("after a restart").await?;
        cluster.work_for(Duration::from_secs(2)).await?;
        is_fenced("after an election").await
    });
    result.map(drop).map_err(|error| Violation::new("S51 a diverged queen", format!("{error:#}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::half_broken::faults::{Active, Lasting};

    #[test]
    fn unconfirmed_backups_do_not_displace_the_last_confirmed_one() {
        let result = run_script(&plan(7, &[Lasting::NoStore]), async |harness, plan, _| {
            let cluster = Cluster::start(harness, plan).await?;
            let leader = harness.client(&[cluster.queen(true)?.host.0], TIMEOUT);
            let confirmed_after = async |seconds| {
                sleep(Duration::from_secs(seconds)).await;
                let list = leader.list_backups().await?;
                anyhow::Ok(list.backups.iter().map(|backup| backup.confirmed).collect::<Vec<_>>())
            };
            let healthy = confirmed_after(10).await?;
            ensure!(matches!(healthy[..], [true, true] | [true, true, true]), "{healthy:?}");

            let mut active = Active::default();
            for follower in harness.queens().iter().filter(|queen| !queen.leads()) {
                active.add(harness, follower, Lasting::StuckApply);
            }
            let alone = confirmed_after(30).await?;
            ensure!(matches!(alone[..], [false, false, false, .., false, true]), "{alone:?}");

            active.heal(harness);
            let healed = confirmed_after(20).await?;
            ensure!(matches!(healed[..], [true, true] | [true, true, true]), "{healed:?}");
            Ok(())
        });
        result.map(drop).expect("the backups are as expected");
    }

    #[test]
    fn a_leader_rewrites_the_damaged_snapshot_that_a_follower_needs() {
        (0..2).for_each(|seed| run_damaged_snapshot(seed).unwrap_or_else(|it| panic!("seed {seed}: {it}")));
    }

    #[test]
    fn a_diverged_queen_is_fenced_also_after_a_restart() {
        (0..4).for_each(|seed| run_diverged(seed).unwrap_or_else(|it| panic!("seed {seed}: {it}")));
    }
}
