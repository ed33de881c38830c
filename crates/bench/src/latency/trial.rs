//! One latency run on a new cluster: submits single nodes to the idle cluster, and then a load at a constant rate.

use std::time::Duration;

use antfarm_client::{Ask, Client, SubmitOptions, view};
use antfarm_env::SystemClocks;
use anyhow::{Context, ensure};
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::percentiles::Percentiles;
use super::stages::Stages;
use super::timeline::{self, EventTimes};
use crate::cluster::{Cluster, Logs, Shape, Target};
use crate::load::Load;
use antfarm_report::millis;

/// The number of foragers, and the number of slots per forager.
const FORAGERS: u16 = 8;
const SLOTS: u32 = 32;

/// The number of unmeasured round trips, and the unmeasured time under load, that precede each measurement.
const WARM_TRIPS: u32 = 50;
const WARM_UP: Duration = Duration::from_secs(2);

/// The longest pause between round trips. The pause varies, so that round trips hit every phase of the cluster's
/// timers.
const MAX_PAUSE: Duration = Duration::from_millis(5);

/// The number of nodes in each graph of the constant-rate load. They form chains of two.
const NODES: u32 = 10;

/// How long the last submitted graph may take to run.
const COMPLETION_TIMEOUT: Duration = Duration::from_secs(1);

/// The parameters of a run.
pub(super) struct Trial {
    /// The target load, in nodes per second.
    pub(super) rate: u32,
    pub(super) seconds: u32,
    pub(super) trips: u32,
    pub(super) secure: bool,
}

/// The results of one run.
#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Run {
    /// The time from sending a submission until a response reports that the node succeeded.
    pub(super) round_trip: Percentiles,
    /// The same without pauses between the round trips.
    pub(super) back_to_back: Percentiles,
    /// The leader's mean commit and fsync times during the round trips.
    #[serde(flatten)]
    pub(super) stages: Stages,
    /// The time from the leader applying the entry that makes a node ready until a forager calls the node's tool.
    pub(super) ready_to_start: Percentiles,
    /// The nodes started per second. This is below the target rate if the cluster could not keep up.
    pub(super) started_per_second: f64,
}

impl Trial {
    pub(super) async fn run(&self, target: &Target) -> anyhow::Result<Run> {
        let shape = Shape {
            queens: 3,
            foragers: FORAGERS,
            slots: SLOTS,
            log: Some(timeline::LOG),
            secure: self.secure,
            ..Shape::default()
        };
        let cluster = Cluster::start(shape, &[], target).await?;
        let before = cluster.healthy().await?;
        let leader = cluster.client_of(before.leader)?;
        let stages = Stages::begin(&leader).await?;
        let trips = round_trips(&cluster, self.trips, true).await?;
        let stages = stages.end(&leader).await?;
        let back_to_back = Percentiles::of(&round_trips(&cluster, self.trips, false).await?)?;
        let load = Load::of(cluster.client.clone(), self.rate.div_ceil(NODES), |_| chains_of_two());
        sleep(WARM_UP).await;
        let began = SystemClocks::monotonic();
        sleep(Duration::from_secs(self.seconds.into())).await;
        let ended = SystemClocks::monotonic();
        sleep(COMPLETION_TIMEOUT).await;
        drop(load);
        let after = cluster.healthy().await?;
        ensure!(
            (after.leader, after.term) == (before.leader, before.term),
            "an election invalidated this run; is the machine busy with other work?"
        );
        let logs = cluster.stop().await;
        let waits = waits(&logs, before.leader, began, ended)?;
        let started = u32::try_from(waits.len()).unwrap_or(u32::MAX);
        Ok(Run {
            round_trip: Percentiles::of(&trips)?,
            back_to_back,
            stages,
            ready_to_start: Percentiles::of(&waits)?,
            started_per_second: f64::from(started) / ended.saturating_sub(began).as_secs_f64(),
        })
    }
}

/// Submits nodes one after another, and returns how long each took.
async fn round_trips(cluster: &Cluster, number: u32, pauses: bool) -> anyhow::Result<Vec<Duration>> {
    let mut times = Vec::new();
    for trip in 0..WARM_TRIPS + number {
        if pauses {
            sleep(cluster.env.jitter(MAX_PAUSE)).await;
        }
        let time = round_trip(&cluster.client, &format!("trip-{pauses}-{trip}")).await?;
        if trip >= WARM_TRIPS {
            times.push(time);
        }
    }
    Ok(times)
}

/// Submits one node, and returns the time until it has succeeded.
pub(crate) async fn round_trip(client: &Client, id: &str) -> anyhow::Result<Duration> {
    let graph = json!({"id": id, "nodes": {"only": {"tool": "noop"}}}).to_string();
    let began = SystemClocks::monotonic();
    let options = view!(SubmitOptions { wait_briefly: true });
    let mut graph = client.submit_graph_with(graph, "application/json", options).await?.graph;
    if graph.finished_at.is_none() {
        graph = client.ask(&Ask::read(format!("/v1/graphs/{id}?wait=5s"))).await?.json()?;
    }
    let took = SystemClocks::monotonic().saturating_sub(began);
    ensure!(graph.state == "succeeded", "graph {id} is {}", graph.state);
    Ok(took)
}

/// The nodes of one graph, in pairs: the first is ready at submission, and the second depends on the first.
fn chains_of_two() -> Value {
    let nodes = (0..NODES / 2).flat_map(|chain| {
        let first = (format!("a{chain}"), json!({"tool": "noop"}));
        let second = (format!("b{chain}"), json!({"tool": "noop", "after": [format!("a{chain}")]}));
        [first, second]
    });
    Value::Object(nodes.collect())
}

/// The time from ready to tool call, for each instance that became ready between `began` and `ended`.
fn waits(logs: &Logs, leader: u64, began: Duration, ended: Duration) -> anyhow::Result<Vec<Duration>> {
    let index = usize::try_from(leader - 1).context("members count from 1")?;
    let (mut ready, mut called) = (EventTimes::new(), EventTimes::new());
    timeline::read(&logs.queens[index], "ready", &mut ready)?;
    for log in &logs.foragers {
        timeline::read(log, "called", &mut called)?;
    }
    let counted = ready.iter().filter(|(_, at)| (began..ended).contains(*at));
    let waits = counted.map(|(instance, at)| {
        let [graph, node, index] = instance;
        let called = called.get(instance);
        let called = called.with_context(|| {
            format!("node {node}[{index}] of graph {graph} was not started within {} ms", millis(COMPLETION_TIMEOUT))
        })?;
        called
            .checked_sub(*at)
            .with_context(|| format!("node {node}[{index}] of graph {graph} ran before it was ready"))
    });
    waits.collect()
}
