//! Arguments of up to `limits.args_bytes` reach programs intact.

use antfarm_testkit::Cluster;
use serde_json::json;

use crate::support::fixtures::GRAPH_TIMEOUT;

#[test]
#[ignore = "needs an optimized build"]
fn arguments_just_below_16_mib_are_delivered_and_larger_ones_fail_with_a_size_limit_error() {
    let cluster = Cluster::spec().foragers(1).slots(2).program("count", &["wc", "-c"]).start();
    cluster.put_tool("count", r#"{"cost_class": "cpu", "effects": "pure"}"#);
    let part = "é\"".repeat(15_000);
    let copies = |count| vec![json!({"$ref": "part"}); count];
    let nodes = json!({
        "part": {"tool": "echo", "args": part},
        "array": {"tool": "count", "array": {"count": 2}, "args": copies(279)},
        "other": {"tool": "count", "args": copies(40)},
        "over": {"tool": "count", "args": copies(280)},
    });
    let graph = json!({"id": "g", "on_failure": "continue", "nodes": nodes}).to_string();
    let summary = cluster.command(&["submit", "--wait", "-"]).stdin(&graph).within(GRAPH_TIMEOUT).run().exits(1).stdout;
    assert!(summary.contains("over failed: the arguments exceed limits.args_bytes (16777216 bytes)"), "{summary}");

    let get =
        |path: &str| cluster.get(&format!("/v1/graphs/g/nodes/{path}")).and_then(|answer| answer.ok()).expect(path);
    let bytes = |count: usize| count * 60_003 + 1;
    assert_eq!(get("array/result"), json!(vec![bytes(279); 2]));
    let other = get("other");
    assert_eq!(other["result"], bytes(40));
    assert!(other["args"] == json!(vec![part; 40]));
}
