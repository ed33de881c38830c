//! A shortage of memory or disk refuses submissions, then suspends assignments. Both resume when the shortage ends.

use antfarm_api::{AlarmName, ProblemType, Reason};
use antfarm_client::{Problem, SubmittedGraph};
use antfarm_model::FeatureLevel;
use antfarm_protocol::{AttemptRef, FailureKind, Hello, JsonText, Outcome, QueenMessage, TaskResult};
use antfarm_queen::Size;
use antfarm_storage::{DiskSpace, LogEngine};
use axum::http::Request;
use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::sleep;

use crate::alarms::{POLL_INTERVAL, is_ready, wait_until_cleared, wait_until_raised};
use crate::cluster::{Cluster, refused};
use crate::forager::{Forager, hello};
use crate::producer::{send, wait_for};
use crate::storage_failure::assigned;

async fn submit(cluster: &Cluster, id: &str, nodes: Value) -> Result<SubmittedGraph, Problem> {
    refused(cluster.client().submit_graph(json!({"id": id, "nodes": nodes}).to_string(), "application/json").await)
}

/// Builds ten nodes whose arguments total `kib` KiB.
fn nodes(kib: usize) -> Value {
    (0..10)
        .map(|n| (format!("n{n}"), json!({"tool": "echo", "args": n.to_string().repeat((kib << 10) / 10)})))
        .collect()
}

fn set_free(cluster: &Cluster, queen: usize, mib: u64) {
    cluster.disk(queen).report_space(DiskSpace { total_bytes: 64 << 20, free_bytes: mib << 20 });
}

#[tokio::test(start_paused = true)]
async fn concurrent_uploads_cannot_exceed_the_state_size_limit() {
    let cluster = Cluster::of(1, &[("limits.state_bytes", "1MiB"), ("limits.entry_bytes", "128KiB")]).await;
    let array = submit(&cluster, "wide", json!({"a": {"tool": "echo", "array": {"count": 100_000}}})).await;
    assert_eq!(array.expect_err("a short document can be a large graph").problem_type(), ProblemType::OutOfCapacity);

    let answers = join_all(["a", "b", "c", "d", "e", "f"].map(|id| submit(&cluster, id, nodes(220)))).await;
    assert!(
        answers.iter().filter_map(|answer| answer.as_ref().err()).all(|problem| problem.status == 507),
        "{answers:?}"
    );
    let mut accepted: Vec<_> = answers.into_iter().flatten().map(|submitted| submitted.graph.id).collect();
    for id in ["g", "h", "i", "j"] {
        accepted.extend(submit(&cluster, id, nodes(220)).await.map(|submitted| submitted.graph.id));
    }
    assert_eq!(accepted.len(), 4);
    wait_until_raised(&cluster, 1, AlarmName::Quota, Some(1)).await;

    let (first, logged) = (&accepted[0], cluster.engine(1).log_bytes());
    submit(&cluster, first, nodes(220)).await.expect("an identical graph needs no room");
    submit(&cluster, first, nodes(221)).await.expect_err("it differs");
    assert!(cluster.engine(1).log_bytes() < logged + 1_024, "the log has the answer, but not the graph");

    cluster.client().cancel_graph(first, None).await.expect("cancel works");
    cluster.client().delete_graph(first).await.expect("delete works");
    submit(&cluster, "next", nodes(220)).await.expect("there is room at once");
}

#[tokio::test(start_paused = true)]
async fn a_filling_follower_disk_causes_a_warning_then_refused_submissions_then_suspended_assignments() {
    let cluster = Cluster::of(3, &[("lease.ttl", "1m"), ("lease.heartbeat", "20s")]).await;
    let (leader, follower) = (cluster.leader().await, cluster.followers().await[0]);
    let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
    set_free(&cluster, follower, 12);
    assert!(!wait_until_raised(&cluster, leader, AlarmName::LowDisk, Some(follower)).await.critical);
    submit(&cluster, "runs", json!({"a": {"tool": "echo", "retries": 0}})).await.expect("a warning refuses nothing");
    cluster.submit("queued").await;
    let attempt = forager.receive_until(assigned).await;

    for (free_mib, reason) in [(6, Reason::NoFreeSlot), (3, Reason::OutOfCapacity)] {
        set_free(&cluster, follower, free_mib);
        sleep(3 * POLL_INTERVAL).await;
        let problem = submit(&cluster, "new", nodes(1)).await.expect_err("there is no room");
        assert!(problem.status == 507 && problem.detail.contains(&format!("queen {follower}")), "{problem}");
        assert_eq!(cluster.client().explain("queued", "a").await.expect("reads work").reason(), reason);
        assert!(is_ready(&cluster, leader).await && is_ready(&cluster, follower).await);
    }
    forager
        .send(TaskResult { attempt, outcome: Outcome::Failed { kind: FailureKind::Exit, message: "".into() } })
        .await;
    sleep(POLL_INTERVAL).await;
    cluster.client().delete_graph("runs").await.expect("the result was recorded");
    assert!(!forager.heartbeat().await.1.iter().any(|message| matches!(message, QueenMessage::Assign(_))));

    set_free(&cluster, follower, 60);
    assert_ne!(forager.receive_until(assigned).await, attempt);
    wait_until_cleared(&cluster, leader).await;
}

