//! Graphs and changes move into the archive exactly once, and the usual routes read them there.

use std::sync::Arc;
use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_api::requests::Page;
use antfarm_model::{FeatureLevel, Span, TokenRole};
use antfarm_protocol::StoreStatus;
use antfarm_scheduler::State;
use antfarm_store::{Backend as _, Log, MemoryBackend};
use axum::http::Request;
use tokio::time::sleep;

use crate::alarms::{wait_until_cleared, wait_until_raised};
use crate::cluster::{BOOTSTRAP, Cluster, read, refused};
use crate::metrics::metric;
use crate::producer::{LONG_LEASE, Producer, assert_refused, get, marker, one_file, send, submit, wait_for};
use crate::tokens::create;

const SHORT: (&str, &str) = ("retention.finished", "2s");

async fn start(queens: usize, overrides: &[(&str, &str)]) -> (Cluster, MemoryBackend) {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(queens, &backend, &[&[SHORT], overrides].concat()).await;
    marker(&cluster).await;
    (cluster, backend)
}

async fn finish(cluster: &Cluster, id: &str) {
    cluster.submit(id).await;
    cluster.client().cancel_graph(id, None).await.expect("it exists");
}

async fn graph_count(cluster: &Cluster) -> usize {
    cluster.queen(cluster.leader().await).read(State::graph_count)
}

/// Waits until the state has no graphs, and lists the archive one graph at a time.
async fn archived(cluster: &Cluster) -> Vec<String> {
    wait_for(async || (graph_count(cluster).await == 0).then_some(())).await;
    let (mut page, mut all) = (Page { limit: Some(1), ..Page::first() }, Vec::new());
    loop {
        let list = cluster.client().list_archived_graphs(&page, None).await.expect("it is readable");
        all.extend(list.graphs.iter().map(|graph| format!("{}@{}", graph.id, graph.number)));
        page.after = list.next;
        if page.after.is_none() {
            return all;
        }
    }
}

fn keys(backend: &MemoryBackend, part: &str) -> Vec<String> {
    backend.keys().into_iter().filter(|key| key.contains(part)).collect()
}

/// Slows the store down, and returns between the write of the first page and its commit.
async fn until_uncommitted_page(backend: &MemoryBackend) {
    backend.set_delay(Duration::from_millis(500));
    wait_for(async || keys(backend, ".page").pop()).await;
    backend.set_delay(Duration::ZERO);
}

#[tokio::test(start_paused = true)]
async fn an_archived_graph_reads_as_before_without_its_forager_and_its_objects() {
    let (cluster, backend) = start(1, &LONG_LEASE).await;
    let mut producer = Producer::connect(&cluster, &backend).await;
    submit(&cluster, "{id: g, nodes: {a: {tool: echo, args: [1], outputs: out}}}").await;
    let (attempt, mut log) = (producer.assignments(1).await[0], Log::default());
    log.push(b"last words\n");
    producer.store.save_log(producer.key(attempt), &log, true).await.expect("it is available");
    producer.succeed(&cluster, attempt, one_file).await;
    drop(producer);
    let log = format!("nodes/a/attempts/{}/log", attempt.fence.0);
    let views = async || {
        let paths = "structure progress timeline durations results nodes nodes/a nodes/a/result nodes/a/attempts";
        let mut views = Vec::new();
        for path in paths.split(' ').chain([&*log]) {
            views.push(read(&cluster.client(), &format!("/v1/graphs/g/{path}")).await.expect(path).text());
        }
        (views, cluster.client().show_graph("g").await.expect("it exists"))
    };
    let (before, current) = views().await;
    assert_eq!(archived(&cluster).await, ["g@1"]);
    wait_for(async || keys(&backend, "/graphs/").is_empty().then_some(())).await;
    let (after, mut report) = views().await;
    assert!(std::mem::take(&mut report.archived));
    assert_eq!((after, report), (before, current));
    assert_eq!(get(&cluster, 1, "/v1/graphs/g/nodes/a/explain").await.status(), 200);
    for request in [Request::post("/v1/graphs/g/retry"), Request::get("/v1/graphs/g/nodes/a/files")] {
        assert_refused(send(&cluster, 1, request, "").await, "not-found", "archived").await;
    }
    assert_eq!(metric(&cluster, 1, "antfarm_archived_total{kind=\"graphs\"}").await, Some(1));
}

