//! Slow and stalled clients do not block reads, cancels or health checks.

use std::time::Duration;

use antfarm_env::{Net, Stream};
use axum::http::Request;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, http, read, tick};
use crate::contract::send;
use crate::metrics::metric;

/// The response is larger than the network's buffer.
const LARGE_READ: &str = "GET /openapi.json HTTP/1.1\r\n\r\n";

pub(crate) async fn stall(cluster: &Cluster, queen: usize, sent: &str) -> Stream {
    let mut stream = Net::new(cluster.network.clone()).connect(&http(queen)).await.expect("it listens");
    let _ = stream.write_all(sent.as_bytes()).await; // the queen may refuse it halfway
    stream
}

async fn assert_responsive(cluster: &Cluster, queen: usize, case: &str) {
    for (request, body) in [
        (Request::get("/healthz"), ""),
        (Request::get("/readyz"), ""),
        (Request::get("/v1/graphs/g"), ""),
        (Request::post("/v1/graphs/g/cancel"), "{}"),
    ] {
        let response = timeout(Duration::from_secs(1), send(cluster, queen, request, body)).await.expect(case);
        let (status, body) = (response.status(), http_body_util::BodyExt::collect(response.into_body()).await);
        assert_eq!(status, 200, "{case:?}: {body:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn more_stalled_clients_than_connections_neither_block_requests_nor_displace_a_waiting_one() {
    for sent in [
        "",
        "GET /healthz HTTP/1.1\r\nhost",
        "POST /v1/graphs HTTP/1.1\r\ncontent-length: 9\r\n\r\n{",
        LARGE_READ,
        "GET /v1/events HTTP/1.1\r\n\r\n",
        "GET /v1/graphs/other?wait=60s HTTP/1.1\r\n\r\n",
    ] {
        let cluster = Cluster::of(3, &[("limits.connections", "64")]).await;
        cluster.submit("g").await;
        cluster.submit("other").await;
        let queens = [cluster.followers().await[0], cluster.leader().await];
        let mut waiting = stall(&cluster, queens[0], "GET /v1/graphs/g?wait=60s HTTP/1.0\r\n\r\n").await;
        tick().await;
        let mut stalled = Vec::new();
        for queen in queens.repeat(100) {
            stalled.push(stall(&cluster, queen, sent).await);
        }
        for queen in queens {
            assert_responsive(&cluster, queen, sent).await;
            let refused = metric(&cluster, queen, "antfarm_http_errors_total{status=\"429\"}").await;
            assert!(metric(&cluster, queen, "antfarm_evicted_connections_total").await.max(refused) > Some(0));
        }
        let mut answer = String::new();
        waiting.read_to_string(&mut answer).await.expect("it is text");
        assert!(answer.contains(r#""state":"cancelled""#), "{sent:?}: {answer}");
    }
}

#[tokio::test(start_paused = true)]
async fn stalled_uploads_that_hold_the_whole_memory_budget_block_only_large_bodies() {
    let cluster = Cluster::of(1, &[]).await;
    cluster.submit("g").await;
    let mut stalled = Vec::new();
    for kib in [8_192; 32].into_iter().chain([17; 600]) {
        let head = "POST /v1/graphs HTTP/1.1\r\ncontent-length: 9000000\r\n\r\n";
        stalled.push(stall(&cluster, 1, &[head, &" ".repeat(kib << 10)].concat()).await);
    }
    tick().await;
    assert_eq!(send(&cluster, 1, Request::post("/v1/graphs"), &" ".repeat(20 << 10)).await.status(), 429);
    assert_responsive(&cluster, 1, "uploads").await;
}

#[tokio::test(start_paused = true)]
async fn a_client_that_reads_nothing_for_a_minute_is_disconnected() {
    let cluster = Cluster::of(1, &[]).await;
    let whole = read(&cluster.client(), "/openapi.json").await.expect("it is served").body.len();
    for (seconds, is_complete) in [(5, true), (61, false)] {
        let mut stream = stall(&cluster, 1, LARGE_READ).await;
        sleep(Duration::from_secs(seconds)).await;
        assert_eq!(stream.read_to_end(&mut Vec::new()).await.expect("it ends") > whole, is_complete);
    }
}
