//! One run on a new cluster: warms up, measures the work, and checks the number of tool calls.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use antfarm_cli_support::logging;
use antfarm_client::views::{Graph, ToolDefinition};
use antfarm_client::{Ask, Client, Page};
use antfarm_env::SystemClocks;
use antfarm_forager::Calls;
use antfarm_model::GraphNo;
use anyhow::{Context, ensure};
use serde::Serialize;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::timeout;

use super::work::{BATCH, Document, Pattern};
use crate::cluster::{Cluster, Shape, Target};
use crate::usage::Usage;

/// The maximum number of warm-up nodes. Below it, the warm-up is a tenth of the measured workload.
const MAX_WARM_UP: u32 = 20_000;

/// The time limit for the measured workload.
const WORK_TIMEOUT: Duration = Duration::from_mins(10);

/// The `wait` parameter of a long poll for the end of a graph.
const WAIT: &str = "5s";

/// The text before the tool call count in the last line of a forager's log.
const LOG_PREFIX: &str = "stopped calls=";

/// The parameters of a run.
#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Trial {
    #[serde(rename = "shape")]
    pub(super) pattern: Pattern,
    /// The number of nodes in all graphs together.
    pub(super) nodes: u32,
    pub(super) graphs: u32,
    pub(super) foragers: u16,
    pub(super) slots: u32,
    pub(super) prefetch: u32,
    pub(super) auto_prefetch: bool,
    pub(super) round_trip_ms: u16,
    pub(super) secure: bool,
    pub(super) via_follower: bool,
}

/// The results of one run.
#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Run {
    pub(super) nodes_per_second: f64,
    pub(super) cpu_us_per_node: Cpu,
    /// The number of log syncs per node, summed over all queens.
    pub(super) fsyncs_per_node: f64,
    /// The log bytes synced per node, summed over all queens.
    pub(super) bytes_per_node: f64,
    /// The number of tool calls. The run fails unless there is exactly one per instance.
    #[serde(rename = "instances_run")]
    pub(super) calls: u64,
    /// How far the Raft term advanced during the run.
    pub(super) elections: u64,
}

/// CPU time in microseconds, by kind of process.
#[derive(Debug, Clone, Copy, Serialize)]
pub(super) struct Cpu {
    pub(super) queens: f64,
    /// The foragers' CPU time, including the programs that they ran.
    pub(super) foragers: f64,
    /// The CPU time of the benchmark's own process.
    pub(super) client: f64,
}

impl Trial {
    pub(super) async fn run(&self, target: &Target) -> anyhow::Result<Run> {
        let tools = self.pattern.tools()?;
        let shape = Shape {
            queens: 3,
            foragers: self.foragers,
            slots: self.slots,
            prefetch: (!self.auto_prefetch).then_some(self.prefetch),
            log: Some(logging::LOG),
            relayed: (self.round_trip_ms > 0).then(|| Duration::from_millis(self.round_trip_ms.into())),
            secure: self.secure,
            ..Shape::default()
        };
        let cluster = Cluster::start(shape, &tools, target).await?;
        let before = cluster.healthy().await?;
        let client = cluster.client_of(if self.via_follower { before.leader % 3 + 1 } else { before.leader })?;
        for tool in &tools {
            client.define_tool(&ToolDefinition::new(&tool.manifest, None)).await?;
        }
        let warm_nodes = (self.nodes / 10).clamp(1, MAX_WARM_UP);
        let warm_graphs = if self.pattern.is_graph_per_node() { warm_nodes } else { 1 };
        let mut warm_up = self.pattern.documents("warm-up", warm_nodes, warm_graphs);
        run_graphs(&client, self.pattern, &mut warm_up).await?;
        let warm: u64 = warm_up.iter().map(Document::instance_count).sum();
        let mut documents = self.pattern.documents("work", self.nodes, self.graphs);
        let used = Usage::now(&cluster).await?;
        let work = timeout(WORK_TIMEOUT, run_graphs(&client, self.pattern, &mut documents)).await;
        let took = work.with_context(|| format!("the work is not done after {} s", WORK_TIMEOUT.as_secs()))??;
        let used = Usage::now(&cluster).await?.since(&used);
        let after = cluster.healthy().await?;
        let expected = expected_calls(&client, warm_up.iter().chain(&documents)).await?;
        let calls = count(&cluster.stop().await.foragers)?;
        ensure!(
            calls == expected,
            "{} tool calls for {} instances; each must be called exactly once: {calls:?}",
            calls.number,
            expected.number
        );
        let calls = calls.number - warm;
        #[expect(clippy::cast_precision_loss, reason = "there are no such numbers of nodes")]
        let nodes = calls as f64;
        let micros = |time: Duration| time.as_secs_f64() * 1e6 / nodes;
        Ok(Run {
            nodes_per_second: nodes / took.as_secs_f64(),
            cpu_us_per_node: Cpu {
                queens: micros(used.queens),
                foragers: micros(used.foragers),
                client: micros(used.client),
            },
            fsyncs_per_node: used.fsyncs / nodes,
            bytes_per_node: used.fsynced_bytes / nodes,
            calls,
            elections: after.term - before.term,
        })
    }
}

