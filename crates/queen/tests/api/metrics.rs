//! Replication lag, the age of ready work and HTTP errors, as `/metrics` shows them.

use std::time::Duration;

use antfarm_model::Name;
use antfarm_protocol::{Hello, JsonText, Outcome, TaskResult};
use tokio::time::sleep;

use crate::alarms::{POLL_INTERVAL, is_ready};
use crate::cluster::{Cluster, read};
use crate::forager::{Forager, hello};
use crate::storage_failure::assigned;

pub(crate) async fn metric(cluster: &Cluster, queen: usize, series: &str) -> Option<u64> {
    let page = read(&cluster.client_of(&[queen]), "/metrics").await.expect("the queen responds");
    let page = String::from_utf8_lossy(&page.body);
    let value = page.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '))?;
    value.split('.').next()?.parse().ok()
}

const AGE: &str = "antfarm_oldest_ready_node_age_seconds{class=\"cpu\"}";

#[tokio::test(start_paused = true)]
async fn the_leader_reports_each_followers_replication_lag_in_its_metrics() {
    let mut cluster = Cluster::of(3, &[]).await;
    let (leader, followers) = (cluster.leader().await, cluster.followers().await);
    let [behind, current] = [0, 1].map(|n| format!("antfarm_replication_lag_entries{{member=\"{}\"}}", followers[n]));
    cluster.stop(followers[0]).await;
    for id in ["a", "b", "c"] {
        cluster.submit(id).await;
    }
    sleep(POLL_INTERVAL).await;
    assert!(metric(&cluster, leader, &behind).await >= Some(3));
    assert_eq!(metric(&cluster, leader, &current).await, Some(0));
    assert_eq!(metric(&cluster, followers[1], &behind).await, None);
    cluster.start(followers[0]).await;
    sleep(10 * POLL_INTERVAL).await;
    assert_eq!(metric(&cluster, leader, &behind).await, Some(0));
}

#[tokio::test(start_paused = true)]
async fn the_age_metric_of_the_oldest_ready_node_grows_while_the_queue_drains_and_survives_a_failover() {
    let mut cluster = Cluster::of(3, &[]).await;
    let leader = cluster.leader().await;
    assert_eq!(metric(&cluster, leader, AGE).await, Some(0));
    let graph = "{id: g, nodes: {a: {tool: noop, array: {count: 1000}}}}";
    cluster.client().submit_graph(graph, "application/yaml").await.expect("it is valid");
    let tools = vec![Name::new("noop").expect("a name")];
    let (mut forager, _) = Forager::registered(&cluster, Hello { tools, ..hello("f") }).await;
    for _ in 0..20 {
        let attempt = forager.receive_until(assigned).await;
        forager.heartbeat().await;
        sleep(Duration::from_secs(1)).await;
        forager.send(TaskResult { attempt, outcome: Outcome::Succeeded { result: JsonText::null() } }).await;
    }
    let age = metric(&cluster, leader, AGE).await.expect("it is there");
    assert!((18..=21).contains(&age), "{age}");

    let follower = cluster.followers().await[0];
    cluster.stop(leader).await;
    assert!(metric(&cluster, follower, AGE).await >= Some(18));
    cluster.client().cancel_graph("g", None).await.expect("it runs");
    sleep(5 * POLL_INTERVAL).await;
    assert_eq!(metric(&cluster, follower, AGE).await, Some(0));
}

#[tokio::test(start_paused = true)]
async fn http_errors_are_counted_by_status_except_for_readiness_probes() {
    let mut cluster = Cluster::of(3, &[]).await;
    let [missing, unavailable] = [404, 503].map(|status| format!("antfarm_http_errors_total{{status=\"{status}\"}}"));
    assert_eq!(metric(&cluster, 1, &missing).await, Some(0));
    for path in ["/one", "/two"] {
        read(&cluster.client_of(&[1]), path).await.expect_err("there is no such path");
    }
    assert_eq!(metric(&cluster, 1, &missing).await, Some(2));

    cluster.stop(2).await;
    cluster.stop(3).await;
    sleep(20 * POLL_INTERVAL).await;
    let before = metric(&cluster, 1, &unavailable).await;
    assert!(!is_ready(&cluster, 1).await);
    assert_eq!(metric(&cluster, 1, &unavailable).await, before);
}

#[tokio::test(start_paused = true)]
async fn a_replaced_leader_with_a_stuck_task_and_a_hung_disk_stops_reporting_that_it_leads() {
    let cluster = Cluster::of(3, &[]).await;
    cluster.submit("g").await;
    let leader = cluster.leader().await;
    assert_eq!(metric(&cluster, leader, "antfarm_is_leader").await, Some(1));
    cluster.engine(leader).hold(true);
    tokio::spawn(cluster.queen(leader).stall_leader_task());
    sleep(Duration::from_secs(10)).await;
    let mut leaders = Vec::new();
    for queen in 1..=3 {
        leaders.extend((metric(&cluster, queen, "antfarm_is_leader").await == Some(1)).then_some(queen));
    }
    assert!(leaders.len() == 1 && leaders != [leader], "{leaders:?} after {leader}");
}
