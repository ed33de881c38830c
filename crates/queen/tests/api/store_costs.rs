//! The round trips of downloads and the requests of sweeps follow their job, and not the size of the store.

use std::time::Duration;

use antfarm_api::views::FilePage;
use antfarm_model::{Fence, GraphNo, NodeNo, ObjectKey};
use antfarm_protocol::{Accept, Hello, StoreStatus};
use antfarm_store::MemoryBackend;
use tokio::time::{Instant, sleep};

use crate::cluster::Cluster;
use crate::forager::hello;
use crate::metrics::metric;
use crate::producer::{LONG_LEASE, Producer, bytes, committed, get, json, one_file, submit, wait_for};

const ROUND_TRIP: Duration = Duration::from_millis(100);

#[tokio::test(start_paused = true)]
async fn three_hundred_tiny_outputs_are_listed_and_downloaded_in_order_in_a_few_round_trips() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    let mut producer = Producer::join(&cluster, &backend, Hello { slots: 300, ..hello("f") }).await;
    producer.report_store(StoreStatus::Same).await;
    submit(&cluster, "{id: g, nodes: {a: {tool: echo, array: {count: 300}, outputs: out}}}").await;
    let attempts = producer.assignments(300).await;
    producer.forager.send(Accept { attempts: attempts.clone() }).await;
    for attempt in &attempts {
        let write =
            |dir: &std::path::Path| std::fs::write(dir.join("out"), format!("<{}>", attempt.index)).expect("a file");
        let outputs = producer.upload(*attempt, write).await;
        producer.report_outputs(*attempt, outputs).await;
    }
    wait_for(async || committed(&cluster, attempts[299]).await).await;

    backend.set_delay(ROUND_TRIP);
    let began = Instant::now();
    let tar = bytes(get(&cluster, 1, "/v1/graphs/g/nodes/a/files/archive").await).await.expect("it is stored");
    assert!(began.elapsed() < 11 * ROUND_TRIP, "{:?}", began.elapsed());
    let text = String::from_utf8_lossy(&tar);
    assert!(text.split('<').skip(1).filter_map(|rest| rest.split_once('>')?.0.parse::<u32>().ok()).eq(0..300));
    let page: FilePage =
        json(get(&cluster, 1, "/v1/graphs/g/nodes/a/files?limit=256").await).await.expect("it is stored");
    assert!(page.files.len() == 256 && began.elapsed() < 20 * ROUND_TRIP, "{:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn finishing_and_deleting_a_graph_does_not_list_the_other_graphs() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &LONG_LEASE).await;
    cluster.submit("earlier").await;
    cluster.client().cancel_graph("earlier", None).await.expect("it exists");
    cluster.client().delete_graph("earlier").await.expect("it has finished");
    // The first listings come early, and the next is a minute after this one.
    sleep(Duration::from_secs(35)).await;
    let mut producer = Producer::connect(&cluster, &backend).await;
    let namespace = producer.marker.namespace;
    let late = ObjectKey { namespace, graph: GraphNo(1), node: NodeNo(0), index: 0, fence: Fence(1) };
    producer.store.put_log(late, "only a listing finds this".into()).await.expect("it is available");
    let objects = || backend.keys().iter().filter(|key| key.contains("/graphs/")).count();

    submit(&cluster, "{id: g, nodes: {a: {tool: echo, outputs: out}}}").await;
    let attempt = producer.assignments(1).await[0];
    producer.succeed(&cluster, attempt, one_file).await;
    sleep(Duration::from_secs(5)).await;
    cluster.client().delete_graph("g").await.expect("it has finished");
    sleep(Duration::from_secs(5)).await;
    assert_eq!(objects(), 1);
    sleep(Duration::from_mins(1)).await;
    assert_eq!(objects(), 0);
    assert!(metric(&cluster, 1, "antfarm_store_request_seconds_count{operation=\"list\"}").await > Some(0));
}
