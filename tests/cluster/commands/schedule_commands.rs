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
