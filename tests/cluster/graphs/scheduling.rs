//! Order, placement and labels decide which node runs next, and where.

use std::collections::BTreeSet;
use std::fs;

use antfarm_testkit::{Cluster, ClusterSpec, Command, Ledger, Scratch, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::commands::explain::wait_for_explanation;
use crate::graphs::limits::{WAIT_FOR_FILE, wait_for_running};
use crate::support::dev_cluster::Dev;
use crate::support::fixtures::{SHORT_TIMEOUT, append, array, single};

fn start(spec: ClusterSpec, settings: &str) -> Cluster {
    let cluster = spec.script("wait", WAIT_FOR_FILE).queen_settings(&format!("[scheduler]\n{settings}\n")).start();
    cluster.put_tool("wait", r#"{"cost_class": "io"}"#);
    cluster
}

fn foragers(cluster: &Cluster) -> Vec<Value> {
    let list = cluster.antfarm(&["forager", "list", "--json"]).exits(0).json();
    list["foragers"].as_array().expect("a list").clone()
}

#[test]
fn fair_order_gives_a_small_graph_the_next_slot_and_least_loaded_placement_balances_foragers() {
    let cluster = start(Cluster::spec().foragers(2).slots(2), "order = 'fair'\nplacement = 'least_loaded'");
    let [first, never] = ["first", "never"].map(|name| cluster.scratch().path(name));
    cluster.submit(&array("first", "wait", 2, &json!(first)));
    wait_for_running(&cluster, "first", 2);
    assert!(foragers(&cluster).iter().all(|forager| forager["free_slots"] == 1), "{:?}", foragers(&cluster));

    cluster.submit(&array("large", "wait", 100, &json!(never)));
    wait_for_running(&cluster, "large", 2);
    cluster.submit(&single("small", "wait", &json!(first)));
    fs::write(first, "").expect("the file can be written");
    cluster.wait_for_success("small", SHORT_TIMEOUT);
}

#[test]
fn spread_placement_assigns_to_idle_foragers_in_turn() {
    let cluster = start(Cluster::spec(), "placement = 'spread'");
    let ledger = cluster.ledger();
    let mut names = ["a", "b", "c"].map(|id| {
        cluster.submit(&single(id, "append", &append(&ledger, 0)));
        cluster.wait_for_success(id, SHORT_TIMEOUT);
        ledger.attempts_of(id, "only")[0].forager.clone()
    });
    names.sort();
    assert_eq!(names, ["forager-1", "forager-2", "forager-3"]);
}

#[test]
fn a_node_waits_until_a_forager_has_the_required_labels() {
    let cluster = Cluster::spec().foragers(1).forager_settings("labels = {gpu = 't4'}\n").start();
    wait_until("the labels", SHORT_TIMEOUT, || {
        ensure!(foragers(&cluster)[0]["labels"] == json!({"gpu": "t4"}));
        Ok(())
    });
    let graph = "{id: g, nodes: {big: {tool: noop, requires: {gpu: a100}}, small: {tool: noop, requires: {gpu: t4}}}}";
    let warnings = cluster.command(&["submit", "-"]).stdin(graph).run().exits(0).stderr;
    assert!(warnings.contains("nodes.big.requires") && !warnings.contains("nodes.small"), "{warnings}");
    assert!(wait_for_explanation(&cluster, "g/big", "no_forager_with_labels").contains("a100"));
    wait_until("the other node", SHORT_TIMEOUT, || {
        ensure!(cluster.graph("g")?["nodes"]["succeeded"] == 1);
        Ok(())
    });
    assert!(cluster.antfarm(&["node", "show", "g/big"]).exits(0).stdout.contains("gpu=a100"));
}

#[test]
fn dev_gives_labels_to_its_foragers_and_refuses_a_graph_that_requires_a_label_that_none_has() {
    let scratch = Scratch::new();
    let ledger = Ledger::at(&scratch.path("ledger"));
    let mut graph = array("g", "append", 4, &append(&ledger, 0));
    graph["nodes"]["each"]["requires"] = json!({"gpu": "a100"});
    let graph = scratch.write("graph.json", &graph.to_string()).display().to_string();
    let options = ["--queens", "1", "--placement", "spread", "--label", "gpu=t4", "--exec", &graph];
    let refused = Command::antfarm(["dev"].iter().chain(&options)).run().exits(2);
    assert!(refused.stderr.contains("add --label gpu=a100"), "{}", refused.stderr);
    let dev = Dev::start(&[&["--label", "2:gpu=a100"], &options[..]].concat());
    let _ = dev.running.finish().exits(0);
    let foragers: BTreeSet<String> = ledger.attempts().into_values().flatten().map(|attempt| attempt.forager).collect();
    assert_eq!(foragers, ["forager-2".to_owned()].into());
}

mod long_check {
    use std::time::{Duration, Instant};

    use super::*;

    #[test]
    #[ignore = "long: measures time"]
    fn with_fair_order_a_small_graph_submitted_after_a_large_one_finishes_within_two_seconds() {
        let [deadline, fair] = ["deadline", "fair"].map(|order| {
            let spec = Cluster::spec().exclusive().foragers(1).slots(4).script("work", "sleep 0.5");
            let cluster = start(spec, &format!("order = '{order}'"));
            cluster.put_tool("work", r#"{"cost_class": "cpu", "effects": "pure"}"#);
            cluster.submit(&array("large", "work", 120, &json!({})));
            let began = Instant::now();
            let small = single("small", "work", &json!({})).to_string();
            let _ = cluster.command(&["submit", "--wait", "-"]).stdin(&small).within(3 * SHORT_TIMEOUT).run().exits(0);
            println!("order = {order}: the small graph took {:.2?}", began.elapsed());
            began.elapsed()
        });
        assert!(fair < Duration::from_secs(2) && fair < deadline, "{fair:?} and {deadline:?}");
    }
}
