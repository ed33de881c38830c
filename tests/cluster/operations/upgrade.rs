//! Tests of a new cluster's feature level, and of removing a lost forager.

use antfarm_testkit::Cluster;
use serde_json::json;

use crate::support::fixtures::{SHORT_TIMEOUT, single};

#[test]
fn a_new_cluster_starts_at_the_latest_feature_level_and_its_status_shows_the_version() {
    let cluster = Cluster::spec().foragers(1).start();
    cluster.agrees();
    let status = cluster.antfarm(&["cluster", "status"]).exits(0).stdout;
    let level = status.lines().find_map(|line| line.strip_prefix("level"));
    assert!(level.is_some_and(|level| level.ends_with(" 4")) && status.contains(env!("CARGO_PKG_VERSION")), "{status}");
    let uid = cluster.antfarm(&["cluster", "status", "--json"]).exits(0).json()["cluster_uid"].clone();
    assert!(uid.as_str().is_some_and(|uid| uid.len() == 32 && status.contains(uid)), "{uid}: {status}");
    let upgraded = cluster.antfarm(&["cluster", "upgrade", "--json"]).exits(0).json();
    assert_eq!(upgraded, json!({"feature_level": 4, "previous_feature_level": 4}));
}

#[test]
fn a_lost_forager_can_be_removed_and_can_register_again() {
    let cluster = Cluster::spec().foragers(1).start();
    let refused = cluster.antfarm(&["forager", "remove", "forager-1"]).exits(4);
    assert!(refused.stderr.contains("may still hold a lease"), "{}", refused.stderr);
    let each_tool_counts = |foragers: &str| {
        let table = cluster.antfarm(&["tool", "list"]).exits(0).stdout;
        assert!(table.contains("noop") && table.lines().skip(1).all(|row| row.ends_with(foragers)), "{table}");
    };
    each_tool_counts(" 1");
    cluster.forager(1).pause();
    cluster.wait_for_forager_state("forager-1", "lost", 3 * SHORT_TIMEOUT);
    each_tool_counts(" 0");
    let _ = cluster.antfarm(&["forager", "remove", "forager-1"]).exits(0);
    assert!(!cluster.antfarm(&["forager", "list"]).exits(0).stdout.contains("forager-1"));
    cluster.forager(1).resume();
    cluster.submit(&single("after", "noop", &json!({})));
    cluster.wait_for_success("after", SHORT_TIMEOUT);
}
