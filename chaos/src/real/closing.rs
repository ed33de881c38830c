//! The last phase of a run: times the recovery after the last fault, and reads the final state.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde_json::Value;

use super::config::FORAGERS;
use super::harness::{Harness, TIMEOUT};
use super::watch::position;
use crate::history::{Call, Goal, GraphShown, GraphSpec, NodeSpec, RecordWriter, Tool, What};
use crate::work::RequestOutcome;

/// The interval between polls.
const POLL_INTERVAL: Duration = Duration::from_millis(30);

/// The timeout for any goal. Each goal's checker enforces its own, shorter bound.
const GOAL_TIMEOUT: Duration = Duration::from_secs(75);

/// The page size for list requests.
const PAGE: usize = 1_000;

/// Waits until every queen has replayed its log and listens. A fault that restarted a queen is not over until then.
pub(super) fn await_restarts(harness: &Harness<'_>, records: &mut RecordWriter<'_>) {
    await_goal(records, Goal::Maintenance, Instant::now(), || all_respond(harness));
}

/// Waits for each liveness goal in turn and records how long it took. Returns whether a leader was found.
pub(super) fn settle(harness: &Harness<'_>, records: &mut RecordWriter<'_>) -> bool {
    let healed = Instant::now();
    let leader = await_goal(records, Goal::Leader, healed, || linearizable(harness, "/v1/graphs?limit=1").map(drop));
    if leader.is_none() {
        return false;
    }
    let leader = Instant::now();
    let fresh = fresh_graph("fresh");
    harness.submitted().graphs.push(fresh.clone());
    let mut client_records = harness.recorder.writer("closing-client");
    await_goal(records, Goal::FreshSubmission, leader, || {
        submit(harness, &mut client_records, harness.cluster.queens()[0], &fresh)
    });
    if await_goal(records, Goal::AllFinal, leader, || operators_finished(harness).and_then(|()| all_final(harness)))
        .is_some()
    {
        let mut sampler = harness.recorder.writer("closing-poll");
        await_goal(records, Goal::Settled, Instant::now(), || settled(harness, &mut sampler));
    }
    true
}

/// Records the final state and results of every graph.
pub(super) fn final_reads(harness: &Harness<'_>, records: &mut RecordWriter<'_>) -> anyhow::Result<()> {
    let mut after = String::new();
    loop {
        let page = linearizable(harness, &format!("/v1/graphs?limit={PAGE}{after}"))?;
        for graph in page["graphs"].as_array().context("a page has graphs")? {
            let graph = GraphShown::read(graph).context("a graph has the usual fields")?;
            let results = results(harness, &graph.id)?;
            records.write(What::Final { graph, results });
        }
        match page["next"].as_str() {
            Some(next) => after = format!("&after={next}"),
            None => return Ok(()),
        }
    }
}

/// Polls `check` until it succeeds, then records and returns the time since `since`. Returns `None` on a timeout.
pub(super) fn await_goal(
    records: &mut RecordWriter<'_>,
    goal: Goal,
    since: Instant,
    check: impl FnMut() -> anyhow::Result<()>,
) -> Option<Duration> {
    let (after, last_look) = match poll_until_ok(since, check) {
        Ok(after) => (Some(after), String::new()),
        Err(last_look) => (None, last_look),
    };
    let after_ms = after.map(|after| u64::try_from(after.as_millis()).unwrap_or(u64::MAX));
    records.write(What::Reached { goal, after_ms, last_look });
    after
}

/// Polls `check` until it succeeds. Returns the time since `since`, or the last error on a timeout.
fn poll_until_ok(since: Instant, mut check: impl FnMut() -> anyhow::Result<()>) -> Result<Duration, String> {
    let give_up = Instant::now() + GOAL_TIMEOUT;
    loop {
        match check() {
            Ok(()) => return Ok(since.elapsed()),
            Err(last) if Instant::now() > give_up => return Err(format!("{last:#}")),
            Err(_) => std::thread::sleep(POLL_INTERVAL),
        }
    }
}