#[tokio::test(start_paused = true)]
async fn a_stopped_queen_with_a_full_disk_does_not_block_submissions() {
    let mut cluster = Cluster::of(3, &[]).await;
    set_free(&cluster, 3, 0);
    wait_until_raised(&cluster, 1, AlarmName::LowDisk, Some(3)).await;
    cluster.stop(3).await;
    for queen in [1, 2] {
        wait_until_raised(&cluster, queen, AlarmName::PeerUnreachable, Some(3)).await;
    }
    sleep(2 * POLL_INTERVAL).await;
    cluster.submit("g").await;
}

#[tokio::test(start_paused = true)]
async fn on_a_full_disk_the_log_is_purged_as_soon_as_there_is_room_for_a_snapshot() {
    let mut cluster = Cluster::of(1, &[]).await;
    submit(&cluster, "g", nodes(300)).await.expect("there is room");
    for (free_mib, is_purged) in [(0, false), (2, true)] {
        set_free(&cluster, 1, free_mib);
        sleep(8 * POLL_INTERVAL).await;
        assert_eq!(cluster.engine(1).log_bytes() < 1_000, is_purged);
    }
    cluster.cut_power().await;
    cluster.client().show_graph("g").await.expect("the snapshot has it");
}

#[tokio::test(start_paused = true)]
async fn a_sub_graph_without_room_waits_alone_and_fails_if_it_can_never_fit() {
    let cluster = Cluster::of(1, &[("limits.state_bytes", "1MiB")]).await;
    let client = cluster.client();
    let start = async |id, count: u32| {
        let child = json!({"nodes": {"a": {"tool": "echo", "array": {"count": count}}}});
        submit(&cluster, id, json!({"o": {"graph": child}})).await.expect("the document is small");
        sleep(std::time::Duration::from_millis(100)).await;
        client.explain(id, "o").await.expect("it exists")
    };
    let huge = start("huge", 100_000).await;
    assert_eq!(huge.state, "failed");
    assert!(huge.explanation.contains("alone needs 26 MiB, and limits.state_bytes is 1024 KiB"), "{huge:?}");

    submit(&cluster, "filler", nodes(500)).await.expect("it fits");
    assert_eq!(start("waits", 3_000).await.reason(), Reason::OutOfCapacity);
    assert_eq!(start("small", 1).await.reason(), Reason::RunsSubGraph, "it does not wait for the other's next try");
    client.cancel_graph("filler", None).await.expect("it exists");
    client.delete_graph("filler").await.expect("it has ended");
    wait_for(async || client.explain("waits", "o").await.ok().filter(|it| it.reason() == Reason::RunsSubGraph)).await;
}

#[tokio::test(start_paused = true)]
async fn a_graph_whose_oversized_sub_graphs_fill_the_state_with_failures_fails_as_a_whole() {
    let cluster = Cluster::of(1, &[("limits.state_bytes", "4MiB")]).await;
    let child = json!({"nodes": {"a": {"tool": "echo", "array": {"count": 100_000}}}});
    submit(&cluster, "g", json!({"o": {"array": {"count": 15_000}, "graph": child}})).await.expect("it fits");
    let client = cluster.client();
    wait_for(async || client.show_graph("g").await.ok().filter(|it| it.state == "failed")).await;
    let troubles = client.show_graph("g").await.expect("it exists").troubles;
    assert!(troubles[4].reason.as_ref().is_some_and(|why| why.starts_with("the graph needs about")), "{troubles:?}");
    assert_eq!(client.explain("g", "o[14999]").await.expect("it exists").state, "skipped");
    submit(&cluster, "other", nodes(10)).await.expect("there is still room");
}

