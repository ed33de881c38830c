//! The last phase of a run: times the recovery after the last fault, and reads the final state.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde_json::Value;

use super::config::FORAGERS;
use super::field::{Field, PATIENCE};
use super::watch::position;
use crate::history::{Call, Goal, GraphShown, GraphSpec, NodeSpec, Scribe, Tool, What};
use crate::work::Came;

/// The interval between polls.
const LOOK_EVERY: Duration = Duration::from_millis(30);

/// The timeout for any goal. Each goal's checker enforces its own, shorter bound.
const GIVE_UP_AFTER: Duration = Duration::from_secs(75);

/// The page size for list requests.
const PAGE: usize = 1_000;

/// Waits until every queen has replayed its log and listens. Only then is a fault that restarted it over.
pub(super) fn await_restarts(field: &Field<'_>, scribe: &mut Scribe<'_>) {
    goal(scribe, Goal::Maintenance, Instant::now(), || all_answer(field));
}

/// Waits for each liveness goal in turn and records how long it took. Returns whether a leader was found.
pub(super) fn settle(field: &Field<'_>, scribe: &mut Scribe<'_>) -> bool {
    let healed = Instant::now();
    let leader = goal(scribe, Goal::Leader, healed, || linearizable(field, "/v1/graphs?limit=1").map(drop));
    if leader.is_none() {
        return false;
    }
    let leader = Instant::now();
    let fresh = fresh_graph("fresh");
    field.known().graphs.push(fresh.clone());
    let mut asker = field.recorder.scribe("closing-client");
    goal(scribe, Goal::FreshSubmission, leader, || submit(field, &mut asker, field.cluster.queens()[0], &fresh));
    if goal(scribe, Goal::AllFinal, leader, || operators_rest(field).and_then(|()| all_final(field))).is_some() {
        let mut looker = field.recorder.scribe("closing-poll");
        goal(scribe, Goal::Settled, Instant::now(), || settled(field, &mut looker));
    }
    true
}

/// Records the final state and results of every graph.
pub(super) fn final_reads(field: &Field<'_>, scribe: &mut Scribe<'_>) -> anyhow::Result<()> {
    let mut after = String::new();
    loop {
        let page = linearizable(field, &format!("/v1/graphs?limit={PAGE}{after}"))?;
        for graph in page["graphs"].as_array().context("a page has graphs")? {
            let graph = GraphShown::read(graph).context("a graph is shown as ever")?;
            let results = results(field, &graph.id)?;
            scribe.write(What::Final { graph, results });
        }
        match page["next"].as_str() {
            Some(next) => after = format!("&after={next}"),
            None => return Ok(()),
        }
    }
}

/// Polls `look` until it succeeds, then records and returns the time since `since`. Returns `None` on a timeout.
pub(super) fn goal(
    scribe: &mut Scribe<'_>,
    goal: Goal,
    since: Instant,
    look: impl FnMut() -> anyhow::Result<()>,
) -> Option<Duration> {
    let (after, last_look) = match reach(since, look) {
        Ok(after) => (Some(after), String::new()),
        Err(last_look) => (None, last_look),
    };
    let after_ms = after.map(|after| u64::try_from(after.as_millis()).unwrap_or(u64::MAX));
    scribe.write(What::Reached { goal, after_ms, last_look });
    after
}

/// Polls `look` until it succeeds. Returns the time since `since`, or the last error on a timeout.
fn reach(since: Instant, mut look: impl FnMut() -> anyhow::Result<()>) -> Result<Duration, String> {
    let give_up = Instant::now() + GIVE_UP_AFTER;
    loop {
        match look() {
            Ok(()) => return Ok(since.elapsed()),
            Err(last) if Instant::now() > give_up => return Err(format!("{last:#}")),
            Err(_) => std::thread::sleep(LOOK_EVERY),
        }
    }
}

fn all_answer(field: &Field<'_>) -> anyhow::Result<()> {
    field.cluster.queens().into_iter().try_for_each(|queen| {
        let answer = field.cluster.http(queen).within(PATIENCE).get("/healthz")?;
        ensure!(answer.status == 200, "queen-{queen} is not healthy");
        Ok(())
    })
}

/// Performs a linearizable read, trying each queen in turn.
pub(super) fn linearizable(field: &Field<'_>, path: &str) -> anyhow::Result<Value> {
    let mut last = None;
    for queen in field.cluster.queens() {
        match field.cluster.http(queen).within(PATIENCE).get(path).and_then(|answer| answer.ok()) {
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

pub(super) fn submit(field: &Field<'_>, scribe: &mut Scribe<'_>, queen: u16, graph: &GraphSpec) -> anyhow::Result<()> {
    let came = field.ask(scribe, queen, &Call::Submit { graph: graph.clone() });
    ensure!(matches!(came, Came::Done), "a fresh submission is not acknowledged");
    Ok(())
}

/// Succeeds once the operators have finished, so that none can still retry a graph or resume a schedule.
fn operators_rest(field: &Field<'_>) -> anyhow::Result<()> {
    ensure!(field.working.is_closed(), "{} operators have requests under way", field.working.receiver_count());
    Ok(())
}

/// Succeeds if all graphs have ended, including those whose submission was committed but never acknowledged.
fn all_final(field: &Field<'_>) -> anyhow::Result<()> {
    let page = linearizable(field, &format!("/v1/graphs?state=running&limit={PAGE}"))?;
    let running = page["graphs"].as_array().context("a page has graphs")?;
    let Some(first) = running.first() else { return Ok(()) };
    let id = first["id"].as_str().unwrap_or_default();
    let nodes = linearizable(field, &format!("/v1/graphs/{id}/nodes?limit={PAGE}"));
    let nodes = nodes.map(|nodes| nodes["nodes"].to_string()).unwrap_or_default();
    anyhow::bail!("{} graphs run, such as {id}: {nodes}", running.len())
}

fn settled(field: &Field<'_>, scribe: &mut Scribe<'_>) -> anyhow::Result<()> {
    let mut seen = Vec::new();
    for queen in field.cluster.queens() {
        let cluster = position(field, queen, scribe).with_context(|| format!("queen-{queen} does not answer"))?;
        ensure!(cluster["open_attempts"] == 0, "{} attempts are open", cluster["open_attempts"]);
        ensure!(cluster["leader"].is_u64(), "queen-{queen} knows no leader");
        seen.push(
            [&cluster["applied_index"], &cluster["state_digest"], &cluster["leader"], &cluster["term"]]
                .map(Value::to_string),
        );
    }
    ensure!(seen.iter().all(|one| *one == seen[0]), "queens differ: {seen:?}");
    let foragers = linearizable(field, "/v1/foragers")?;
    let foragers = foragers["foragers"].as_array().context("a page has foragers")?;
    let ready = foragers.iter().filter(|one| one["state"] == "ready").count();
    ensure!(ready == usize::from(FORAGERS) && ready == foragers.len(), "foragers are {foragers:?}");
    Ok(())
}

/// All results of a graph, by instance.
fn results(field: &Field<'_>, graph: &str) -> anyhow::Result<BTreeMap<String, Value>> {
    let page = linearizable(field, &format!("/v1/graphs/{graph}/results?limit={PAGE}"))?;
    let results = page["results"].as_array().context("a page has results")?;
    let results = results.iter().map(|one| (one["id"].as_str().unwrap_or_default().to_owned(), one["result"].clone()));
    Ok(results.collect())
}
