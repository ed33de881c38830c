//! Graph submission: validation, deduplication, large uploads and the lifecycle of a graph.

use std::time::Duration;

use antfarm_client::views::ToolDefinition;
use antfarm_client::{ClientError, SubmitOptions, view};
use antfarm_model::{CostClass, Manifest, Name};
use antfarm_storage::LogEngine;
use axum::http::Request;
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, refused};
use crate::contract::send;

const GRAPH: &str =
    r#"{"id": "g", "nodes": {"a": {"tool": "echo"}, "b": {"tool": "echo", "args": {"x": {"$ref": "a"}}}}}"#;

#[tokio::test(start_paused = true)]
async fn resubmitting_an_identical_graph_is_idempotent() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let first = client.submit_graph(GRAPH, "application/json").await.expect("it is valid");
    let again = client.submit_graph(format!("  {GRAPH}"), "application/json").await.expect("it is the same");
    assert!(first.new && !again.new);
    assert_eq!((first.graph.nodes.total, first.graph.state.as_str()), (2, "running"));
    assert_eq!(first.graph.digest, again.graph.digest);
}

#[tokio::test(start_paused = true)]
async fn a_different_graph_with_an_existing_id_is_refused_as_a_conflict() {
    let cluster = Cluster::of(1, &[]).await;
    cluster.submit("g").await;
    let problem = refused(cluster.client().submit_graph(GRAPH, "application/json").await).expect_err("it is another");
    assert_eq!((problem.status, problem.kind()), (409, "conflict"));
}

#[tokio::test(start_paused = true)]
async fn an_invalid_graph_reports_every_error_with_its_path_and_line() {
    let cluster = Cluster::of(1, &[]).await;
    let yaml = "id: g\nnodes:\n  a: {tool: ecko}\n  b: {tool: echo, after: [nobody]}\n";
    let problem = refused(cluster.client().submit_graph(yaml, "application/yaml").await).expect_err("it is invalid");
    assert_eq!(problem.status, 422);
    let places: Vec<(&str, Option<u32>)> =
        problem.faults.iter().map(|fault| (fault.path.as_str(), fault.line)).collect();
    assert_eq!(places, [("nodes.a.tool", Some(3)), ("nodes.b.after[0]", Some(4))]);
}

#[tokio::test(start_paused = true)]
async fn a_graph_can_be_submitted_as_ndjson() {
    let cluster = Cluster::of(1, &[]).await;
    let lines = "{\"id\": \"lines\"}\n{\"id\": \"a\", \"tool\": \"echo\"}\n{\"id\": \"b\", \"tool\": \"echo\", \"after\": [\"a\"]}\n";
    let submitted = cluster.client().submit_graph(lines, "application/x-ndjson").await.expect("it is valid");
    assert_eq!(submitted.graph.nodes.total, 2);
}

#[tokio::test(start_paused = true)]
async fn a_graph_larger_than_a_log_entry_is_stored_completely() {
    let cluster = Cluster::of(1, &[("limits.entry_bytes", "64KiB"), ("limits.result_bytes", "1KiB")]).await;
    let nodes: Vec<String> =
        (0..5_000).map(|n| format!("\"node-{n}\": {{\"tool\": \"echo\", \"args\": \"{}\"}}", "x".repeat(50))).collect();
    let document = format!("{{\"id\": \"large\", \"nodes\": {{{}}}}}", nodes.join(","));
    let submitted = cluster.client().submit_graph(document.clone(), "application/json").await.expect("it is valid");
    assert!(submitted.new);
    assert_eq!(submitted.graph.nodes.total, 5_000);
    assert!(!cluster.client().submit_graph(document, "application/json").await.expect("it is the same").new);
}

const SMALL_ENTRIES: [(&str, &str); 2] = [("limits.entry_bytes", "64KiB"), ("limits.result_bytes", "1KiB")];