#[tokio::test(start_paused = true)]
async fn an_id_means_its_latest_graph_and_a_number_selects_an_earlier_one() {
    let (cluster, _) = start(1, &[("retention.dedupe_window", "2s")]).await;
    for _ in 0..2 {
        finish(&cluster, "g").await;
        sleep(Duration::from_secs(8)).await;
    }
    assert_eq!(archived(&cluster).await, ["g@2", "g@1"]);
    let number = async |id| refused(cluster.client().show_graph(id).await).map(|it| it.number).map_err(|it| it.status);
    assert_eq!(number("g").await, Ok(2));
    finish(&cluster, "g").await;
    for (id, expected) in [("g", Ok(3)), ("g@3", Ok(3)), ("g@1", Ok(1)), ("g@4", Err(404)), ("g@", Err(404))] {
        assert_eq!(number(id).await, expected, "{id}");
    }
    cluster.client().delete_graph("g@1").await.expect_err("that is not the current graph");
    cluster.client().delete_graph("g").await.expect("it has finished");
    assert_eq!(number("g").await, Err(404));
    for (query, count) in [("state=cancelled&search=G", 2), ("state=failed", 0), ("search=h", 0)] {
        let page = read(&cluster.client(), &format!("/v1/archive/graphs?{query}")).await.expect(query);
        assert_eq!(page.text().matches("digest").count(), count, "{query}");
    }
    let foreign = format!("/v1/archive/graphs?after={:032}-1-1-0", 7);
    assert_refused(get(&cluster, 1, &foreign).await, "bad-request", "after").await;
}

