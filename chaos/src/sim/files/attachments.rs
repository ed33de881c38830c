//! Attachments through crashes, a failing store and a revision that moves their instances.
//!
//! Only a node with `run` can have them, and the general workload calls tools.

use std::fs;
use std::path::Path;
use std::time::Duration;

use antfarm_client::api::requests::RunOptions;
use antfarm_forager::{ProgramCall, ProgramEnd};
use anyhow::{Context as _, ensure};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::Trouble;
use super::garbage::garbage;
use crate::random::Random;
use crate::sim::features::{Feature, Features};
use crate::sim::harness::{Harness, TIMEOUT};
use crate::sim::plan::Plan;
use crate::sim::run::run_script;
use crate::work::files::download;

/// The command of the nodes.
pub(in crate::sim) const PROGRAM: &str = "attach";

/// It exceeds the interval of an idle leader's sweeps.
const SETTLING_TIME: Duration = Duration::from_secs(90);

/// Joins its arguments, with the content of each attachment in place of its name, and attaches that text.
pub(in crate::sim) async fn run(call: &ProgramCall) -> ProgramEnd {
    sleep(Duration::from_millis(300)).await;
    let args: Value = serde_json::from_str(&call.input).expect("arguments are JSON");
    let content = |word: &Value| match word.as_str().expect("each argument is a string") {
        name if name.starts_with('.') => {
            fs::read_to_string(Path::new(&call.environment["PWD"]).join(name)).expect("an attachment is placed")
        }
        text => text.to_owned(),
    };
    let text: String = args.as_array().expect("a list").iter().map(content).collect();
    let path = format!("{}text", call.environment["ANTFARM_ATTACH"]);
    let (directory, name) = path.rsplit_once('/').expect("it is in a directory");
    fs::create_dir_all(directory).and_then(|()| fs::write(&path, text)).expect("a forager's directory is writable");
    ProgramEnd { code: 0, output: json!(name).to_string() }
}

#[test]
#[ignore = "long: simulates four seeds with files"]
fn long_check_attachments_reach_their_readers_through_faults_and_a_revision_and_leave_no_garbage() {
    for seed in 1..=4 {
        let plan = Plan::with_features(seed, Features::default().with([Feature::Files]));
        let result = run_script(&plan, async |harness, plan, _| pass_and_revise(harness, plan).await);
        assert_eq!(result.err().map(|error| format!("{error:#}")), None, "seed {seed}");
    }
}

fn graph(items: &[&str]) -> (String, &'static str) {
    let node = |effects, args| json!({"run": PROGRAM, "persistent": true, "effects": effects, "args": args});
    let (mut first, mut second) = (node("pure", json!([{"$item": ""}])), node("guarded", json!([{"$item": ""}, ";"])));
    (first["for_each"], second["for_each"]) = (json!(items), json!({"$ref": "first"}));
    let nodes = json!({"first": first, "second": second, "all": node("idempotent", json!({"$ref": "second"}))});
    let defaults = json!({"attachments": true, "near_inputs": true, "retries": 20, "backoff": "10ms"});
    (json!({"id": "g", "defaults": defaults, "nodes": nodes}).to_string(), "application/json")
}

async fn pass_and_revise(harness: &Harness, plan: &Plan) -> anyhow::Result<()> {
    super::start_with_shell(harness, plan).await?;
    let (store, client) = (&harness.files.as_ref().context("no files")?.store, harness.client(&[1, 2, 3], TIMEOUT));
    let (document, kind) = graph(&["a", "b", "c"]);
    client.submit_graph(document, kind).await?;
    let mut random = Random::new(plan.seed);
    let hosts: Vec<_> = harness.machines.iter().map(|machine| machine.host).collect();
    let mut disturb_and_expect = async |expected: &str| {
        for fault in 0..6 {
            store.disturb(fault, Trouble::Flaky, hosts.clone(), Duration::from_millis(random.below(400))).await;
            let machine = &harness.machines[random.in_range(0..hosts.len())];
            machine.kill();
            machine.start();
        }
        sleep(SETTLING_TIME).await;
        let files = download(&client, "g", "all").await?;
        ensure!(files.values().eq([expected]), "{files:?}");
        let leader = harness.leader()?;
        let garbage = leader.with_queen(|queen, _| queen.read(|state| garbage(state, store.keys())));
        ensure!(garbage == Some(Vec::new()), "the store still has {garbage:?}");
        let of_foragers = harness.foragers().iter().filter_map(|forager| forager.files.as_ref());
        let leftovers: Vec<_> = of_foragers.flat_map(super::MachineFiles::leftovers).collect();
        ensure!(leftovers.is_empty(), "foragers still have {leftovers:?}");
        Ok(())
    };
    disturb_and_expect("a;b;c;").await?;
    let mut options = RunOptions::default();
    options.run = Some(1);
    client.revise_graph("g", graph(&["d", "c", "a"]), None, &options).await?;
    disturb_and_expect("d;c;a;").await
}
