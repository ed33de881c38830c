//! A program gets its graph's files, but neither another machine's files nor the store's credentials.

use std::fs;

use antfarm_testkit::{Turn, keeper_of, processes_in};
use serde_json::{Value, json};

use super::machine::WAIT;
use super::s3_server::{ACCESS_KEY, S3Server, SECRET_KEY};
use super::site::{Site, utf8};
use crate::examples::train;

#[test]
#[ignore = "needs root, SeaweedFS, curl and Python"]
fn the_train_example_runs_unchanged_on_foragers_that_share_nothing() {
    let (_turn, s3) = (Turn::take(), S3Server::start());
    let site = Site::start(&s3, 1, 2);
    let [first, second] = &site.machines[..] else { panic!("there are two") };
    // Drain the foragers in turn, so that the two nodes run on different machines.
    let drain = |verb, forager| drop(site.antfarm(&["forager", verb, forager]).exits(0));
    first.gateway.hold("PUT");
    drain("drain", "forager-2");
    let _ = site.antfarm(&["submit", train::GRAPH]).exits(0);
    first.gateway.wait_until_held(1);
    drain("drain", "forager-1");
    drain("undrain", "forager-2");
    first.gateway.release();
    site.wait_for_success("train");
    assert!(!second.gateway.served("GET").is_empty());
    let model: Value = serde_json::from_str(&site.download(1, "train/fit", "model.json")).expect("JSON");
    assert_eq!(model, train::model());
}

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn only_the_foragers_own_process_has_the_stores_credentials() {
    let (_turn, s3) = (Turn::take(), S3Server::start());
    let site = Site::start(&s3, 1, 1);
    let machine = &site.machines[0];
    site.submit(&json!({"id": "g", "nodes": {
        "plain": {"run": format!("env; {WAIT}"), "output": "lines"},
        "files": {"run": format!("env > env; ls \"$MACHINE/..\" > hosts; {WAIT}"), "outputs": ["env", "hosts"]},
    }}));
    for node in ["plain", "files"] {
        machine.wait_for_starts(node, 1);
    }
    let has_credentials = |text: &str| text.contains(ACCESS_KEY) || text.contains(SECRET_KEY);
    let environment = |pid| fs::read_to_string(format!("/proc/{pid}/environ")).unwrap_or_default();
    let processes = processes_in(&machine.dir);
    assert!(processes.contains(&keeper_of(&machine.data()).expect("a keeper runs")));
    let holders: Vec<_> = processes.into_iter().filter(|pid| has_credentials(&environment(*pid))).collect();
    assert_eq!(holders, machine.forager.pid().as_slice());

    for node in ["plain", "files"] {
        machine.let_finish(node);
    }
    site.wait_for_success("g");
    let result = site.antfarm(&["graph", "results", "g", "plain"]).exits(0).stdout;
    for inherited in [result, site.download(1, "g/files", "env")] {
        assert!(inherited.contains(&format!("MACHINE={}", utf8(&machine.dir))), "{inherited}");
        assert!(!has_credentials(&inherited), "{inherited}");
    }
    assert_eq!(site.download(1, "g/files", "hosts"), "forager-1\n", "the queen's credentials file is out of reach");
}
