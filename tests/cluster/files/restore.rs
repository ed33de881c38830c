//! A restored copy of a cluster shares its store, and deletes nothing that the original needs.

use antfarm_testkit::Turn;
use serde_json::json;

use super::gateway::FILES;
use super::s3_server::S3Server;
use super::site::{Site, utf8};

/// Runs a graph whose only output contains its id.
fn run(site: &Site, id: &str) {
    site.submit(&json!({"id": id, "nodes": {"make": {"run": "echo $ANTFARM_GRAPH > made", "outputs": "made"}}}));
    site.wait_for_success(id);
}

#[test]
#[ignore = "needs root, SeaweedFS and curl"]
fn a_restored_copy_reads_the_originals_files_and_deletes_only_its_own() {
    let (_turn, s3) = (Turn::take(), S3Server::start());
    let original = Site::start(&s3, 1, 1);
    original.scratch.write("use.sh", "cat made made > twice\n");
    let nodes = json!({
        "make": {"run": "echo before > made", "outputs": "made"},
        "use": {"run": "sh use.sh", "inputs": "make", "outputs": "twice"},
    });
    original.submit(&json!({"id": "before", "files": "use.sh", "nodes": nodes}));
    original.wait_for_success("before");
    let backup = original.scratch.path("backup");
    let _ = original.antfarm(&["cluster", "backup", utf8(&backup)]).exits(0);
    // To the copy, this graph looks like one that was removed.
    run(&original, "after");
    let needed = s3.keys(FILES);

    let copy = Site::configure(&s3, 1, 1);
    let _ = copy.antfarm(&["cluster", "restore", utf8(&backup), "--config", utf8(copy.queens[0].config())]).exits(0);
    copy.launch();
    let store = copy.wait_for_stores(&["same"]);
    let _ = copy.antfarm(&["graph", "retry", "before", "--from", "use", "--wait"]).exits(0);
    assert_eq!(copy.download(1, "before/use", "twice"), "before\nbefore\n");
    run(&copy, "own");
    let own = format!("{}/graphs/", store["namespace"].as_str().expect("a namespace"));
    assert!(!s3.keys(&own).is_empty());
    for graph in ["before", "own"] {
        let _ = copy.antfarm(&["graph", "delete", graph]).exits(0);
    }
    s3.wait_for_deletion(&own);
    let refused = copy.antfarm(&["store", "prune", "--yes"]).exits(4);
    assert!(refused.stderr.contains("force"), "{}", refused.stderr);

    assert_eq!(s3.keys(FILES), needed);
    assert_eq!(original.download(1, "before/use", "twice"), "before\nbefore\n");
    assert_eq!(original.download(1, "after/make", "made"), "after\n");
}
