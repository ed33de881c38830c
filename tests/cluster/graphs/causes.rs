//! Alerts, summaries and tables show the cause of a failure, and a command as its author wrote it.

use serde_json::json;

use crate::support::dev_cluster::Dev;

fn dev() -> Dev {
    Dev::start(&["--queens", "1", "--foragers", "1", "--allow-shell"])
}

#[test]
fn an_alert_and_every_command_show_the_error_that_follows_forty_ordinary_lines() {
    const CAUSE: &str = "exit code 1: ERROR: disk quota exceeded";
    let dev = dev();
    let work = "seq -f 'loaded batch %g of the nightly import' 40 >&2; echo 'ERROR: disk quota exceeded' >&2; exit 1";
    let graph = json!({"id": "g", "nodes": {
        "work": {"run": work, "retries": 0},
        "alert": {"tool": "echo", "when": "failure", "args": {"$failures": "/0"}},
    }});
    let run = |line: &str| dev.command(&line.split(' ').collect::<Vec<_>>()).run().exits(0);
    let summary = dev.command(&["submit", "--wait", "-"]).stdin(&graph.to_string()).run().exits(1).stdout;
    let attempt = &run("node show g/work --json").json()["attempt_list"][0];
    let forager = attempt["forager"].as_str().expect("a name");
    assert!(summary.contains(&format!("  work failed: {CAUSE} (on forager {forager})\n")), "{summary}");
    assert_eq!(attempt["cause"], CAUSE);

    let alert = run("graph results g alert").json();
    assert_eq!(alert["cause"], CAUSE);
    assert!(alert["error"].as_str().is_some_and(|error| error.ends_with("disk quota exceeded")), "{alert}");

    for (line, times) in [("graph show g --nodes", 2), ("node show g/work", 2), ("node explain g/work", 1)] {
        let shown = run(line).stdout;
        assert_eq!(shown.matches(CAUSE).count(), times, "{shown}");
    }
}

#[test]
fn an_attempt_shows_its_programs_exit_code_or_signal() {
    let dev = dev();
    let nodes = json!({"code": {"run": "exit 3"}, "signal": {"run": "kill -9 $$"}, "fine": {"run": "true"}});
    let graph = json!({"id": "g", "on_failure": "continue", "defaults": {"retries": 0}, "nodes": nodes});
    let _ = dev.command(&["submit", "--wait", "-"]).stdin(&graph.to_string()).run().exits(1);
    let details = ["g/code", "g/signal", "g/fine"].map(|node| {
        dev.command(&["node", "show", node, "--json"]).run().exits(0).json()["attempt_list"][0]["details"].clone()
    });
    assert_eq!(json!(details), json!([{"exit_code": 3}, {"signal": 9}, null]));
}

#[test]
fn a_bash_command_is_shown_without_the_script_that_starts_bash() {
    const COMMAND: &str = "echo 'a b' \"c\" | grep -c 'a'";
    let dev = dev();
    let graph = json!({"id": "g", "nodes": {"n": {"run": COMMAND, "shell": "bash"}}});
    let _ = dev.command(&["submit", "--wait", "-"]).stdin(&graph.to_string()).run().exits(0);
    let shown = dev.command(&["node", "show", "g/n"]).run().exits(0).stdout;
    assert!(shown.contains(COMMAND) && !shown.contains("exec bash"), "{shown}");
    let node = dev.command(&["node", "show", "g/n", "--json"]).run().exits(0).json();
    assert_eq!([&node["command"], &node["shell"]], [COMMAND, "bash"]);
    assert_eq!(node["args"], json!({"run": COMMAND, "shell": "bash", "env": {}}));
}

#[test]
fn the_parent_of_a_sub_graph_shows_the_error_at_the_end_of_a_long_log() {
    let dev = dev();
    let inner = json!({"run": "seq 900 >&2; echo 'ERROR: no rows' >&2; exit 1", "retries": 0});
    let graph = json!({"id": "g", "nodes": {"deep": {"graph": {"nodes": {"load": inner}}}}});
    let _ = dev.command(&["submit", "--wait", "-"]).stdin(&graph.to_string()).run().exits(1);
    let node = dev.command(&["node", "show", "g/deep", "--json"]).run().exits(0).json();
    assert!(node["reason"].as_str().is_some_and(|reason| reason.ends_with("900\nERROR: no rows")), "{node}");
    let explained = dev.command(&["node", "explain", "g/deep"]).run().exits(0).stdout;
    assert!(explained.contains("deep.load failed in its sub-graph: exit code 1: ERROR: no rows"), "{explained}");
}
