//! A failed graph continues with a fixed script or document, and repeats nothing that has succeeded.

use std::collections::BTreeMap;

use antfarm_testkit::{Cluster, Finished, Scratch, binary, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use super::site::utf8;
use super::stored_logs::with_store;
use crate::operations::two_builds::V0_2_0;
use crate::support::fixtures::GRAPH_TIMEOUT;

/// Each step adds a line to the file `LEDGER`.
const GRAPH: &str = r#"
id: g
params: {count: 1, unit: t}
files: score.sh
nodes:
  #FIRST
  bill: {run: 'echo bill >> LEDGER; echo billed; seq "$N"', args: {N: "{{ count }}"}, effects: irrevocable}
  list: {run: 'echo list >> LEDGER; seq "$N"', args: {N: "{{ count }}"}, after: bill, output: lines}
  each:
    for_each: {$ref: list}
    args: {k: {$item: ""}}
    graph:
      result: {$ref: score}
      nodes:
        fetch: {run: 'echo fetch >> LEDGER; echo "$K" > raw', args: {K: "{{ k }}"}, outputs: raw}
        score: {run: 'echo score >> LEDGER; sh score.sh', inputs: fetch, outputs: score}
  sum: {run: 'echo sum >> LEDGER; cat each/*/score | awk "{s += \$1} END {print s \"$U\"}"', args: {U: "{{ unit }}"}, inputs: each, output: text}
"#;

const BUGGY: &str = "case $(cat raw) in 2|5|7) exit 1; esac; cp raw score\n";

fn write_graph(cluster: &Cluster, first_node: &str, script: &str) -> String {
    let (scratch, ledger) = (cluster.scratch(), cluster.scratch().path("steps"));
    scratch.write("score.sh", script);
    utf8(&scratch.write("g.yaml", &GRAPH.replace("LEDGER", utf8(&ledger)).replace("#FIRST", first_node))).to_owned()
}

fn steps(cluster: &Cluster) -> Value {
    let mut counts = BTreeMap::<String, usize>::new();
    for line in std::fs::read_to_string(cluster.scratch().path("steps")).expect("it exists").lines() {
        *counts.entry(line.to_owned()).or_default() += 1;
    }
    json!(counts)
}

fn get(cluster: &Cluster, path: &str) -> Value {
    cluster.get(&format!("/v1/graphs/g{path}")).and_then(|answer| answer.ok()).expect("it exists")
}

fn run(cluster: &Cluster, arguments: &[&str]) -> Finished {
    cluster.command(arguments).within(10 * GRAPH_TIMEOUT).run()
}

fn restart_leader(cluster: &Cluster) {
    let leader = cluster.leader();
    leader.kill();
    leader.start();
}

/// Fails for three items, and then continues through a leader kill with a fixed script and shifted node numbers.
fn continue_after_a_fix(cluster: &Cluster, count: usize, between: impl FnOnce(), params: &[&str]) {
    let file = write_graph(cluster, "", BUGGY);
    let _ = run(cluster, &["submit", &file, "--param", &format!("count={count}"), "--wait"]).exits(1);
    between();
    write_graph(cluster, "hello: {tool: noop}", "cp raw score\n");
    let retry = |options: &[&str]| run(cluster, &[&["graph", "retry", "g", "--with", &file], params, options].concat());
    let plan = retry(&["--dry-run"]).exits(0).stdout;
    for part in ["(each.1.score, each.4.score, each.6.score)", "changed files: score.sh", "older code: bill, list"] {
        assert!(plan.contains(part), "{plan}");
    }
    let leader = cluster.leader();
    leader.kill();
    let _ = retry(&["--run", "1", "--as", "ada"]).exits(0);
    leader.start();
    cluster.agrees();
    restart_leader(cluster);
    assert!(retry(&["--run", "1", "--wait"]).exits(0).stderr.contains("g was already retried"));

    assert_eq!(steps(cluster), json!({"bill": 1, "list": 1, "fetch": count, "score": count + 3, "sum": 1}));
    assert_eq!(get(cluster, "/nodes/sum/result"), format!("{}t", count * (count + 1) / 2));
    let attempts = get(cluster, "/nodes/each.1.score/attempts")["attempts"].clone();
    assert_eq!((&attempts[0]["revision"], &attempts[1]["revision"]["by"]), (&Value::Null, &json!("ada")));
    assert!(cluster.antfarm(&["node", "logs", "g/bill"]).exits(0).stdout.starts_with("billed\n"));
    cluster.agrees();
}

fn fix_three_items(count: usize, engine: &str) {
    let shared = Scratch::new();
    let cluster = with_store(&shared, &format!("storage.engine = '{engine}'\n"), "allow_shell = true").start();
    continue_after_a_fix(&cluster, count, || {}, &[]);

    // Only the parameter that is given changes. The first document is still a duplicate.
    let file = write_graph(&cluster, "hello: {tool: noop}", "cp raw score\n");
    let _ = run(&cluster, &["graph", "retry", "g", "--with", &file, "--param", "unit=kg", "--wait"]).exits(0);
    assert_eq!(get(&cluster, "/nodes/sum/result"), format!("{}kg", count * (count + 1) / 2));
    let refused = run(&cluster, &["graph", "retry", "g", "--with", &file, "--param", "count=2"]).exits(4);
    assert!(refused.stderr.contains("had their effect: bill; "), "{}", refused.stderr);
    write_graph(&cluster, "", BUGGY);
    let repeated = run(&cluster, &["submit", &file, "--param", &format!("count={count}")]).exits(0);
    assert!(repeated.stdout.contains("nothing runs again"), "{}", repeated.stdout);
    assert_eq!(steps(&cluster), json!({"bill": 1, "list": 1, "fetch": count, "score": count + 3, "sum": 2}));
}

#[test]
fn after_a_fix_only_the_failed_items_and_the_last_step_run() {
    fix_three_items(10, "sled");
}

#[test]
#[ignore = "long: runs 2,000 programs"]
fn long_check_after_a_fix_only_three_of_1000_items_and_the_last_step_run() {
    fix_three_items(1_000, "segments");
}

#[test]
#[ignore = "needs the released binaries in ANTFARM_RELEASES"]
fn two_builds_continue_a_graph_that_failed_under_0_2_0_on_its_old_forager() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true").binary(&V0_2_0.binary()).start();
    let upgrade = || {
        let file = utf8(&cluster.scratch().path("g.yaml")).to_owned();
        let retry = || cluster.antfarm(&["graph", "retry", "g", "--with", &file, "--dry-run"]);
        for queen in cluster.queens() {
            assert!(retry().exits(4).stderr.contains("cluster upgrade"));
            queen.kill();
            queen.start_with(binary());
            cluster.agrees();
        }
        let _ = cluster.antfarm(&["cluster", "upgrade"]).exits(0);
        assert!(retry().exits(4).stderr.contains("--param count=VALUE"), "the old cluster has recorded no values");
    };
    continue_after_a_fix(&cluster, 1_000, upgrade, &["--param", "count=1000", "--param", "unit=t"]);
}

