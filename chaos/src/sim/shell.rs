//! Shell commands and permanent failures on a simulated cluster whose foragers and leaders crash.

use std::sync::atomic::Ordering;
use std::time::Duration;

use antfarm_model::NodeNo;
use antfarm_scheduler::{InstanceState, State};
use anyhow::{Context as _, ensure};
use serde_json::json;
use tokio::time::sleep;

use super::harness::{Harness, TIMEOUT};
use super::plan::Plan;
use super::run::{await_ready, run_script};
use crate::random::Random;

#[test]
fn shell_commands_keep_their_output_format_and_permanent_failures_are_not_retried() {
    for seed in 1..=3 {
        let plan = Plan { queens: 3, foragers: 2, old_queens: 0, ..Plan::with_fixed_settings(seed) };
        let result = run_script(&plan, async |harness, plan, _| run_shell_graph(harness, plan).await);
        assert_eq!(result.err().map(|error| format!("{error:#}")), None, "seed {seed}");
    }
}

async fn run_shell_graph(harness: &Harness, plan: &Plan) -> anyhow::Result<()> {
    let shell = &harness.foragers()[1];
    shell.allow_shell.store(true, Ordering::Relaxed);
    for machine in &harness.machines {
        machine.start();
    }
    await_ready(harness, plan).await?;
    let client = harness.client(&harness.queen_ids(), TIMEOUT);
    let graph = json!({"id": "g", "on_failure": "continue", "nodes": [
        {"id": "lines", "run": "labour", "output": "lines", "retries": 5},
        {"id": "nul", "tool": "echo", "args": "\0"},
        {"id": "permanent", "run": "work", "args": {"A": {"$ref": "nul"}}, "retries": 5},
    ]});
    client.submit_graph(graph.to_string(), "application/json").await?;
    let mut random = Random::new(plan.seed);
    for _ in 0..3 {
        sleep(Duration::from_millis(random.below(1_500))).await;
        let queen = harness.any_queen(&mut random);
        for machine in harness.queens().iter().filter(|machine| machine.host.0 == queen).chain([shell]) {
            machine.kill();
            machine.start();
        }
    }
    sleep(Duration::from_secs(20)).await;

    let result = client.result_text("g", "lines").await?;
    ensure!(result.starts_with(r#"["{\"fence\":"#), "the output was not read as lines: {result}");
    ensure!(
        harness.ledger.lines().iter().all(|line| line.forager == shell.name),
        "a forager without allow_shell ran it"
    );
    for queen in harness.queens() {
        let find = |state: &State| state.graph_named("g")?.instance(NodeNo(2), 0).cloned();
        let instance = queen.with_queen(|handle, _| handle.read(find)).flatten().context("a queen lacks the graph")?;
        ensure!((instance.state, instance.failures) == (InstanceState::Failed, 1), "{instance:?}");
    }
    Ok(())
}
