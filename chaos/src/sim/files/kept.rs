//! The files of failed attempts, through crashes, a failing store and a revision that renumbers their node.
//!
//! Only a node with `run` can keep files, and the general workload calls tools.

use std::time::Duration;

use antfarm_client::api::requests::RunOptions;
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::Trouble;
use super::garbage::garbage;
use super::store::kept_failures;
use crate::random::Random;
use crate::sim::features::{Feature, Features};
use crate::sim::harness::{Harness, TIMEOUT};
use crate::sim::plan::Plan;
use crate::sim::run::run_script;
use crate::work::files::{download, outputs};

/// It exceeds the interval of an idle leader's sweeps.
const SETTLING_TIME: Duration = Duration::from_secs(90);

#[test]
fn kept_files_stay_through_faults_and_a_revision_until_their_node_is_removed() {
    for seed in 1..=3 {
        let plan = Plan::with_features(seed, Features::default().with([Feature::Files]));
        let result = run_script(&plan, async |harness, plan, _| fail_and_revise(harness, plan).await);
        assert_eq!(result.err().map(|error| format!("{error:#}")), None, "seed {seed}");
    }
}

fn graph(names: [&str; 2]) -> (String, &'static str) {
    let node = |name| {
        let (args, kept) = (json!({"FAILS": "yes"}), format!("out-{name}"));
        json!({"id": name, "run": "work", "args": args, "retries": 2, "backoff": "10ms", "keep_on_failure": kept})
    };
    let nodes: Value = names.into_iter().map(node).collect();
    (json!({"id": "g", "on_failure": "continue", "nodes": nodes}).to_string(), "application/json")
}

async fn fail_and_revise(harness: &Harness, plan: &Plan) -> anyhow::Result<()> {
    super::start_with_shell(harness, plan).await?;
    let (store, client) = (&harness.files.as_ref().context("no files")?.store, harness.client(&[1, 2, 3], TIMEOUT));
    let (document, kind) = graph(["removed", "moved"]);
    client.submit_graph(document, kind).await?;
    let mut random = Random::new(plan.seed);
    let hosts: Vec<_> = harness.machines.iter().map(|machine| machine.host).collect();
    for fault in 0..3 {
        store.disturb(fault, Trouble::Flaky, hosts.clone(), Duration::from_millis(random.below(500))).await;
        let machine = &harness.machines[random.in_range(0..hosts.len())];
        machine.kill();
        machine.start();
    }
    sleep(SETTLING_TIME).await;
    let earlier_attempts = client.list_attempts("g", "moved").await?.attempts.len();
    let mut options = RunOptions::default();
    options.run = Some(1);
    client.revise_graph("g", graph(["moved", "added"]), None, &options).await?;
    sleep(SETTLING_TIME).await;

    let leader = harness.leader()?;
    let found = leader.with_queen(|queen, _| queen.read(|state| (kept_failures(state), garbage(state, store.keys()))));
    let (kept, garbage) = found.context("the leader has stopped")?;
    ensure!(garbage.is_empty(), "the store still has {garbage:?}");
    let mut numbers = Vec::new();
    let attempts = client.list_attempts("g", "moved").await?.attempts;
    for (position, attempt) in attempts.iter().enumerate() {
        // The node's number tells it from another one that was assigned with the same fence.
        let number = u32::from(position < earlier_attempts);
        if kept.iter().any(|(id, files)| (id.instance.node.0, id.fence.0) == (number, attempt.fence) && files.is_some())
        {
            let files = download(&client, "g", &format!("moved@{}", attempt.fence)).await?;
            ensure!(files == outputs(("g", "moved", 0), attempt.fence), "{files:?}");
            numbers.push(number);
        }
    }
    ensure!(numbers.starts_with(&[1]) && numbers.ends_with(&[0; 3]), "kept {numbers:?} of {attempts:?}");
    Ok(())
}
