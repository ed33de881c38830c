//! L11: healthy work survives outages of the queens and their network, and a dead forager's work is still reissued on
//! time.
//!
//! Two endless guarded programs run on a simulated cluster, `graced` with a disconnect grace and `plain` without.

use std::time::Duration;

use antfarm_client::Client;
use antfarm_scheduler::{Instance, InstanceState, State};
use anyhow::{Context as _, ensure};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::harness::{Harness, TIMEOUT};
use super::machine::Machine;
use super::network::{Fabric, Host};
use super::plan::Plan;
use super::run::{await_ready, run_script};
use crate::checkers::Violation;
use crate::random::Random;

/// The lease of the simulated queens.
const LEASE: Duration = Duration::from_secs(3);
const GRACE: Duration = Duration::from_secs(10);
/// The time allowed for an election, the longest reconnect backoff and a reissue.
const RECOVERY: Duration = Duration::from_secs(4);

pub(crate) fn run_seed(seed: u64) -> Result<(), Violation> {
    let result = run_script(&plan(seed), async |harness, plan, _| {
        let mut test = OutageTest::start(harness, plan).await?;
        test.drop_connections().await.context("silently dropped connections")?;
        test.lose_quorum().await.context("quorum outages")?;
        test.partition().await.context("a partitioned forager")?;
        test.change_leaders().await.context("changing leaders")
    });
    result.map(drop).map_err(|error| Violation::new("L11 outages", format!("{error:#}")))
}

fn plan(seed: u64) -> Plan {
    Plan { queens: 3, foragers: 2, old_queens: 0, ..Plan::with_fixed_settings(seed) }
}

struct OutageTest<'a> {
    harness: &'a Harness,
    client: Client,
    random: Random,
}

impl<'a> OutageTest<'a> {
    async fn start(harness: &'a Harness, plan: &Plan) -> anyhow::Result<Self> {
        for machine in &harness.machines {
            machine.start();
        }
        await_ready(harness, plan).await?;
        let client = harness.client(&harness.queen_ids(), TIMEOUT);
        // Redefining the tool for the second graph must not affect the first graph.
        for (id, grace) in [("graced", GRACE.as_secs()), ("plain", 0)] {
            let tool = json!({"name": "endless", "cost_class": "io", "disconnect_grace": format!("{grace}s")});
            client.define_tool(&serde_json::from_value(tool)?).await?;
            let graph = json!({"id": id, "nodes": {"n": {"tool": "endless", "retries": 0}}});
            client.submit_graph(graph.to_string(), "application/json").await?;
        }
        let mut random = Random::new(plan.seed);
        sleep(Duration::from_millis(1_000 + random.below(300))).await;
        Ok(Self { harness, client, random })
    }

    async fn drop_connections(&self) -> anyhow::Result<()> {
        self.harness.fabric.drop_silently(self.holder("plain")?.host);
        sleep(2 * LEASE).await;
        self.expect_attempts(1, 1)
    }

    async fn lose_quorum(&mut self) -> anyhow::Result<()> {
        for outage in 1..=3 {
            let survivor = self.harness.any_queen(&mut self.random);
            let majority = || self.harness.queens().iter().filter(|queen| queen.host.0 != survivor);
            for queen in majority() {
                queen.kill();
            }
            sleep(LEASE + Duration::from_millis(self.random.below(2_000))).await;
            for queen in majority() {
                queen.start();
            }
            sleep(RECOVERY).await;
            self.expect_attempts(1, 1 + outage)?;
        }
        ensure!(self.instance("plain")?.losses == 0, "an outage counted as poison");
        Ok(())
    }

    async fn partition(&self) -> anyhow::Result<()> {
        let host = self.holder("graced")?.host;
        let plain = self.instance("plain")?.attempts + u32::from(self.holder("plain")?.host == host);
        self.each_link(host, Fabric::cut);
        sleep(LEASE + Duration::from_secs(1)).await;
        self.expect_attempts(1, plain)?;
        self.each_link(host, Fabric::heal);
        sleep(GRACE + LEASE).await;
        self.expect_attempts(1, plain)?;
        ensure!(self.instance("plain")?.losses == 0, "the loss was not refunded");

        self.each_link(host, Fabric::cut);
        sleep(LEASE + GRACE + Duration::from_secs(2)).await;
        self.expect_attempts(2, plain)
    }

    async fn change_leaders(&mut self) -> anyhow::Result<()> {
        self.holder("plain")?.cut_power();
        let deadline = Instant::now() + 2 * LEASE;
        while !self.instance("plain")?.open.is_empty() {
            ensure!(Instant::now() < deadline, "a dead forager's attempt is open after two leases");
            self.client.transfer(None).await?;
            sleep(Duration::from_millis(300 + self.random.below(400)).min(deadline - Instant::now())).await;
        }
        Ok(())
    }

    /// Checks that both programs are running, with the attempt numbers given in `graced` and `plain`, and that no two
    /// attempts of one program ever overlapped.
    fn expect_attempts(&self, graced: u32, plain: u32) -> anyhow::Result<()> {
        let ledger = self.harness.ledger.lines();
        for (graph, attempts) in [("graced", graced), ("plain", plain)] {
            let lines = || ledger.iter().filter(|line| line.graph == graph);
            ensure!(lines().is_sorted_by_key(|line| line.fence), "two attempts of {graph} ran at once");
            let instance = self.instance(graph)?;
            ensure!(
                (instance.state, instance.attempts) == (InstanceState::Running, attempts),
                "{graph} should run attempt {attempts}: {instance:?}"
            );
            ensure!(lines().any(|line| line.at + 200 > self.harness.time.wall_ms()), "the program of {graph} is dead");
        }
        Ok(())
    }

    fn each_link(&self, host: Host, act: fn(&Fabric, Host, Host)) {
        for queen in self.harness.queens() {
            act(&self.harness.fabric, host, queen.host);
            act(&self.harness.fabric, queen.host, host);
        }
    }

    fn holder(&self, graph: &str) -> anyhow::Result<&Machine> {
        let open = *self.instance(graph)?.open.first().context("no attempt is open")?;
        let name = self.read(|state| Some(state.forager(open.forager)?.name.to_string()))?;
        Ok(self.harness.foragers().iter().find(|forager| forager.name == name).context("unknown forager")?)
    }

    fn instance(&self, graph: &str) -> anyhow::Result<Instance> {
        self.read(|state| state.graph_named(graph)?.instance(antfarm_model::NodeNo(0), 0).cloned())
    }

    fn read<T>(&self, f: impl FnOnce(&State) -> Option<T>) -> anyhow::Result<T> {
        self.harness.queens()[0]
            .with_queen(|handle, _| handle.read(f))
            .flatten()
            .context("the first queen lacks the record")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_jobs_survive_quorum_outages_partitions_and_leader_changes() {
        run_seed(1).expect("seed 1");
    }

    #[test]
    fn long_jobs_of_a_revoked_forager_are_reassigned_without_overlap_across_a_leader_change() {
        let result = run_script(&plan(1), async |harness, plan, _| {
            let test = OutageTest::start(harness, plan).await?;
            let revoked = test.holder("graced")?;
            let plain = 1 + u32::from(test.holder("plain")?.host == revoked.host);
            test.client.revoke_forager(&revoked.name).await?;
            test.client.transfer(None).await?;
            sleep(LEASE + GRACE + RECOVERY).await;
            ensure!(test.holder("graced")?.host != revoked.host, "the revoked forager has work again");
            test.expect_attempts(2, plain)
        });
        result.map(drop).expect("seed 1");
    }
}
