//! Logs stay readable in an S3 store after their forager's machine is gone.

use antfarm_testkit::{Turn, wait_until};
use anyhow::ensure;
use serde_json::json;

use super::s3_server::S3Server;
use super::site::Site;
use crate::support::fixtures::GRAPH_TIMEOUT;

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn the_log_of_a_failed_node_outlives_its_machine_until_its_graph_is_deleted() {
    let (_turn, s3) = (Turn::take(), S3Server::start());
    let site = Site::start(&s3, 1, 1);
    site.submit(&json!({"id": "g", "nodes": {"only": {"run": r"printf 'caf\303\251\r\n\033[1mno\n' >&2; exit 3"}}}));
    let _ = site.antfarm(&["graph", "wait", "g"]).exits(1);
    wait_until("the log in the store", GRAPH_TIMEOUT, || {
        ensure!(s3.keys("/logs/").iter().any(|key| !key.ends_with(".checkpoint")), "there is none");
        Ok(())
    });
    site.machines[0].destroy();
    assert_eq!(site.antfarm(&["node", "logs", "g/only"]).exits(0).stdout, "café\r\n\x1b[1mno\n");
    let _ = site.antfarm(&["graph", "delete", "g"]).exits(0);
    s3.wait_for_deletion("/graphs/");
}