/// Runs [`GRAPH`] as a schedule's night, which fails for three items and continues through a leader kill.
fn fix_three_items_of_a_night(count: usize) {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true").start();
    let apply = |script| {
        let graph = std::fs::read_to_string(write_graph(&cluster, "", script)).expect("it was written");
        let graph = graph.replace("id: g\n", "").replace("count: 1", &format!("count: {count}")).replace('\n', "\n  ");
        let file = cluster.scratch().write("s.yaml", &format!("id: s\ncron: 0 0 29 2 *\ngraph:{graph}"));
        let _ = cluster.antfarm(&["schedule", "apply", utf8(&file)]).exits(0);
    };
    apply(BUGGY);
    let (day, id) = ("2024-02-29", "s-20240229T000000Z");
    let _ = cluster.antfarm(&["schedule", "backfill", "s", "--from", day, "--to", day]).exits(0);
    wait_until("the night to start", GRAPH_TIMEOUT, || cluster.graph(id));
    let failed = run(&cluster, &["graph", "wait", id]).exits(1);
    let printed = failed.stdout + &failed.stderr;
    let (_, hint) = printed.split_once("antfarm schedule apply FILE; antfarm ").expect(&printed);
    let hint: Vec<&str> = hint.lines().next().unwrap_or_default().split(' ').collect();

    apply("cp raw score\n");
    let _ = run(&cluster, &hint).exits(0);
    restart_leader(&cluster);
    let _ = run(&cluster, &["graph", "wait", id]).exits(0);
    assert_eq!(steps(&cluster), json!({"bill": 1, "list": 1, "fetch": count, "score": count + 3, "sum": 1}));
}

