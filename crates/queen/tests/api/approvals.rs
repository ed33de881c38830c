//! Answering approvals, listing the pending ones, and cancelling with clean-up.

use antfarm_api::requests::{ApproveRequest, RejectRequest, RetryRequest};
use antfarm_api::views::JsonText;
use antfarm_api::{PendingKind, ProblemType, headers};
use antfarm_client::{Ask, Client, Page};
use antfarm_model::{FeatureLevel, TokenRole};
use axum::http::{Method, Request};
use tokio::time::{Duration, sleep};

use crate::cluster::{Cluster, refused};
use crate::forager::{Forager, hello};
use crate::metrics::metric;
use crate::producer::{assert_refused, send, submit, wait_for};
use crate::storage_failure::assigned;
use crate::tokens::{THREE_QUEENS, create};

const YAML: &str = "application/yaml";

/// The pending instances, read in pages of two.
pub(crate) async fn pending(client: &Client, graph: Option<&str>) -> Vec<String> {
    let (mut page, mut all) = (Page { limit: Some(2), ..Page::first() }, Vec::new());
    loop {
        let listed = client.pending(graph, &page).await.expect("it is served");
        all.extend(listed.pending.iter().map(|one| format!("{}/{}", one.graph, one.id)));
        page.after = listed.next;
        if page.after.is_none() {
            return all;
        }
    }
}

pub(crate) async fn approve(client: &Client, node: &str, value: &str) {
    let request = ApproveRequest { value: Some(JsonText::shared(value.into())), ..ApproveRequest::default() };
    assert!(client.approve_node("g", node, &request).await.expect(node).new);
}

