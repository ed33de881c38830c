//! The routes and headers that the dashboard needs.

use std::time::Duration;

use antfarm_api::views::{ClusterOverview, GraphList, GraphProgress, History, Node, Structure, Timeline};
use antfarm_api::{AttemptState, DrillState, InstanceState, Role, TokenRole};
use antfarm_model::DrillId;
use antfarm_protocol::{Hello, JsonText, Outcome, TaskResult};
use axum::http::Request;
use serde::de::DeserializeOwned;
use tokio::time::sleep;

use crate::authorization::send;
use crate::cluster::{Cluster, http, read};
use crate::fan_out::assignment;
use crate::forager::{Forager, hello};
use crate::tokens::THREE_QUEENS;

/// Long enough for every queen to poll the others.
const PEER_POLL_WAIT: Duration = Duration::from_secs(5);

async fn get<T: DeserializeOwned>(cluster: &Cluster, queen: usize, path: &str) -> T {
    read(&cluster.client_of(&[queen]), path).await.expect(path).json().expect(path)
}

async fn submit(cluster: &Cluster, nodes: &str) {
    let document = format!(r#"{{"id": "g", "nodes": {{{nodes}}}}}"#);
    cluster.client().submit_graph(document, "application/json").await.expect("it is valid");
}

async fn succeed(forager: &mut Forager, result: &str) {
    let attempt = assignment(forager).await.attempt;
    let result = JsonText::new(result.to_owned()).expect("it is JSON");
    forager.send(TaskResult { attempt, outcome: Outcome::Succeeded { result } }).await;
}

#[tokio::test(start_paused = true)]
async fn only_member_origins_get_cors_headers_on_preflights_and_errors() {
    let cluster = Cluster::with_auth(THREE_QUEENS, &[]).await;
    let member = format!("http://{}", http(2));
    for (request, status) in [(Request::options("/v1/graphs"), 204), (Request::get("/v1/graphs"), 401)] {
        let response = send(&cluster, 1, None, request.header("origin", &member)).await;
        assert_eq!(response.status(), status);
        assert_eq!(response.headers()["access-control-allow-origin"], member.as_str());
        assert!(!response.headers().contains_key("access-control-allow-credentials"));
    }
    for origin in [format!("https://{}", http(2)), format!("http://{}", http(4)), "null".to_owned()] {
        let response = send(&cluster, 1, None, Request::options("/v1/graphs").header("origin", &origin)).await;
        assert_eq!(response.status(), 403, "{origin}");
        assert!(!response.headers().contains_key("access-control-allow-origin"), "{origin}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_content_security_policy_allows_connections_only_to_members() {
    let cluster = Cluster::of(2, &[]).await;
    for (accepted, encoding) in [("gzip, br", Some("gzip")), ("br", None)] {
        let response = send(&cluster, 1, None, Request::get("/").header("accept-encoding", accepted)).await;
        let header = |name| response.headers().get(name).map(|value| value.to_str().expect("text"));
        assert_eq!((header("content-type"), header("content-encoding")), (Some("text/html; charset=utf-8"), encoding));
        let policy = header("content-security-policy").expect("a policy");
        assert!(policy.ends_with(&format!("connect-src 'self' http://{} http://{}", http(1), http(2))), "{policy}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_overview_marks_stopped_members_unreachable_and_shows_no_leader_after_quorum_is_lost() {
    let mut cluster = Cluster::of(3, &[]).await;
    let (leader, followers) = (cluster.leader().await, cluster.followers().await);
    cluster.stop(followers[0]).await;
    sleep(PEER_POLL_WAIT).await;
    let overview: ClusterOverview = get(&cluster, followers[1], "/v1/cluster/overview").await;
    assert_eq!((overview.leader, overview.role, overview.token), (Some(leader as u64), TokenRole::Operate, None));
    let member = |id: usize| &overview.members[id - 1];
    assert_eq!((member(leader).role, member(leader).lag_entries), (Role::Leader, Some(0)));
    assert_eq!(member(leader).version.as_deref(), Some(env!("CARGO_PKG_VERSION")));
    assert_eq!((member(followers[0]).reachable, member(followers[0]).lag_entries), (false, None));
    cluster.stop(leader).await;
    sleep(PEER_POLL_WAIT).await;
    let alone: ClusterOverview = get(&cluster, followers[1], "/v1/cluster/overview").await;
    assert_eq!((alone.leader, alone.members.iter().filter(|member| member.reachable).count()), (None, 1));
}

#[tokio::test(start_paused = true)]
async fn the_overview_and_the_diagnostics_show_adaptive_timeouts() {
    let mut cluster = Cluster::of(3, &[]).await;
    let follower = cluster.followers().await[0];
    cluster.options(follower).adaptive_timeouts = true;
    cluster.restart_with(follower, |_| {}).await;
    sleep(PEER_POLL_WAIT).await;
    let ClusterOverview { silence_limit_ms, .. } = get(&cluster, follower, "/v1/cluster/overview").await;
    assert!(matches!(silence_limit_ms, Some(139..250)), "{silence_limit_ms:?}");
    for queen in 1..=3 {
        let configuration = cluster.client_of(&[queen]).diagnostics().await.expect("served").configuration;
        assert_eq!(configuration.contains("\nelection_timeout_min ="), queen != follower, "{configuration}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_cluster_history_survives_a_rolling_restart() {
    let mut cluster = Cluster::with_auth(THREE_QUEENS, &[]).await;
    cluster.client().start_drill(DrillId(7), "test").await.expect("no other drill runs");
    sleep(PEER_POLL_WAIT).await;
    let mut leaders = vec![cluster.leader().await as u64];
    for queen in 1..=3 {
        cluster.stop(queen).await;
        sleep(PEER_POLL_WAIT).await;
        leaders.push(cluster.leader().await as u64);
        cluster.start(queen).await;
        sleep(PEER_POLL_WAIT).await;
    }
    leaders.dedup();
    assert!(leaders.len() > 1);
    for queen in 1..=3 {
        let history: History = get(&cluster, queen, "/v1/cluster/history").await;
        assert_eq!(history.leaders.iter().map(|leader| leader.member).collect::<Vec<_>>(), leaders);
        let [drill] = &history.drills[..] else { panic!("{history:?}") };
        assert!(drill.state == DrillState::Expired && Some(drill.started_ms) < drill.ended_ms, "{drill:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_graph_list_can_be_searched_and_paged_oldest_or_newest_first() {
    let cluster = Cluster::of(1, &[]).await;
    for id in ["etl-1", "other", "ETL-2", "my-etl"] {
        cluster.submit(id).await;
    }
    for (order, expected) in [("oldest", ["etl-1", "ETL-2", "my-etl"]), ("newest", ["my-etl", "ETL-2", "etl-1"])] {
        let path = format!("/v1/graphs?search=Etl&order={order}&limit=2");
        let first: GraphList = get(&cluster, 1, &path).await;
        let last: GraphList = get(&cluster, 1, &format!("{path}&after={}", first.next.expect("more"))).await;
        let ids: Vec<_> = first.graphs.iter().chain(&last.graphs).map(|graph| graph.id.as_str()).collect();
        assert_eq!((ids, last.next), (expected.to_vec(), None));
    }
    let problem = read(&cluster.client(), "/v1/graphs?order=random").await.expect_err("there is no such order");
    assert!(problem.detail.contains("newest"), "{problem:?}");
}

#[tokio::test(start_paused = true)]
async fn the_structure_progress_and_timeline_routes_describe_a_running_graph() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
    submit(
        &cluster,
        r#""list": {"tool": "echo"}, "each": {"tool": "echo", "for_each": {"$ref": "list"}, "args": {"$item": ""}},
           "x": {"tool": "echo", "after": ["each", "list"], "args": {"$ref": "each"}}, "y": {"tool": "echo", "after": ["x"]}"#,
    )
    .await;
    succeed(&mut forager, "[1, 2, 3]").await;
    assignment(&mut forager).await;

    let structure: Structure = get(&cluster, 1, "/v1/graphs/g/structure").await;
    let needs: Vec<_> = structure.nodes.iter().map(|node| (node.id.as_str(), &node.needs[..])).collect();
    assert_eq!(needs, [("list", &[][..]), ("each", &[0]), ("x", &[0, 1]), ("y", &[2])]);
    let each: Node = get(&cluster, 1, "/v1/graphs/g/nodes/each").await;
    assert_eq!(each.needs, Some(vec!["list".to_owned()]));

    let progress: GraphProgress = get(&cluster, 1, "/v1/graphs/g/progress").await;
    let ranges: Vec<_> =
        progress.ranges.iter().map(|one| (one.state, one.nodes, one.instances.map(|n| n.ready))).collect();
    let expected =
        [(InstanceState::Succeeded, 1, None), (InstanceState::Assigned, 1, Some(2)), (InstanceState::Waiting, 2, None)];
    assert_eq!(ranges, expected);

    let timeline: Timeline = get(&cluster, 1, "/v1/graphs/g/timeline").await;
    let [row] = &timeline.foragers[..] else { panic!("{timeline:?}") };
    let attempts: Vec<_> = row.attempts.iter().map(|one| (one.id.as_str(), one.number, one.state)).collect();
    assert_eq!(attempts, [("list", 1, AttemptState::Succeeded), ("each[0]", 1, AttemptState::Open)]);
    assert_eq!((timeline.summarized, timeline.epochs.len(), timeline.total_attempts), (false, 1, 2));
    for (query, attempts) in
        [(format!("from_ms={}", u64::MAX), 1), ("to_ms=0".to_owned(), 0), ("from_ms=0".to_owned(), 2)]
    {
        let part: Timeline = get(&cluster, 1, &format!("/v1/graphs/g/timeline?{query}")).await;
        assert!(part.total_attempts == attempts && part.start_ms < part.end_ms, "{query}: {part:?}");
    }
    let history: History = get(&cluster, 1, "/v1/cluster/history").await;
    assert_eq!(history.samples.iter().map(|sample| sample.succeeded).sum::<u64>(), 1);
    let overview: ClusterOverview = get(&cluster, 1, "/v1/cluster/overview").await;
    assert_eq!((overview.ready_foragers, overview.foragers, overview.ready.io, overview.open_attempts), (1, 1, 2, 1));
}

#[tokio::test(start_paused = true)]
async fn a_timeline_with_too_many_attempts_returns_mean_load_instead_of_the_attempts() {
    let cluster = Cluster::of(1, &[]).await;
    let slots = u32::try_from(Timeline::MAX_ATTEMPTS).expect("it is small") + 1;
    let (mut forager, _) = Forager::registered(&cluster, Hello { slots, ..hello("f") }).await;
    submit(&cluster, &format!(r#""fan": {{"tool": "echo", "array": {{"count": {slots}}}}}"#)).await;
    for _ in 0..slots {
        assignment(&mut forager).await;
    }
    sleep(Duration::from_millis(500)).await;
    let timeline: Timeline = get(&cluster, 1, "/v1/graphs/g/timeline").await;
    let row = &timeline.foragers[0];
    assert_eq!((timeline.summarized, row.total_attempts, row.attempts.len()), (true, slots.into(), 0));
    assert_eq!((row.load.len(), row.load.last()), (Timeline::INTERVALS, Some(&3_001.0)));
}
