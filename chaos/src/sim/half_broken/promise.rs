//! L16: whatever is wrong with one queen of three, tasks keep completing, no guarded program restarts, and an alarm
//! names the queen. The cluster has the default timeouts and lease.

use std::sync::Arc;
use std::time::Duration;

use antfarm_client::views::Alarm;
use antfarm_client::{Ask, Client};
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::faults::{Active, Direction, Lasting, Peers, Port, Size};
use crate::checkers::Violation;
use crate::random::Random;
use crate::sim::features::{Feature, Features};
use crate::sim::harness::Harness;
use crate::sim::machine::Machine;
use crate::sim::plan::Plan;
use crate::sim::run::{await_ready, run_script};

pub(super) const PROPERTY: &str = "L16 a half-broken queen";

const MAX_GAP: Duration = Duration::from_secs(5);

/// The clients' default. A timeout below [`MAX_GAP`] would hide a client that waits for the broken queen.
const CLIENT_TIMEOUT: Duration = Duration::from_secs(10);

/// Each single fault, the alarm that must name its queen, and whether a leader with it must be replaced.
const TABLE: [(Lasting, &str, bool); 19] = [
    (Lasting::Drops(Port::OwnHttp, Direction::In, Peers::All, Size::Any), "queen_unfit", true),
    (Lasting::Drops(Port::OwnHttp, Direction::Out, Peers::All, Size::Large), "queen_unfit", true),
    (Lasting::Drops(Port::OwnRaft, Direction::In, Peers::All, Size::Any), "queen_unfit", true),
    (Lasting::Drops(Port::TheirRaft, Direction::Out, Peers::All, Size::Any), "queen_unfit", true),
    (Lasting::Drops(Port::TheirRaft, Direction::Out, Peers::All, Size::Large), "queen_unfit", true),
    (Lasting::Drops(Port::Any, Direction::Out, Peers::All, Size::Large), "queen_unfit", true),
    (Lasting::Drops(Port::Any, Direction::In, Peers::All, Size::Large), "queen_unfit", true),
    (Lasting::Drops(Port::Any, Direction::Both, Peers::Foragers, Size::Any), "queen_unfit", true),
    (Lasting::Drops(Port::Any, Direction::In, Peers::All, Size::Any), "peer_unreachable", true),
    (Lasting::SlowLink, "", true),
    (Lasting::SlowDisk, "slow_disk", false),
    (Lasting::HungDisk, "slow_disk", true),
    (Lasting::StuckTask, "queen_unfit", true),
    (Lasting::StuckApply, "queen_unfit", true),
    (Lasting::NoStore, "store_unreachable", true),
    (Lasting::DamagedLog, "files_damaged", true),
    (Lasting::DeletedFiles, "files_damaged", true),
    (Lasting::SlowDns, "dns_failing", false),
    (Lasting::LossyLink, "queen_unfit", true),
];

/// The faults that all queens get at once.
const SHARED: [Lasting; 5] = [TABLE[0].0, TABLE[4].0, TABLE[7].0, Lasting::StuckApply, Lasting::NoStore];

/// The first seeds go through the table, on the leader and then on a follower. Later ones draw mixes.
pub(crate) fn run_seed(seed: u64) -> Result<(), Violation> {
    let row = usize::try_from(seed / 2).ok().and_then(|row| TABLE.get(row));
    let faults = row.map_or_else(|| Lasting::mix(&mut Random::new(seed)), |(fault, ..)| vec![*fault]);
    let on_leader = if row.is_some() { seed.is_multiple_of(2) } else { !seed.is_multiple_of(5) };
    let result = run_script(&plan(seed, &faults), async |harness, plan, _| {
        let mut cluster = Cluster::start(harness, plan).await?;
        let (victim, term) = (cluster.queen(on_leader)?, cluster.term());
        let mut active = Active::default();
        for fault in &faults {
            active.add(harness, victim, *fault);
        }
        cluster.work_for(time_to_notice(faults[0], on_leader)).await?;
        cluster.check_no_restart().await?;
        let elections = cluster.term() - term;
        ensure!(elections <= if on_leader { 3 } else { 0 }, "the term rose by {elections}");
        let Some((_, name, must_go)) = row else { return Ok(()) };
        ensure!(!(on_leader && *must_go) || elections > 0, "{} was not replaced", victim.name);
        cluster.check_alarm(victim, name)
    });
    let role = if on_leader { "the leader" } else { "a follower" };
    result.map(drop).map_err(|error| Violation::new(PROPERTY, format!("{faults:?} on {role}: {error:#}")))
}

