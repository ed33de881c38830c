//! The data directories, backups and store of 0.2.0 remain usable.

use antfarm_testkit::wait_until;
use anyhow::Context;
use serde_json::json;

use super::{Fixture, QUEENS, assert_contains};
use crate::support::fixtures::GRAPH_TIMEOUT;

/// The graphs that have made a file and wait for an approval.
const WAITING: [&str; 2] = ["approval-in-snapshot", "approval-in-log"];

#[test]
fn data_written_by_0_2_0_opens_without_loss_on_both_storage_engines() {
    let fixture = Fixture::of_0_2_0();
    let _queens = fixture.upgrade(fixture.open_and_verify());
    read_store(&fixture, &WAITING);
    let _forager = fixture.replay_journal();
    let fence = fixture.get("/v1/graphs/in-journal/nodes/a/result");
    assert_eq!(download(&fixture, "in-journal/a", "fence.txt"), format!("{fence}\n"));
    approve(&fixture, &WAITING);
    fixture.continue_level_2_work();
}

#[test]
fn a_backup_from_0_2_0_is_restored_with_the_objects_in_its_store() {
    let fixture = Fixture::of_0_2_0();
    assert_contains(&fixture.offline(&["inspect", "fixture.backup"]), &fixture.expected["backup"]);
    restore_and_continue(&fixture, "fixture.backup", &WAITING, &["/flow-", "/failed-", "/tools/"]);
}

#[test]
fn an_automatic_backup_from_0_2_0_is_restored_with_the_objects_in_its_store() {
    restore_and_continue(&Fixture::of_0_2_0(), "latest", &WAITING[..1], &["/flow-in-snapshot", "/failed-in-snapshot"]);
}

#[test]
#[ignore = "needs Python"]
fn a_python_schedule_applied_by_0_2_0_still_runs() {
    let fixture = Fixture::of_0_2_0();
    let (_queens, _forager) = (fixture.start_queens(), fixture.start("forager", "forager"));
    let _ = fixture.antfarm(&["schedule", "trigger", "saved-schedule"]).exits(0);
    let graph = wait_until("the triggered run", GRAPH_TIMEOUT, || {
        let found = fixture.get("/v1/graphs?search=saved-schedule");
        found["graphs"][0]["id"].as_str().map(str::to_owned).context("it has not started")
    });
    let _ = fixture.antfarm(&["graph", "wait", &graph]).exits(0);
    let result = fixture.get(&format!("/v1/graphs/{graph}/nodes/report/result"));
    assert!(result.as_str().is_some_and(|text| text.starts_with("sales of 2")), "{result}");
}

/// Restores both queens, and compares the responses about the archive and those whose path has a part in `unchanged`.
fn restore_and_continue(fixture: &Fixture, backup: &str, waiting: &[&str], unchanged: &[&str]) {
    for (engine, _) in QUEENS {
        fixture.offline(&["restore", backup, "--force", "--config", &format!("{engine}.toml")]);
    }
    let _queens = fixture.start_queens();
    fixture.assert_responses(|path| path.contains("/archive") || unchanged.iter().any(|part| path.contains(part)));
    read_store(fixture, waiting);
    let _forager = fixture.start("forager", "forager");
    let _ = fixture.antfarm(&["graph", "resume", "--restored"]).exits(0);
    approve(fixture, waiting);
}

/// Reads the outputs and logs of `graphs`, and an archived log. No forager runs, so they come from the store.
fn read_store(fixture: &Fixture, graphs: &[&str]) {
    for graph in graphs {
        assert_eq!(download(fixture, &format!("{graph}/make"), "out/name.txt"), format!("{graph}\n"));
    }
    for graph in graphs.iter().chain(&["archived"]) {
        let log = fixture.antfarm(&["node", "logs", &format!("{graph}/make")]).exits(0).stdout;
        assert_eq!(log, format!("made {graph}\n"));
    }
}

fn download(fixture: &Fixture, node: &str, file: &str) -> String {
    let _ = fixture.antfarm(&["node", "download", node, "--to", &format!("downloads/{node}")]).exits(0);
    fixture.read(&format!("downloads/{node}/{file}"))
}

/// Each answer starts a sub-graph that needs the stored bundle and outputs.
fn approve(fixture: &Fixture, graphs: &[&str]) {
    for graph in graphs {
        let _ = fixture.antfarm(&["node", "approve", &format!("{graph}/go"), "--value", "\"CHG-42\""]).exits(0);
        let _ = fixture.antfarm(&["graph", "wait", graph]).exits(0);
        assert_eq!(fixture.get(&format!("/v1/graphs/{graph}/nodes/ship/result")), json!(format!("{graph} CHG-42")));
    }
}
