//! The leader's metrics count the foragers' requests to the store.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use antfarm_testkit::{Scratch, wait_until};
use anyhow::ensure;
use serde_json::json;

use super::stored_logs::with_store;
use crate::support::fixtures::GRAPH_TIMEOUT;

#[test]
fn the_writes_of_a_forager_are_counted_once_with_their_errors_and_their_duration() {
    let shared = Scratch::new();
    let cluster = with_store(&shared, "", "allow_shell = true").start();
    let puts =
        |name: &str| cluster.leader().metric(&format!("antfarm_forager_store_{name}_total{{operation=\"put\"}}"));
    let await_stored = |expected: f64| {
        wait_until("the successful writes", GRAPH_TIMEOUT, || {
            let stored = puts("requests")? - puts("errors")?;
            ensure!((stored - expected).abs() < 0.5 && puts("seconds")? > 0.0, "there are {stored}");
            Ok(())
        });
    };
    // Each graph writes one block, a listing and a log.
    let graph = |id| json!({"id": id, "nodes": {"make": {"run": "echo made | tee out", "outputs": "out"}}});
    cluster.submit(&graph("first"));
    await_stored(3.0);

    let set_mode = |mode| fs::set_permissions(shared.path("store"), Permissions::from_mode(mode)).expect("it exists");
    set_mode(0o555);
    cluster.submit(&graph("second"));
    wait_until("a failed write", GRAPH_TIMEOUT, || {
        ensure!(puts("errors")? > 0.0, "there is none");
        Ok(())
    });
    set_mode(0o755);
    cluster.wait_for_success("second", GRAPH_TIMEOUT);
    await_stored(6.0);
}
