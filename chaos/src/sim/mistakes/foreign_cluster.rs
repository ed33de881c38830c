//! Starts a second cluster with the same name, and tries to add its queen to the first. Foragers may also have the
//! foreign queen's address.

use std::sync::Arc;
use std::time::Duration;

use antfarm_client::ClientError;
use antfarm_model::FeatureLevel;
use antfarm_queen::{Queen, QueenConfig, QueenHandle};
use antfarm_storage::{MemoryDisk, MemoryEngine};
use anyhow::ensure;
use tokio::sync::oneshot;
use tokio::time::sleep;

use crate::history::Goal;
use crate::random::Random;
use crate::sim::clock::{Clocks, env};
use crate::sim::closing::await_goal;
use crate::sim::collector::RecordWriter;
use crate::sim::harness::{Harness, RAFT_PORT, TIMEOUT, http};
use crate::sim::network::{Fabric, Host, net};
use crate::sim::plan::Plan;
use crate::sim::process::{Runtime, SimulatedProcess};

/// The foreign queen's host. The host number is also that queen's member id.
pub(in crate::sim) const HOST: Host = Host(99);

/// How long the foreign queen stays reachable after it is added as a member. This gives queens and foragers time to
/// connect to it.
const EXPOSURE: Duration = Duration::from_secs(3);

pub(super) async fn run(harness: &Harness, plan: &Plan, records: &mut RecordWriter) {
    let mut random = Random::new(plan.seed);
    let level = [FeatureLevel::V1, FeatureLevel::V2, FeatureLevel::LATEST][random.pick(3).unwrap_or(0)];
    let process = SimulatedProcess::new("foreign", 1, random);
    let foreign = start(harness, &process, level).await;
    let (id, client) = (u64::from(HOST.0), harness.client(&harness.queen_ids(), 4 * TIMEOUT));
    let add = async || client.add_member(id, &http(HOST.0), &HOST.address(RAFT_PORT)).await.map(drop);
    await_goal(records, Goal::ForeignRefused, async || {
        ensure!(foreign.status().applied_index.0 > 0, "the foreign cluster has not started");
        let added = add().await;
        ensure!(matches!(&added, Err(ClientError::Refused(it)) if it.detail.contains("foreign log")), "{added:?}");
        Ok(())
    })
    .await;

    // Add the foreign queen while it is unreachable, because the cluster then cannot check its identity and accepts it.
    // Once it is reachable, the handshake must refuse it.
    let term = foreign.status().term;
    let links =
        |act: fn(&Fabric, Host, Host)| harness.queens().iter().for_each(|queen| act(&harness.fabric, queen.host, HOST));
    links(Fabric::cut);
    await_goal(records, Goal::ForeignRefused, async || Ok(add().await?)).await;
    links(Fabric::heal);
    sleep(EXPOSURE).await;
    await_goal(records, Goal::ForeignRefused, async || {
        client.remove_member(id, true).await?;
        let status = foreign.status();
        ensure!(foreign.leads() && status.term == term && status.members.len() == 1, "it was disturbed: {status:?}");
        ensure!(foreign.read(|state| state.foragers().count()) == 0, "a forager registered with the foreign cluster");
        Ok(())
    })
    .await;
    process.end();
}

async fn start(harness: &Harness, process: &SimulatedProcess, level: FeatureLevel) -> QueenHandle {
    let addresses = [
        format!("id = {}", HOST.0),
        format!("http = {:?}", http(HOST.0)),
        format!("raft = {:?}", HOST.address(RAFT_PORT)),
    ];
    let text = format!(
        "{}\ninitial_members = [{{ {} }}]\ncluster_id = \"chaos\"\ninsecure = true\ndata_dir = \"/queen\"\n",
        addresses.join("\n"),
        addresses.join(", ")
    );
    let config = QueenConfig::parse(&text, &[]).expect("it is valid");
    let (env, net) = (env(process, &Clocks::new(harness.time, 0)), net(&harness.fabric, HOST));
    let (started, handle) = oneshot::channel();
    process.spawn(Box::pin(async move {
        let (engine, disk) = (Arc::new(MemoryEngine::new()), Arc::new(MemoryDisk::new()));
        let queen = Queen::start_with_max_level::<Runtime>(env.clone(), env, engine, disk, net, config, level).await;
        let _ = started.send(queen); // the run may be over
    }));
    handle.await.expect("nothing ends its life").expect("its disk does not fail")
}
