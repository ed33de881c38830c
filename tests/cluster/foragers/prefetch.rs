//! With default settings, foragers prefetch short tasks and no long ones.

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;
use serde_json::{Value, json};

use crate::support::fixtures::GRAPH_TIMEOUT;

fn wait_for_forager(cluster: &Cluster, what: &str, holds: impl Fn(&Value) -> bool) {
    wait_until(what, GRAPH_TIMEOUT, || {
        let forager = cluster.get("/v1/foragers/forager-1")?.ok()?;
        ensure!(holds(&forager), "{forager}");
        Ok(())
    });
}

#[test]
fn short_tasks_are_prefetched_even_after_a_failover_and_long_tasks_are_not() {
    let cluster = Cluster::spec().foragers(1).slots(2).exclusive().start();
    cluster.submit(&json!({"id": "short", "nodes": {"each": {"tool": "noop", "array": {"count": 4_000_000}}}}));
    let prefetches = |forager: &Value| forager["prefetch"].as_u64() > Some(0);
    wait_for_forager(&cluster, "a prefetch", prefetches);
    cluster.leader().kill();
    wait_for_forager(&cluster, "a prefetch under the next leader", prefetches);

    let long =
        json!({"tool": "sleep", "args": {"ms": 600_000}, "array": {"count": 9}, "deadline": "2100-01-01T00:00:00Z"});
    cluster.submit(&json!({"id": "long", "nodes": {"each": long}}));
    wait_for_forager(&cluster, "the end of the prefetch", |forager| forager["prefetch"] == 0);
    wait_until("two long tasks", GRAPH_TIMEOUT, || {
        let nodes = &cluster.graph("long")?["nodes"];
        assert!(nodes["ready"].as_u64() >= Some(7), "{nodes}");
        ensure!(nodes["running"] == 2, "{nodes}");
        Ok(())
    });
    cluster.agrees();
}

#[test]
fn an_urgent_irrevocable_task_runs_once_while_millions_of_short_tasks_are_queued() {
    for settings in ["", "prefetch = 16\n"] {
        let spec = Cluster::spec().foragers(1).slots(2).forager_settings(settings).exclusive();
        let cluster = spec.script("pay", "echo 1").start();
        cluster.put_tool("pay", r#"{"cost_class": "io", "effects": "irrevocable"}"#);
        let flood = json!({"tool": "sleep", "args": {"ms": 1}, "array": {"count": 4_000_000}});
        cluster.submit(&json!({"id": "flood", "nodes": {"each": flood}}));
        wait_for_forager(&cluster, "a prefetch", |forager| forager["prefetch"].as_u64() > Some(0));
        cluster.submit(&json!({"id": "urgent", "nodes": {"pay": {"tool": "pay", "deadline": "2100-01-01T00:00:00Z"}}}));
        cluster.wait_for_success("urgent", GRAPH_TIMEOUT);
        let attempts = cluster.get("/v1/graphs/urgent/nodes/pay/attempts").and_then(|answer| answer.ok());
        assert_eq!(attempts.expect("the leader responds")["attempts"].as_array().map(Vec::len), Some(1), "{settings}");
    }
}
