//! A write takes effect at most once, and every retry of it gets the original response.

use std::time::Duration;

use antfarm_api::views::PositionView;
use antfarm_api::{ProblemType, RequestKey, headers};
use antfarm_client::{Answer, Ask, Client};
use antfarm_env::Net;
use antfarm_model::{FeatureLevel, TokenRole};
use axum::http::Method;
use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::sleep;

use crate::cluster::{Cluster, http, raft, read, refused};
use crate::tokens::{THREE_QUEENS, create};

fn keyed(key: &str, method: Method, path: &str, body: &Value) -> Ask {
    let mut ask = Ask::change(method, path).with_body(body.to_string(), "application/json");
    ask.headers.push((headers::IDEMPOTENCY_KEY, key.to_owned()));
    ask
}

fn put_tool(key: &str, effects: &str) -> Ask {
    keyed(key, Method::PUT, "/v1/tools/pay", &json!({"cost_class": "io", "effects": effects}))
}

async fn send(client: &Client, ask: &Ask) -> Result<Answer, ProblemType> {
    refused(client.ask(ask).await).map_err(|problem| problem.problem_type())
}

async fn status(client: &Client, ask: &Ask) -> Result<u16, ProblemType> {
    send(client, ask).await.map(|answer| answer.status.as_u16())
}

async fn get(client: &Client, path: &str) -> Value {
    read(client, path).await.expect("it exists").json().expect("it is JSON")
}

/// Sends one HTTP request without retries, and returns the whole response as text.
async fn raw(cluster: &Cluster, queen: usize, line: &str, headers: &str) -> String {
    let mut stream = Net::new(cluster.network.clone()).connect(&http(queen)).await.expect("it listens");
    let request = format!("{line} HTTP/1.1\r\nhost: q\r\nconnection: close\r\n{headers}content-length: 2\r\n\r\n{{}}");
    stream.write_all(request.as_bytes()).await.expect("it reads");
    let mut response = String::new();
    stream.read_to_string(&mut response).await.expect("it responds");
    response
}

