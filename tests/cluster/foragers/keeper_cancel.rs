//! A cancelled attempt is closed, and its slot freed, only when all its processes have exited.

use antfarm_testkit::{Cluster, wait_until};
use anyhow::{Context, ensure};
use serde_json::json;

use crate::support::fixtures::{GRAPH_TIMEOUT, SHORT_TIMEOUT, append, single, wait_for_lines};
use crate::support::forking_program::{
    all_alive, assert_no_overlap, ensure_all_exited, processes, starts, submit, with_forking_program,
};

fn cluster() -> Cluster {
    with_forking_program(Cluster::spec().foragers(1).slots(1).forager_settings("kill_grace = \"3s\"\n"))
}

#[test]
fn an_attempt_is_recorded_as_cancelled_only_after_its_processes_exit() {
    let cluster = cluster();
    let ledger = cluster.ledger();
    submit(&cluster, "guarded");
    let pids = processes(&cluster, "guarded");
    cluster.submit(&single("next", "append", &append(&ledger, 0)));
    let _ = cluster.antfarm(&["graph", "cancel", "guarded"]).exits(0);
    assert!(all_alive(&pids), "it does not listen, and has its grace");
    wait_until("the attempt to be closed", SHORT_TIMEOUT, || {
        let shown = cluster.get("/v1/graphs/guarded/nodes/only/attempts")?.ok()?;
        let attempt = shown["attempts"].get(0).context("no attempt")?;
        ensure!(attempt["state"] == "cancelled", "{shown}");
        Ok(())
    });
    ensure_all_exited(&pids).expect("it was closed when nothing of it was left");
    wait_for_lines(&ledger, 2);
    cluster.wait_for_success("next", GRAPH_TIMEOUT);
}

#[test]
fn a_slot_is_not_reused_until_its_cancelled_attempt_has_exited() {
    let cluster = cluster();
    let ledger = cluster.ledger();
    submit(&cluster, "pure");
    let pids = processes(&cluster, "pure");
    cluster.submit(&single("next", "append", &append(&ledger, 0)));
    let _ = cluster.antfarm(&["graph", "cancel", "pure"]).exits(0);
    wait_for_lines(&ledger, 1);
    ensure_all_exited(&pids).expect("the slot was free when nothing of it was left");
}

#[test]
fn a_timed_out_attempt_exits_before_its_retry_starts() {
    let cluster = cluster();
    let defaults = json!({"retries": 1, "timeout": "2s"});
    let args = json!(cluster.scratch().folder());
    cluster
        .submit(&json!({"id": "guarded", "defaults": defaults, "nodes": {"only": {"tool": "guarded", "args": args}}}));
    let _ = cluster.command(&["graph", "wait", "guarded"]).within(GRAPH_TIMEOUT).run().exits(1);
    assert_eq!(starts(&cluster, "guarded"), 2);
    assert_no_overlap(&cluster);
    assert_eq!(antfarm_testkit::sentries_of(cluster.forager(1).data()), Vec::<i32>::new());
}
