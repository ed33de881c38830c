//! `antfarm dev --kill-leader` runs graphs through a failover, and claims only what the foragers' logs show.

use std::path::Path;

use antfarm_testkit::{Command, Finished, Ports, Scratch, Turn, processes_in, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::GRAPH_TIMEOUT;

fn dev(scratch: &Scratch, ports: &Ports, more: &str) -> Command {
    let line = format!("dev --kill-leader --allow-shell --dir farm --base-port {} --exec g.yaml {more}", ports.base());
    Command::antfarm(line.split_whitespace()).in_folder(scratch.folder()).within(GRAPH_TIMEOUT)
}

/// Runs a command, and creates the file `killed` once the leader is dead.
fn run_past_kill(command: Command, scratch: &Scratch) -> Finished {
    let running = command.start();
    wait_until("the leader's death", GRAPH_TIMEOUT, || {
        ensure!(running.stderr().contains("was killed by signal 9"), "{}", running.stderr());
        Ok(())
    });
    scratch.write("killed", "");
    running.finish()
}

const AWAIT_KILL: &str = "until test -e killed; do sleep 0.05; done";

#[test]
fn the_first_command_of_the_readme_survives_its_leader_and_starts_each_task_once() {
    let (_turn, ports) = (Turn::exclusive(), Ports::take());
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let readme = std::fs::read_to_string(root.join("README.md")).expect("it exists");
    let first = readme.lines().find(|line| line.starts_with("cargo ")).expect("it has a command");
    let arguments = first.strip_prefix("cargo run --bin antfarm -- ").expect("it runs the tests' build");
    let line = format!("{arguments} --base-port {}", ports.base());
    let Finished { stdout, stderr, .. } =
        Command::antfarm(line.split(' ')).in_folder(&root).within(GRAPH_TIMEOUT).run().exits(0);
    assert!(stderr.contains("was killed by signal 9"), "{stderr}");
    let claim = "no task started twice: the foragers logged 35 starts of 35 tasks";
    for text in ["wordcount succeeded", r#""agrees":true"#, "took over in epoch", claim] {
        assert!(stdout.contains(text) && readme.contains(text), "{text}\n{stdout}");
    }
}

#[test]
#[ignore = "needs an optimized build"]
fn the_reported_starts_match_the_tasks_own_ledger_in_a_secure_cluster_with_sled_and_no_restart() {
    let (_turn, ports, scratch) = (Turn::exclusive(), Ports::take(), Scratch::new());
    let first = json!({"run": "echo >> ledger", "array": {"count": 3}});
    let second = json!({"run": format!("echo >> ledger; {AWAIT_KILL}"), "array": {"count": 2}, "after": ["a"]});
    scratch.write("g.yaml", &json!({"id": "g", "nodes": {"a": first, "b": second}}).to_string());
    scratch.write("h.yaml", "{id: h, nodes: {instant: {tool: echo}}}");
    let command = || dev(&scratch, &ports, "h.yaml --secure --engine sled --no-restart --json");
    let silent = command().env("RUST_LOG", "off").env("ANTFARM_LOG_FORMAT", "text");
    let report = &run_past_kill(silent, &scratch).exits(0).json()["failover"];
    assert_eq!(std::fs::read(scratch.path("ledger")).expect("tasks ran").len(), 5);
    assert!(report["passed"] == true && report["tasks"] == 6 && report["starts"] == 6, "{report}");
    let [old, new] = ["old_leader", "new_leader"].map(|leader| &report["kill"][leader]);
    assert!(new["id"] != old["id"] && new["epoch"].as_u64() > old["epoch"].as_u64(), "{report}");
    assert_eq!(processes_in(scratch.folder()), Vec::<i32>::new());

    let again = &command().run().exits(1).json()["failover"];
    assert!(again["kill"].is_null() && again["starts"] == 0, "the graphs had finished: {again}");
    let Finished { stdout, stderr, .. } = dev(&scratch, &ports, "").run().exits(1);
    assert!(stdout.contains("no task ran") && stderr.contains("add --unique (that repeats"), "{stdout}{stderr}");
}

#[test]
fn the_leader_is_killed_during_a_program_even_if_most_nodes_run_none() {
    let steps = json!({"a": {"run": "true"}, "b": {"run": AWAIT_KILL, "after": ["a"]}});
    let handlers = json!({"run": "true", "after": ["a"], "when": "failure", "array": {"count": 9}});
    for nodes in [
        json!({"each": {"array": {"count": 3}, "graph": {"nodes": steps}}}),
        json!({"a": {"run": AWAIT_KILL}, "alerts": handlers}),
    ] {
        let (_turn, ports, scratch) = (Turn::exclusive(), Ports::take(), Scratch::new());
        scratch.write("g.yaml", &json!({"id": "g", "nodes": nodes}).to_string());
        let stdout = run_past_kill(dev(&scratch, &ports, ""), &scratch).exits(0).stdout;
        assert!(stdout.contains("no task started twice"), "{stdout}");
    }
}

#[test]
fn a_retry_is_reported_as_a_retry() {
    let (_turn, ports, scratch) = (Turn::exclusive(), Ports::take(), Scratch::new());
    let node = json!({"run": format!("{AWAIT_KILL}; ! mkdir once"), "retries": 1});
    scratch.write("g.yaml", &json!({"id": "g", "nodes": {"a": node}}).to_string());
    let stdout = run_past_kill(dev(&scratch, &ports, ""), &scratch).exits(0).stdout;
    assert!(stdout.contains("only retries started again: the foragers logged 2 starts of 1 task, 1 after"), "{stdout}");
}

#[test]
fn a_task_that_moves_away_from_a_dead_forager_is_reported_as_started_twice() {
    let (_turn, ports, scratch) = (Turn::exclusive(), Ports::take(), Scratch::new());
    let node = json!({"run": "if mkdir once; then sleep 600; fi", "effects": "pure"});
    scratch.write("g.yaml", &json!({"id": "g", "nodes": {"a": node}}).to_string());
    let running = dev(&scratch, &ports, "--no-restart").start();
    let has_task = |name: &&str| {
        std::fs::read_to_string(scratch.path("farm").join(name).join("log"))
            .is_ok_and(|log| log.contains(r#""name":"g/a""#))
    };
    wait_until("the first attempt", GRAPH_TIMEOUT, || {
        ensure!(scratch.path("once").exists() && running.stderr().contains("signal 9"), "{}", running.stderr());
        Ok(())
    });
    let forager = ["forager-1", "forager-2", "forager-3"].into_iter().find(has_task).expect("one has started it");
    let children = antfarm_testkit::child_processes(running.pid());
    antfarm_testkit::kill(children.iter().find(|(_, line)| line.contains(forager)).expect("it runs").0);
    let stdout = running.finish().exits(1).stdout;
    assert!(stdout.contains("g succeeded") && stdout.contains("1 task started twice (g/a)"), "{stdout}");
}

#[test]
fn nothing_is_claimed_for_a_graph_that_ends_at_once_or_for_too_few_daemons() {
    let (_turn, ports, scratch) = (Turn::exclusive(), Ports::take(), Scratch::new());
    scratch.write("g.yaml", "{id: g, nodes: {a: {tool: echo, if: 'false'}}}");
    for few in ["--queens 2", "--foragers 0"] {
        assert!(dev(&scratch, &ports, few).run().exits(2).stderr.contains("--kill-leader needs"));
    }
    let stdout = dev(&scratch, &ports, "").run().exits(1).stdout;
    assert!(stdout.contains("no failover was tested") && !stdout.contains("twice"), "{stdout}");
}