/// A fault that all queens share causes no election, neither when it begins nor when it ends.
pub(crate) fn run_shared(seed: u64) -> Result<(), Violation> {
    let fault = SHARED[usize::try_from(seed).unwrap_or(0) % SHARED.len()];
    let result = run_script(&plan(seed, &[fault]), async |harness, plan, _| {
        let mut cluster = Cluster::start(harness, plan).await?;
        let (term, mut active) = (cluster.term(), Active::default());
        harness.queens().iter().for_each(|queen| active.add(harness, queen, fault));
        let until = Instant::now() + time_to_notice(fault, true) / 2 + Duration::from_millis(seed * 137 % 2_000);
        while Instant::now() < until {
            let _ = cluster.work_for(MAX_GAP).await; // no queen may be able to do it
        }
        active.heal(harness);
        sleep(3 * MAX_GAP).await;
        cluster.work_for(Duration::from_secs(1)).await?;
        ensure!(cluster.term() == term, "the term rose by {}", cluster.term() - term);
        Ok(())
    });
    result.map(drop).map_err(|error| Violation::new(PROPERTY, format!("{fault:?} on all queens: {error:#}")))
}

/// The time in which a fault must have been noticed. It also exceeds a lease.
fn time_to_notice(fault: Lasting, on_leader: bool) -> Duration {
    let slow = [(Lasting::NoStore, if on_leader { 30 } else { 45 }), (Lasting::DamagedLog, 65)];
    Duration::from_secs(slow.into_iter().find(|(it, _)| *it == fault).map_or(14, |(_, seconds)| seconds))
}

pub(super) fn plan(seed: u64, faults: &[Lasting]) -> Plan {
    let features = Features::default().with(faults.contains(&Lasting::NoStore).then_some(Feature::Files));
    let plan = Plan::with_features(seed, features);
    Plan { queens: 3, foragers: 2, skew_ms: 20, has_default_lease: true, snapshot_floor: 1 << 30, ..plan }
}

pub(super) struct Cluster<'a> {
    harness: &'a Harness,
    pub(super) client: Client,
    submitted: u64,
}

impl<'a> Cluster<'a> {
    /// Starts the cluster, and an endless guarded program on each forager.
    pub(super) async fn start(harness: &'a Harness, plan: &Plan) -> anyhow::Result<Self> {
        for machine in &harness.machines {
            machine.start();
        }
        await_ready(harness, plan).await?;
        let client = harness.client(&harness.queen_ids(), CLIENT_TIMEOUT);
        let node = |forager: &str| json!({"tool": "endless", "retries": 0, "pin": forager});
        let graph = json!({"id": "guarded", "nodes": {"a": node("forager-1"), "b": node("forager-2")}});
        client.submit_graph(graph.to_string(), "application/json").await?;
        sleep(Duration::from_millis(3_000 + Random::new(plan.seed).below(1_000))).await;
        Ok(Self { harness, client, submitted: 0 })
    }