#[tokio::test(start_paused = true)]
async fn a_large_archived_graph_is_loaded_once_for_several_requests_and_then_freed() {
    let (cluster, backend) = start(1, &[]).await;
    let node = format!(r#"{{"tool": "echo", "args": ["{}"]}}"#, "x".repeat(400_000));
    let graph = format!(r#"{{"id": "g", "nodes": {{"a": {node}, "b": {node}, "c": {node}}}}}"#);
    cluster.client().submit_graph(graph, "application/json").await.expect("it is valid");
    cluster.client().cancel_graph("g", None).await.expect("it exists");
    archived(&cluster).await;
    let first = cluster.client().show_graph("g").await.expect("it is archived");
    backend.delete(&keys(&backend, ".0")).await.expect("it is available");
    assert_eq!(cluster.client().show_graph("g").await, Ok(first));
    sleep(Duration::from_secs(61)).await;
    assert_refused(get(&cluster, 1, "/v1/graphs/g").await, "files-gone", "lacks the object").await;
}

#[tokio::test(start_paused = true)]
async fn a_retry_or_a_deletion_during_the_write_discards_the_batch() {
    let (cluster, backend) = start(1, &[]).await;
    for id in ["retried", "deleted", "kept"] {
        finish(&cluster, id).await;
    }
    until_uncommitted_page(&backend).await;
    let void = keys(&backend, "archive/");
    assert_eq!(send(&cluster, 1, Request::post("/v1/graphs/retried/retry"), "").await.status(), 200);
    cluster.client().cancel_graph("retried", None).await.expect("it runs again");
    cluster.client().delete_graph("deleted").await.expect("it is not archived yet");
    assert_eq!(archived(&cluster).await, ["retried@1", "kept@3"]);
    assert_eq!(cluster.client().show_graph("retried").await.expect("it is archived").run(), 2);
    assert!(backend.keys().iter().all(|key| !void.contains(key)));
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn the_batch_of_a_deposed_leader_is_never_listed_and_expires_with_the_rest() {
    let (cluster, backend) = start(3, &[("retention.archive", "10s")]).await;
    finish(&cluster, "g").await;
    until_uncommitted_page(&backend).await;
    cluster.client().transfer(None).await.expect("all queens run");
    assert_eq!(archived(&cluster).await, ["g@1"]);
    assert_eq!(keys(&backend, ".page").len(), 2);
    wait_for(async || (keys(&backend, "archive/") == keys(&backend, ".head")).then_some(())).await;
    assert!(cluster.client().show_graph("g").await.is_err_and(|error| error.is_not_found()));
    finish(&cluster, "h").await;
    assert_eq!(archived(&cluster).await, ["h@2"]);
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn during_an_outage_retention_waits_and_a_full_state_refuses_graphs_until_the_store_is_back() {
    let (cluster, backend) = start(1, &[("limits.state_bytes", "1MiB")]).await;
    finish(&cluster, "old").await;
    archived(&cluster).await;
    backend.set_available(false);
    finish(&cluster, "g").await;
    assert!(!wait_until_raised(&cluster, 1, AlarmName::ArchiveStalled, Some(1)).await.critical);
    assert_refused(get(&cluster, 1, "/v1/graphs/old").await, "store-unavailable", "archive").await;
    let add = async |id: usize| {
        let graph = format!("{{id: g{id}, nodes: {{a: {{tool: echo, args: [{}]}}}}}}", "x".repeat(100_000));
        refused(cluster.client().submit_graph(graph, "application/yaml").await)?;
        refused(cluster.client().cancel_graph(&format!("g{id}"), None).await)
    };
    let mut accepted = 0;
    while accepted < 20 && add(accepted).await.is_ok() {
        accepted += 1;
    }
    let problem = add(accepted).await.expect_err("the state is full");
    assert!(problem.status == 507 && problem.detail.contains("archive"), "{problem:?}");
    backend.set_available(true);
    assert_eq!(archived(&cluster).await.len(), accepted + 2);
    wait_until_cleared(&cluster, 1).await;
    add(accepted).await.expect("there is room again");
}

#[tokio::test(start_paused = true)]
async fn old_failed_graphs_give_way_before_the_state_is_full_unless_the_store_is_down() {
    let (cluster, backend) = start(1, &[("limits.state_bytes", "1MiB"), ("retention.failed", "1h")]).await;
    let add = async |id: usize| {
        let node = format!("{{tool: echo, deadline: 1s, args: [{}]}}", "x".repeat(100_000));
        let graph = format!("{{id: g{id}, nodes: {{a: {node}}}}}");
        let submitted = refused(cluster.client().submit_graph(graph, "application/yaml").await);
        sleep(Duration::from_secs(6)).await; // it expires, and outlives `retention.finished`
        submitted.map(drop)
    };
    for id in 0..12 {
        add(id).await.expect("older graphs make room");
    }
    assert_eq!(graph_count(&cluster).await, 7, "as many as fit into 75 % of the limit");
    assert_eq!(metric(&cluster, 1, "antfarm_failed_graphs_released_total").await, Some(5));
    assert!(cluster.queen(1).read(|state| state.graph_named("g4").is_none() && state.graph_named("g5").is_some()));

    backend.set_available(false);
    let mut next = 12;
    while next < 20 && add(next).await.is_ok() {
        next += 1;
    }
    assert_eq!(add(next).await.expect_err("nothing is removed without its copy").status, 507);
    backend.set_available(true);
    wait_for(async || add(next).await.ok()).await;
}

#[tokio::test(start_paused = true)]
async fn one_misconfigured_leader_removes_nothing_but_a_majority_can_turn_the_archive_off() {
    let (mut cluster, _) = start(3, &[]).await;
    let turn_off = async |cluster: &mut Cluster, queen| {
        cluster.options(queen).set_store_backend(None);
        cluster.options(queen).archive_retention = Some(Span(0));
        cluster.restart_with(queen, |_| {}).await;
    };
    // These timeouts keep the leader without a store in office for the whole test.
    for queen in 1..=3 {
        cluster.restart_with(queen, |config| config.raft.election_timeout_max = Span(5_000)).await;
    }
    turn_off(&mut cluster, 1).await;
    wait_for(async || cluster.client().transfer(Some(1)).await.ok()).await;
    finish(&cluster, "g").await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::ArchiveStalled, Some(1)).await;
    assert!(alarm.message.contains("neither store.url nor backup.url"), "{alarm:?}");
    let alarm = wait_until_raised(&cluster, 1, AlarmName::SettingsDiffer, Some(1)).await;
    assert!(alarm.message.contains("retention.archive"), "{alarm:?}");
    assert_eq!(graph_count(&cluster).await, 1);
    turn_off(&mut cluster, 2).await;
    wait_for(async || (graph_count(&cluster).await == 0).then_some(())).await;
    assert_refused(get(&cluster, 3, "/v1/archive/graphs?consistency=stale").await, "no-store", "is 0").await;
}

#[tokio::test(start_paused = true)]
async fn a_lost_archive_stalls_until_the_store_is_adopted() {
    let (cluster, backend) = start(1, &[]).await;
    finish(&cluster, "lost").await;
    archived(&cluster).await;
    cluster.client().adopt_store().await.expect("it is available");
    assert_eq!(archived(&cluster).await, ["lost@1"], "an intact archive stays");
    backend.delete(&keys(&backend, "archive/")).await.expect("it is available");
    finish(&cluster, "g").await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::ArchiveStalled, Some(1)).await;
    assert!(alarm.message.contains("store adopt"), "{alarm:?}");
    assert_refused(get(&cluster, 1, "/v1/graphs/lost").await, "not-found", "lacks the object").await;
    cluster.client().adopt_store().await.expect("it is available");
    assert_eq!(archived(&cluster).await, ["g@2"]);
}

#[tokio::test(start_paused = true)]
async fn an_adoption_previews_its_loss_is_refused_while_others_see_the_store_and_can_be_undone() {
    let (mut cluster, backend) = start(1, &LONG_LEASE).await;
    finish(&cluster, "old").await;
    archived(&cluster).await;
    let switch = async |cluster: &mut Cluster, to: &MemoryBackend| {
        cluster.stop(1).await;
        cluster.options(1).set_store_backend(Some(Arc::new(to.clone())));
        cluster.start(1).await;
    };
    switch(&mut cluster, &MemoryBackend::default()).await;
    let _producer = Producer::connect(&cluster, &backend).await;
    let preview =
        wait_for(async || cluster.client().preview_adoption().await.ok().filter(|it| it.seen_by == ["forager f"]))
            .await;
    assert_eq!((preview.loses_archive, preview.regains_archive), (true, false));
    assert_refused(send(&cluster, 1, Request::post("/v1/store/adopt"), "").await, "confirmation-required", "forager f")
        .await;
    cluster.client().adopt_store_by_force().await.expect("it is available");
    assert_eq!(archived(&cluster).await, [""; 0]);

    switch(&mut cluster, &backend).await;
    assert!(cluster.client().preview_adoption().await.expect("it is available").regains_archive);
    cluster.client().adopt_store().await.expect("nobody sees the other store");
    assert_eq!(archived(&cluster).await, ["old@1"]);
}

#[tokio::test(start_paused = true)]
async fn a_graph_waits_for_the_logs_of_its_forager_while_the_store_refuses_them() {
    let (cluster, backend) = start(1, &LONG_LEASE).await;
    let mut producer = Producer::connect(&cluster, &backend).await;
    submit(&cluster, "{id: g, nodes: {a: {tool: echo, outputs: out}}}").await;
    let attempt = producer.assignments(1).await[0];
    producer.succeed(&cluster, attempt, one_file).await;
    producer.report_store(StoreStatus::Unreachable).await;
    sleep(Duration::from_secs(90)).await;
    let alarm = wait_until_raised(&cluster, 1, AlarmName::ArchiveStalled, Some(1)).await;
    assert!(alarm.message.contains("logs of forager f") && graph_count(&cluster).await == 1, "{alarm:?}");
    producer.report_store(StoreStatus::Same).await;
    sleep(Duration::from_secs(5)).await;
    let mut log = Log::default();
    log.push(b"late");
    producer.store.save_log(producer.key(attempt), &log, true).await.expect("it is available");
    assert_eq!(archived(&cluster).await, ["g@1"]);
    let log = read(&cluster.client(), &format!("/v1/graphs/g/nodes/a/attempts/{}/log", attempt.fence.0))
        .await
        .expect("it is archived");
    assert!(log.text().contains("late"), "{}", log.text());
}

#[tokio::test(start_paused = true)]
async fn the_archive_begins_with_the_upgrade_to_level_3() {
    let mut cluster = Cluster::with_levels(&[FeatureLevel::V2], &[SHORT]).await;
    cluster.stop(1).await;
    cluster.options(1).set_store_backend(Some(Arc::new(MemoryBackend::default())));
    cluster.start(1).await;
    finish(&cluster, "before").await;
    wait_for(async || (graph_count(&cluster).await == 0).then_some(())).await;
    assert_refused(get(&cluster, 1, "/v1/archive/graphs").await, "no-store", "cluster upgrade").await;
    assert_eq!(send(&cluster, 1, Request::post("/v1/cluster/upgrade"), "").await.status(), 200);
    finish(&cluster, "after").await;
    assert_eq!(archived(&cluster).await, ["after@2"]);
}

#[tokio::test(start_paused = true)]
async fn changes_survive_an_outage_and_a_failover_and_only_operators_read_them() {
    let (backend, levels) = (MemoryBackend::default(), [FeatureLevel::LATEST; 3]);
    backend.set_available(false);
    let mut cluster =
        Cluster::starting_with_store(&levels, &[], Some(BOOTSTRAP), Some(&backend)).await.with_echo().await;
    let ci = cluster.client_as(&[1, 2, 3], &create(&cluster, "ci", TokenRole::Submit, None).await);
    cluster.submit("g").await;
    ci.cancel_graph("g", None).await.expect("it exists");
    cluster.stop(cluster.leader().await).await;
    backend.set_available(true);
    let first = Page::first();
    let list = async |search| {
        let page = cluster.client().token_changes(&first, search).await.ok().filter(|page| page.pending == 0)?;
        Some(page.changes.iter().map(|it| format!("{} {} {}", it.by, it.action, it.subject)).collect::<Vec<_>>())
    };
    let all = [
        "ci graph_cancelled g",
        "bootstrap graph_submitted g",
        "bootstrap token_created ci",
        "bootstrap tool_applied echo",
    ];
    assert_eq!(wait_for(async || list(None).await).await, all);
    assert_eq!(list(Some("ci")).await.expect("it is readable"), [all[0], all[2]]);
    assert_eq!(refused(ci.token_changes(&first, None).await).expect_err("its role is too weak").status, 403);
}

#[tokio::test(start_paused = true)]
async fn a_graph_that_spans_several_blocks_is_archived_beside_others_and_read_whole() {
    let (cluster, backend) = start(1, &[]).await;
    let (client, text) = (cluster.client(), "x".repeat(450_000));
    let nodes: Vec<_> = (0..20).map(|n| format!(r#""n{n}": {{"tool": "echo", "args": "{text}"}}"#)).collect();
    let graph = format!(r#"{{"id": "large", "nodes": {{{}}}}}"#, nodes.join(","));
    client.submit_graph(graph, "application/json").await.expect("it fits");
    finish(&cluster, "before").await;
    client.cancel_graph("large", None).await.expect("it exists");
    finish(&cluster, "after").await;
    assert_eq!(archived(&cluster).await.len(), 3);
    assert_eq!(keys(&backend, ".1").len(), 1, "a second block");
    for (id, nodes) in [("before", 1), ("large", 20), ("after", 1)] {
        assert_eq!(client.list_nodes(id, None, &Page::first()).await.expect(id).nodes.len(), nodes);
    }
}