fn all_respond(harness: &Harness<'_>) -> anyhow::Result<()> {
    harness.cluster.queens().into_iter().try_for_each(|queen| {
        let answer = harness.cluster.http(queen).within(TIMEOUT).get("/healthz")?;
        ensure!(answer.status == 200, "queen-{queen} is not healthy");
        Ok(())
    })
}

/// Performs a linearizable read, trying each queen in turn.
pub(super) fn linearizable(harness: &Harness<'_>, path: &str) -> anyhow::Result<Value> {
    let mut last = None;
    for queen in harness.cluster.queens() {
        match harness.cluster.http(queen).within(TIMEOUT).get(path).and_then(|answer| answer.ok()) {
            Ok(body) => return Ok(body),
            Err(error) => last = Some(error.context(format!("queen-{queen}"))),
        }
    }
    Err(last.context("there are queens")?)
}

pub(super) fn fresh_graph(id: &str) -> GraphSpec {
    let tool = Tool::Echo { word: "fresh".into() };
    GraphSpec::new(id.into(), vec![NodeSpec::new("only", tool, &[])])
}

pub(super) fn submit(
    harness: &Harness<'_>,
    records: &mut RecordWriter<'_>,
    queen: u16,
    graph: &GraphSpec,
) -> anyhow::Result<()> {
    let outcome = harness.call_queen(records, queen, &Call::Submit { graph: graph.clone() });
    ensure!(matches!(outcome, RequestOutcome::Done), "a fresh submission is not acknowledged");
    Ok(())
}

/// Succeeds once the operators have finished, so that none of them can still retry a graph or resume a schedule.
fn operators_finished(harness: &Harness<'_>) -> anyhow::Result<()> {
    ensure!(harness.working.is_closed(), "{} operators have requests in flight", harness.working.receiver_count());
    Ok(())
}

/// Succeeds if all graphs have ended, including those whose submission was committed but never acknowledged.
fn all_final(harness: &Harness<'_>) -> anyhow::Result<()> {
    let page = linearizable(harness, &format!("/v1/graphs?state=running&limit={PAGE}"))?;
    let running = page["graphs"].as_array().context("a page has graphs")?;
    let Some(first) = running.first() else { return Ok(()) };
    let id = first["id"].as_str().unwrap_or_default();
    let nodes = linearizable(harness, &format!("/v1/graphs/{id}/nodes?limit={PAGE}"));
    let nodes = nodes.map_or_default(|nodes| nodes["nodes"].to_string());
    anyhow::bail!("{} graphs run, such as {id}: {nodes}", running.len())
}

fn settled(harness: &Harness<'_>, records: &mut RecordWriter<'_>) -> anyhow::Result<()> {
    let mut seen = Vec::new();
    for queen in harness.cluster.queens() {
        let cluster = position(harness, queen, records).with_context(|| format!("queen-{queen} does not answer"))?;
        ensure!(cluster["open_attempts"] == 0, "{} attempts are open", cluster["open_attempts"]);
        ensure!(cluster["leader"].is_u64(), "queen-{queen} knows no leader");
        seen.push(
            [&cluster["applied_index"], &cluster["state_digest"], &cluster["leader"], &cluster["term"]]
                .map(Value::to_string),
        );
    }
    ensure!(seen.iter().all(|one| *one == seen[0]), "queens differ: {seen:?}");
    let foragers = linearizable(harness, "/v1/foragers")?;
    let foragers = foragers["foragers"].as_array().context("a page has foragers")?;
    let ready = foragers.iter().filter(|one| one["state"] == "ready").count();
    ensure!(ready == usize::from(FORAGERS) && ready == foragers.len(), "foragers are {foragers:?}");
    Ok(())
}

/// All results of a graph, by instance.
fn results(harness: &Harness<'_>, graph: &str) -> anyhow::Result<BTreeMap<String, Value>> {
    let page = linearizable(harness, &format!("/v1/graphs/{graph}/results?limit={PAGE}"))?;
    let results = page["results"].as_array().context("a page has results")?;
    let results = results.iter().map(|one| (one["id"].as_str().unwrap_or_default().to_owned(), one["result"].clone()));
    Ok(results.collect())
}
