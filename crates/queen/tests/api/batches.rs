//! Batches of graphs, which are submitted completely or not at all.

use antfarm_api::views::SubmittedBatch;
use antfarm_api::{Problem, ProblemType};
use antfarm_client::Page;
use antfarm_model::FeatureLevel;
use axum::http::Request;
use serde_json::{Value, json};

use crate::cluster::{Cluster, refused};
use crate::contract::send;

fn graph(id: &str, node: &Value) -> String {
    json!({"id": id, "nodes": {"a": node}}).to_string()
}

fn echo(id: &str) -> String {
    graph(id, &json!({"tool": "echo"}))
}

fn echoes(prefix: &str, count: usize) -> Vec<String> {
    (0..count).map(|number| echo(&format!("{prefix}{number}"))).collect()
}

async fn submit(cluster: &Cluster, graphs: &[String]) -> Result<SubmittedBatch, Problem> {
    refused(cluster.client().submit_batch(graphs, None).await)
}

async fn ids(cluster: &Cluster) -> Vec<String> {
    cluster
        .client()
        .list_graphs(&Page::first())
        .await
        .expect("listed")
        .graphs
        .into_iter()
        .map(|graph| graph.id)
        .collect()
}

#[tokio::test(start_paused = true)]
async fn a_batch_adds_its_new_graphs_in_order_and_locates_their_warnings() {
    let cluster = Cluster::of(1, &[]).await;
    cluster.client().submit_graph(echo("old"), "application/json").await.expect("valid");
    let graphs = [echo("z"), echo("old"), graph("shell", &json!({"run": "true"}))];
    let batch = submit(&cluster, &graphs).await.expect("valid");
    assert_eq!(batch.created, 2);
    assert_eq!(batch.warnings.iter().map(|warning| &warning.path).collect::<Vec<_>>(), ["graphs[2].nodes.a.run"]);
    assert_eq!(ids(&cluster).await, ["old", "z", "shell"]);

    cluster.client().cancel_graph("z", None).await.expect("it runs");
    cluster.client().delete_graph("z").await.expect("it has ended");
    let SubmittedBatch { created, warnings, .. } = submit(&cluster, &graphs).await.expect("identical");
    assert_eq!((created, warnings[1].path.as_str()), (0, "graphs[0].id"));
    assert!(warnings[1].message.contains("ended and been removed"), "{warnings:?}");
    assert_eq!(submit(&cluster, &[]).await.expect("empty").created, 0);
    assert_eq!(cluster.client().show_graph("shell").await.expect("it exists").state, "running");
}

#[tokio::test(start_paused = true)]
async fn a_refused_batch_names_the_cause_and_adds_no_graph() {
    use ProblemType::{Conflict, Invalid, NoStore, TooLarge};
    let limits = [("limits.entry_bytes", "64KiB"), ("limits.result_bytes", "1KiB"), ("limits.nodes", "100")];
    let cluster = Cluster::of(1, &limits).await;
    submit(&cluster, &[echo("taken")]).await.expect("valid");
    let one = |node: Value| vec![graph("bad", &node)];
    let large = |id| graph(id, &json!({"tool": "echo", "args": "x".repeat(16 << 10)}));
    for (rest, kind, cause) in [
        (vec![graph("taken", &json!({"tool": "echo", "args": 1}))], Conflict, "taken"),
        (vec![echo("good")], Invalid, "graphs[1].id: an earlier graph"),
        (vec!["7".to_owned()], Invalid, "graphs[1]: "),
        (vec!["{".to_owned()], Invalid, "invalid body"),
        (one(json!({"tool": "ecko"})), Invalid, "graphs[1].nodes.a.tool: "),
        (one(json!({"tool": "echo", "outputs": ["f"]})), NoStore, "graphs[1]: the node a has outputs"),
        (vec![large("l"), large("m")], TooLarge, "32768 bytes"),
        (one(json!({"tool": "echo", "array": {"count": 1_000}})), TooLarge, "1000 instances"),
        (echoes("g", SubmittedBatch::MAX_GRAPHS), TooLarge, "1000 graphs"),
    ] {
        let problem = submit(&cluster, &[vec![echo("good")], rest].concat()).await.expect_err(cause);
        assert!(problem.problem_type() == kind && problem.detail.contains(cause), "{cause}: {problem}");
        assert_eq!(ids(&cluster).await, ["taken"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_is_repeated_after_a_failover_gets_its_first_answer() {
    let mut cluster = Cluster::of(3, &[]).await;
    let (leader, follower) = (cluster.leader().await, cluster.followers().await[0]);
    let body = format!(r#"{{"graphs": [{}]}}"#, echoes("g", 2).join(","));
    let request = |key: &str| Request::post("/v1/batches").header("idempotency-key", key);
    assert_eq!(send(&cluster, follower, request("first"), &body).await.status(), 201);
    cluster.stop(leader).await;
    assert_eq!(ids(&cluster).await, ["g0", "g1"]);
    assert_eq!(send(&cluster, follower, request("first"), &body).await.status(), 201);
    assert_eq!(send(&cluster, follower, request("second"), &format!("\u{feff}{body}")).await.status(), 200);
}

#[tokio::test(start_paused = true)]
async fn a_batch_needs_room_only_for_its_new_graphs() {
    let cluster = Cluster::of(1, &[("limits.state_bytes", "1MiB")]).await;
    let problem = submit(&cluster, &echoes("g", 1_000)).await.expect_err("even a small graph takes kilobytes");
    assert_eq!(problem.problem_type(), ProblemType::OutOfCapacity);
    assert_eq!(submit(&cluster, &echoes("g", 250)).await.expect("it fits").created, 250);
    submit(&cluster, &echoes("h", 250)).await.expect_err("no room is left");
    assert_eq!(submit(&cluster, &echoes("g", 250)).await.expect("it needs no room").created, 0);
    assert_eq!(submit(&cluster, &echoes("g", 251)).await.expect("one more fits").created, 1);
}

#[tokio::test(start_paused = true)]
async fn a_batch_needs_feature_level_3() {
    let cluster = Cluster::with_levels(&[FeatureLevel::V2], &[]).await;
    let problem = submit(&cluster, &[echo("g")]).await.expect_err("older queens could not read it");
    assert_eq!(problem.problem_type(), ProblemType::FeatureLevelTooLow);
}