#[test]
fn the_hint_after_a_failed_night_runs_only_the_failed_items_and_the_last_step() {
    fix_three_items_of_a_night(8);
}

#[test]
#[ignore = "long: runs 2,000 programs"]
fn long_check_after_a_fix_only_three_of_a_nights_1000_items_and_the_last_step_run() {
    fix_three_items_of_a_night(1_000);
}

#[test]
fn the_file_of_another_graph_cannot_remove_nodes() {
    let cluster = Cluster::spec().foragers(1).start();
    cluster.submit(&json!({"id": "g-2", "nodes": {"a": {"tool": "noop"}}}));
    let retry = |id: &str, nodes: &str| {
        let _ = cluster.antfarm(&["graph", "wait", "g-2"]).exits(0);
        let file = cluster.scratch().write("new.yaml", &format!("{{{id} nodes: {{{nodes}}}}}"));
        cluster.antfarm(&["graph", "retry", "g-2", "--with", utf8(&file)])
    };
    let refused = retry("id: other,", "b: {tool: noop}").exits(4).stderr;
    assert!(refused.contains("has the id other, not g-2, and it would remove: a;"), "{refused}");
    assert!(retry("", "b: {tool: noop}").exits(4).stderr.contains("has no node of g-2"));
    let warned = retry("id: other,", "a: {tool: noop}, b: {tool: noop}, c: {tool: noop}").exits(0).stderr;
    assert!(warned.contains("warning: ") && warned.contains("has the id other"), "{warned}");
    let _ = retry("", "a: {tool: noop}, b: {tool: noop}").exits(0);
    let _ = retry("id: g,", "c: {tool: noop}").exits(0);
}

#[test]
fn a_failed_step_is_finished_by_hand_and_the_graph_continues() {
    let cluster = Cluster::spec().foragers(1).forager_settings("allow_shell = true").start();
    cluster.submit(&json!({"id": "g", "on_failure": "continue", "nodes": {
        "a": {"run": "exit 1", "effects": "irrevocable"},
        "b": {"run": "exit 1"},
        "both": {"tool": "echo", "args": [{"$ref": "a"}, {"$ref": "b"}]},
    }}));
    let _ = cluster.antfarm(&["graph", "wait", "g"]).exits(1);
    assert!(cluster.antfarm(&["node", "decide", "g/a", "succeed"]).exits(4).stderr.contains("both uses the result"));
    let first = cluster.antfarm(&["node", "decide", "g/a", "succeed", "--result", "1", "--as", "ada"]).exits(0);
    assert!(first.stderr.contains("antfarm graph retry g"), "{}", first.stderr);
    restart_leader(&cluster);
    let _ = cluster.antfarm(&["node", "decide", "g/b", "succeed", "--result", "2"]).exits(0);
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    assert_eq!(get(&cluster, "/nodes/both/result"), json!([1, 2]));
    assert!(cluster.antfarm(&["node", "show", "g/a"]).exits(0).stdout.contains("ada decided succeed"));
}

