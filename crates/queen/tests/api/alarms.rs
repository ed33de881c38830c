//! Every queen raises and clears alarms, and fails its readiness check while commits are stalled.

use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_api::views::Alarm;
use antfarm_client::Ask;
use antfarm_client::views::ToolDefinition;
use antfarm_model::{CostClass, EffectClass, Enforcement, Manifest, Name, ProtocolLevel};
use antfarm_protocol::{DiskReport, Extension, ForagerResources, Hello, Outcome, TaskResult};
use antfarm_storage::LogEngine;
use serde_json::json;
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, WAIT_TIMEOUT, read};
use crate::forager::{Forager, hello};
use crate::producer::LONG_LEASE;
use crate::storage_failure::assigned;

pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) async fn alarms(cluster: &Cluster, queen: usize) -> Vec<Alarm> {
    cluster.client_of(&[queen]).show_cluster().await.expect("the queen responds").alarms
}

async fn wait_for<T>(cluster: &Cluster, queen: usize, find: impl Fn(&[Alarm]) -> Option<T>) -> T {
    let deadline = Instant::now() + WAIT_TIMEOUT;
    loop {
        let alarms = alarms(cluster, queen).await;
        if let Some(found) = find(&alarms) {
            return found;
        }
        assert!(Instant::now() < deadline, "queen {queen} has {alarms:?}");
        sleep(POLL_INTERVAL).await;
    }
}

pub(crate) async fn wait_until_raised(
    cluster: &Cluster,
    queen: usize,
    name: AlarmName,
    member: Option<usize>,
) -> Alarm {
    let wanted = (name, member.map(|id| id as u64));
    wait_for(cluster, queen, |alarms| alarms.iter().find(|alarm| (alarm.name(), alarm.member) == wanted).cloned()).await
}

pub(crate) async fn wait_until_cleared(cluster: &Cluster, queen: usize) {
    wait_for(cluster, queen, |alarms| alarms.is_empty().then_some(())).await;
}

pub(crate) async fn is_ready(cluster: &Cluster, queen: usize) -> bool {
    cluster.client_with_timeout(&[queen], POLL_INTERVAL).ask(&Ask::read("/readyz")).await.is_ok()
}

#[tokio::test(start_paused = true)]
async fn stalled_commits_make_readiness_checks_fail_on_all_queens() {
    let cluster = Cluster::of(3, &[]).await;
    let followers = cluster.followers().await;
    let hold = |held| followers.iter().for_each(|id| cluster.engine(*id).hold(held));
    hold(true);
    let client = cluster.client_with_timeout(&[1, 2, 3], POLL_INTERVAL);
    client.submit_graph("{id: g, nodes: {a: {tool: echo}}}", "application/yaml").await.expect_err("nothing commits");
    for queen in 1..=3 {
        assert!(wait_until_raised(&cluster, queen, AlarmName::CommitStalled, Some(queen)).await.critical);
        assert!(!is_ready(&cluster, queen).await);
        wait_until_raised(&cluster, queen, AlarmName::SlowDisk, Some(followers[0])).await;
    }
    hold(false);
    for queen in 1..=3 {
        wait_until_cleared(&cluster, queen).await;
        assert!(is_ready(&cluster, queen).await);
    }
}

