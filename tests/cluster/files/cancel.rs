//! Cancelling a graph ends its transfers, even while the store does not respond.

use antfarm_testkit::Turn;
use serde_json::json;

use super::gateway::FILES;
use super::machine::WAIT;
use super::s3_server::S3Server;
use super::site::Site;

/// Waits until a node is delayed for this reason, cancels its graph, and waits until the graph has finished.
fn cancel_while(site: &Site, reason: &str, node: &str) {
    site.wait_for(&["node", "explain", &format!("g/{node}")], |why| why["reason"] == reason);
    let _ = site.antfarm(&["graph", "cancel", "g"]).exits(0);
    let graph = site.wait_for(&["graph", "show", "g"], |graph| graph["finished_at"].is_string());
    assert_eq!(graph["state"], "cancelled", "{graph}");
}

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn a_cancelled_upload_commits_no_files_and_a_cancelled_download_starts_no_program() {
    let (_turn, s3) = (Turn::take(), S3Server::start());
    let site = Site::start(&s3, 1, 2);
    let [producer, consumer] = &site.machines[..] else { panic!("there are two") };
    producer.gateway.hold("PUT");
    consumer.gateway.hold("GET");
    consumer.let_finish("use");
    site.submit(&json!({"id": "g", "nodes": {
        "make": {"run": "echo $ANTFARM_FENCE > made", "pin": "forager-1", "outputs": "made"},
        "use": {"run": format!("{WAIT}; cp made copy"), "pin": "forager-2", "inputs": "make", "outputs": "copy"},
    }}));
    producer.gateway.wait_until_held(1);
    cancel_while(&site, "uploading", "make");
    producer.gateway.release();
    let _ = site.antfarm(&["node", "files", "g/make"]).exits(4);
    s3.wait_for_deletion(FILES);

    let _ = site.antfarm(&["graph", "retry", "g"]).exits(0);
    consumer.gateway.wait_until_held(1);
    cancel_while(&site, "downloading", "use");
    consumer.gateway.release();

    let _ = site.antfarm(&["graph", "retry", "g", "--wait"]).exits(0);
    assert_eq!(consumer.starts("use"), 1);
    let fence = site.attempts("g/make").pop().expect("an attempt")["fence"].clone();
    assert_eq!(site.download(1, "g/use", "copy"), format!("{fence}\n"));
}
