//! Times the liveness goals after the faults have ended, and reads the final state.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_client::{Ask, Client};
use anyhow::{Context, ensure};
use serde_json::Value;
use tokio::time::Instant;

use super::collector::RecordWriter;
use super::harness::{Harness, TIMEOUT};
use super::watch::position;
use crate::history::{Call, Goal, GraphShown, GraphSpec, NodeSpec, Tool, What};
use crate::work::RequestOutcome;

/// The interval between checks of a goal.
const POLL_INTERVAL: Duration = Duration::from_millis(80);

/// How long to wait for any goal. Each goal's checker applies its own, shorter bound.
const GOAL_TIMEOUT: Duration = Duration::from_secs(75);

/// The page size of list requests.
const PAGE: usize = 1_000;

/// Waits until `queens` have a leader and accept a new graph with the id `fresh`. Returns whether they have a leader.
pub(super) async fn await_service(harness: &Harness, records: &mut RecordWriter, queens: &[u16], fresh: &str) -> bool {
    let client = harness.client(queens, TIMEOUT);
    let leader =
        await_goal(records, Goal::Leader, async || linearizable(&client, "/v1/graphs?limit=1").await.map(drop)).await;
    if !leader {
        return false;
    }
    let graph = fresh_graph(fresh);
    harness.submitted().graphs.push(graph.clone());
    let mut client_records = harness.collector.writer(format!("asker-{fresh}"));
    let first = queens[0];
    await_goal(records, Goal::FreshSubmission, async || {
        let outcome = harness.call_queen(&mut client_records, first, &Call::Submit { graph: graph.clone() }).await;
        ensure!(outcome == RequestOutcome::Done, "a fresh submission is not acknowledged");
        Ok(())
    })
    .await;
    true
}

/// Waits until every graph has finished, and then until the cluster is idle and all queens have the same state.
pub(super) async fn settle(harness: &Harness, records: &mut RecordWriter) {
    let client = harness.client(&harness.queen_ids(), TIMEOUT);
    if await_goal(records, Goal::AllFinal, async || all_final(&client).await).await {
        let mut sampler = harness.collector.writer("closing-poll");
        await_goal(records, Goal::Settled, async || settled(harness, &client, &mut sampler).await).await;
    }
}

/// Records the final state and results of every graph.
pub(super) async fn final_reads(harness: &Harness, records: &mut RecordWriter) -> anyhow::Result<()> {
    let client = harness.client(&harness.queen_ids(), GOAL_TIMEOUT);
    let mut after = String::new();
    loop {
        let page = linearizable(&client, &format!("/v1/graphs?limit={PAGE}{after}")).await?;
        for graph in page["graphs"].as_array().context("a page has graphs")? {
            let graph = GraphShown::read(graph).context("a graph has the usual fields")?;
            let results = results(&client, &graph.id).await?;
            records.write(What::Final { graph, results });
        }
        match page["next"].as_str() {
            Some(next) => after = format!("&after={next}"),
            None => return Ok(()),
        }
    }
}

/// Polls `check` until it succeeds or times out, and records how long that took. Returns whether it succeeded.
pub(super) async fn await_goal(
    records: &mut RecordWriter,
    goal: Goal,
    mut check: impl AsyncFnMut() -> anyhow::Result<()>,
) -> bool {
    let began = Instant::now();
    let (after, last_look) = loop {
        match check().await {
            Ok(()) => break (Some(began.elapsed()), String::new()),
            Err(last) if began.elapsed() > GOAL_TIMEOUT => break (None, format!("{last:#}")),
            Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
        }
    };
    let after_ms = after.map(super::clock::millis);
    records.write(What::Reached { goal, after_ms, last_look });
    after.is_some()
}

/// A linearizable read, which succeeds only if a leader has a quorum.
async fn linearizable(client: &Client, path: &str) -> anyhow::Result<Value> {
    Ok(client.ask(&Ask::read(path)).await?.json()?)
}

pub(super) fn fresh_graph(id: &str) -> GraphSpec {
    let tool = Tool::Echo { word: "fresh".into() };
    GraphSpec::new(id.into(), vec![NodeSpec::new("only", tool, &[])])
}

/// Checks that every graph has finished, including those whose submission was committed but never acknowledged.
async fn all_final(client: &Client) -> anyhow::Result<()> {
    let page = linearizable(client, &format!("/v1/graphs?state=running&limit={PAGE}")).await?;
    let running = page["graphs"].as_array().context("a page has graphs")?;
    let Some(first) = running.first() else { return Ok(()) };
    let id = first["id"].as_str().unwrap_or_default();
    let nodes = linearizable(client, &format!("/v1/graphs/{id}/nodes?limit={PAGE}")).await;
    let nodes = nodes.map_or_default(|nodes| nodes["nodes"].to_string());
    anyhow::bail!("{} graphs run, such as {id}: {nodes}", running.len())
}

async fn settled(harness: &Harness, client: &Client, records: &mut RecordWriter) -> anyhow::Result<()> {
    let mut seen = Vec::new();
    for queen in harness.queen_ids() {
        let cluster =
            position(harness, queen, records).await.with_context(|| format!("queen-{queen} does not answer"))?;
        ensure!(cluster["open_attempts"] == 0, "{} attempts are open", cluster["open_attempts"]);
        ensure!(cluster["leader"].is_u64(), "queen-{queen} knows no leader");
        let mut alarms = cluster["alarms"].as_array().into_iter().flatten();
        ensure!(alarms.all(|alarm| alarm["critical"] == false), "queen-{queen} has alarms: {}", cluster["alarms"]);
        seen.push(
            [&cluster["applied_index"], &cluster["state_digest"], &cluster["leader"], &cluster["term"]]
                .map(Value::to_string),
        );
    }
    ensure!(seen.iter().all(|one| *one == seen[0]), "queens differ: {seen:?}");
    let foragers = linearizable(client, "/v1/foragers").await?;
    let foragers = foragers["foragers"].as_array().context("a page has foragers")?;
    let ready = foragers.iter().filter(|one| one["state"] == "ready").count();
    ensure!(ready == harness.foragers().len() && ready == foragers.len(), "foragers are {foragers:?}");
    Ok(())
}

/// All results of a graph, by instance.
async fn results(client: &Client, graph: &str) -> anyhow::Result<BTreeMap<String, Value>> {
    let page = linearizable(client, &format!("/v1/graphs/{graph}/results?limit={PAGE}")).await?;
    let results = page["results"].as_array().context("a page has results")?;
    let results = results.iter().map(|one| (one["id"].as_str().unwrap_or_default().to_owned(), one["result"].clone()));
    Ok(results.collect())
}
