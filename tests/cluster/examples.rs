//! The examples behave as their comments describe, with the tools that ship with them.

mod etl;
mod first_hour;
mod flow;
mod http_batch;
mod map_reduce;
pub(crate) mod train;

use std::fs;
use std::path::{Path, PathBuf};

use antfarm_testkit::{Command, Finished, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::support::dev_cluster::Dev;
use crate::support::fixtures::SHORT_TIMEOUT;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("the package stands in the workspace").to_owned()
}

fn example(file: &str) -> String {
    root().join("examples").join(file).to_str().expect("UTF-8").to_owned()
}

/// Starts an `antfarm dev` cluster with the tools in `examples/tools.toml`.
fn dev() -> Dev {
    let dev = Dev::start_exclusive(&["--tools", &example("tools.toml")]);
    wait_until("the tools of the examples", SHORT_TIMEOUT, || {
        ensure!(dev.running.stderr().contains("tools: "), "{}", dev.running.stderr());
        Ok(())
    });
    dev
}

/// Submits an example, and waits until it ends.
fn run(dev: &Dev, file: &str) -> Finished {
    dev.command(&["submit", "--wait", &example(file)]).run()
}

fn result(dev: &Dev, graph: &str, node: &str) -> Value {
    dev.command(&["graph", "results", graph, node]).run().exits(0).json()
}

fn run_node_show(dev: &Dev, node: &str) -> Finished {
    dev.command(&["node", "show", node, "--json"]).run()
}

fn show(dev: &Dev, node: &str) -> Value {
    run_node_show(dev, node).exits(0).json()
}

fn explained(dev: &Dev, node: &str) -> String {
    dev.command(&["node", "explain", node]).run().exits(0).stdout
}

#[test]
fn every_example_graph_passes_check_with_the_example_tools() {
    let graphs = fs::read_dir(root().join("examples")).expect("a folder can be read");
    let graphs = graphs.map(|entry| entry.expect("an entry can be read").path());
    let graphs: Vec<PathBuf> = graphs.filter(|path| path.extension().is_some_and(|kind| kind == "yaml")).collect();
    assert_eq!(graphs.len(), 5, "{graphs:?}");
    let mut arguments = vec!["check".to_owned(), "--tools".to_owned(), example("tools.toml")];
    arguments.extend(graphs.iter().map(|path| path.to_str().expect("UTF-8").to_owned()));
    arguments.extend(["map-reduce/graph.yaml", "train/train.yaml"].map(example));
    let _ = Command::antfarm(&arguments).run().exits(0);
}

#[test]
fn the_pipeline_example_passes_parts_of_results_to_successors() {
    let dev = dev();
    let _ = run(&dev, "pipeline.yaml").exits(0);
    let summary = result(&dev, "pipeline", "summary");
    let longest = &summary["longest"];
    let path = longest["path"].as_str().expect("a path");
    let bytes = fs::metadata(root().join(path)).expect("the longest text").len();
    assert_eq!(longest["bytes"].as_u64(), Some(bytes), "{summary}");
    assert!(summary["total_bytes"].as_u64() > Some(bytes), "{summary}");
    let [first, second] = summary["about"].as_array().expect("a list").as_slice() else { panic!("{summary}") };
    assert_eq!(first["path"], path);
    assert_ne!(second["path"], path);
    assert!(first["headings"].as_array().is_some_and(|headings| !headings.is_empty()), "{summary}");
}

#[test]
fn the_deadlines_example_expires_its_late_node_and_runs_pinned_nodes_on_their_foragers() {
    let dev = dev();
    let ended = run(&dev, "deadlines.yaml").exits(1);
    assert!(ended.stdout.contains("too-late expired"), "{}", ended.stdout);
    let count = result(&dev, "deadlines", "count");
    assert_eq!(count, json!({"1 to 20000": 2262, "20001 to 40000": 1941}));
    for (node, forager) in [("deadlines/here", "forager-1"), ("deadlines/there", "forager-2")] {
        assert_eq!(show(&dev, node)["attempt_list"][0]["forager"], forager, "{node}");
    }
    let late = show(&dev, "deadlines/too-late");
    assert_eq!((&late["state"], &late["attempts"]), (&json!("expired"), &json!(0)), "{late}");
    assert!(explained(&dev, "deadlines/too-late").starts_with("too-late has expired"));
    assert!(explained(&dev, "deadlines/more").starts_with("more was skipped"));
}

#[test]
fn a_failing_branch_skips_only_its_dependents() {
    let dev = dev();
    let ended = run(&dev, "failing-branch.yaml").exits(1);
    assert!(ended.stdout.contains("4 of 6 nodes succeeded, 1 failed, 1 skipped"), "{}", ended.stdout);
    assert!(ended.stderr.contains("antfarm graph retry failing-branch"), "{}", ended.stderr);
    for (node, file) in [("readme-report", "README.md"), ("changelog-report", "CHANGELOG.md")] {
        let lines = fs::read_to_string(root().join(file)).expect("a page").lines().count();
        assert_eq!(result(&dev, "failing-branch", node), json!({"lines": lines}));
    }
    let log = wait_until("the forager with the log to be connected", SHORT_TIMEOUT, || {
        let logs = dev.command(&["node", "logs", "failing-branch/missing"]).run();
        ensure!(logs.code == Some(0), "{}", logs.stderr);
        Ok(logs.stdout)
    });
    assert!(log.contains("NO-SUCH-FILE.md"), "{log}");
    assert!(explained(&dev, "failing-branch/missing-report").starts_with("missing-report was skipped"));
}

#[test]
fn an_irrevocable_step_waits_for_an_operators_decision() {
    let dev = dev();
    let outbox = dev.scratch.path("outbox");
    let text = fs::read_to_string(example("irrevocable.yaml")).expect("the example");
    let text = text.replace("/tmp/antfarm-outbox", outbox.to_str().expect("UTF-8"));
    let graph = dev.scratch.write("irrevocable.yaml", &text);
    let _ = dev.command(&["submit", graph.to_str().expect("UTF-8")]).run().exits(0);
    let send = wait_until("a step that needs a decision", SHORT_TIMEOUT, || {
        // Retry a failed request, because file deletions by other tests can stall the disk that all queens share.
        let answer = run_node_show(&dev, "irrevocable/send");
        ensure!(answer.code == Some(0), "{}", answer.stderr);
        let send = answer.json();
        ensure!(send["state"] == "needs_decision", "{send}");
        Ok(send)
    });
    let fence = send["attempt_list"][0]["fence"].to_string();
    assert!(explained(&dev, "irrevocable/send").contains(&format!("--fence {fence}")));
    let letters = || fs::read_to_string(&outbox).expect("the outbox").lines().count();
    assert_eq!(letters(), 1, "the letter went out");

    let result_of_it = r#"{"sent": "to the queen"}"#;
    let decide = ["node", "decide", "irrevocable/send", "succeed", "--fence", &fence, "--result", result_of_it];
    let _ = dev.command(&decide).run().exits(0);
    let _ = dev.command(&["graph", "wait", "irrevocable"]).run().exits(0);
    assert_eq!(result(&dev, "irrevocable", "archive"), json!({"archived": {"sent": "to the queen"}}));
    assert_eq!(letters(), 1, "it was not sent again");
}