/// A graph with about 1 KB of arguments per node.
fn padded(nodes: u64, padding: &str) -> String {
    let node = |n| format!(r#""n{n}": {{"tool": "echo", "args": "{n}{}"}}"#, padding.repeat(1_000));
    format!(r#"{{"id": "padded", "nodes": {{{}}}}}"#, (0..nodes).map(node).collect::<Vec<_>>().join(","))
}

#[tokio::test(start_paused = true)]
async fn concurrent_and_repeated_submissions_of_a_graph_enter_the_log_only_once() {
    for nodes in [25, 200] {
        let cluster = Cluster::of(3, &SMALL_ENTRIES).await;
        let submit =
            async |id, padding| cluster.client_of(&[id]).submit_graph(padded(nodes, padding), "application/json").await;
        let (first, second) = tokio::join!(submit(1, "x"), submit(2, "x"));
        let new = [first, second, submit(3, "x").await].map(|result| result.expect("it is valid").new);
        assert_eq!(new.iter().filter(|new| **new).count(), 1);
        let logged = cluster.engine(cluster.leader().await).log_bytes();
        assert!((nodes * 1_000..nodes * 1_300).contains(&logged), "{logged} bytes for {nodes} nodes");
        assert_eq!(refused(submit(1, "y").await).expect_err("it is another graph").status, 409);
    }
}

#[tokio::test(start_paused = true)]
async fn a_multi_part_upload_resumes_under_the_next_leader_without_resending_committed_parts() {
    let cluster = Cluster::of(3, &SMALL_ENTRIES).await;
    let (client, next) = (cluster.client(), cluster.followers().await[0]);
    let logged = || cluster.engine(next).log_bytes();
    let interrupt = async {
        // Advance the paused clock by hand: a sleep would end only when all tasks are idle, after the whole upload.
        let began = tokio::time::Instant::now();
        while logged() < 300_000 {
            assert!(began.elapsed() < crate::cluster::WAIT_TIMEOUT, "the upload does not start");
            tokio::time::advance(std::time::Duration::from_micros(100)).await;
        }
        client.transfer(Some(next as u64)).await.expect("the follower takes over");
    };
    let (submitted, ()) = tokio::join!(client.submit_graph(padded(1_000, "x"), "application/json"), interrupt);
    assert_eq!(submitted.expect("the retry succeeds").graph.nodes.total, 1_000);
    assert!(logged() < 1_200_000, "{} bytes were logged", logged());
}

#[tokio::test(start_paused = true)]
async fn a_graph_larger_than_the_configured_size_limit_is_refused_with_413() {
    let cluster = Cluster::of(1, &[("limits.graph_bytes", "1KiB")]).await;
    let document =
        format!("{{\"id\": \"g\", \"nodes\": {{\"a\": {{\"tool\": \"echo\", \"args\": \"{}\"}}}}}}", "x".repeat(1_024));
    let problem =
        refused(cluster.client().submit_graph(document, "application/json").await).expect_err("it is too large");
    assert_eq!((problem.status, problem.kind()), (413, "too-large"));
}

#[tokio::test(start_paused = true)]
async fn a_graph_can_be_paused_resumed_cancelled_and_removed() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    cluster.submit("g").await;
    assert_eq!(client.pause_graph("g").await.expect("it runs").state, "paused");
    assert_eq!(client.resume_graph("g", None).await.expect("it is paused").state, "running");
    let problem = refused(client.delete_graph("g").await).expect_err("it runs");
    assert_eq!(problem.status, 409);
    let cancelled = client.cancel_graph("g", None).await.expect("it runs");
    assert_eq!((cancelled.state.as_str(), cancelled.nodes.cancelled), ("cancelled", 1));
    client.delete_graph("g").await.expect("it has ended");
    assert!(client.show_graph("g").await.is_err_and(|error| error.is_not_found()));
    let problem = refused(client.submit_graph(GRAPH, "application/json").await).expect_err("the id is taken");
    assert_eq!(problem.status, 409);
    assert_eq!(ClientError::Refused(problem).exit_code(), 4);
}

#[tokio::test(start_paused = true)]
async fn resubmitting_a_removed_graph_returns_its_final_state_even_if_its_tool_is_deleted() {
    let cluster = Cluster::of(1, &[("retention.finished", "1s")]).await;
    let client = cluster.client();
    let manifest = Manifest::new(Name::new("mine").expect("a name"), CostClass::Io);
    client.define_tool(&ToolDefinition::new(&manifest, None)).await.expect("it is valid");
    let document = GRAPH.replace("echo", "mine");
    client.submit_graph(document.clone(), "application/json").await.expect("it is valid");
    let ended = client.cancel_graph("g", None).await.expect("it runs");
    tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    client.delete_tool("mine").await.expect("the graph has been removed");

    let again = client.submit_graph(document, "application/json").await.expect("it is the same");
    assert!(!again.new && again.graph.warnings[0].message.contains("removed"));
    let mut waited = client.watch_submission(again).ended().await.expect("it has ended");
    waited.warnings.clear();
    assert_eq!(waited, ended);
    assert_eq!(refused(client.submit_graph(GRAPH, "application/json").await).expect_err("it differs").status, 409);
}

#[tokio::test(start_paused = true)]
async fn a_submission_can_wait_briefly_for_its_graph_through_any_queen() {
    let cluster = Cluster::of(3, &[]).await;
    let follower = cluster.followers().await[0];
    let client = cluster.client_of(&[follower]);
    let submit = async |wait| {
        send(
            &cluster,
            follower,
            Request::post("/v1/graphs").header("antfarm-wait", wait).header("idempotency-key", "k"),
            GRAPH,
        )
        .await
    };
    assert_eq!(submit("soon").await.status(), 400);
    let began = Instant::now();
    assert_eq!(submit("1h").await.status(), 201);
    assert!((200..250).contains(&began.elapsed().as_millis()), "{:?} of virtual time", began.elapsed());

    let cancel = async {
        sleep(Duration::from_millis(50)).await;
        client.cancel_graph("g", None).await
    };
    let options = view!(SubmitOptions { wait_briefly: true });
    let both = tokio::try_join!(client.submit_graph_with(GRAPH, "application/json", options), cancel);
    let (again, _) = both.expect("both are accepted");
    assert_eq!((again.new, again.graph.state.as_str()), (false, "cancelled"));
    assert!(began.elapsed() < Duration::from_millis(400), "the end of the graph ends the wait");
}
