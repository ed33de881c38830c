//! A node that misses its deadline expires exactly once, and causes no assignment or rejection.

use antfarm_client::Page;
use antfarm_env::Environment as _;
use antfarm_model::WallTime;

use crate::cluster::{Cluster, read};

const NODES: usize = 10_000;

/// The wall time `millis` milliseconds from now.
fn wall_time_in(cluster: &Cluster, millis: u64) -> WallTime {
    WallTime(cluster.clocks.wall_ms() + millis)
}

#[tokio::test(start_paused = true)]
async fn ten_thousand_nodes_each_expire_once_at_their_deadline() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let deadline = wall_time_in(&cluster, 3_000);
    let node = |number: usize| format!("\"n{number}\": {{\"tool\": \"echo\", \"deadline\": \"{deadline}\"}}");
    let nodes = (0..NODES).map(node).collect::<Vec<_>>().join(",");
    let document = format!(
        "{{\"id\": \"g\", \"on_deadline\": \"skip_successors\", \"nodes\": {{{nodes}, \"after\": {{\"tool\": \"echo\", \"after\": [\"n7\"]}}}}}}"
    );
    client.submit_graph(document, "application/json").await.expect("it is valid");
    let ended = client.watch("g").await.expect("it is there").ended().await.expect("it ends");
    assert!(wall_time_in(&cluster, 0) >= deadline, "nothing expires before its time");
    assert_eq!((ended.state.as_str(), ended.nodes.expired as usize, ended.nodes.skipped), ("expired", NODES, 1));
    let metrics = read(&client, "/metrics").await.expect("it is there").text();
    let line = format!("antfarm_results_total{{outcome=\"expired\"}} {NODES}\n");
    assert!(metrics.contains(&line), "each expires once: {metrics}");
    for nothing in ["antfarm_assignments_total{", "antfarm_rejects_total{"] {
        assert!(!metrics.contains(nothing), "nothing is sent, and nothing rejected: {metrics}");
    }
    let page = Page { state: Some("expired".into()), limit: Some(1), ..Page::first() };
    let first = client.list_nodes("g", None, &page).await.expect("it is answered");
    let explained = client.explain("g", &first.nodes[0].id).await.expect("it is there");
    assert_eq!((explained.reason.as_str(), explained.deadline), ("expired", None));
    let skipped = client.explain("g", "after").await.expect("it is there");
    assert_eq!(
        (skipped.reason.as_str(), skipped.explanation.as_str()),
        ("skipped", "n7 expired, and this node depends on it")
    );
}

#[tokio::test(start_paused = true)]
async fn a_graph_whose_timeouts_exceed_its_deadline_is_accepted_with_a_warning() {
    let cluster = Cluster::of(1, &[]).await;
    let deadline = wall_time_in(&cluster, 3_600_000);
    let document = format!(
        "{{\"id\": \"g\", \"nodes\": {{\"a\": {{\"tool\": \"echo\", \"timeout\": \"50m\"}}, \"b\": {{\"tool\": \"echo\", \"timeout\": \"20m\", \"after\": [\"a\"], \"deadline\": \"{deadline}\"}}}}}}"
    );
    let submitted =
        cluster.client().submit_graph(document, "application/json").await.expect("a warning is not an error");
    let [warning] = submitted.graph.warnings.as_slice() else { panic!("{:?}", submitted.graph.warnings) };
    assert_eq!(warning.path, "nodes.b.deadline");
    let again = cluster.client().show_graph("g").await.expect("it is there");
    assert_eq!(again.warnings, [], "only the answer to the submission has them");
}