#[tokio::test(start_paused = true)]
async fn an_answer_is_validated_and_its_value_becomes_the_result() {
    let cluster = Cluster::of(1, &[("limits.result_bytes", "1KiB")]).await;
    let graph =
        "{id: g, nodes: {a: {approval: {prompt: A}}, early: {after: a, approval: {prompt: B}}, work: {tool: echo},
        sub: {after: work, graph: {nodes: {ask: {approval: {prompt: C, tokens: ci}}}}}}}";
    let client = cluster.client();
    let warnings = client.submit_graph(graph, YAML).await.expect("it is valid").graph.warnings;
    assert_eq!(warnings[0].path, "nodes.sub.graph.nodes.ask.approval.tokens");
    assert!(warnings[0].message.contains("uses no tokens"));
    let post = async |node: &str, body: &str| {
        send(&cluster, 1, Request::post(format!("/v1/graphs/g/nodes/{node}/approve")), body.to_owned()).await
    };
    let long = |field: &str| format!(r#"{{"{field}": "{}"}}"#, "x".repeat(1_025));
    for (node, body, kind, phrase) in [
        ("a", r#"{"value": yes}"#, "bad-request", "invalid body"),
        ("a", &long("value"), "bad-request", "value has 1027 bytes"),
        ("a", &long("why"), "bad-request", "why has 1025 bytes"),
        ("a", r#"{"run": 2}"#, "conflict", "run"),
        ("work", "", "conflict", "no approval"),
        ("sub.ask", "", "conflict", "the sub-graph of sub has not started"),
        ("sub.ask", "", "conflict", "this answer was not kept; send it again once"),
        ("other", "", "not-found", "no node other"),
    ] {
        assert_refused(post(node, body).await, kind, phrase).await;
    }
    approve(&client, "early", "null").await;
    assert_eq!(post("a", "").await.status(), 200);
    assert_refused(post("a", r#"{"value": 2}"#).await, "conflict", "somebody approved").await;
    for (node, result) in [("a", "true"), ("early", "null")] {
        assert_eq!(client.result_text("g", node).await.expect("it succeeded"), result);
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_named_token_answers_and_a_resent_answer_does_not_reach_the_next_run() {
    let cluster = Cluster::with_auth(THREE_QUEENS, &[]).await;
    let secret = create(&cluster, "ci", TokenRole::Submit, None).await;
    let (client, ci) = (cluster.client(), cluster.client_as(&cluster.followers().await, &secret));
    let graph = "{id: g, nodes: {a: {approval: {prompt: A, tokens: [ci, typo]}},
        b: {after: a, approval: {prompt: B, tokens: bootstrap}}}}";
    let warnings = client.submit_graph(graph, YAML).await.expect("it is valid").graph.warnings;
    assert!(matches!(&warnings[..], [one] if one.message.contains("named typo")), "{warnings:?}");
    let forged = ApproveRequest { by: "ci".to_owned(), ..ApproveRequest::default() };
    assert!(
        client.approve_node("g", "a", &forged).await.expect_err("another token").is_problem(ProblemType::Forbidden)
    );

    let mut reject = Ask::change(Method::POST, "/v1/graphs/g/nodes/a/reject");
    reject.headers.push((headers::IDEMPOTENCY_KEY, "hook-1".to_owned()));
    ci.ask(&reject).await.expect("it may answer");
    let answer = client.show_node("g", "a").await.expect("it exists").flow.approval.and_then(|it| it.answer);
    assert!(answer.is_some_and(|it| !it.approved && it.token.as_deref() == Some("ci")));

    client.retry_graph("g", &RetryRequest::default()).await.expect("it failed");
    ci.ask(&reject).await.expect("it gets the first response");
    let late = RejectRequest { run: Some(1), ..RejectRequest::default() };
    assert!(ci.reject_node("g", "a", &late).await.expect_err("another run").is_problem(ProblemType::Conflict));
    assert_eq!(pending(&client, None).await, ["g/a"]);
}

#[tokio::test(start_paused = true)]
async fn approvals_and_decisions_are_paged_in_one_list() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let manifest = r#"{"cost_class": "io", "effects": "irrevocable"}"#;
    assert_eq!(send(&cluster, 1, Request::put("/v1/tools/echo"), manifest).await.status(), 200);
    submit(&cluster, "{id: g, nodes: {a: {tool: echo}, b: {array: {count: 4}, approval: {prompt: B}}}}").await;
    submit(&cluster, "{id: h, nodes: {c: {approval: {prompt: C}}}}").await;
    let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
    let attempt = forager.receive_until(assigned).await;
    drop(forager);
    sleep(Duration::from_mins(1)).await;
    approve(&client, "b[1]", "1").await;
    assert_eq!(pending(&client, None).await, ["g/a", "g/b[0]", "g/b[2]", "g/b[3]", "h/c"]);
    assert_eq!(pending(&client, Some("h")).await, ["h/c"]);
    let page = Page { state: Some(PendingKind::Decision.into()), ..Page::first() };
    let page = client.pending(None, &page).await.expect("it is served");
    assert_eq!((page.approvals, page.decisions, page.pending.len()), (4, 1, 1));
    assert_eq!(page.pending[0].fence, Some(attempt.fence.0));
    client.cancel_graph("h", None).await.expect("it runs");
    assert_eq!(metric(&cluster, 1, "antfarm_pending_approvals").await, Some(3));
}

#[tokio::test(start_paused = true)]
async fn a_cancel_cleans_up_or_names_the_nodes_that_it_leaves_out() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    submit(&cluster, "{id: g, nodes: {a: {tool: echo}, undo: {after: a, when: always, tool: echo}}}").await;
    for (cleanup, advice) in [(None, "undo; to run such nodes"), (Some(true), "already cancelled")] {
        let warnings = client.cancel_graph("g", cleanup).await.expect("it exists").warnings;
        assert!(warnings[0].message.contains(advice), "{warnings:?}");
    }
    client.retry_graph("g", &RetryRequest::default()).await.expect("it was cancelled");
    assert_eq!(client.cancel_graph("g", Some(true)).await.expect("it runs").warnings, []);
    wait_for(async || client.show_node("g", "undo").await.ok().filter(|undo| undo.state == "ready")).await;
    let flow = async || client.show_graph("g").await.map(|it| (it.flow.cleaning_up, it.flow.cleanup_left));
    assert_eq!(flow().await, Ok((true, 1)));
    let stopped = client.cancel_graph("g", Some(false)).await.expect("it cleans up");
    assert_eq!((stopped.state.as_str(), stopped.warnings.len(), flow().await), ("cancelled", 0, Ok((false, 1))));
}

#[tokio::test(start_paused = true)]
async fn below_level_3_a_cancel_with_clean_up_is_refused() {
    let cluster = Cluster::with_levels(&[FeatureLevel::V2], &[]).await;
    let client = cluster.client();
    cluster.submit("g").await;
    let problem = refused(client.cancel_graph("g", Some(true)).await).expect_err("level 2");
    assert_eq!(problem.problem_type(), ProblemType::FeatureLevelTooLow);
    assert_eq!(client.show_graph("g").await.expect("it exists").state, "running");
    assert_eq!(client.cancel_graph("g", Some(false)).await.expect("it runs").state, "cancelled");
}