#[tokio::test(start_paused = true)]
async fn the_metrics_show_a_peer_unreachable_alarm_until_a_stopped_queen_restarts() {
    let mut cluster = Cluster::of(3, &[]).await;
    cluster.stop(3).await;
    wait_until_raised(&cluster, 1, AlarmName::PeerUnreachable, Some(3)).await;
    let metrics = read(&cluster.client_of(&[1]), "/metrics").await.expect("it has metrics");
    let metrics = String::from_utf8_lossy(&metrics.body);
    assert!(metrics.contains("antfarm_alarm{name=\"peer_unreachable\"} 1\n"), "{metrics}");
    assert!(metrics.contains("antfarm_alarm{name=\"commit_stalled\"} 0\n"), "{metrics}");
    assert!(is_ready(&cluster, 1).await);
    cluster.start(3).await;
    wait_until_cleared(&cluster, 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_diverged_replica_raises_an_alarm_whether_the_cluster_is_idle_or_busy() {
    for submissions in [0, 24] {
        let mut cluster = Cluster::of(3, &[]).await;
        cluster.submit("original").await;
        sleep(POLL_INTERVAL).await;
        cluster.stop(3).await;
        let engine = cluster.engine(3);
        let mut records = engine.read(1, u64::MAX, usize::MAX).expect("the log is readable");
        for record in &mut records {
            if let Some(at) = record.payload.windows(8).position(|bytes| bytes == b"original") {
                record.payload = [&record.payload[..at], b"modified", &record.payload[at + 8..]].concat().into();
            }
        }
        engine.truncate_after(Some(0), Box::new(drop));
        engine.append(records, Box::new(drop));
        cluster.start(3).await;
        for number in 0..submissions {
            cluster.submit(&format!("g{number}")).await;
            sleep(POLL_INTERVAL).await;
        }
        if submissions == 0 {
            wait_until_raised(&cluster, 1, AlarmName::DigestsDiffer, Some(3)).await;
        }
        let alarms = alarms(&cluster, 1).await;
        assert!(alarms.iter().any(|one| (one.name(), one.member) == (AlarmName::DigestsDiffer, Some(3))), "{alarms:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn waiting_for_a_missing_tool_raises_an_alarm_but_waiting_for_a_busy_forager_does_not() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut busy, _) = Forager::registered(&cluster, hello("busy")).await;
    let tools = vec![Name::new("sleep").expect("a name")];
    let (mut idle, _) = Forager::registered(&cluster, Hello { tools, ..hello("idle") }).await;
    let mut alarms_later = async || {
        for _ in 0..30 {
            tokio::join!(busy.heartbeat(), idle.heartbeat(), sleep(POLL_INTERVAL));
        }
        alarms(&cluster, 1).await
    };
    cluster.submit("runs").await;
    cluster.submit("queued").await;
    assert_eq!(alarms_later().await, []);

    cluster
        .client()
        .submit_graph("{id: stuck, nodes: {a: {tool: noop}}}", "application/yaml")
        .await
        .expect("it is valid");
    let [alarm] = &alarms_later().await[..] else { panic!("expected one alarm") };
    assert!(alarm.name() == AlarmName::WorkUnassigned && alarm.message.starts_with("stuck/a "), "{alarm:?}");
}

#[tokio::test(start_paused = true)]
async fn an_unknown_outcome_raises_an_alarm_until_an_operator_decides_it() {
    let cluster = Cluster::of(1, &[]).await;
    let echo = Manifest::new(Name::new("echo").expect("a name"), CostClass::Io);
    let echo = Manifest { effects: EffectClass::Irrevocable, retries: 0, ..echo };
    cluster.client().define_tool(&ToolDefinition::new(&echo, None)).await.expect("it is valid");
    let (mut forager, _) = Forager::registered(&cluster, hello("f")).await;
    cluster.submit("g").await;
    let attempt = forager.receive_until(assigned).await;
    forager.send(TaskResult { attempt, outcome: Outcome::Interrupted }).await;
    assert!(!wait_until_raised(&cluster, 1, AlarmName::DecisionNeeded, None).await.critical);
    cluster
        .client()
        .decide_node("g", "a", &json!({"verdict": "fail", "fence": attempt.fence.0}))
        .await
        .expect("it needs a decision");
    wait_until_cleared(&cluster, 1).await;
}

#[tokio::test(start_paused = true)]
async fn a_request_raises_an_alarm_only_if_no_forager_could_ever_hold_it() {
    let cluster = Cluster::of(1, &LONG_LEASE).await;
    let submit = async |id: &str, cpus: u32| {
        let graph = format!("{{id: {id}, nodes: {{a: {{tool: echo, resources: {{cpus: {cpus}}}}}}}}}");
        cluster.client().submit_graph(graph, "application/yaml").await.expect("it is valid");
    };
    submit("runs", 2).await;
    submit("queued", 2).await;
    let mut forager = Forager::connect_at_level(&cluster, 1, ProtocolLevel::V3).await;
    let capacity = "cpus=2".parse().expect("a valid amount");
    forager.send_extension(&Extension::Capacity(ForagerResources { capacity, enforcement: Enforcement::None })).await;
    forager.send(Hello { slots: 4, ..hello("f") }).await;
    while !matches!(forager.frame().await.0, Some(Extension::Resources(_))) {}
    submit("huge", 64).await;
    // The alarm names the first instance that has waited too long.
    let alarm = wait_until_raised(&cluster, 1, AlarmName::WorkUnassigned, None).await;
    assert!(alarm.message.starts_with("huge/a "), "{alarm:?}");
}

#[tokio::test(start_paused = true)]
async fn an_unfit_queen_leads_while_the_others_are_worse_and_explain_names_its_flaw() {
    let cluster = Cluster::of(3, &[]).await.with_echo().await;
    cluster.submit("g").await;
    let leader = cluster.leader().await;
    for follower in cluster.followers().await {
        tokio::spawn(cluster.queen(follower).stall_leader_task());
        wait_until_raised(&cluster, leader, AlarmName::QueenUnfit, Some(follower)).await;
    }
    for follower in cluster.followers().await {
        let mut forager = Forager::connect_to(&cluster, follower).await;
        tokio::spawn(async move {
            loop {
                forager.send(hello("cut-off")).await;
                sleep(POLL_INTERVAL).await;
            }
        });
    }
    wait_until_raised(&cluster, leader, AlarmName::QueenUnfit, Some(leader)).await;
    let text = cluster.client().explain("g", "a").await.expect("the node exists").explanation;
    assert!(text.contains(&format!("the leader, queen {leader}, is not reached by most foragers")), "{text}");
}

#[tokio::test(start_paused = true)]
async fn a_foragers_full_disk_shows_in_its_status_and_raises_an_alarm_until_it_has_room() {
    let cluster = Cluster::of(1, &LONG_LEASE).await;
    let mut forager = Forager::connect_at_level(&cluster, 1, ProtocolLevel::V4).await;
    forager.send(Hello { draining: true, ..hello("f") }).await;
    let is_shown = async || cluster.client().show_forager("f").await.expect("it has registered").disk_full;
    forager.send_extension(&Extension::Disk(DiskReport { full: true })).await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::ForagerDiskFull, None).await;
    assert!(alarm.message.starts_with("forager f ") && is_shown().await, "{alarm:?}");
    cluster.submit("g").await;
    let change = cluster.client().explain("g", "a").await.expect("the node exists").change;
    assert_eq!(change.as_deref(), Some("free space on the disk of f, which then takes work again"));
    cluster.client().cancel_graph("g", None).await.expect("it runs");
    let pinned = "{id: p, nodes: {a: {tool: echo, pin: f}}}";
    cluster.client().submit_graph(pinned, "application/yaml").await.expect("it is valid");
    let why = cluster.client().explain("p", "a").await.expect("the node exists").explanation;
    assert_eq!(why, "it is pinned to forager f, whose disk is full");
    cluster.client().cancel_graph("p", None).await.expect("it runs");
    forager.send_extension(&Extension::Disk(DiskReport { full: false })).await;
    wait_until_cleared(&cluster, 1).await;
    assert!(!is_shown().await);
}
