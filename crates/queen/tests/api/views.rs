//! The client's view types have exactly the fields that queens return.

use antfarm_client::ClientError;
use antfarm_client::views::{
    self, AttemptList, ExplanationView, ForagerList, Graph, GraphList, JsonText, Node, NodeList, ToolDefinitionPage,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::cluster::{Cluster, read};

async fn check<T: Serialize + DeserializeOwned>(cluster: &Cluster, path: &str) {
    let answer: Value = read(&cluster.client(), path).await.expect(path).json().expect("it is JSON");
    let typed: T = serde_json::from_value(answer.clone()).expect(path);
    assert_eq!(serde_json::to_value(typed).expect("it can be written"), answer, "{path}");
}

#[tokio::test(start_paused = true)]
async fn every_field_of_a_queens_response_round_trips_through_the_client_types() {
    let cluster = Cluster::of(1, &[]).await;
    let graph = r#"{"id": "g", "nodes": {"a": {"tool": "echo", "args": {"x": 1}}, "fan": {"tool": "echo", "array": {"count": 2}}}}"#;
    cluster.client().submit_graph(graph, "application/json").await.expect("it is valid");
    check::<Graph>(&cluster, "/v1/graphs/g").await;
    check::<GraphList>(&cluster, "/v1/graphs").await;
    check::<NodeList>(&cluster, "/v1/graphs/g/nodes").await;
    check::<ExplanationView>(&cluster, "/v1/graphs/g/nodes/a/explain").await;
    check::<AttemptList>(&cluster, "/v1/graphs/g/nodes/a/attempts").await;
    check::<ForagerList>(&cluster, "/v1/foragers").await;
    check::<ToolDefinitionPage>(&cluster, "/v1/tools").await;
    check::<views::Cluster>(&cluster, "/v1/cluster").await;
    let node: Value = read(&cluster.client(), "/v1/graphs/g/nodes/a").await.expect("it is there").json().expect("JSON");
    let typed: Node = serde_json::from_value(node).expect("it is one");
    assert_eq!(typed.args.as_ref().map(JsonText::as_str), Some(r#"{"x":1}"#));
}

#[tokio::test(start_paused = true)]
#[expect(deprecated, reason = "the released methods must keep working")]
async fn the_released_methods_return_the_fields_of_the_current_views() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let graph = r#"{"id": "g", "nodes": {"a": {"tool": "echo", "args": {"x": 1}, "requires": {"gpu": "yes"}, "optional": true}}}"#;
    let mut watch = client.watch_submitted(client.submit(graph, "application/json").await.expect("it is valid"));
    let schedule = r#"{"every": "1h", "graph": {"nodes": {"a": {"tool": "echo"}}}}"#;
    assert!(client.apply_schedule("s", schedule, "application/json").await.expect("it is valid").created);

    assert_eq!(json_of(client.node_report("g", "a").await), json_of(client.show_node("g", "a").await));
    assert_eq!(json_of(client.graph_report("g").await), json_of(client.show_graph("g").await));
    let mut schedule = client.show_schedule("s").await.expect("it is there");
    assert!(schedule.health.take().is_some(), "only the current view has this field");
    assert_eq!(json_of(client.schedule_report("s").await), json_of(Ok(schedule)));
    assert_eq!(json_of(client.backups().await), json_of(client.list_backups().await));
    assert_eq!(client.cluster_details().await.expect("it responds").status.cluster.leader, Some(1));
    assert_eq!(client.cluster_of_each().await.into_iter().flatten().count(), 1);

    client.cancel("g").await.expect("it runs");
    while watch.next().await.expect("the watch goes on").is_some() {}
    assert_eq!((watch.graph().state.as_str(), watch.graph().nodes.cancelled), ("cancelled", 1));
}

fn json_of(view: Result<impl Serialize, ClientError>) -> Value {
    serde_json::to_value(view.expect("it exists")).expect("it can be written")
}