    pub(super) fn queen(&self, leads: bool) -> anyhow::Result<&'a Arc<Machine>> {
        self.harness.queens().iter().find(|queen| queen.leads() == leads).context("no queen leads")
    }

    fn term(&self) -> u64 {
        let terms = self.harness.queens().iter().filter_map(|queen| queen.with_queen(|handle, _| handle.status().term));
        terms.max().unwrap_or(0)
    }

    /// Runs one task after another, on each forager in turn. Each is larger than a packet, and so is its result.
    pub(super) async fn work_for(&mut self, duration: Duration) -> anyhow::Result<()> {
        let until = Instant::now() + duration;
        while Instant::now() < until {
            self.submitted += 1;
            let (id, forager) = (format!("task-{}", self.submitted), format!("forager-{}", 1 + self.submitted % 2));
            let graph = json!({"id": id, "nodes": {"n": {"tool": "echo", "args": "x".repeat(2_000), "pin": forager}}});
            let complete = async {
                while self.client.submit_graph(graph.to_string(), "application/json").await.is_err() {}
                while !self.read(&format!("/v1/graphs/{id}")).await.is_ok_and(|graph| graph["state"] == "succeeded") {
                    sleep(Duration::from_millis(50)).await;
                }
                sleep(Duration::from_millis(300)).await; // last, so that a request begins together with the fault
            };
            tokio::time::timeout(MAX_GAP, complete)
                .await
                .ok()
                .with_context(|| format!("{id} took over {MAX_GAP:?}"))?;
        }
        Ok(())
    }

    async fn check_no_restart(&self) -> anyhow::Result<()> {
        for node in ["a", "b"] {
            let node = self.read(&format!("/v1/graphs/guarded/nodes/{node}")).await?;
            ensure!(node["state"] == "running" && node["attempts"] == 1, "a guarded program restarted: {node}");
        }
        Ok(())
    }

    /// Checks that every other queen shows an alarm about `victim` whose name starts with `name`.
    pub(super) fn check_alarm(&self, victim: &Machine, name: &str) -> anyhow::Result<()> {
        let others = self.harness.queens().iter().filter(|queen| queen.host != victim.host);
        for alarms in others.map(|queen| queen.with_queen(|handle, _| handle.alarms()).unwrap_or_default()) {
            let names_it = |alarm: &Alarm| alarm.member == Some(victim.host.0.into()) && alarm.name.starts_with(name);
            ensure!(alarms.iter().any(names_it), "no alarm {name} names {}: {alarms:?}", victim.name);
        }
        Ok(())
    }

    async fn read(&self, path: &str) -> anyhow::Result<Value> {
        Ok(self.client.ask(&Ask::read(path)).await?.json()?)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use antfarm_scheduler::State;

    use super::*;
    use crate::history::What;
    use crate::sim::regressions::assert_scenario_is_sound;
    use crate::sim::run::Finished;

    #[test]
    fn work_continues_through_each_lasting_fault_and_some_mixes() {
        (0..2 * TABLE.len() as u64 + 10)
            .for_each(|seed| run_seed(seed).unwrap_or_else(|it| panic!("seed {seed}: {it}")));
    }

    #[test]
    fn a_forager_avoids_a_tunnel_that_loses_large_messages() {
        let faults = [
            Lasting::Drops(Port::Any, Direction::Out, Peers::OneForager, Size::Any),
            Lasting::Drops(Port::OwnHttp, Direction::In, Peers::OneQueen, Size::Large),
        ];
        let run = |seed| {
            run_script(&plan(seed, &faults), async |harness, plan, _| {
                let (mut cluster, mut active) = (Cluster::start(harness, plan).await?, Active::default());
                for fault in faults {
                    active.add(harness, cluster.queen(true)?, fault);
                }
                cluster.work_for(time_to_notice(faults[0], true)).await?;
                cluster.check_no_restart().await
            })
            .map_err(|error| format!("{error:#}"))
        };
        // Which tunnel a forager tries first depends on the seed, so several must have one.
        for first in 0..6 {
            assert_scenario_is_sound((first..24).step_by(6), run, |run| run.trace.contains("using a tunnel"));
        }
    }

    #[test]
    fn a_follower_that_finds_the_leader_silent_joins_one_that_finds_it_unfit_much_later() {
        // Without the first follower's reports, the leader blames the second one, and does not hand over.
        let faults = [
            Lasting::Drops(Port::Any, Direction::Both, Peers::OneQueen, Size::Any),
            Lasting::Drops(Port::Any, Direction::Both, Peers::Queens, Size::Large),
        ];
        let run = |seed| {
            run_script(&plan(seed, &faults), async |harness, plan, _| {
                let (mut cluster, mut active) = (Cluster::start(harness, plan).await?, Active::default());
                let leader = cluster.queen(true)?;
                for fault in faults {
                    active.add(harness, leader, fault);
                    cluster.work_for(Duration::from_secs(3)).await?;
                }
                cluster.check_no_restart().await
            })
            .map_err(|error| format!("{error:#}"))
        };
        assert_scenario_is_sound(0..6, run, |run| run.trace.contains("a quorum reports that the leader is unfit"));
    }

    #[test]
    fn a_leader_that_is_about_to_hand_over_does_not_lose_a_live_forager() {
        let run = |seed| {
            run_script(&Plan { has_default_lease: false, ..plan(seed, &[]) }, async |harness, plan, _| {
                let (cluster, mut active) = (Cluster::start(harness, plan).await?, Active::default());
                // A fault of all queens uses up half of the lease, so that a handover for the next one comes too late.
                let leader = cluster.queen(true)?;
                for queen in harness.queens() {
                    active.add(harness, queen, Lasting::Drops(Port::Any, Direction::Both, Peers::Foragers, Size::Any));
                }
                sleep(Duration::from_millis(1_400 + 50 * seed)).await;
                active.heal(harness);
                Active::default().add(
                    harness,
                    leader,
                    Lasting::Drops(Port::OwnHttp, Direction::In, Peers::All, Size::Any),
                );
                for _ in 0..800 {
                    sleep(Duration::from_millis(10)).await;
                    let has_lost = |state: &State| state.foragers().any(|forager| forager.lost);
                    ensure!(
                        leader.with_queen(|queen, _| queen.read(has_lost)) == Some(false),
                        "a live forager is lost"
                    );
                }
                Ok(())
            })
            .map_err(|error| format!("{error:#}"))
        };
        assert_scenario_is_sound(0..6, run, hands_over_after_a_lease_has_ended);
    }

    fn hands_over_after_a_lease_has_ended(run: &Finished) -> bool {
        let handovers = run.trace.lines().filter(|line| line.contains("handing over leadership"));
        handovers.filter_map(|line| line.split_whitespace().next()?.parse::<u64>().ok()).any(|at_ms| {
            let before = run.evidence.records.iter().take_while(|record| record.at_us < at_ms * 1_000);
            let leases = before.filter_map(|record| {
                let What::Granted { forager, until_us, .. } = &record.what else { return None };
                Some((forager, *until_us))
            });
            leases.collect::<BTreeMap<_, _>>().values().any(|until_us| *until_us < at_ms * 1_000)
        })
    }

    #[test]
    fn a_fault_of_all_queens_causes_no_election() {
        (0..SHARED.len() as u64).for_each(|seed| run_shared(seed).unwrap_or_else(|it| panic!("seed {seed}: {it}")));
    }
}
