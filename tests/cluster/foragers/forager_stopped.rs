//! A forager that stops cleanly is not shown as lost.

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;

use crate::support::fixtures::SHORT_TIMEOUT;

#[test]
fn a_stopped_forager_offers_no_slots_is_not_listed_as_active_and_can_be_removed() {
    let cluster = Cluster::spec().foragers(1).start();
    cluster.agrees();
    assert!(cluster.forager(1).stop().success());
    wait_until("the goodbye", SHORT_TIMEOUT, || {
        let forager = cluster.get("/v1/foragers/forager-1")?.ok()?;
        ensure!(forager["state"] == "stopped" && forager["free_slots"] == 0, "{forager}");
        Ok(())
    });
    let output = |arguments: &[&str]| cluster.antfarm(arguments).exits(0).stdout;
    assert!(output(&["forager", "list"]).contains("stopped"));
    assert!(!output(&["forager", "list", "--active"]).contains("forager-1"));
    assert!(output(&["tool", "list"]).lines().skip(1).all(|line| line.trim_end().ends_with(" 0")));
    let _ = output(&["forager", "remove", "forager-1"]);
}