async fn succeed(forager: &mut Forager, attempt: AttemptRef, bytes: usize) {
    let result = JsonText::new(format!("\"{:bytes$}\"", attempt.index)).expect("it is JSON");
    forager.send(TaskResult { attempt, outcome: Outcome::Succeeded { result } }).await;
}

/// The attempts that are assigned within a second.
async fn assignments(forager: &mut Forager) -> Vec<AttemptRef> {
    sleep(POLL_INTERVAL).await;
    forager.heartbeat().await.1.into_iter().filter_map(assigned).collect()
}

#[tokio::test(start_paused = true)]
async fn large_results_fail_only_their_own_graph_which_continues_under_a_higher_limit() {
    let settings = [("limits.state_bytes", "2MiB"), ("lease.ttl", "10m"), ("lease.heartbeat", "1m")];
    let mut cluster = Cluster::of(3, &settings).await;
    let (mut forager, _) = Forager::registered(&cluster, Hello { slots: 200, ..hello("f") }).await;
    submit(&cluster, "large", json!({"a": {"tool": "echo", "array": {"count": 100}}})).await.expect("it fits");
    let (client, mut open, mut done) = (cluster.client(), assignments(&mut forager).await, 0);
    let waits = client.explain("large", "a[99]").await.expect("it exists");
    assert!(waits.explanation.contains("the results of 32 open attempts"), "{waits:?}");
    submit(&cluster, "other", nodes(1_000)).await.expect_err("the room is reserved");
    while !open.is_empty() {
        for attempt in open {
            succeed(&mut forager, attempt, 60_000).await;
            done += 1;
        }
        open = assignments(&mut forager).await;
    }
    wait_for(async || client.show_graph("large").await.ok().filter(|it| it.state == "failed")).await;
    let failed = client.explain("large", "a").await.expect("it exists");
    assert!(failed.explanation.contains("about 6 MiB") && failed.explanation.contains("is 2 MiB"), "{failed:?}");
    let alarm = wait_until_raised(&cluster, 1, AlarmName::Quota, Some(1)).await;
    assert!(alarm.message.contains("graph large takes"), "{alarm:?}");
    cluster.submit("small").await;
    assert_eq!(assignments(&mut forager).await.len(), 1);

    (1..=3).for_each(|queen| cluster.options(queen).state_bytes = Some(Size(16 << 20)));
    cluster.cut_power().await;
    let (mut forager, _) = Forager::registered(&cluster, Hello { slots: 200, ..hello("g") }).await;
    let retry = send(&cluster, 1, Request::post("/v1/graphs/large/retry"), "{}").await;
    assert!(retry.status().is_success(), "{retry:?}");
    assert_eq!(assignments(&mut forager).await.len(), 100 - done);
}

#[tokio::test(start_paused = true)]
async fn a_graph_whose_first_results_are_its_largest_waits_for_the_room_of_a_finished_graph() {
    let settings = [("limits.state_bytes", "4MiB"), ("lease.ttl", "10m"), ("lease.heartbeat", "1m")];
    let cluster = Cluster::of(1, &settings).await;
    submit(&cluster, "filler", nodes(3_600)).await.expect("it fits");
    cluster.client().cancel_graph("filler", None).await.expect("it runs");
    let (mut forager, _) = Forager::registered(&cluster, Hello { slots: 4, ..hello("f") }).await;
    submit(&cluster, "skewed", json!({"a": {"tool": "echo", "array": {"count": 100}}})).await.expect("it fits");
    let mut work = async || {
        while let open = assignments(&mut forager).await
            && !open.is_empty()
        {
            for attempt in open {
                succeed(&mut forager, attempt, if attempt.index < 20 { 60_000 } else { 1 }).await;
            }
        }
    };
    work().await;
    sleep(20 * POLL_INTERVAL).await;
    let client = cluster.client();
    let why = client.explain("skewed", "a").await.expect("it exists");
    assert_eq!(why.reason(), Reason::OutOfCapacity);
    let refusal = submit(&cluster, "more", nodes(500)).await.expect_err("there is no room");
    for advice in [why.change.expect("it has advice"), refusal.detail] {
        assert!(advice.contains("the largest graph is filler"), "{advice}");
    }
    client.delete_graph("filler").await.expect("it has ended");
    sleep(2 * POLL_INTERVAL).await;
    work().await;
    assert_eq!(client.show_graph("skewed").await.expect("it exists").state, "succeeded");
}

