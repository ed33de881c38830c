//! Large responses, expanded graphs and assignments wait for room, and small requests pass them.

use std::time::Duration;

use antfarm_protocol::{Hello, QueenMessage};
use antfarm_queen::EngineKind;
use axum::http::Request;
use serde_json::json;
use tokio::time::{sleep, timeout};

use crate::cluster::Cluster;
use crate::contract::send;
use crate::forager::{Forager, hello};
use crate::metrics::metric;
use crate::slow_clients::stall;

const SECOND: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn large_reads_and_expanding_graphs_wait_while_a_slow_reader_holds_the_budget() {
    let mut cluster = Cluster::of(1, &[("limits.state_bytes", "64MiB")]).await;
    cluster.clocks.memory_bytes = Some(8 << 20);
    cluster.restart_with(1, |_| ()).await;
    let (text, copies) = ("x".repeat(8_000), ", *x".repeat(60));
    let graph = |id| format!("id: {id}\nnodes:\n  a: {{tool: echo, args: [&x {text}{copies}]}}\n");
    cluster.client().submit_graph(graph("g"), "application/yaml").await.expect("it is valid");
    let slow = stall(&cluster, 1, "GET /v1/graphs/g/nodes/a HTTP/1.1\r\n\r\n").await;
    sleep(SECOND).await;

    let get = async |path| send(&cluster, 1, Request::get(path), "").await;
    assert_eq!(get("/v1/graphs/g/nodes/a").await.status(), 429);
    let other = graph("h");
    let mut submitted = Box::pin(send(&cluster, 1, Request::post("/v1/graphs"), &other));
    let mut read = Box::pin(get("/v1/graphs/g/nodes/a"));
    assert!(timeout(SECOND, &mut submitted).await.is_err() && timeout(SECOND, &mut read).await.is_err());
    assert_eq!(get("/v1/graphs/g/nodes").await.status(), 200);
    cluster.submit("small").await;

    drop(slow);
    assert_eq!(submitted.await.status(), 201);
    let body = axum::body::to_bytes(read.await.into_body(), usize::MAX).await.expect("it is complete");
    assert_eq!(serde_json::from_slice::<serde_json::Value>(&body).expect("it is JSON")["args"][60], text);
}

#[tokio::test(start_paused = true)]
async fn a_large_document_waits_for_the_memory_of_a_backup_and_a_small_one_does_not() {
    let mut cluster = Cluster::of(1, &[("limits.state_bytes", "64MiB")]).await;
    cluster.clocks.memory_bytes = Some(64 << 20); // 4 MiB for large operations
    cluster.restart_with(1, |_| ()).await;
    let graph =
        |id: u32| json!({"id": format!("g{id}"), "nodes": {"a": {"tool": "echo", "args": "x".repeat(400_000)}}});
    for id in 0..8 {
        cluster.client().submit_graph(graph(id).to_string(), "application/json").await.expect("it is valid");
    }
    sleep(3 * SECOND).await;
    let slow = stall(&cluster, 1, "GET /v1/cluster/backup HTTP/1.1\r\n\r\n").await;
    sleep(SECOND).await;
    assert!(metric(&cluster, 1, "antfarm_working_reserved_bytes").await > Some(3 << 20));

    let large = graph(8).to_string();
    let mut submitted = Box::pin(send(&cluster, 1, Request::post("/v1/graphs"), &large));
    assert!(timeout(SECOND, &mut submitted).await.is_err());
    cluster.submit("small").await;
    drop(slow);
    assert_eq!(submitted.await.status(), 201);
}

#[tokio::test(start_paused = true)]
async fn only_a_few_large_assignments_are_queued_for_a_forager_that_does_not_read() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, _) = Forager::registered(&cluster, Hello { slots: 24, ..hello("f") }).await;
    let node = |number| (format!("n{number}"), json!({"tool": "echo", "args": "x".repeat(300_000)}));
    let graph = json!({"id": "g", "nodes": (0..24).map(node).collect::<serde_json::Map<_, _>>()});
    cluster.client().submit_graph(graph.to_string(), "application/json").await.expect("it is valid");
    sleep(SECOND / 4).await;
    let is_assign = |message: &QueenMessage| matches!(message, QueenMessage::Assign(_));
    let queued = forager.heartbeat().await.1.into_iter().filter(is_assign).count();
    assert!((1..=8).contains(&queued), "{queued}");
    for _ in queued..24 {
        forager.receive_until(|message| is_assign(&message).then_some(())).await;
    }
}

#[tokio::test(start_paused = true)]
async fn under_fair_a_small_graph_passes_the_unsent_assignments_of_a_bulky_one() {
    let cluster = Cluster::of(1, &[("scheduler.order", "fair")]).await;
    let (mut forager, _) = Forager::registered(&cluster, Hello { slots: 41, ..hello("f") }).await;
    let node = |number| (format!("n{number}"), json!({"tool": "echo", "args": "x".repeat(300_000)}));
    let graph = json!({"id": "g", "nodes": (0..40).map(node).collect::<serde_json::Map<_, _>>()});
    cluster.client().submit_graph(graph.to_string(), "application/json").await.expect("it is valid");
    sleep(SECOND / 8).await;
    cluster.submit("small").await;
    sleep(SECOND / 8).await;
    let graph_of = |message| if let QueenMessage::Assign(it) = message { Some(it.work.graph_id.clone()) } else { None };
    let mut ahead = 0;
    while forager.receive_until(graph_of).await.as_str() != "small" {
        ahead += 1;
    }
    assert!(ahead <= 10, "{ahead}");
}

#[tokio::test(start_paused = true)]
async fn a_small_queen_has_smaller_buffers() {
    let mut cluster = Cluster::of(1, &[]).await;
    for (mib, expected) in [(384, [6 << 20, 6 << 10]), (8_192, [16 << 20, 64 << 10])] {
        cluster.clocks.memory_bytes = Some(mib << 20);
        cluster.restart_with(1, |_| ()).await;
        let queues = cluster.queen(1).queues();
        let limit = |name| queues.iter().find(|queue| queue.name == name).expect("it is listed").limit;
        assert_eq!(["bytes of events", "KiB of forager messages"].map(limit), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn the_default_limit_leaves_room_for_sled() {
    let mut cluster = Cluster::of(1, &[]).await;
    cluster.clocks.memory_bytes = Some(384 << 20);
    for (engine, mib) in [(EngineKind::Segments, 64), (EngineKind::Sled, 40)] {
        cluster.restart_with(1, |config| config.storage.engine = engine).await;
        assert_eq!(metric(&cluster, 1, "antfarm_state_limit_bytes").await, Some(mib << 20));
    }
}
