//! Tests of attempts that ran between a backup and its restore. Foragers report these attempts, irrevocable attempts
//! may finish, and the operator decides their outcomes and resumes the graphs.

use std::fs;

use antfarm_testkit::{Cluster, ClusterSpec, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use super::{SHORT_LEASE, config, get, offline, path};
use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT};

/// A script whose input is `"DIR/NAME"`. It appends to `DIR/NAME.began`, waits for `DIR/NAME.go`, appends to
/// `DIR/NAME.ended` and prints 7.
const STEP: &str =
    r#"p=$(tr -d '"'); echo >> "$p.began"; until [ -e "$p.go" ]; do sleep 0.05; done; echo >> "$p.ended"; echo 7"#;

/// A script whose input is `"FILE"`. It waits for that file and prints its contents.
const LIST: &str = r#"p=$(tr -d '"'); until [ -s "$p" ]; do sleep 0.05; done; cat "$p""#;

fn start(spec: ClusterSpec) -> Cluster {
    let cluster = spec.script("pay", STEP).script("step", STEP).script("lock", STEP).script("list", LIST).start();
    for (tool, effects) in [("pay", "irrevocable"), ("step", "pure"), ("lock", "guarded"), ("list", "pure")] {
        cluster.put_tool(tool, &json!({"cost_class": "io", "effects": effects}).to_string());
    }
    cluster
}

fn step(cluster: &Cluster, tool: &str, name: &str, after: &[&str]) -> Value {
    json!({"tool": tool, "args": path(cluster, name), "after": after})
}

fn allow(cluster: &Cluster, names: &[&str]) {
    for name in names {
        cluster.scratch().write(&format!("{name}.go"), "");
    }
}

fn count(cluster: &Cluster, file: &str) -> usize {
    fs::read_to_string(path(cluster, file)).map_or(0, |text| text.lines().count())
}

fn await_count(cluster: &Cluster, file: &str, lines: usize) {
    wait_until(file, SHORT_TIMEOUT, || {
        ensure!(count(cluster, file) >= lines, "it has fewer than {lines} lines");
        Ok(())
    });
}

fn back_up(cluster: &Cluster) {
    let _ = cluster.antfarm(&["cluster", "backup", &path(cluster, "backup")]).exits(0);
}

/// Restores every queen from the backup, and returns the command's output for the last queen.
fn restore(cluster: &Cluster, options: &[&str]) -> Value {
    let (file, mut printed) = (path(cluster, "backup"), Value::Null);
    cluster.queens().iter().for_each(|queen| queen.kill());
    for queen in cluster.queens() {
        printed = offline(cluster, queen, &[&["restore", &file, "--force"], options].concat()).exits(0).json();
    }
    cluster.queens().iter().for_each(|queen| queen.start());
    printed
}

fn await_review(cluster: &Cluster, is_ready: impl Fn(&Value) -> bool) -> Value {
    wait_until("the review", SHORT_TIMEOUT, || {
        let review = cluster.get("/v1/cluster/restore")?.ok()?;
        ensure!(is_ready(&review), "{review:#}");
        Ok(review)
    })
}

/// Waits until every queen reports these numbers of paused graphs and undecided instances.
fn await_metrics(cluster: &Cluster, expected: [f64; 2]) {
    wait_until("the metrics", SHORT_TIMEOUT, || {
        for queen in cluster.queens() {
            let found =
                ["paused_graphs", "undecided_instances"].map(|it| queen.metric(&format!("antfarm_restore_{it}")).ok());
            ensure!(found == expected.map(Some), "{found:?}");
        }
        Ok(())
    });
}

/// Formats each item of a JSON list as the values of its `fields`, joined by spaces.
fn rows(list: &Value, fields: &[&str]) -> Vec<String> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let row = |item: &Value| fields.iter().map(|field| text(&item[field])).collect::<Vec<_>>().join(" ");
    list.as_array().expect("a list").iter().map(row).collect()
}

fn attempts(review: &Value) -> Vec<String> {
    rows(&review["attempts"], &["graph", "node", "outcome"])
}