#[tokio::test(start_paused = true)]
async fn a_delayed_duplicate_does_not_undo_a_later_write_after_a_failover_and_a_restart() {
    let mut cluster = Cluster::of(3, &[]).await;
    let client = cluster.client();
    let view: PositionView = read(&client, "/v1/cluster/position").await.expect("it exists").json().expect("a view");
    let issued = RequestKey::at(view.position.expect("it is level 3").parse().expect("a number"), [1, 2]);
    let copies = [put_tool(issued.as_str(), "pure"), put_tool("my key", "guarded")];
    for ask in copies.iter().chain([&put_tool("another key", "irrevocable")]) {
        assert_eq!(status(&client, ask).await, Ok(200));
    }
    cluster.cut_power().await;
    for ask in &copies {
        assert_eq!(status(&client, ask).await, Ok(200));
    }
    assert_eq!(get(&client, "/v1/tools/pay").await["effects"], "irrevocable");
    let metrics = read(&cluster.client_of(&[cluster.leader().await]), "/metrics").await.expect("it exists").text();
    for line in ["antfarm_repeated_requests_total 2\n", "antfarm_remembered_requests{key=\"caller\"} 2\n"] {
        assert!(metrics.contains(line), "{line} is not in\n{metrics}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_repeated_request_gets_the_original_response_even_if_the_state_has_changed() {
    let cluster = Cluster::of(1, &[]).await;
    let (client, none) = (cluster.client(), json!({}));
    let early = keyed("early", Method::POST, "/v1/graphs/g/cancel", &none);
    assert_eq!(status(&client, &early).await, Err(ProblemType::NotFound));
    let submit = keyed("submit", Method::POST, "/v1/graphs", &json!({"id": "g", "nodes": {"a": {"tool": "echo"}}}));
    for _ in 0..2 {
        assert_eq!(status(&client, &submit).await, Ok(201));
    }
    assert_eq!(status(&client, &early).await, Err(ProblemType::NotFound));
    assert_eq!(get(&client, "/v1/graphs/g").await["state"], "running");

    let cancel = keyed("cancel", Method::POST, "/v1/graphs/g/cancel", &none);
    assert_eq!(status(&client, &cancel).await, Ok(200));
    for _ in 0..2 {
        assert_eq!(status(&client, &keyed("delete", Method::DELETE, "/v1/graphs/g", &none)).await, Ok(204));
    }
    assert_eq!(status(&client, &cancel).await, Err(ProblemType::RequestApplied));
    let response = raw(&cluster, 1, "DELETE /v1/graphs/g", "idempotency-key: \"delete\"\r\n").await;
    assert!(response.starts_with("HTTP/1.1 204") && response.contains("antfarm-repeated: true"), "{response}");
}

#[tokio::test(start_paused = true)]
async fn an_idempotency_key_is_scoped_to_its_token_and_cannot_be_reused_for_another_request() {
    let cluster = Cluster::with_auth(THREE_QUEENS, &[]).await;
    let other = cluster.client_as(&[1, 2, 3], &create(&cluster, "other", TokenRole::Operate, None).await);
    assert_eq!(status(&cluster.client(), &put_tool("k", "pure")).await, Ok(200));
    assert_eq!(status(&cluster.client(), &put_tool("k", "guarded")).await, Err(ProblemType::KeyReused));
    assert_eq!(get(&other, "/v1/tools/pay").await["effects"], "pure");
    assert_eq!(status(&other, &put_tool("k", "guarded")).await, Ok(200));
    assert_eq!(get(&other, "/v1/tools/pay").await["effects"], "guarded");
}

#[tokio::test(start_paused = true)]
async fn an_idempotency_key_is_refused_if_it_is_malformed_or_has_an_unknown_log_position() {
    let cluster = Cluster::of(3, &[]).await;
    cluster.submit("g").await;
    for (headers, problem) in [
        ("idempotency-key: antfarm.x\r\n", "bad-request"),
        ("idempotency-key: a\r\nidempotency-key: b\r\n", "bad-request"),
        ("idempotency-key: antfarm.999999999.x\r\n", "request-expired"),
    ] {
        for queen in 1..=3 {
            let response = raw(&cluster, queen, "POST /v1/graphs/g/cancel", headers).await;
            assert!(response.contains(&format!("urn:antfarm:problem:{problem}")), "{response}");
        }
    }
    assert_eq!(get(&cluster.client(), "/v1/graphs/g").await["state"], "running");
}

#[tokio::test(start_paused = true)]
async fn delayed_duplicates_do_not_revert_a_member_address_change_or_a_leadership_transfer() {
    let mut cluster = Cluster::of(3, &[]).await;
    let (client, new) = (cluster.client(), cluster.join().await);
    client.add_member(new as u64, &http(new), &raft(new)).await.expect("the id is free");
    let path = format!("/v1/cluster/members/{new}");
    let relocate = |key, id| keyed(key, Method::PUT, &path, &json!({"http": http(id), "raft": raft(id)}));
    for ask in [relocate("away", 9), relocate("back", new), relocate("away", 9)] {
        assert_eq!(status(&client, &ask).await, Ok(200));
    }
    let leader = cluster.client_of(&[cluster.leader().await]);
    assert_eq!(get(&leader, "/v1/cluster").await["members"][3]["http"], http(new));

    let targets = cluster.followers().await;
    let transfer = |key, to: usize| keyed(key, Method::POST, "/v1/cluster/transfer", &json!({"to": to}));
    for ask in [transfer("first", targets[0]), transfer("second", targets[1])] {
        assert_eq!(status(&client, &ask).await, Ok(200));
    }
    let _ = client.ask(&transfer("first", targets[0])).await; // its answer was logged only if the transfer cut its connection
    assert_eq!(cluster.leader().await, targets[1]);
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_a_successful_transfer_succeeds_although_a_membership_change_has_started_since() {
    let mut cluster = Cluster::of(3, &[]).await;
    let (former, target) = (cluster.leader().await, cluster.followers().await[0]);
    let transfer = keyed("once", Method::POST, "/v1/cluster/transfer", &json!({"to": target}));
    assert_eq!(status(&cluster.client_of(&[former]), &transfer).await, Ok(200));
    let (client, new) = (cluster.client(), cluster.join().await);
    client.add_member(new as u64, &http(new), &raft(new)).await.expect("the id is free");
    let copy = client.ask(&transfer).await.expect("its target leads");
    assert_eq!(copy.json::<Value>().expect("it is JSON")["leader"], target);
    assert_eq!(cluster.leader().await, target);
}

#[tokio::test(start_paused = true)]
async fn a_forwarded_schedule_trigger_starts_at_most_one_run_during_a_leader_change() {
    for level in [FeatureLevel::V2, FeatureLevel::V3] {
        let cluster = Cluster::with_levels(&[level; 3], &[]).await;
        let schedule = json!({"cron": "0 0 1 1 *", "overlap": "allow", "graph": {"nodes": {"a": {"tool": "echo"}}}});
        let client = cluster.client();
        client.put_schedule("s", schedule.to_string(), "application/json", None).await.expect("it is valid");
        let (leader, followers) = (cluster.leader().await, cluster.followers().await);
        let (mut sent, mut acknowledged) = (0, 0);
        for target in [followers[1], leader].repeat(3) {
            let triggers = (0..8).map(async |delay| {
                for _ in 0..delay * 8 {
                    tokio::task::yield_now().await;
                }
                raw(&cluster, followers[0], "POST /v1/schedules/s/trigger", "").await
            });
            let (responses, moved) =
                tokio::join!(futures_util::future::join_all(triggers), client.transfer(Some(target as u64)));
            moved.expect("the target is healthy");
            sent += responses.len();
            acknowledged += responses.iter().filter(|response| response.starts_with("HTTP/1.1 200")).count();
        }
        sleep(Duration::from_secs(2)).await;
        let runs = get(&client, "/v1/graphs").await["graphs"].as_array().expect("a list").len();
        assert!((acknowledged.max(1)..=sent).contains(&runs), "level {level}: {runs} runs, {acknowledged} of {sent}");
    }
}

#[tokio::test(start_paused = true)]
async fn below_feature_level_3_plain_idempotency_keys_are_ignored_and_keys_with_a_position_are_refused() {
    let cluster = Cluster::with_levels(&[FeatureLevel::V2], &[]).await;
    let client = cluster.client();
    assert_eq!(get(&client, "/v1/cluster/position").await, json!({"position": null}));
    for effects in ["pure", "guarded"] {
        assert_eq!(status(&client, &put_tool("k", effects)).await, Ok(200));
    }
    let response = raw(&cluster, 1, "DELETE /v1/tools/pay", "idempotency-key: antfarm.1.x\r\n").await;
    assert!(response.starts_with("HTTP/1.1 410"), "{response}");
    assert_eq!(get(&client, "/v1/tools/pay").await["effects"], "guarded");
}

#[tokio::test(start_paused = true)]
async fn requests_that_wait_for_the_first_leader_of_a_restored_cluster_succeed() {
    for queens in [3, 1] {
        let mut cluster = Cluster::of(queens, &[]).await;
        cluster.submit("g").await;
        cluster.restore().await;
        let put = Ask::change(Method::PUT, "/v1/tools/pay").with_body(r#"{"cost_class": "io"}"#, "application/json");
        let review = Ask::read("/v1/cluster/restore");
        let through = async |queen| {
            let client = cluster.client_of(&[queen]);
            let without_key = raw(&cluster, queen, "POST /v1/graphs/g/cancel", "");
            let (put, review, cancel) = tokio::join!(status(&client, &put), status(&client, &review), without_key);
            assert_eq!((put, review), (Ok(200), Ok(200)), "queen {queen} of {queens}");
            assert!(cancel.starts_with("HTTP/1.1 200"), "queen {queen} of {queens}: {cancel}");
        };
        join_all((1..=queens).map(through)).await;
    }
}
