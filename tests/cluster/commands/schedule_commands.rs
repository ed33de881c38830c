//! `antfarm schedule` on a cluster, from `apply` to `delete`.

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;
use serde_json::json;

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT};

const GRAPH: &str =
    "params: {region: {$required: string}}\nnodes:\n  a: {tool: echo, args: '{{ region }} {{ scheduled_date }}'}\n";

#[test]
fn the_schedule_commands_apply_run_backfill_and_delete_a_schedule() {
    let cluster = Cluster::start();
    let scratch = cluster.scratch();
    let file = scratch.path("schedule.yaml");
    let apply = |fields: &str, graph: &str| {
        scratch.write("schedule.yaml", &format!("id: s\ngraph: graph.yaml\nparams: {{region: eu}}\n{fields}"));
        scratch.write("graph.yaml", graph);
        cluster.antfarm(&["schedule", "apply", file.to_str().expect("UTF-8")])
    };
    let run_json = |arguments: &[&str]| cluster.antfarm(&[&["schedule", "--json"], arguments].concat()).exits(0).json();

    let refused = apply("cron: '0 0 30 2 *'", GRAPH).exits(4).stderr;
    assert!(refused.contains("schedule.yaml:4:7: cron: the cron expression \"0 0 30 2 *\" never matches"), "{refused}");
    let refused = apply("every: 1s", &GRAPH.replace("echo", "ecko")).exits(4).stderr;
    assert!(refused.contains("graph.yaml:3:13: nodes.a.tool: the tool ecko has no manifest"), "{refused}");
    assert_eq!(run_json(&["list"]), json!({"schedules": []}));

    let _ = apply("every: 1s", GRAPH).exits(0);
    wait_until("a scheduled run to succeed", SHORT_TIMEOUT, || {
        let shown = run_json(&["show", "s"]);
        ensure!(
            shown["history"].as_array().is_some_and(|runs| runs.iter().any(|run| run["state"] == "succeeded")),
            "{shown}"
        );
        Ok(())
    });
    assert_eq!(run_json(&["pause", "s"])["paused"], true);
    let daily = "cron: '30 0 * * *'\ntimezone: Asia/Tokyo";
    let _ = apply(daily, GRAPH).exits(0);
    assert_eq!(apply(daily, GRAPH).exits(0).stdout, "s unchanged; it is paused\n");
    let listed = run_json(&["list", "--state", "paused"]);
    let next = listed["schedules"][0]["next"].as_array().expect("a list");
    assert!(next.len() == 5 && next.iter().all(|time| time.to_string().contains("T00:30:00+09:00")), "{listed}");

    let backfill = ["backfill", "s", "--from", "2024-03-01", "--to", "2024-03-02"];
    assert_eq!(run_json(&backfill)["times"], json!(["2024-03-01T00:30:00+09:00", "2024-03-02T00:30:00+09:00"]));
    assert_eq!(run_json(&backfill)["existing"], 2);
    let trigger = ["trigger", "s", "--request-id", "7"];
    let (first, again) = (run_json(&trigger), run_json(&trigger));
    assert_eq!((&again["graph"], &again["new"]), (&first["graph"], &json!(false)));
    for graph in ["s-20240229T153000Z", "s-20240301T153000Z", first["graph"].as_str().expect("an id")] {
        cluster.wait_for_success(graph, GRAPH_TIMEOUT);
    }
    assert_eq!(cluster.antfarm(&["graph", "results", "s-20240229T153000Z", "a"]).exits(0).json(), "eu 2024-03-01");

    assert_eq!(run_json(&["resume", "s"])["paused"], false);
    let _ = cluster.antfarm(&["schedule", "resume"]).exits(2);
    assert_eq!(run_json(&["delete", "s"]), json!({"deleted": "s"}));
    assert!(cluster.antfarm(&["schedule", "show", "s"]).exits(4).stderr.contains("there is no schedule s"));
}

#[test]
fn a_triggers_parameters_reach_only_its_run_through_a_leader_kill_and_a_redefinition() {
    let cluster = Cluster::start();
    let apply = |overlap: &str, params: &str, node: &str| {
        let graph = format!("{{params: {{{params}}}, nodes: {{a: {node}}}}}");
        let file = format!("{{id: s, cron: '0 0 29 2 *', overlap: {overlap}, graph: {graph}}}");
        let file = cluster.scratch().write("schedule.yaml", &file);
        let _ = cluster.antfarm(&["schedule", "apply", &file.to_string_lossy()]).exits(0);
    };
    let trigger = |arguments: &[&str]| cluster.antfarm(&[&["schedule", "trigger", "s"], arguments].concat());
    let start = |arguments: &[&str]| trigger(arguments).exits(0).stdout.trim().to_owned();
    let show = || cluster.antfarm(&["schedule", "show", "s", "--json"]).exits(0).json();

    // The first run never ends, so the others stay queued.
    apply("queue", "region: eu, n: 1, old: x", "{approval: {prompt: Go}}");
    start(&[]);
    let large = format!("region={}", "x".repeat(9_000));
    for (param, expected) in [
        ("regoin=us", "no parameter is named"),
        ("n=many", "params.n"),
        ("scheduled_date=2020-01-01", "each run sets it"),
        (large.as_str(), "at most 8192"),
    ] {
        let error = trigger(&["--param", param]).exits(4).stderr;
        assert!(error.contains(expected), "{error}");
    }
    let with_values = ["--param", "region=us", "--param", "n=2", "--request-id", "7"];
    let outdated = ["--param", "old=y", "--request-id", "8"];
    let (own, plain) = (start(&with_values), start(&[]));
    start(&outdated);

    let leader = cluster.leader();
    leader.kill();
    cluster.leader_other_than(leader);
    assert_eq!((start(&with_values), &show()["queued"]), (own.clone(), &json!(3)));
    apply("allow", "region: asia, n: 1", "{tool: echo, args: ['{{ region }}', {$param: n}]}");
    wait_until("the queue to empty", SHORT_TIMEOUT, || {
        ensure!(show()["totals"] == json!({"started": 3, "skipped": 0, "refused": 1}), "{}", show());
        Ok(())
    });
    for (graph, expected) in [(own, json!(["us", 2])), (plain, json!(["asia", 1]))] {
        cluster.wait_for_success(&graph, GRAPH_TIMEOUT);
        assert_eq!(cluster.antfarm(&["graph", "results", &graph, "a"]).exits(0).json(), expected);
    }
    let error = trigger(&outdated).exits(4).stderr;
    assert!(error.contains("was refused") && error.contains("no parameter is named"), "{error}");
}
