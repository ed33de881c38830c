//! Loses the disks of queens, or lets a voter die beside a spare. The cluster must repair itself.
//!
//! The voters and generations that every member reports afterwards confirm the faults.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde_json::json;

use super::between;
use super::injection::{Confirmation, Injection};
use super::status::{all_ready, cluster_status};
use crate::history::{Goal, What};
use crate::real::cluster::{Cluster, queen_id, queen_name};
use crate::real::harness::TIMEOUT;
use crate::real::watch::voters;

/// The percentage of repairs during which the leader is killed.
const INTERRUPT_PERCENT: u64 = 40;

/// Each voter's generation.
type Generations = BTreeMap<u16, u64>;

pub(super) fn wipe(injection: &mut Injection<'_>) -> Confirmation {
    let (cluster, victims) = (injection.cluster, injection.victims.clone());
    let Some(mut expected) = injection.expect(Goal::Maintenance, || agreed_generations(cluster)) else {
        return Ok(None);
    };
    for victim in &victims {
        injection.kill(victim)?;
    }
    for victim in &victims {
        let queen = queen_id(victim).context("this fault is for queens")?;
        cluster.machine(victim)?.replace_disk()?;
        injection.records.write(What::Wiped { queen, life: cluster.start_count(queen) + 1 });
        cluster.start(victim)?;
        expected.entry(queen).and_modify(|generation| *generation += 1);
    }
    interrupt_sometimes(injection)?;
    let repaired = injection.expect(Goal::Redundant, || {
        let found = agreed_generations(cluster)?;
        ensure!(expected.iter().all(|(queen, least)| found.get(queen) >= Some(least)), "the generations are {found:?}");
        all_ready(cluster).map(|()| found)
    });
    Ok(repaired.map(|found| format!("all members show voters of the generations {found:?}")))
}

/// Adds a spare and kills a voter. Once the spare votes, the old voter is started again, and must exit with status 0.
pub(super) fn kill_voter(injection: &mut Injection<'_>) -> Confirmation {
    let (cluster, victim) = (injection.cluster, injection.victim());
    let (old, new) = (injection.queen()?, cluster.spare().context("no spare queen is left")?);
    cluster.start(&queen_name(new))?;
    let spare = json!({"id": new, "http": cluster.network.http(new), "raft": cluster.network.raft(new), "spare": true});
    let api = cluster.http(cluster.queen_after(old)).within(TIMEOUT);
    if injection.expect(Goal::Maintenance, || api.post("/v1/cluster/members", &spare.to_string())?.ok()).is_none() {
        return Ok(None);
    }
    injection.kill(&victim)?;
    cluster.set_queens(cluster.queens().into_iter().filter(|queen| *queen != old).chain([new]).collect());
    interrupt_sometimes(injection)?;
    let Some(found) = injection.expect(Goal::Redundant, || agreed_generations(cluster)) else { return Ok(None) };
    injection.records.write(What::Replaced { queen: old, successor: new });
    cluster.start(&victim)?;
    injection.expect_clean_exit(&victim)?;
    Ok(Some(format!("all members show the voters {:?}", found.keys())))
}

/// May kill and restart the leader at a random point of the repair.
fn interrupt_sometimes(injection: &mut Injection<'_>) -> anyhow::Result<()> {
    if injection.random.percent(INTERRUPT_PERCENT) {
        std::thread::sleep(between(Duration::ZERO, injection.hold, &mut injection.random));
        if let Some(leader) = injection.cluster.leader().map(|status| queen_name(status.queen)) {
            injection.kill(&leader)?;
            injection.cluster.start(&leader)?;
        }
    }
    Ok(())
}

/// The generations of the members, if each shows that exactly they vote, and the same generations.
fn agreed_generations(cluster: &Cluster) -> anyhow::Result<Generations> {
    let (members, mut agreed) = (cluster.queens(), None);
    for queen in &members {
        let status = cluster_status(cluster, *queen)?;
        ensure!(voters(&status).iter().eq(&members), "queen-{queen} shows the voters {:?}", voters(&status));
        let mut found = Generations::new();
        for role in status["redundancy"]["members"].as_array().into_iter().flatten() {
            ensure!(role["replaces"].is_null(), "queen-{queen} shows a repair: {role}");
            found.extend(role["id"].as_u64().and_then(|id| id.try_into().ok()).zip(role["generation"].as_u64()));
        }
        ensure!(*agreed.get_or_insert_with(|| found.clone()) == found, "queen-{queen} shows the generations {found:?}");
    }
    agreed.context("there are queens")
}