/// Previews and confirms a `cluster decide` command, and returns the instances that it decided.
fn decide_all(cluster: &Cluster, arguments: &[&str]) -> Vec<String> {
    let command = [&["cluster", "decide", "--json"], arguments].concat();
    let preview = cluster.antfarm(&command).exits(0).json();
    assert_eq!(cluster.antfarm(&command).exits(0).json(), preview, "a preview changes nothing");
    let confirmed = [&command[..], &["--confirm", preview["code"].as_str().expect("a code")]].concat();
    let _ = cluster.antfarm(&confirmed).exits(0);
    assert!(cluster.antfarm(&confirmed).exits(4).stderr.contains("the selection differs"));
    rows(&preview["instances"], &["graph", "node"])
}

#[test]
fn after_a_restore_all_for_each_items_need_a_decision_if_their_list_is_not_in_the_backup() {
    let cluster = start(Cluster::spec().foragers(1).slots(1).queen_settings(SHORT_LEASE));
    let pay = json!({"tool": "pay", "for_each": {"$ref": "list"}, "args": {"$item": ""}});
    cluster.submit(&json!({"id": "g", "nodes": {"list": step(&cluster, "list", "items", &[]), "pay": pay}}));
    back_up(&cluster);
    cluster.scratch().write("items", &json!(["ann", "bob", "cy"].map(|who| path(&cluster, who))).to_string());
    await_count(&cluster, "ann.began", 1);
    restore(&cluster, &[]);
    await_review(&cluster, |review| attempts(review) == ["g pay[0] running", "g list succeeded"]);
    allow(&cluster, &["ann", "bob", "cy"]);
    let review = await_review(&cluster, |review| review["attempts"][0]["outcome"] == "succeeded");
    assert_eq!(rows(&review["undecided"], &["node", "reported", "list_unknown"]), ["pay unknown true"]);

    let _ = cluster.antfarm(&["graph", "resume", "--restored"]).exits(0);
    let review = await_review(&cluster, |review| review["undecided"][2]["node"] == "pay[2]");
    assert_eq!(rows(&review["undecided"], &["reported"]), ["unknown"; 3]);
    assert_eq!(decide_all(&cluster, &["succeed", "g/pay[0]", "--reported", "unknown"]), ["g pay[0]"]);
    assert_eq!(decide_all(&cluster, &["retry", "g/pay", "--reported", "unknown", "--assume-ended"]).len(), 2);
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    assert_eq!(["ann.ended", "bob.ended", "cy.ended"].map(|file| count(&cluster, file)), [1, 1, 1]);
}

#[test]
fn after_a_restore_reported_attempts_are_matched_to_for_each_items_by_their_arguments() {
    let cluster = start(Cluster::spec().foragers(1).slots(4).queen_settings(SHORT_LEASE));
    let list = |names: [&str; 2]| {
        cluster.scratch().write("items", &json!(names.map(|who| path(&cluster, who))).to_string());
    };
    let pay = json!({"tool": "pay", "for_each": {"$ref": "list"}, "args": {"$item": ""}});
    cluster.submit(&json!({"id": "g", "nodes": {"list": step(&cluster, "list", "items", &[]), "pay": pay}}));
    let await_state = |node: &str, state: &str| {
        wait_until(state, SHORT_TIMEOUT, || {
            ensure!(cluster.get(&format!("/v1/graphs/g/nodes/{node}"))?.ok()?["state"] == state, "{node} differs");
            Ok(())
        });
    };
    await_state("list", "running");
    let _ = cluster.antfarm(&["graph", "pause", "g"]).exits(0);
    list(["ann", "bob"]);
    await_state("list", "succeeded");
    back_up(&cluster);
    let _ = cluster.antfarm(&["graph", "cancel", "g"]).exits(0);
    list(["ann", "cy"]);
    let _ = cluster.antfarm(&["graph", "retry", "g", "--from", "list"]).exits(0);
    await_count(&cluster, "ann.began", 1);
    await_count(&cluster, "cy.began", 1);
    restore(&cluster, &[]);
    await_review(&cluster, |review| rows(&review["undecided"], &["reported"]) == ["running"; 2]);

    allow(&cluster, &["ann", "cy"]);
    let has_ended = |review: &Value| !rows(&review["attempts"], &["outcome"]).contains(&"running".to_owned());
    let review = await_review(&cluster, has_ended);
    assert_eq!(rows(&review["undecided"], &["node", "reported"]), ["pay[0] succeeded", "pay[1] unknown"]);
    assert_eq!(decide_all(&cluster, &["succeed"]), ["g pay[0]"], "the payment to cy is not one to bob");
}

