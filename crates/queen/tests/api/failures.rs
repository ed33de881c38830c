//! Tests of forwarding, leadership transfer, and requests while queens are stopped, unresponsive or without a quorum.

use std::time::Duration;

use antfarm_client::{Ask, ClientError};
use antfarm_model::MemberId;
use antfarm_protocol::QueenMessage;
use axum::http::Method;
use tokio::time::Instant;

use crate::cluster::{Cluster, http, read, tick};
use crate::forager::{Forager, hello};

const GRAPH: &str = r#"{"id": "late", "nodes": {"a": {"tool": "echo"}}}"#;

#[tokio::test(start_paused = true)]
async fn a_follower_forwards_requests_to_the_leader() {
    let cluster = Cluster::of(3, &[]).await;
    let follower = cluster.followers().await[0];
    let client = cluster.client_of(&[follower]);
    assert!(client.submit_graph(GRAPH, "application/json").await.expect("it is forwarded").new);
    assert_eq!(client.show_graph("late").await.expect("what was acknowledged is seen").nodes.total, 1);
    assert_eq!(client.explain("late", "a").await.expect("the leader knows").reason, "no_forager_with_tool");
    let answer = client.ask(&Ask::read("/v1/graphs/late")).await.expect("it is forwarded");
    let leader = cluster.client_of(&[cluster.leader().await]);
    assert_eq!(answer.leader.as_ref(), leader.servers().first(), "the response names the leader");
    let answer = leader.ask(&Ask::read("/v1/graphs/late")).await.expect("the leader answers");
    assert_eq!(answer.leader, None);
}

#[tokio::test(start_paused = true)]
async fn a_forwarded_request_is_not_forwarded_again() {
    let cluster = Cluster::of(3, &[]).await;
    let follower = cluster.followers().await[0];
    let ask = Ask { headers: vec![("antfarm-forwarded", "9".into())], ..Ask::read("/v1/graphs") };
    let client = cluster.client_with_timeout(&[follower], Duration::from_secs(1));
    let error = client.ask(&ask).await.expect_err("nobody else is asked");
    assert!(matches!(&error, ClientError::NoLeader(why) if why.contains("is not the leader")), "{error}");
}

#[tokio::test(start_paused = true)]
async fn requests_succeed_after_the_leader_stops() {
    let mut cluster = Cluster::of(3, &[]).await;
    let (leader, followers) = (cluster.leader().await, cluster.followers().await);
    cluster.stop(leader).await;
    let client = cluster.client_of(&followers);
    assert!(client.submit_graph(GRAPH, "application/json").await.expect("another one leads").new);
}

#[tokio::test(start_paused = true)]
async fn submissions_fail_quickly_without_a_quorum() {
    let mut cluster = Cluster::of(3, &[]).await;
    cluster.client().transfer(Some(3)).await.expect("queen 3 takes over");
    cluster.submit("g").await;
    for id in [1, 2] {
        cluster.stop(id).await;
    }
    let client = cluster.client();
    let began = Instant::now();
    let error = client.submit_graph(GRAPH, "application/json").await.expect_err("one of three is no majority");
    assert!(began.elapsed() < Duration::from_secs(4), "it took {:?}", began.elapsed());
    assert_eq!(error.exit_code(), 3);
    let view = client.show_cluster().await.expect("the last queen returns its status");
    assert_eq!(view.leader, None);
    assert_eq!(view.members.iter().map(|member| member.reachable).collect::<Vec<_>>(), [false, false, true]);
}

