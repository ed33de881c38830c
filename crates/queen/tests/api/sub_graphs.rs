//! The views of sub-graphs, conditions and optional nodes. Approvals stand in for work, so most tests need no forager.

use antfarm_api::ProblemType;
use antfarm_api::requests::{RejectRequest, RetryRequest};
use antfarm_api::views::{Graph, GraphProgress, Structure, Trouble};
use antfarm_client::{Client, Page};
use antfarm_store::MemoryBackend;

use crate::approvals::{approve, pending};
use crate::cluster::{Cluster, read};
use crate::metrics::metric;
use crate::producer::{Producer, one_file, submit, wait_for};

async fn await_pending(client: &Client, count: usize) {
    wait_for(async || (pending(client, None).await.len() == count).then_some(())).await;
}

async fn finished(client: &Client) -> Graph {
    wait_for(async || client.show_graph("g").await.ok().filter(|it| it.finished_at.is_some())).await
}

async fn listed(client: &Client, parent: Option<&str>) -> Vec<String> {
    let page = client.list_nodes("g", parent, &Page { limit: Some(9), ..Page::first() }).await.expect("it exists");
    page.nodes.into_iter().map(|listed| listed.id).collect()
}

fn ids(troubles: &[Trouble]) -> Vec<&str> {
    troubles.iter().map(|trouble| trouble.id.as_str()).collect()
}

#[tokio::test(start_paused = true)]
async fn views_lead_from_a_parent_to_its_failed_node_and_skip_discarded_sub_graphs() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let graph = "{id: g, nodes: {each: {array: {count: 2}, graph: {nodes: {
        a: {approval: {prompt: A}}, b: {after: a, approval: {prompt: B}}}}}}}";
    submit(&cluster, graph).await;
    await_pending(&client, 2).await;
    client.reject_node("g", "each[1].a", &RejectRequest::default()).await.expect("it waits");
    approve(&client, "each.0.a", "1").await;
    approve(&client, "each.0.b", "2").await;
    let report = finished(&client).await;
    assert_eq!((ids(&report.troubles), report.flow.failed_parents), (vec!["each.1.a"], 1));
    assert_eq!(report.flow.without_attempt, ["each.1.a"]);
    let flow = async |node| client.show_node("g", node).await.expect("it exists").flow;
    assert_eq!(ids(flow("each").await.sub_graph.expect("it has one").failure.as_slice()), ["each.1.a"]);
    assert_eq!(flow("each.1.a").await.parent.as_deref(), Some("each[1]"));

    let again = RetryRequest { run: Some(1), from: Some("each".to_owned()), ..RetryRequest::default() };
    client.retry_graph("g", &again).await.expect("it failed");
    await_pending(&client, 2).await;
    assert_eq!(listed(&client, None).await, ["each", "each.0.a", "each.0.b", "each.1.a", "each.1.b"]);
    assert_eq!(listed(&client, Some("")).await, ["each"]);
    assert_eq!(listed(&client, Some("each")).await, ["each[0]", "each[1]"]);
    assert_eq!(listed(&client, Some("each[1]")).await, ["each.1.a", "each.1.b"]);
    let get = async |route| read(&client, &format!("/v1/graphs/g/{route}")).await.expect(route);
    assert_eq!(get("structure").await.json::<Structure>().expect("JSON").total_nodes, 1);
    let inner: Structure = get("structure?parent=each%5B1%5D").await.json().expect("JSON");
    assert_eq!((inner.nodes[1].id.as_str(), &inner.nodes[1].needs[..]), ("each.1.b", &[0][..]));
    for route in ["progress", "timeline", "durations", "results", "nodes?state=waiting"] {
        get(route).await;
    }
    assert_eq!(metric(&cluster, 1, "antfarm_sub_graphs_started_total").await, Some(4));
}