#[test]
fn after_a_restore_reported_attempts_of_sub_graphs_are_matched_by_name() {
    let cluster = start(Cluster::spec().foragers(1).queen_settings(SHORT_LEASE));
    let sub =
        |who: &str, ask: &str| json!({"after": ask, "graph": {"nodes": {"pay": step(&cluster, "pay", who, &[])}}});
    let ask = json!({"approval": {"prompt": "Pay?"}});
    cluster.submit(&json!({"id": "g", "nodes": {"a": ask, "b": ask, "ann": sub("ann", "a"), "bob": sub("bob", "b")}}));
    back_up(&cluster);
    let _ = cluster.antfarm(&["node", "approve", "g/a"]).exits(0);
    await_count(&cluster, "ann.began", 1);
    restore(&cluster, &[]);
    await_review(&cluster, |review| rows(&review["attempts"], &["node", "graph_known"]) == ["ann.pay true"]);

    // This time the other sub-graph starts first, and gets the node number of the reported attempt.
    let _ = cluster.antfarm(&["graph", "resume", "--restored"]).exits(0);
    for (ask, undecided) in [("g/b", &["bob.pay none"][..]), ("g/a", &["bob.pay none", "ann.pay running"])] {
        let _ = cluster.antfarm(&["node", "approve", ask]).exits(0);
        await_review(&cluster, |review| rows(&review["undecided"], &["node", "reported"]) == undecided);
    }
}

#[test]
fn after_a_restore_only_irrevocable_attempts_keep_running_if_their_graph_is_not_in_the_backup() {
    let cluster = start(Cluster::spec().foragers(1).slots(2).queen_settings(SHORT_LEASE));
    assert!(cluster.antfarm(&["cluster", "review"]).exits(4).stderr.contains("never restored"));
    back_up(&cluster);
    let nodes = json!({"pay": step(&cluster, "pay", "pay", &[]), "think": step(&cluster, "step", "think", &[])});
    cluster.submit(&json!({"id": "wire", "nodes": nodes}));
    await_count(&cluster, "pay.began", 1);
    await_count(&cluster, "think.began", 1);
    restore(&cluster, &[]);
    await_review(&cluster, |review| attempts(review) == ["wire pay running", "wire think cancelled"]);
    allow(&cluster, &["pay"]);
    await_review(&cluster, |review| attempts(review)[0] == "wire pay succeeded");
    assert!(cluster.forager(1).log().contains("wire/pay"));
    assert!(cluster.antfarm(&["cluster", "review", "wire"]).exits(0).stdout.contains("graph lost"));
}

