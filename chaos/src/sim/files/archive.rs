//! Shortens the retention after the final reads, so that the run's graphs are archived while leaders and the store fail.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_client::{Ask, Client, Page};
use antfarm_model::Span;
use antfarm_scheduler::State;
use anyhow::ensure;
use tokio::time::sleep;

use super::faults::TROUBLES;
use super::{Files, removable_outputs};
use crate::history::Goal;
use crate::random::Random;
use crate::sim::closing::await_goal;
use crate::sim::collector::RecordWriter;
use crate::sim::harness::{Harness, TIMEOUT};
use crate::sim::plan::Plan;

/// The graphs that finished within this time before the last one become due one by one, and the others at once.
const SPREAD: Span = Span::from_secs(8);

/// Maximum number of graphs whose results and attempts are compared.
const MAX_COMPARED: usize = 16;

const ROUNDS: usize = 4;

/// The percentage of runs in which the store is full, until expired outputs make room for the archive.
const FULL_PERCENT: u64 = 35;

/// The longest wait for the leader to begin a batch, in steps of [`STEP`].
const MAX_STEPS: usize = 300;
const STEP: Duration = Duration::from_millis(10);

/// The maximum duration of a fault, in milliseconds.
const MAX_FAULT_MS: u64 = 2_500;

/// Times the goal that every finished graph is listed in the archive once, and that a sample reads as it did before.
pub(in crate::sim) async fn archive_under_faults(harness: &Harness, plan: &Plan, records: &mut RecordWriter) {
    let Some(files) = &harness.files else { return };
    let client = harness.client(&harness.queen_ids(), 4 * TIMEOUT);
    let (mut before, mut retention) = (BTreeMap::new(), None);
    await_goal(records, Goal::Archived, async || {
        let leader = harness.leader()?;
        let Some((graphs, age)) = leader.with_queen(|queen, _| queen.read(finished)).flatten() else { return Ok(()) };
        // Reading all of them would take as long as the run.
        let step = graphs.len().div_ceil(MAX_COMPARED);
        for (position, graph) in graphs.into_iter().enumerate() {
            let read = if position % step == 0 { Some(contents(&client, &graph).await?) } else { None };
            before.insert(graph, read);
        }
        retention = Some(Span(age.0 + SPREAD.0));
        Ok(())
    })
    .await;
    let Some(retention) = retention else { return };
    if Random::new(plan.seed ^ 0xf0_11ed).percent(FULL_PERCENT) && removable_outputs(harness).is_some() {
        files.store.fill();
    }
    for queen in harness.queens() {
        queen.retention.get_or_init(|| retention);
        queen.kill();
        queen.start();
    }
    let mut random = Random::new(plan.seed ^ 0xa2c_417e);
    for _ in 0..ROUNDS {
        disturb_next_batch(harness, files, &mut random).await;
    }
    await_goal(records, Goal::Archived, async || check(&client, &before).await).await;
}

/// The finished graphs as `ID@NUMBER`, and the age of the newest. `None` without any, or below feature level 3.
fn finished(state: &State) -> Option<(Vec<String>, Span)> {
    let (newest, _) = state.removable_graphs().last().filter(|_| state.archive().is_on())?;
    let graphs = state.removable_graphs().filter_map(|(_, graph)| state.graph(graph));
    Some((graphs.map(|it| format!("{}@{}", it.shape().graph().id, it.no.0)).collect(), state.elapsed().since(newest)))
}

async fn contents(client: &Client, graph: &str) -> anyhow::Result<[String; 2]> {
    let read = async |part| client.ask(&Ask::read(format!("/v1/graphs/{graph}/{part}"))).await.map(|it| it.text());
    Ok([read("results").await?, read("timeline").await?])
}

/// Injects one fault just after the next write to the archive.
async fn disturb_next_batch(harness: &Harness, files: &Files, random: &mut Random) {
    let objects = || files.store.count_written("archive/");
    let known = objects();
    for _ in (0..MAX_STEPS).take_while(|_| objects() == known) {
        sleep(STEP).await;
    }
    let Ok(leader) = harness.leader() else { return };
    let lasts = Duration::from_millis(random.below(MAX_FAULT_MS));
    if random.percent(40) {
        files.store.disturb(u64::MAX, TROUBLES[random.in_range(0..TROUBLES.len())], vec![leader.host], lasts).await;
    } else if random.percent(50) {
        leader.pause();
        sleep(lasts).await;
        leader.resume();
    } else {
        leader.cut_power();
        sleep(lasts).await;
        leader.start();
    }
}

async fn check(client: &Client, before: &BTreeMap<String, Option<[String; 2]>>) -> anyhow::Result<()> {
    let (mut page, mut listed) = (Page::first(), Vec::new());
    loop {
        let list = client.list_archived_graphs(&page, None).await?;
        listed.extend(list.graphs.iter().map(|graph| format!("{}@{}", graph.id, graph.number)));
        page.after = list.next;
        if page.after.is_none() {
            break;
        }
    }
    let wrong = before.keys().find(|graph| listed.iter().filter(|one| one == graph).count() != 1);
    if let Some(graph) = wrong {
        sleep(Duration::from_secs(1)).await; // the leader looks for due graphs no more often
        anyhow::bail!("{graph} is not listed exactly once in {listed:?}");
    }
    for (graph, expected) in before {
        let Some(expected) = expected else { continue };
        let found = contents(client, graph).await?;
        ensure!(found == *expected, "{graph} changed from {expected:?} to {found:?}");
    }
    Ok(())
}
