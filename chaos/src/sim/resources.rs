//! The feature Resources: foragers whose capacity changes at each start, and clients whose nodes compete for it.

mod allocations;

use std::time::Duration;

use antfarm_forager::{Capacity, ForagerConfig, ForagerOptions, ProgramCall, ToolProgram};
use antfarm_model::{FeatureLevel, Name};
use anyhow::ensure;
use tokio::time::{Instant, sleep};

use super::client::submit;
use super::closing::{await_goal, settle};
use super::collector::RecordWriter;
use super::features::Feature;
use super::harness::{Harness, TIMEOUT};
use super::plan::{Fault, FaultAction, Plan, Victim};
use crate::history::{Call, Goal, Grant, Tool};
use crate::random::Random;
use crate::work::resources::{LARGE_NODE, REVISIONS, capacity, contest, gpu_ids, graph, manifests, pipelined};
use crate::work::{RequestOutcome, SIZED_PROGRAMS};

const MAX_PAUSE_MS: u64 = 3_500;
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// How long a contest runs during the faults before the next replaces it.
const CONTEST_PERIOD: Duration = Duration::from_secs(9);

/// The number of extra restarts of foragers. They are short, so that programs survive them.
const RESTARTS: usize = 3;

/// Adds the restarts. The client with requests takes the place of a plain one, which keeps the run's cost level.
pub(super) fn add_to(mut plan: Plan) -> Plan {
    if !plan.has(Feature::Resources) {
        return plan;
    }
    plan.clients -= 1;
    let mut random = Random::new(plan.seed ^ 0x6b0_5123);
    for _ in 0..RESTARTS {
        let number = plan.faults.iter().map(|fault| fault.number + 1).max().unwrap_or(0);
        let [at, lasts] = [random.below(7_500), 10 + random.below(200)].map(Duration::from_millis);
        let action = FaultAction::Kill(if random.percent(40) { Victim::AllForagers } else { Victim::Forager });
        plan.faults.push(Fault { number, at, lasts, action, pick: random.next() });
    }
    plan
}

/// Configures a forager with the revision for its `turn`, and passes that revision to each of its programs.
pub(super) fn configure_forager(config: &mut ForagerConfig, options: &mut ForagerOptions, turn: u32) {
    options.allow_shell = true;
    let revision = turn % REVISIONS;
    let amounts = capacity(config.name.as_str(), revision);
    if !amounts.is_empty() {
        let ids = gpu_ids(revision).iter().map(ToString::to_string);
        options.resources = Capacity::from(amounts).with_gpus(ids.collect());
    }
    for program in &SIZED_PROGRAMS {
        let name = Name::new(program.name).expect("a name");
        config.tools.insert(name.clone(), ToolProgram { command: vec![program.name.to_owned()] });
        options.programs.entry(name).or_default().allow_files = options.files_dir.is_some();
    }
    for tool in config.tools.values_mut() {
        tool.command.insert(0, revision.to_string());
    }
}

/// What a program was given. `None` in a run without this feature.
pub(super) fn grant(call: &ProgramCall) -> Option<Grant> {
    let gpus = call.environment.get("CUDA_VISIBLE_DEVICES").into_iter().flat_map(|ids| ids.split_terminator(','));
    Some(Grant {
        revision: call.command.first()?.parse().ok()?,
        cpus: call.environment.get("ANTFARM_CPUS").and_then(|cpus| cpus.parse().ok()),
        gpus: gpus.map(str::to_owned).collect(),
    })
}

pub(super) fn start(harness: &Harness, plan: &Plan) {
    if plan.has(Feature::Resources) {
        let random = Random::new(plan.seed ^ 0x51_2ed5 ^ harness.first_number());
        harness.clients.spawn(Box::pin(allocations::record(harness.clone())));
        harness.clients.spawn(Box::pin(work(harness.clone(), plan.has(Feature::AutoPrefetch), random)));
    }
}

async fn work(harness: Harness, has_bursts: bool, mut random: Random) {
    let _working = harness.begin_work();
    let client = harness.client(&harness.queen_ids(), TIMEOUT);
    for manifest in manifests() {
        let tool = serde_json::from_value(manifest).expect("it is a manifest");
        // Retry, because the cluster refuses this manifest below feature level 3.
        while harness.has_work() && client.define_tool(&tool).await.is_err() {
            sleep(RETRY_DELAY).await;
        }
    }
    harness.clients.spawn(Box::pin(hold_contests(harness.clone(), Random::new(random.next()))));
    let mut records = harness.collector.writer("client-resources");
    let mut submitted = harness.first_number();
    while harness.has_work() {
        submitted += 1;
        let has_limits = random.percent(25) && client.tool_definition(Tool::Paced.name()).await.is_ok();
        let graph = if has_bursts && random.percent(30) {
            pipelined(format!("pipelined-{submitted}"), submitted.is_multiple_of(2))
        } else {
            graph(format!("sized-{submitted}"), has_limits, &mut random)
        };
        harness.submitted().graphs.push(graph.clone());
        submit(&harness, &mut records, harness.any_queen(&mut random), &graph).await;
        sleep(Duration::from_millis(random.below(MAX_PAUSE_MS))).await;
    }
}

/// Keeps a large node waiting, so that faults, snapshots and backups meet reservations.
async fn hold_contests(harness: Harness, mut random: Random) {
    let _working = harness.begin_work();
    let mut records = harness.collector.writer("client-contests");
    let (mut submitted, mut uncancelled) = (harness.first_number(), Vec::new());
    while harness.has_work() {
        submitted += 1;
        let graph = contest(format!("contest-{submitted}"));
        submit(&harness, &mut records, harness.any_queen(&mut random), &graph).await;
        let until = Instant::now() + CONTEST_PERIOD;
        while harness.has_work() && Instant::now() < until {
            sleep(RETRY_DELAY).await;
        }
        uncancelled.push(Call::Cancel { graph: graph.id });
        for call in std::mem::take(&mut uncancelled) {
            let outcome = harness.call_queen(&mut records, harness.any_queen(&mut random), &call).await;
            uncancelled.extend((outcome == RequestOutcome::Unknown).then_some(call));
        }
    }
}

/// Times a contest in a settled cluster, and lets the cluster settle again.
pub(super) async fn time_contest(harness: &Harness, plan: &Plan, records: &mut RecordWriter) {
    if !plan.has(Feature::Resources) {
        return;
    }
    let client = harness.client(&harness.queen_ids(), TIMEOUT);
    if client.show_cluster().await.is_ok_and(|status| status.feature_level < FeatureLevel::V3.0) {
        return;
    }
    let (graph, mut calls) = (contest("last-contest".into()), harness.collector.writer("client-last-contest"));
    submit(harness, &mut calls, 1, &graph).await;
    await_goal(records, Goal::LargeNodeRuns, async || {
        sleep(Duration::from_millis(200)).await;
        let state = client.show_node(&graph.id, LARGE_NODE).await?.state;
        ensure!(state == "succeeded", "the large node is {state}");
        Ok(())
    })
    .await;
    harness.call_queen(&mut calls, 1, &Call::Cancel { graph: graph.id }).await;
    settle(harness, records).await;
}