#[test]
fn a_restarted_forager_reports_results_lost_by_a_restore_so_an_operator_can_accept_them_in_bulk() {
    let cluster = start(Cluster::spec().foragers(2).slots(4).queen_settings(SHORT_LEASE));
    let [present, absent] = cluster.foragers() else { panic!("there are two") };
    absent.stop();
    let pay = |id: &str| step(&cluster, "pay", &format!("{id}-pay"), &["a"]);
    for id in ["paid", "unpaid", "held"] {
        let last = json!({"tool": "echo", "args": {"$ref": "pay"}});
        cluster
            .submit(&json!({"id": id, "nodes": {"a": step(&cluster, "step", id, &[]), "pay": pay(id), "last": last}}));
        await_count(&cluster, &format!("{id}.began"), 1);
    }
    let _ = cluster.antfarm(&["graph", "pause", "held"]).exits(0);
    back_up(&cluster);
    allow(&cluster, &["paid", "paid-pay"]);
    cluster.wait_for_success("paid", GRAPH_TIMEOUT);
    present.kill_and_restart();
    fs::remove_file(path(&cluster, "paid.go")).expect("it exists");
    restore(&cluster, &[]);

    let review = await_review(&cluster, |review| attempts(review).contains(&"paid pay succeeded".to_owned()));
    let mut foragers = rows(&review["foragers"], &["name", "record", "covers_backup"]);
    foragers.sort();
    assert_eq!(
        foragers,
        [format!("{} reported true", present.name()), format!("{} not_reported false", absent.name())]
    );
    assert!(cluster.antfarm(&["cluster", "decide", "succeed"]).exits(0).stderr.contains(absent.name()));
    await_metrics(&cluster, [2.0, 3.0]);
    assert_eq!(decide_all(&cluster, &["succeed"]), ["paid pay"]);
    let explained = get(&cluster, "/v1/graphs/unpaid/nodes/pay/explain");
    assert!(explained["change"].as_str().is_some_and(|text| text.contains("cluster review unpaid")), "{explained}");
    let unchecked = cluster.antfarm(&["cluster", "decide", "retry", "--assume-ended"]).exits(4);
    assert!(unchecked.stderr.contains("--reported none"), "the absent forager may have paid");
    assert_eq!(decide_all(&cluster, &["retry", "--assume-ended", "--reported", "none"]), ["unpaid pay", "held pay"]);
    assert!(cluster.antfarm(&["graph", "resume", "--restored"]).exits(0).stderr.contains("held stays paused"));
    await_metrics(&cluster, [0.0, 0.0]);

    await_count(&cluster, "paid.began", 2);
    assert_eq!(get(&cluster, "/v1/graphs/paid/nodes/last")["state"], "waiting", "its dependency `a` runs again");
    allow(&cluster, &["paid", "unpaid", "unpaid-pay"]);
    for id in ["paid", "unpaid"] {
        cluster.wait_for_success(id, GRAPH_TIMEOUT);
        assert_eq!(count(&cluster, &format!("{id}-pay.began")), 1);
        assert_eq!(get(&cluster, &format!("/v1/graphs/{id}/nodes/last/result")), 7);
    }
}

#[test]
fn waiving_a_deadline_that_passed_after_a_restore_does_not_run_the_failure_handler() {
    let cluster = start(Cluster::spec().foragers(1).queen_settings(SHORT_LEASE));
    let (mut work, mut undo) = (step(&cluster, "step", "work", &[]), step(&cluster, "step", "undo", &["work"]));
    (work["deadline"], undo["when"]) = (json!("8s"), json!("failure"));
    cluster.submit(&json!({"id": "g", "nodes": {"work": work, "undo": undo}}));
    back_up(&cluster);
    restore(&cluster, &[]);
    allow(&cluster, &["work", "undo"]);
    await_review(&cluster, |review| review["paused_graphs"][0]["passed_deadline"].is_string());
    for graphs in ["g", "--restored"] {
        assert!(cluster.antfarm(&["graph", "resume", graphs]).exits(4).stderr.contains("--deadlines waive"));
    }
    let _ = cluster.antfarm(&["graph", "resume", "--restored", "--deadlines", "waive"]).exits(0);
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    assert_eq!(count(&cluster, "undo.began"), 0);
}

