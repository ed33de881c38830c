//! Foragers use the size limits that are configured on the queens.

use antfarm_testkit::Cluster;
use serde_json::json;

use crate::support::fixtures::SHORT_TIMEOUT;

#[test]
fn foragers_accept_results_under_a_raised_limit_and_assignments_larger_than_one_frame() {
    let limits = "[limits]\nresult_bytes = \"128KiB\"\nentry_bytes = \"256KiB\"\nframe_bytes = \"320KiB\"\n";
    let script = "cat > /dev/null; printf '\"'; head -c 100000 /dev/zero | tr '\\0' x; printf '\"'";
    let cluster = Cluster::spec().foragers(1).queen_settings(limits).script("large", script).start();
    cluster.put_tool("large", r#"{"cost_class": "io", "retries": 0}"#);
    // The assignment of `all` is larger than `frame_bytes`.
    let nodes = json!({
        "each": {"tool": "large", "array": {"count": 5}},
        "all": {"tool": "large", "args": {"$ref": "each"}},
    });
    cluster.submit(&json!({"id": "g", "nodes": nodes}));
    cluster.wait_for_success("g", SHORT_TIMEOUT);
}
