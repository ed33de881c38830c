//! Tests of `for_each`, `when` and `antfarm graph retry` on real processes.

use antfarm_testkit::Cluster;
use serde_json::json;

/// A script that prints its arguments, its idempotency key and its fence.
const REPORT: &str = r#"printf '[%s,"%s",%s]' "$(cat)" "$ANTFARM_IDEMPOTENCY_KEY" "$ANTFARM_FENCE""#;

#[test]
fn retrying_a_failed_graph_after_a_failover_does_not_repeat_its_irrevocable_node() {
    let upload = format!(r#"[ "$ANTFARM_ARRAY_INDEX/$ANTFARM_ATTEMPT" != 1/1 ] || exit 3; {REPORT}"#);
    let cluster = Cluster::spec().foragers(1).script("mail", REPORT).script("upload", &upload).start();
    cluster.put_tool("mail", r#"{"cost_class": "io", "effects": "irrevocable"}"#);
    cluster.put_tool("upload", r#"{"cost_class": "io", "retries": 0}"#);
    cluster.submit(&json!({"id": "g", "nodes": {
        "mail": {"tool": "mail", "args": ["a", "b"], "deadline": "1h"},
        "upload": {"tool": "upload", "for_each": {"$ref": "mail#/0"}, "args": {"$item": ""}},
        "alert": {"tool": "echo", "when": "failure", "args": {"$failures": "/0/node"}},
    }}));
    let result = |node: &str| {
        cluster
            .get(&format!("/v1/graphs/g/nodes/{node}/result"))
            .and_then(|answer| answer.ok())
            .expect("it has a result")
    };
    let failed = cluster.antfarm(&["graph", "wait", "g"]).exits(1);
    assert!(failed.stderr.contains("antfarm graph retry g"), "{}", failed.stderr);
    assert_eq!(result("alert"), "upload[1]");
    let mail = result("mail");

    let leader = cluster.leader();
    leader.kill();
    let _ = cluster.antfarm(&["graph", "retry", "g", "--wait"]).exits(0);
    let uploads = result("upload");
    assert_eq!((result("mail"), &uploads[0][0], &uploads[1][0]), (mail.clone(), &json!("a"), &json!("b")));
    let repeated = cluster.antfarm(&["graph", "retry", "g", "--run", "1", "--from", "upload"]).exits(0);
    assert_eq!(repeated.stdout, "g was already retried; run 2: succeeded\n");

    let refused = cluster.antfarm(&["graph", "retry", "g", "--from", "mail"]).exits(4);
    assert!(refused.stderr.contains("had their effect: mail; "), "{}", refused.stderr);
    // `upload` reads its list again and gets new instances, so its first attempt fails again.
    let _ = cluster.antfarm(&["graph", "retry", "g", "--from", "mail", "--repeat-irrevocable", "--wait"]).exits(1);
    let again = result("mail");
    assert!(again[1] == mail[1] && again[2].as_u64() > mail[2].as_u64(), "{mail} then {again}");
    cluster.submit(&json!({"id": "asks", "nodes": {"go": {"approval": {"prompt": "Go?"}}}}));
    let early = cluster.antfarm(&["graph", "retry", "asks"]).exits(4);
    assert!(early.stderr.contains("stop it first with `antfarm graph cancel`"), "{}", early.stderr);
    leader.start();
    cluster.agrees();
}