#[tokio::test(start_paused = true)]
async fn a_request_forwarded_to_an_unresponsive_leader_is_soon_served_by_its_successor() {
    let cluster = Cluster::of(3, &[]).await;
    let (leader, followers) = (cluster.leader().await, cluster.followers().await);
    cluster.network.silence(&http(leader));
    let began = Instant::now();
    let error = cluster.client_of(&followers[..1]).show_graph("late").await.expect_err("it was never submitted");
    assert!(error.to_string().contains("there is no graph"), "{error}");
    assert!(began.elapsed() < Duration::from_secs(4), "it took {:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn a_transfer_request_makes_the_requested_follower_the_leader() {
    let cluster = Cluster::of(3, &[]).await;
    let follower = cluster.followers().await[0] as u64;
    assert_eq!(cluster.client().transfer(Some(follower)).await, Ok(follower));
    assert_eq!(cluster.leader().await as u64, follower);
}

#[tokio::test(start_paused = true)]
async fn a_repeated_transfer_request_moves_leadership_only_once() {
    let cluster = Cluster::of(3, &[]).await;
    let former = cluster.leader().await;
    let term = async || cluster.client().show_cluster().await.expect("it answers").term;
    let before = term().await;
    let body = format!("{{\"to\": null, \"from\": {former}}}");
    let ask = Ask::change(Method::POST, "/v1/cluster/transfer").with_body(body, "application/json");
    let mut responses = Vec::new();
    for _ in 0..3 {
        responses.push(cluster.client().ask(&ask).await.expect("a leader answers").text());
    }
    let leader = cluster.leader().await;
    assert_ne!(leader, former);
    assert!(responses.iter().all(|response| *response == format!("{{\"leader\":{leader}}}")), "{responses:?}");
    assert_eq!(term().await, before + 1, "one election was enough");
}

#[tokio::test(start_paused = true)]
async fn a_follower_announces_a_new_leader_to_its_foragers() {
    let cluster = Cluster::of(3, &[]).await;
    let former = cluster.leader().await;
    let next = (1..=3).find(|queen| *queen != former).expect("there are three");
    let follower = (1..=3).find(|queen| ![former, next].contains(queen)).expect("there are three");
    let mut forager = Forager::connect_to(&cluster, follower).await;
    forager.send(hello("f")).await;
    let mut expect_leader = async |leader: usize| {
        let leader = Some(MemberId(leader as u64));
        forager
            .receive_until(|message| matches!(message, QueenMessage::Welcome(w) if w.leader == leader).then_some(()))
            .await;
    };
    expect_leader(former).await;
    cluster.client().transfer(Some(next as u64)).await.expect("a follower takes over");
    expect_leader(next).await;
}

#[tokio::test(start_paused = true)]
async fn replicas_with_the_same_applied_index_have_the_same_state_digest() {
    let cluster = Cluster::of(3, &[]).await;
    cluster.submit("g").await;
    let started = Instant::now();
    loop {
        let views = cluster.client().show_cluster_of_each().await;
        let views: Vec<_> = views.into_iter().map(|view| view.expect("all answer")).collect();
        if views.iter().all(|view| view.applied_index == views[0].applied_index) {
            assert!(
                views.iter().all(|view| view.state_digest == views[0].state_digest && view.leader == views[0].leader)
            );
            assert_eq!(views[0].members.iter().filter(|member| member.role == "leader").count(), 1);
            assert!(views[0].members.iter().all(|member| member.reachable && member.clock_skew_ms.is_some()));
            return;
        }
        assert!(started.elapsed() < crate::cluster::WAIT_TIMEOUT, "the replicas never met");
        tick().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_stale_read_needs_no_leader() {
    let mut cluster = Cluster::of(3, &[]).await;
    cluster.submit("g").await;
    for id in [1, 2] {
        cluster.stop(id).await;
    }
    let client = cluster.client_of(&[3]);
    assert!(read(&client, "/v1/graphs?consistency=stale").await.expect("it answers").text().contains("\"graphs\""));
}

#[tokio::test(start_paused = true)]
async fn a_client_quickly_skips_an_unresponsive_queen() {
    let cluster = Cluster::of(3, &[]).await;
    let (leader, silent) = (cluster.leader().await, cluster.followers().await[0]);
    cluster.network.silence(&http(silent));
    let began = Instant::now();
    let submitted = cluster.client_of(&[silent, leader]).submit_graph(GRAPH, "application/json").await;
    assert!(submitted.expect("the next one is asked").new);
    assert!(began.elapsed() < Duration::from_secs(2), "it took {:?}", began.elapsed());
}

#[tokio::test(start_paused = true)]
async fn neither_an_idle_cluster_nor_requests_that_find_a_queen_down_open_connections() {
    let mut cluster = Cluster::of(3, &[]).await;
    let (leader, follower) = (cluster.leader().await, cluster.followers().await[0]);
    let client = cluster.client_of(&[follower, leader]);
    cluster.submit("g").await;
    client.show_cluster_of_each().await;
    tokio::time::sleep(Duration::from_secs(2)).await;
    let before = cluster.network.connections();
    tokio::time::sleep(Duration::from_secs(6)).await;
    cluster.stop(follower).await;
    tokio::try_join!(client.show_graph("g"), client.show_graph("g"), client.show_graph("g"))
        .expect("the leader responds");
    assert_eq!(cluster.network.connections(), before);
}