/// Submits graphs, and returns the time until a read shows that the last one succeeded.
async fn run_graphs(client: &Client, pattern: Pattern, documents: &mut [Document]) -> anyhow::Result<Duration> {
    let bodies = |some: &mut [Document]| some.iter_mut().map(|document| std::mem::take(&mut document.body)).collect();
    let requests = documents.chunks_mut(if pattern == Pattern::Batches { BATCH } else { 1 }).map(bodies).collect();
    let began = SystemClocks::monotonic();
    submit(client, pattern, requests).await?;
    if pattern.is_graph_per_node() {
        // There are too many graphs to read one by one.
        wait_for_success(client, &documents.last().context("no graph was submitted")?.id).await?;
        for state in ["running", "failed"] {
            for graph in list(client, state).await? {
                wait_for_success(client, &graph.id).await?;
            }
        }
    } else {
        for document in documents {
            wait_for_success(client, &document.id).await?;
        }
    }
    Ok(SystemClocks::monotonic().saturating_sub(began))
}

/// Sends the requests, each with one graph or a batch.
async fn submit(client: &Client, pattern: Pattern, requests: Vec<Vec<String>>) -> anyhow::Result<()> {
    let in_flight = Arc::new(Semaphore::new(pattern.clients()));
    let mut submissions = JoinSet::new();
    for mut bodies in requests {
        let (client, permit) = (client.clone(), in_flight.clone().acquire_owned().await?);
        submissions.spawn(async move {
            let _permit = permit;
            if pattern == Pattern::Batches {
                client.submit_batch(&bodies, None).await.map(drop)
            } else {
                client.submit_graph(bodies.remove(0), "application/x-ndjson").await.map(drop)
            }
        });
    }
    while let Some(submitted) = submissions.join_next().await {
        submitted??;
    }
    Ok(())
}

/// The tool calls that the submitted documents should have caused.
async fn expected_calls(client: &Client, documents: impl Iterator<Item = &Document>) -> anyhow::Result<Calls> {
    let graphs = list(client, "succeeded").await?;
    let graphs: BTreeMap<_, _> = graphs.iter().map(|graph| (&graph.id, graph)).collect();
    let mut calls = Calls::default();
    for document in documents {
        let graph = graphs.get(&document.id).with_context(|| format!("graph {} did not succeed", document.id))?;
        ensure!(
            u64::from(graph.nodes.total) == document.instance_count(),
            "graph {} has a different node count than was submitted",
            document.id
        );
        calls.add(document.calls(GraphNo(graph.number)));
    }
    Ok(calls)
}

/// Waits until a linearizable read shows that a graph succeeded.
async fn wait_for_success(client: &Client, id: &str) -> anyhow::Result<()> {
    loop {
        let graph = client.show_graph(id).await?;
        if graph.finished_at.is_some() {
            ensure!(graph.state == "succeeded", "graph {id} is {}", graph.state);
            return Ok(());
        }
        client.ask(&Ask::read(format!("/v1/graphs/{id}?wait={WAIT}"))).await?; // the loop reads the state again
    }
}

/// Lists the graphs in a state.
async fn list(client: &Client, state: &str) -> anyhow::Result<Vec<Graph>> {
    let (mut graphs, mut page) = (Vec::new(), Page { state: Some(state.to_owned()), ..Page::first() });
    loop {
        let listed = client.list_graphs(&page).await?;
        graphs.extend(listed.graphs);
        let Some(next) = listed.next else { return Ok(graphs) };
        page.after = Some(next);
    }
}

/// Sums the tool calls that the foragers report in their logs.
fn count(logs: &[PathBuf]) -> anyhow::Result<Calls> {
    let mut all = Calls::default();
    for log in logs {
        let text = fs::read_to_string(log).with_context(|| format!("cannot read {}", log.display()))?;
        let calls = text.lines().rev().find_map(parse_calls);
        all.add(calls.with_context(|| format!("{} has no count of tool calls", log.display()))?);
    }
    Ok(all)
}

/// Parses the call count in the last line of a forager's log.
fn parse_calls(line: &str) -> Option<Calls> {
    let (number, digest) = line.split_once(LOG_PREFIX)?.1.split_once(" digest=")?;
    Some(Calls { number: number.parse().ok()?, digest: digest.trim().parse().ok()? })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_call_count_is_parsed_from_a_foragers_last_log_line() {
        let line = "2026-11-30T16:00:00.000000Z  INFO antfarm::commands::forager::run: stopped calls=12 digest=345";
        assert_eq!(parse_calls(line), Some(Calls { number: 12, digest: 345 }));
        assert_eq!(parse_calls("2026-11-30T16:00:00.000000Z  INFO antfarm::commands::queen: stopped"), None);
    }
}