#[tokio::test(start_paused = true)]
async fn conditions_show_their_values_and_optional_failures_are_not_troubles() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let graph = "{id: g, nodes: {n: {approval: {prompt: N}},
        some: {for_each: [1, 5], if: item > results.n, approval: {prompt: S}},
        broken: {if: results.n / 0 == 1, optional: true, tool: echo},
        sub: {optional: true, graph: {nodes: {a: {approval: {prompt: A}}}}}}}";
    submit(&cluster, graph).await;
    approve(&client, "n", "3").await;
    await_pending(&client, 2).await;
    let progress: GraphProgress =
        read(&client, "/v1/graphs/g/progress").await.expect("it exists").json().expect("JSON");
    let marks: Vec<_> = progress.ranges.iter().map(|it| (it.approvals, it.tolerated)).collect();
    assert_eq!(marks, [(0, false), (1, false), (0, true), (0, false)]);
    let row = client.list_graphs(&Page::first()).await.expect("it lists").graphs.remove(0).flow;
    assert_eq!((row.approvals, row.tolerated, row.failed_parents), (2, 1, 0));
    approve(&client, "some[1]", "7").await;
    client.reject_node("g", "sub.a", &RejectRequest::default()).await.expect("it waits");
    let Graph { state, troubles, flow, .. } = finished(&client).await;
    assert_eq!((state.as_str(), troubles.len()), ("succeeded", 0));
    assert_eq!(ids(&flow.tolerated_failures), ["broken", "sub.a"]);
    for (node, verdict) in [("some[0]", Some(false)), ("some[1]", Some(true)), ("broken", None)] {
        let condition = client.show_node("g", node).await.expect("it exists").flow.condition.expect("it has one");
        assert_eq!(condition.verdict, verdict, "{node}");
        let explanation = client.explain("g", node).await.expect("it exists").explanation;
        assert_eq!(explanation.matches("results.n is 3").count(), 1, "{explanation}");
    }
    assert_eq!(client.show_node("g", "some").await.expect("it exists").state, "succeeded");
    assert_eq!(client.result_text("g", "some").await.expect("it succeeded"), "[null,7]");
    for verdict in ["true", "false", "error"] {
        let series = format!("antfarm_condition_verdicts_total{{verdict=\"{verdict}\"}}");
        assert_eq!(metric(&cluster, 1, &series).await, Some(1), "{verdict}");
    }
    assert_eq!(metric(&cluster, 1, "antfarm_tolerated_failures_total").await, Some(2));
}

#[tokio::test(start_paused = true)]
async fn a_parent_serves_the_files_of_its_sub_graphs_under_its_own_indexes() {
    let graph =
        "{id: g, nodes: {each: {array: {count: 2}, graph: {result: {$ref: a}, nodes: {a: {tool: echo, outputs: .}}}}}}";
    let without_store = Cluster::of(1, &[]).await.client().submit_graph(graph, "application/yaml").await;
    assert!(without_store.expect_err("it needs a store").is_problem(ProblemType::NoStore));

    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &[]).await;
    let (client, mut producer) = (cluster.client(), Producer::connect(&cluster, &backend).await);
    submit(&cluster, graph).await;
    for attempt in producer.assignments(2).await {
        producer.succeed(&cluster, attempt, one_file).await;
    }
    finished(&client).await;
    let mut page = Page { limit: Some(1), ..Page::first() };
    for path in ["0/out", "1/out"] {
        let listed = client.files("g", "each", &page).await.expect("it has files");
        assert_eq!((listed.files[0].path.as_str(), listed.total_files), (path, 2));
        page.after = listed.next;
    }
    let file = read(&client, "/v1/graphs/g/nodes/each/files/content?path=1/out").await;
    assert_eq!(file.expect("it exists").text(), "rows");
}

#[tokio::test(start_paused = true)]
async fn a_retry_of_an_earlier_run_changes_nothing_whatever_node_it_names() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    submit(
        &cluster,
        "{id: g, nodes: {a: {approval: {prompt: A}}, s: {after: a, graph: {nodes: {b: {tool: echo, if: false}}}}}}",
    )
    .await;
    approve(&client, "a", "1").await;
    finished(&client).await;
    let retry = async |run, from: &str| {
        let request = RetryRequest { run: Some(run), from: Some(from.to_owned()), ..RetryRequest::default() };
        client.retry_graph("g", &request).await.map(|retried| (retried.graph.run(), retried.new))
    };
    assert_eq!(retry(1, "a").await, Ok((2, true)));
    for from in ["a", "s.b", "absent"] {
        assert_eq!(retry(1, from).await, Ok((2, false)), "{from}");
    }
    assert!(retry(2, "absent").await.expect_err("it is the current run").is_problem(ProblemType::NotFound));
}

#[tokio::test(start_paused = true)]
async fn unmet_labels_in_a_sub_graph_get_a_warning() {
    let cluster = Cluster::of(1, &[]).await;
    let graph =
        "{id: g, nodes: {s: {graph: {nodes: [{id: t, graph: {nodes: {a: {tool: echo, requires: {gpu: x}}}}}]}}}}";
    let warnings = cluster.client().submit_graph(graph, "application/yaml").await.expect("it is valid").graph.warnings;
    assert!(
        matches!(&warnings[..], [one] if one.path == "nodes.s.graph.nodes.t.graph.nodes.a.requires"),
        "{warnings:?}"
    );
}

#[tokio::test(start_paused = true)]
async fn only_a_skipped_join_and_its_successors_are_pointed_to_any_succeeded() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let graph = "{id: g, nodes: {a: {approval: {prompt: A}}, b: {tool: echo, if: false}, c: {tool: echo, after: b},
        join: {tool: echo, after: [a, c]}, last: {tool: echo, after: join}}}";
    submit(&cluster, graph).await;
    approve(&client, "a", "1").await;
    finished(&client).await;
    let advice = Some(
        "if join should run although a branch before it is skipped, give it `when: any_succeeded`, or \
         `when: none_failed` below feature level 4",
    );
    for (node, change) in [("b", None), ("c", None), ("join", advice), ("last", advice)] {
        assert_eq!(client.explain("g", node).await.expect("it exists").change.as_deref(), change, "{node}");
    }
}