#[tokio::test(start_paused = true)]
async fn a_larger_graph_that_is_stopping_does_not_keep_a_hopeless_one_from_failing() {
    let settings = [("limits.state_bytes", "4MiB"), ("lease.ttl", "10m"), ("lease.heartbeat", "1m")];
    let cluster = Cluster::of(1, &settings).await;
    let (mut forager, _) = Forager::registered(&cluster, Hello { slots: 5, ..hello("f") }).await;
    let manifest = r#"{"cost_class": "io", "effects": "irrevocable"}"#;
    assert_eq!(send(&cluster, 1, Request::put("/v1/tools/echo"), manifest).await.status(), 200);
    let mut stopping = nodes(2_250);
    (1..10).for_each(|n| stopping[format!("n{n}")]["after"] = json!("n0"));
    submit(&cluster, "stopping", stopping).await.expect("it fits");
    forager.receive_until(assigned).await;
    let client = cluster.client();
    client.cancel_graph("stopping", None).await.expect("it runs");
    submit(&cluster, "hopeless", json!({"a": {"tool": "echo", "array": {"count": 100}}})).await.expect("it fits");
    for _ in 0..25 {
        for attempt in assignments(&mut forager).await {
            succeed(&mut forager, attempt, 60_000).await;
        }
    }
    assert_eq!(client.show_graph("hopeless").await.expect("it exists").state, "failed");
    assert_eq!(client.show_graph("stopping").await.expect("it exists").finished_at, None);
    let alarm = wait_until_raised(&cluster, 1, AlarmName::Quota, Some(1)).await;
    assert!(alarm.message.contains("graph stopping takes"), "{alarm:?}");
}

#[tokio::test(start_paused = true)]
async fn a_state_far_above_the_limit_does_not_grow_and_can_be_emptied() {
    let mut cluster = Cluster::with_levels(&[FeatureLevel::V3], &[]).await;
    submit(&cluster, "filler", nodes(3_000)).await.expect("there is no limit");
    submit(&cluster, "asks", json!({"a": {"approval": {"prompt": "ok?"}}})).await.expect("it is valid");
    cluster.submit("waits").await;
    cluster.options(1).state_bytes = Some(Size(1 << 20));
    cluster.cut_power().await;
    let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
    assert_eq!(assignments(&mut forager).await, []);
    submit(&cluster, "new", nodes(1)).await.expect_err("there is no room");
    for (bytes, status) in [(1_000, 507), (10, 200)] {
        let (request, body) = (Request::post("/v1/graphs/asks/nodes/a/approve"), json!({"value": "x".repeat(bytes)}));
        assert_eq!(send(&cluster, 1, request, body.to_string()).await.status(), status);
    }
    cluster.client().cancel_graph("filler", None).await.expect("cancel works");
    cluster.client().delete_graph("filler").await.expect("delete works");
    forager.receive_until(assigned).await;
}

#[tokio::test(start_paused = true)]
async fn a_small_disk_limits_the_open_attempts() {
    let cluster = Cluster::of(1, &[]).await;
    set_free(&cluster, 1, 20);
    sleep(POLL_INTERVAL).await;
    let (mut forager, _) = Forager::registered(&cluster, Hello { slots: 200, ..hello("f") }).await;
    submit(&cluster, "g", json!({"a": {"tool": "echo", "array": {"count": 100}}})).await.expect("it fits");
    assert_eq!(assignments(&mut forager).await.len(), 52);
    let waits = cluster.client().explain("g", "a[99]").await.expect("it exists");
    assert!(waits.explanation.contains("the results of only 52 open attempts"), "{waits:?}");
}

#[tokio::test(start_paused = true)]
async fn a_scheduled_run_that_can_never_fit_fails_with_the_reason() {
    let cluster = Cluster::of(1, &[("limits.state_bytes", "1MiB")]).await;
    let schedule = "{cron: '0 0 1 1 *', graph: {nodes: {a: {tool: echo, array: {count: 100000}}}}}";
    assert_eq!(send(&cluster, 1, Request::put("/v1/schedules/s"), schedule).await.status(), 201);
    send(&cluster, 1, Request::post("/v1/schedules/s/trigger"), "").await;
    let report = async || format!("{:?}", cluster.client().show_schedule("s").await);
    wait_for(async || report().await.find("alone needs 26 MiB")).await;
}
