//! `apply` stores failure reasons in the wording of 0.1.0, and the API shows them in the current wording.

use antfarm_client::views::ToolDefinition;
use antfarm_model::{CostClass, EffectClass, Manifest, Name};
use antfarm_protocol::{Accept, AttemptRef, JsonText, Outcome, Returned, TaskResult};
use serde_json::json;

use crate::cluster::{Cluster, WAIT_TIMEOUT, tick};
use crate::forager::{Forager, hello};
use crate::storage_failure::assigned;

/// Submits a graph in which node `b` refers to a part of node `a`'s result, and starts `a`.
async fn start(cluster: &Cluster) -> (Forager, AttemptRef) {
    let (mut forager, _) = Forager::registered(cluster, hello("f")).await;
    let nodes = json!({"a": {"tool": "echo"}, "b": {"tool": "echo", "args": {"$ref": "a#/x"}}});
    cluster
        .client()
        .submit_graph(json!({"id": "g", "nodes": nodes}).to_string(), "application/json")
        .await
        .expect("it is valid");
    let attempt = forager.receive_until(assigned).await;
    forager.send(Accept { attempts: vec![attempt] }).await;
    wait_for_reason(cluster, "a", "running").await;
    (forager, attempt)
}

/// Waits until `node` is in `state`, and returns the node's `reason` field.
async fn wait_for_reason(cluster: &Cluster, node: &str, state: &str) -> String {
    let reached = async {
        loop {
            let view = cluster.client().show_node("g", node).await.expect("it exists");
            if view.state == state {
                return view.reason.unwrap_or_default();
            }
            tick().await;
        }
    };
    tokio::time::timeout(WAIT_TIMEOUT, reached).await.expect(state)
}

#[tokio::test(start_paused = true)]
async fn the_api_uses_the_current_wording_when_a_reference_points_to_a_missing_part_of_a_result() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, attempt) = start(&cluster).await;
    let result = JsonText::new("{}".to_owned()).expect("it is JSON");
    forager.send(TaskResult { attempt, outcome: Outcome::Succeeded { result } }).await;
    let reason = wait_for_reason(&cluster, "b", "failed").await;
    assert!(reason.ends_with("check that result, and correct the reference"), "{reason}");
}

#[tokio::test(start_paused = true)]
async fn the_api_uses_the_current_wording_when_a_forager_returns_an_attempt_that_it_already_started() {
    let cluster = Cluster::of(1, &[]).await;
    let echo = Manifest::new(Name::new("echo").expect("a name"), CostClass::Io);
    let echo = Manifest { effects: EffectClass::Irrevocable, retries: 0, ..echo };
    cluster.client().define_tool(&ToolDefinition::new(&echo, None)).await.expect("it is valid");
    let (mut forager, attempt) = start(&cluster).await;
    forager.send(Returned { attempts: vec![attempt] }).await;
    assert_eq!(
        wait_for_reason(&cluster, "a", "needs_decision").await,
        "its forager returned it after reporting its start"
    );
}
