//! The event stream is ordered, resumes on any queen, and reports events that are unavailable.

use std::time::Duration;

use antfarm_client::{ClientError, EventStream, WatchedEvent};
use tokio::time::timeout;

use crate::cluster::{Cluster, WAIT_TIMEOUT, tick};

/// Collects events up to and including the one that finishes the graph.
async fn until_ended(stream: &mut EventStream, graph: &str) -> Vec<WatchedEvent> {
    let mut events = Vec::new();
    loop {
        let event = timeout(WAIT_TIMEOUT, stream.next()).await.expect("events come").expect("the stream goes on");
        let ended = event.document["graph"] == graph && event.document["finished"] == true;
        events.push(event);
        if ended {
            return events;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn events_of_a_graph_come_in_log_order() {
    let cluster = Cluster::of(1, &[]).await;
    let client = cluster.client();
    let start = client.show_cluster().await.expect("it answers").applied_index;
    cluster.submit("other").await;
    cluster.submit("g").await;
    client.cancel_graph("g", None).await.expect("it runs");
    let events = until_ended(&mut client.events(Some(start), Some("g")), "g").await;
    assert!(events.windows(2).all(|pair| pair[0].index <= pair[1].index));
    assert!(events.iter().all(|event| event.document["graph"] == "g" && event.document["index"] == event.index));
    let states: Vec<(&str, &str)> = events
        .iter()
        .map(|event| (event.document["type"].as_str().expect("text"), event.document["state"].as_str().expect("text")))
        .collect();
    assert_eq!(states.first(), Some(&("graph", "running")));
    assert!(states.contains(&("node", "ready")));
    assert_eq!(states.last(), Some(&("graph", "cancelled")));
}

#[tokio::test(start_paused = true)]
async fn all_queens_stream_the_same_events_from_the_same_position() {
    let cluster = Cluster::of(3, &[]).await;
    let client = cluster.client();
    let start = client.show_cluster().await.expect("it answers").applied_index;
    let mut streams: Vec<EventStream> =
        (1..=3).map(|id| cluster.client_of(&[id]).events(Some(start + 1), None)).collect();
    cluster.submit("g").await;
    client.cancel_graph("g", None).await.expect("it runs");
    let mut received = Vec::new();
    for stream in &mut streams {
        received.push(until_ended(stream, "g").await);
    }
    assert_eq!(received[0], received[1]);
    assert_eq!(received[0], received[2]);
}

#[tokio::test(start_paused = true)]
async fn requesting_events_from_before_a_queen_restart_returns_410_gone() {
    let mut cluster = Cluster::of(1, &[]).await;
    cluster.submit("g").await;
    cluster.stop(1).await;
    cluster.start(1).await;
    let client = cluster.client();
    client.cancel_graph("g", None).await.expect("what was acknowledged is kept");
    let error = client.events(Some(0), None).next().await.expect_err("what was before the start is gone");
    let ClientError::Refused(problem) = error else { panic!("{error}") };
    assert_eq!((problem.status, problem.kind()), (410, "gone"));
}

#[tokio::test(start_paused = true)]
async fn a_stream_resumes_on_another_queen_when_its_queen_stops() {
    let mut cluster = Cluster::of(3, &[]).await;
    let first = cluster.followers().await[0];
    let others: Vec<usize> = (1..=3).filter(|id| *id != first).collect();
    let order = [&[first], others.as_slice()].concat();
    let client = cluster.client_of(&order);
    let start = client.show_cluster().await.expect("it answers").applied_index;
    let mut stream = client.events(Some(start), None);
    cluster.submit("one").await;
    cluster.client().cancel_graph("one", None).await.expect("it runs");
    let before = until_ended(&mut stream, "one").await;
    cluster.stop(first).await;
    let others = cluster.client_of(&others);
    others
        .submit_graph(r#"{"id": "two", "nodes": {"a": {"tool": "echo"}}}"#, "application/json")
        .await
        .expect("two are a majority");
    others.cancel_graph("two", None).await.expect("it runs");
    let after = until_ended(&mut stream, "two").await;
    let last = before.last().expect("there were some").index;
    assert!(after.iter().all(|event| event.index > last));
    assert_eq!(after[0].document["state"], "running");
}

#[tokio::test(start_paused = true)]
async fn an_event_stream_for_an_idle_graph_advances_its_position_while_other_graphs_are_busy() {
    let cluster = Cluster::of(1, &[]).await;
    let start = cluster.client().show_cluster().await.expect("it answers").applied_index;
    let mut stream = cluster.client().events(Some(start), Some("quiet"));
    let submit_other_graphs = async {
        for number in 0..u64::MAX {
            cluster.submit(&format!("other-{number}")).await;
            tick().await;
        }
    };
    let await_progress = async {
        while stream.position() <= Some(start) {
            let received = timeout(Duration::from_millis(100), stream.next()).await;
            assert!(received.is_err(), "no event is expected: {received:?}");
        }
    };
    tokio::select! {
        () = submit_other_graphs => {}
        listened = timeout(WAIT_TIMEOUT, await_progress) => listened.expect("the stream reports its position"),
    }
}

#[tokio::test(start_paused = true)]
async fn an_isolated_queen_closes_its_streams_and_refuses_new_ones() {
    let mut cluster = Cluster::of(3, &[]).await;
    let (leader, followers) = (cluster.leader().await, cluster.followers().await);
    let start = cluster.client().show_cluster().await.expect("it answers").applied_index;
    let mut stream = cluster.client_with_timeout(&followers[..1], Duration::from_secs(2)).events(Some(start), None);
    assert!(timeout(Duration::from_millis(100), stream.next()).await.is_err(), "nothing happens");
    cluster.stop(followers[1]).await;
    cluster.stop(leader).await;
    let ended = async {
        loop {
            if let Err(error) = stream.next().await {
                return error;
            }
        }
    };
    let error = timeout(WAIT_TIMEOUT, ended).await.expect("the stream ends");
    assert!(matches!(&error, ClientError::Refused(problem) if problem.kind() == "not-ready"), "{error}");
}