#[test]
fn the_lease_ttl_that_a_restore_assumes_can_be_raised_by_a_foragers_report_or_by_a_flag() {
    let cluster = start(Cluster::spec().foragers(1).queen_settings(SHORT_LEASE));
    let set_ttl = |from: &str, to: &str| {
        for queen in cluster.queens() {
            let text = fs::read_to_string(config(&cluster, queen)).expect("it exists");
            fs::write(config(&cluster, queen), text.replace(from, to)).expect("it is writable");
        }
    };
    back_up(&cluster);
    set_ttl("ttl = \"3s\"", "ttl = \"10m\"");
    cluster.queens().iter().for_each(|queen| queen.kill_and_restart());
    wait_until("the longer lease", GRAPH_TIMEOUT, || {
        let settings = &cluster.get("/v1/cluster")?.ok()?["settings"];
        ensure!(settings["lease.ttl"] == "10m", "{settings}");
        Ok(())
    });
    allow(&cluster, &["lock"]);
    cluster.submit(&json!({"id": "before", "nodes": {"n": step(&cluster, "lock", "lock", &[])}}));
    cluster.wait_for_success("before", GRAPH_TIMEOUT);
    set_ttl("ttl = \"10m\"", "ttl = \"3s\"");

    assert_eq!(restore(&cluster, &[])["previous_lease"], "3s");
    await_review(&cluster, |review| review["previous_lease"] == "10m");
    cluster.submit(&json!({"id": "after", "nodes": {"n": step(&cluster, "lock", "lock", &[])}}));
    assert_eq!(get(&cluster, "/v1/graphs/after/nodes/n/explain")["reason"], "previous_cluster");

    assert_eq!(restore(&cluster, &["--previous-lease", "1h"])["previous_lease"], "1h");
    await_review(&cluster, |review| review["lease_wait_ms"].as_u64() > Some(3_000_000));
}

/// Backs up a graph that waits for `go`, revises it, and restores the backup while the revision is paying `bob`.
fn lose_revision(before: &[(&str, &str)], revised: (&str, &str)) -> Cluster {
    let cluster = start(Cluster::spec().foragers(1).queen_settings(SHORT_LEASE));
    let write = |payments: &[(&str, &str)]| {
        let mut nodes = vec!["go: {approval: {prompt: x}}".to_owned()];
        nodes.extend(payments.iter().map(|(node, who)| format!("{node}: {}", step(&cluster, "pay", who, &["go"]))));
        cluster.scratch().write("g.yaml", &format!("{{id: g, nodes: {{{}}}}}", nodes.join(", "))).display().to_string()
    };
    let _ = cluster.antfarm(&["submit", &write(before)]).exits(0);
    back_up(&cluster);
    let file = write(&[revised]);
    for command in
        [&["graph", "cancel", "g"][..], &["graph", "retry", "g", "--with", &file], &["node", "approve", "g/go"]]
    {
        let _ = cluster.antfarm(command).exits(0);
    }
    await_count(&cluster, "bob.began", 1);
    restore(&cluster, &[]);
    cluster
}

/// Lets the payment to `bob` end, and waits until the leader has handled its report.
fn finish_payment(cluster: &Cluster, during: &[&str], after: &[&str]) {
    let undecided = |review: &Value| rows(&review["undecided"], &["node", "reported"]);
    await_review(cluster, |review| undecided(review) == during);
    allow(cluster, &["bob"]);
    await_review(cluster, |review| undecided(review) == after);
    // The forager sends its reports in order.
    super::run_graph(cluster, "later");
}

#[test]
fn after_a_restore_a_success_does_not_settle_the_node_that_had_its_number_before_a_lost_revision() {
    let cluster = lose_revision(&[("ann", "ann"), ("bob", "bob")], ("bob", "bob"));
    finish_payment(&cluster, &["ann none", "bob running"], &["ann none", "bob succeeded"]);
    assert_eq!(decide_all(&cluster, &["succeed"]), ["g bob"]);
    assert_eq!(super::get(&cluster, "/v1/graphs/g/nodes/ann")["state"], "needs_decision");
}

#[test]
fn after_a_restore_a_success_does_not_settle_a_node_whose_arguments_a_lost_revision_changed() {
    let cluster = lose_revision(&[("pay", "ann")], ("pay", "bob"));
    finish_payment(&cluster, &["pay running"], &["pay unknown"]);
    assert_eq!(super::get(&cluster, "/v1/graphs/g/nodes/pay")["state"], "needs_decision");
}
