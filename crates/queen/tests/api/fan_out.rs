//! The leader completes a large fan-out, which takes several entries and dispatches, without further input.

use std::time::Duration;

use antfarm_protocol::{Assign, Hello, JsonText, Outcome, QueenMessage, TaskResult};
use tokio::time::Instant;

use crate::cluster::{Cluster, tick};
use crate::forager::{Forager, hello};

pub(crate) async fn assignment(forager: &mut Forager) -> Assign {
    forager.receive_until(|message| if let QueenMessage::Assign(assign) = message { Some(assign) } else { None }).await
}

/// Submits `count` nodes that refer to node `a`, and makes `a` succeed with the list of the numbers below 10,000.
async fn fan_out(cluster: &Cluster, slots: u32, count: u32, reference: fn(u32) -> String) -> Forager {
    let (mut forager, _) = Forager::registered(cluster, Hello { slots, ..hello("f") }).await;
    let node = |at| format!(r#""n{at}": {{"tool": "echo", "args": {{"$ref": "{}"}}}}"#, reference(at));
    let nodes = (0..count).map(node).collect::<Vec<_>>().join(",");
    let document = format!(r#"{{"id": "g", "nodes": {{"a": {{"tool": "echo"}}, {nodes}}}}}"#);
    cluster.client().submit_graph(document, "application/json").await.expect("it is valid");
    let attempt = assignment(&mut forager).await.attempt;
    let result = JsonText::new(format!("{:?}", (0..10_000).collect::<Vec<_>>())).expect("it is JSON");
    forager.send(TaskResult { attempt, outcome: Outcome::Succeeded { result } }).await;
    forager
}

#[tokio::test(start_paused = true)]
async fn every_node_that_references_part_of_a_large_result_becomes_ready() {
    let cluster = Cluster::of(1, &[]).await;
    let mut forager = fan_out(&cluster, 1, 10_000, |at| format!("a#/{}", 9_999 - at)).await;
    assert_eq!(assignment(&mut forager).await.work.args.as_str(), "9999");
    let began = Instant::now();
    while cluster.client().show_graph("g").await.expect("it exists").nodes.ready < 9_999 {
        assert!(began.elapsed() < Duration::from_millis(200), "the backlog must not wait for ticks");
        tick().await;
    }
}

#[tokio::test(start_paused = true)]
async fn assignments_with_large_arguments_are_sent_in_batches_without_waiting_for_the_next_tick() {
    let cluster = Cluster::of(1, &[]).await;
    let mut forager = fan_out(&cluster, 100, 100, |_| "a".into()).await;
    assignment(&mut forager).await;
    let began = Instant::now();
    for at in 1..100 {
        assert_eq!(assignment(&mut forager).await.work.node_id.as_str(), format!("n{at}"));
    }
    assert!((1..50).contains(&began.elapsed().as_millis()), "the dispatch pauses, but not until a tick");
}