#[test]
fn failed_nights_continue_with_the_fixed_script_and_their_own_dates() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true").start();
    let (scratch, ledger) = (cluster.scratch(), cluster.scratch().path("steps"));
    let apply = |script: &str| {
        let step =
            |run: &str| format!(r#"{{run: '{run} >> {}', args: {{D: "{{{{ scheduled_date }}}}"}}"#, utf8(&ledger));
        let nodes = format!(
            "bill: {}, effects: irrevocable}}, report: {}, after: bill}}",
            step("echo bill $D"),
            step("sh report.sh")
        );
        let text = format!(
            "{{id: night, cron: 0 2 * * *, timezone: Europe/Paris, graph: {{files: report.sh, nodes: {{{nodes}}}}}}}"
        );
        scratch.write("report.sh", script);
        let _ = cluster.antfarm(&["schedule", "apply", utf8(&scratch.write("night.yaml", &text))]).exits(0);
        let _ = cluster.antfarm(&["schedule", "pause", "night"]).exits(0);
    };
    apply("[ $D = 2026-01-02 ] && echo report $D");
    let range = ["--from", "2026-01-01", "--to", "2026-01-04"];
    let _ = cluster.antfarm(&[&["schedule", "backfill", "night"][..], &range].concat()).exits(0);
    wait_until("the last night to fail", GRAPH_TIMEOUT, || {
        ensure!(cluster.graph("night-20260104T010000Z")?["state"] == "failed", "not yet");
        Ok(())
    });
    let _ = cluster.antfarm(&["graph", "delete", "night-20260104T010000Z"]).exits(0);
    apply("echo report $D");
    restart_leader(&cluster);

    let rerun = |options: &[&str]| run(&cluster, &[&["schedule", "rerun", "night"], options].concat());
    assert!(rerun(&["--at", "2026-01-01", "--dry-run"]).exits(0).stdout.contains("1 to run, 1 kept"));
    assert!(rerun(&["--at", "2025-12-31"]).exits(4).stderr.contains("backfill"));
    let failed = [&["--failed", "--wait"][..], &range].concat();
    assert!(rerun(&failed).exits(4).stderr.contains("all its nodes would run again"));
    let _ = rerun(&[&failed[..], &["--repeat-all"]].concat()).exits(0);
    assert_eq!(rerun(&failed).exits(0).stdout, "night has no failed run in that range\n");
    let each = (1..=4).flat_map(|day| {
        [("bill", 1 + day / 4), ("report", 1)].map(|(step, count)| (format!("{step} 2026-01-0{day}"), count))
    });
    assert_eq!(steps(&cluster), json!(each.collect::<BTreeMap<_, _>>()));
}

#[test]
fn a_triggered_run_continues_with_the_values_of_its_trigger() {
    let cluster = Cluster::spec().foragers(1).forager_settings("allow_shell = true").start();
    let apply = |command: &str| {
        let node = format!(r#"{{run: '{command}', args: {{R: "{{{{ region }}}}"}}, retries: 0, output: text}}"#);
        let text = format!("{{id: s, cron: 0 0 29 2 *, graph: {{params: {{region: eu}}, nodes: {{a: {node}}}}}}}");
        let _ = cluster.antfarm(&["schedule", "apply", utf8(&cluster.scratch().write("s.yaml", &text))]).exits(0);
    };
    apply("exit 1");
    let triggered = run(&cluster, &["schedule", "trigger", "s", "--param", "region=us", "--json"]).exits(0).json();
    let id = triggered["graph"].as_str().expect("an id");
    wait_until("the run to fail", GRAPH_TIMEOUT, || {
        ensure!(cluster.graph(id)?["finished_at"].is_string(), "not yet");
        Ok(())
    });
    for (command, status) in [("exit 2", 1), ("echo $R", 0)] {
        apply(command);
        let range = ["--from", "2026-01-01", "--to", "2999-01-01"];
        let _ = run(&cluster, &[&["schedule", "rerun", "s", "--failed", "--wait"][..], &range].concat()).exits(status);
    }
    let node = cluster.get(&format!("/v1/graphs/{id}/nodes/a")).and_then(|answer| answer.ok()).expect("it exists");
    assert_eq!(node["result"], "us");

    // Once its graph is gone, only a run without parameters can be repeated.
    let plain = run(&cluster, &["schedule", "trigger", "s", "--json"]).exits(0).json();
    for (id, status) in [(id, 4), (plain["graph"].as_str().expect("an id"), 0)] {
        wait_until("the run to start", GRAPH_TIMEOUT, || cluster.graph(id));
        let _ = run(&cluster, &["graph", "wait", id]).exits(0);
        let time = cluster.graph(id).expect("it exists")["schedule"]["time"].as_str().expect("a time").to_owned();
        let _ = run(&cluster, &["graph", "delete", id]).exits(0);
        let rerun = run(&cluster, &["schedule", "rerun", "s", "--at", &time, "--repeat-all", "--wait"]).exits(status);
        assert_eq!(rerun.stderr.contains("the parameters of its trigger"), status == 4, "{}", rerun.stderr);
    }
}
