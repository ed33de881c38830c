//! A misbehaving tool fails promptly with the reason, and leaves no process behind.

use std::fs;
use std::time::Instant;

use antfarm_testkit::{Cluster, is_alive, wait_until};
use serde_json::{Value, json};

use crate::hostile::fixtures::{SHORT_TIMEOUT, assert_cluster_survives, attempts, one_forager_spec, wait_for_end};

/// The name and script of each tool.
const SCRIPTS: &[(&str, &str)] = &[
    ("no-json", "echo 'ants: 3'"),
    ("no-text", "printf '\"\\377\\376\"'"),
    ("ten-mib", "printf '\"'; head -c 10485760 /dev/zero | tr '\\0' x; printf '\"'"),
    ("endless", "exec cat /dev/zero"),
    ("deaf", "trap '' TERM; echo $$ > \"$(cat | tr -d '\\\"')\"; while :; do sleep 0.05; done"),
    ("parent", "sleep 641 & echo $! > \"$(cat | tr -d '\\\"')\"; echo '\"done\"'"),
    ("run-away", "setsid sleep 642 & echo '\"done\"'"),
    ("closed-input", "exec <&-; echo '\"done\"'"),
    ("loud", "head -c 67108864 /dev/zero | tr '\\0' e >&2; printf the-end >&2; exit 3"),
    ("self-killed", "kill -SEGV $$"),
];

fn cluster() -> Cluster {
    let spec = one_forager_spec().forager_settings("kill_grace = \"500ms\"\n");
    let spec = SCRIPTS.iter().fold(spec, |spec, (name, script)| spec.script(name, script));
    let cluster = spec.program("not-executable", &["/etc/passwd"]).program("not-there", &["/no/such/program"]).start();
    let names = SCRIPTS.iter().map(|(name, _)| *name).chain(["not-executable", "not-there"]);
    for name in names {
        let timeout = if ["endless", "deaf"].contains(&name) { "2s" } else { "1m" };
        let manifest = json!({"cost_class": "cpu", "effects": "pure", "retries": 0, "timeout": timeout});
        cluster.put_tool(name, &manifest.to_string());
    }
    cluster
}

/// Runs a tool once, checks that other work is unaffected, and returns its final node and attempt.
fn run(cluster: &Cluster, tool: &str, args: &Value) -> (Value, Value) {
    assert_cluster_survives(cluster, || {
        cluster.submit(&json!({"id": tool, "nodes": {"only": {"tool": tool, "args": args}}}));
        let node = wait_for_end(cluster, tool, "only");
        let attempts = attempts(cluster, tool, "only");
        assert_eq!(attempts.len(), 1, "{attempts:?}");
        (node, attempts[0].clone())
    })
}

/// Asserts that a tool's attempt fails, with `manner` as its failure kind and a message that contains `expected`.
fn assert_fails(cluster: &Cluster, tool: &str, manner: &str, expected: &str) {
    let (node, attempt) = run(cluster, tool, &json!({}));
    assert_eq!((&node["state"], &attempt["manner"]), (&json!("failed"), &json!(manner)), "{attempt}");
    let message = attempt["message"].as_str().unwrap_or_default();
    assert!(message.contains(expected), "{message}");
    let explanation = cluster.antfarm(&["node", "explain", &format!("{tool}/only")]).exits(0);
    assert!(explanation.stdout.contains(expected), "{}", explanation.stdout);
}

/// Waits for a pid file, and returns the pid.
fn pid_in(path: &std::path::Path) -> i32 {
    wait_until("a process id", SHORT_TIMEOUT, || Ok(fs::read_to_string(path)?.trim().parse()?))
}

#[test]
fn a_tool_that_prints_invalid_json_fails_and_the_error_quotes_its_output() {
    let cluster = cluster();
    assert_fails(&cluster, "no-json", "bad_result", "ants: 3");
}

#[test]
fn a_tool_that_prints_invalid_utf_8_fails() {
    let cluster = cluster();
    assert_fails(&cluster, "no-text", "bad_result", "not UTF-8");
}

#[test]
fn a_tool_that_prints_10_mib_fails_and_the_error_names_the_size_limit() {
    let cluster = cluster();
    assert_fails(&cluster, "ten-mib", "result_too_large", "larger than 65536 bytes");
}

#[test]
fn a_tool_that_prints_endlessly_times_out() {
    let cluster = cluster();
    let (node, attempt) = run(&cluster, "endless", &json!({}));
    assert_eq!((&node["state"], &attempt["state"]), (&json!("failed"), &json!("timed_out")), "{attempt}");
}

#[test]
fn a_tool_that_ignores_sigterm_is_killed_after_the_grace_period() {
    let cluster = cluster();
    let file = cluster.scratch().path("deaf.pid");
    let begun = Instant::now();
    let (node, attempt) = run(&cluster, "deaf", &json!(file));
    assert_eq!((&node["state"], &attempt["state"]), (&json!("failed"), &json!("timed_out")), "{attempt}");
    assert!(node["reason"].as_str().is_some_and(|reason| reason.contains("timeout of 2s")), "{node}");
    assert!(!is_alive(pid_in(&file)), "it lives");
    assert!(begun.elapsed() < SHORT_TIMEOUT, "it took {:?}", begun.elapsed());
}

#[test]
fn children_that_outlive_their_tool_are_killed_and_the_tools_result_is_kept() {
    let cluster = cluster();
    let file = cluster.scratch().path("child.pid");
    let (node, _) = run(&cluster, "parent", &json!(file));
    assert_eq!((&node["state"], &node["result"]), (&json!("succeeded"), &json!("done")), "{node}");
    assert!(!is_alive(pid_in(&file)), "the child lives");
}

#[test]
fn a_child_outside_the_process_group_does_not_delay_the_result() {
    let cluster = cluster();
    // The child sleeps much longer than the test waits for the node.
    let (node, _) = run(&cluster, "run-away", &json!({}));
    assert_eq!((&node["state"], &node["result"]), (&json!("succeeded"), &json!("done")), "{node}");
}

#[test]
fn a_tool_that_closes_its_standard_input_early_still_succeeds() {
    let cluster = cluster();
    // The arguments exceed the pipe buffer, so the forager is still writing them when the tool closes its input.
    let (node, _) = run(&cluster, "closed-input", &json!("x".repeat(300_000)));
    assert_eq!((&node["state"], &node["result"]), (&json!("succeeded"), &json!("done")), "{node}");
}

#[test]
fn oversized_standard_error_is_truncated_but_its_end_is_kept() {
    let cluster = cluster();
    assert_fails(&cluster, "loud", "exit", "the-end");
    let logs = cluster.antfarm(&["node", "logs", "loud/only"]).exits(0);
    let log = logs.stdout.trim_end();
    assert!(log.ends_with("ethe-end") && log.contains("bytes omitted]"));
    assert!(log.len().abs_diff(1 << 20) < 100, "{} bytes", log.len());
}

#[test]
fn a_tool_killed_by_a_signal_fails_and_the_error_names_the_signal() {
    let cluster = cluster();
    assert_fails(&cluster, "self-killed", "signal", "ended by signal 11");
}

#[test]
fn a_tool_that_is_not_executable_fails_and_the_error_suggests_a_fix() {
    let cluster = cluster();
    assert_fails(&cluster, "not-executable", "not_started", "/etc/passwd is not executable: set its x permission");
}

#[test]
fn a_tool_whose_program_is_missing_fails_and_the_error_names_the_path() {
    let cluster = cluster();
    assert_fails(&cluster, "not-there", "not_started", "/no/such/program does not exist");
}
