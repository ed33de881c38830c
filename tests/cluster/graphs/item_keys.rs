//! A receiver that deduplicates by idempotency key gets each `for_each` item once, even if a graph retry changes the
//! list.

use std::fs;

use antfarm_testkit::Cluster;
use serde_json::json;

use crate::support::fixtures::GRAPH_TIMEOUT;

#[test]
fn idempotency_keys_prevent_duplicates_when_a_graph_is_retried_with_a_changed_for_each_list() {
    // The `send` script takes `["directory","item"]`, and records the item only if its idempotency key is new.
    let send = r#"set -- $(tr '[",]' ' '); key=$(echo "$ANTFARM_IDEMPOTENCY_KEY" | tr / _)
        if mkdir "$1/$key"; then echo "$2" >> "$1/sent"; fi"#;
    let list = r#"cat "$(tr -d '"')""#;
    let cluster = Cluster::spec().foragers(2).script("list", list).script("send", send).start();
    for tool in ["list", "send"] {
        cluster.put_tool(tool, r#"{"cost_class": "io"}"#);
    }
    let (items, target) = (cluster.scratch().path("items"), cluster.scratch().path("target"));
    fs::create_dir(&target).expect("the directory is new");
    let sent = || {
        let text = fs::read_to_string(target.join("sent")).expect("something was sent");
        let mut sent: Vec<&str> = text.lines().collect();
        sent.sort_unstable();
        sent.join(" ")
    };
    fs::write(&items, r#"["m", "n", "m"]"#).expect("the file can be written");
    cluster.submit(&json!({"id": "g", "nodes": {
        "list": {"tool": "list", "args": items},
        "send": {"tool": "send", "for_each": {"$ref": "list"}, "args": [target, {"$item": ""}]},
    }}));
    cluster.wait_for_success("g", GRAPH_TIMEOUT);
    assert_eq!(sent(), "m m n");

    fs::write(&items, r#"["k", "m", "m", "n", "m"]"#).expect("the file can be written");
    cluster.leader().kill();
    let _ = cluster.antfarm(&["graph", "retry", "g", "--from", "list", "--wait"]).exits(0);
    assert_eq!(sent(), "k m m m n");
}
