//! Uploading bundles, and submitting graphs and schedules that have files.

use std::time::Duration;

use antfarm_api::views::{BundleView, Graph};
use antfarm_model::FeatureLevel;
use antfarm_storage::LogEngine;
use antfarm_store::MemoryBackend;
use axum::body::Body;
use axum::http::{Request, Response};
use serde_json::Value;
use tar::{EntryType, Header};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::time::{Instant, sleep};

use crate::cluster::{Cluster, WAIT_TIMEOUT, http};
use crate::producer::{Producer, assert_refused, bytes, get, json, send, wait_for};

const SMALL_ENTRIES: [(&str, &str); 2] = [("limits.entry_bytes", "64KiB"), ("limits.result_bytes", "1KiB")];
const WITH_FILES: &str = "{id: g, files: [fit.py], nodes: {a: {tool: echo}}}";
const WITH_OUTPUTS: &str = "{id: g, nodes: {a: {tool: echo, outputs: [out]}}}";

/// An archive with one entry, whose name is not checked.
pub(crate) fn archive_of(name: &str, entry_type: EntryType, content: &[u8]) -> Vec<u8> {
    let mut header = Header::new_gnu();
    header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
    header.set_entry_type(entry_type);
    header.set_mode(0o644);
    header.set_size(content.len() as u64);
    header.set_cksum();
    let mut builder = tar::Builder::new(Vec::new());
    builder.append(&header, content).expect("it is in memory");
    builder.into_inner().expect("it is in memory")
}

fn archive(content: &str) -> Vec<u8> {
    archive_of("fit.py", EntryType::Regular, content.as_bytes())
}

pub(crate) async fn post(cluster: &Cluster, queen: usize, path: &str, body: impl Into<Body>) -> Response<Body> {
    send(cluster, queen, Request::post(path), body).await
}

pub(crate) async fn upload(cluster: &Cluster, content: &str) -> String {
    json::<BundleView>(post(cluster, 1, "/v1/bundles", archive(content)).await).await.expect("it is valid").digest
}

async fn put_schedule(cluster: &Cluster, query: &str, graph: &str) -> Response<Body> {
    let request = Request::put(format!("/v1/schedules/s{query}"));
    send(cluster, 1, request, format!("{{cron: '0 0 1 1 *', graph: {graph}}}")).await
}

#[tokio::test(start_paused = true)]
async fn a_bundle_is_part_of_the_identity_of_a_graph_and_of_its_request_key() {
    let cluster = Cluster::of(3, &[]).await;
    let (first, second) = (upload(&cluster, "1").await, upload(&cluster, "2").await);
    let submit = async |key: &str, digest: &str| {
        let request = Request::post(format!("/v1/graphs?bundle={digest}")).header("idempotency-key", key);
        send(&cluster, 2, request, WITH_FILES).await
    };
    assert_refused(post(&cluster, 2, "/v1/graphs", WITH_FILES).await, "invalid", "bundle").await;
    assert_refused(submit("a", "ABC").await, "bad-request", "hexadecimal").await;
    assert_refused(submit("b", &"0".repeat(64)).await, "unknown-bundle", "0000").await;
    assert_eq!(submit("c", &first).await.status(), 201);
    assert_eq!(submit("d", &first).await.status(), 200);
    assert_refused(submit("c", &second).await, "key-reused", "").await;
    assert_refused(submit("e", &second).await, "conflict", "").await;
    assert_eq!(cluster.client().show_graph("g").await.expect("it exists").bundle, Some(first.clone()));
    for queen in 1..=3 {
        let stored = bytes(get(&cluster, queen, &format!("/v1/bundles/{first}")).await).await.expect("it is in use");
        assert_eq!(antfarm_files::bundle_digest(&stored).to_string(), first);
    }
}

#[tokio::test(start_paused = true)]
async fn a_new_bundle_changes_a_schedule_and_its_runs() {
    let cluster = Cluster::of(1, &[]).await;
    let (first, second) = (upload(&cluster, "1").await, upload(&cluster, "2").await);
    let unknown = format!("?bundle={}", "0".repeat(64));
    assert_refused(put_schedule(&cluster, &unknown, WITH_FILES).await, "unknown-bundle", "0000").await;
    assert_refused(put_schedule(&cluster, "", WITH_FILES).await, "invalid", "bundle").await;
    for (digest, is_changed) in [(&first, true), (&first, false), (&second, true)] {
        let applied = json::<Value>(put_schedule(&cluster, &format!("?bundle={digest}"), WITH_FILES).await).await;
        assert_eq!(applied.expect("it is valid")["changed"], is_changed);
    }
    assert_eq!(cluster.client().show_schedule("s").await.expect("it exists").bundle, Some(second.clone()));
    let run: Value = json(post(&cluster, 1, "/v1/schedules/s/trigger", "").await).await.expect("it exists");
    let graph = cluster.client().show_graph(run["graph"].as_str().expect("an id")).await.expect("it has started");
    assert_eq!(graph.bundle, Some(second));
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn keeping_or_resending_an_unused_bundle_postpones_its_expiry() {
    let cluster = Cluster::of(1, &[]).await;
    let path = format!("/v1/bundles/{}", upload(&cluster, "1").await);
    let keep = async || post(&cluster, 1, &format!("{path}/keep"), "").await;
    sleep(Duration::from_mins(6)).await;
    assert_eq!(keep().await.status(), 200);
    sleep(Duration::from_mins(6)).await;
    assert_eq!(post(&cluster, 1, "/v1/bundles", archive("1")).await.status(), 200);
    sleep(Duration::from_mins(6)).await;
    assert_eq!(get(&cluster, 1, &path).await.status(), 200);
    sleep(Duration::from_mins(6)).await;
    assert_refused(keep().await, "not-found", "expired").await;
}

#[tokio::test(start_paused = true)]
async fn concurrent_uploads_of_a_bundle_enter_the_log_only_once() {
    for size in [25_000, 200_000] {
        let cluster = Cluster::of(3, &SMALL_ENTRIES).await;
        let put =
            async |queen| post(&cluster, queen, "/v1/bundles", archive(&"x".repeat(size))).await.status().as_u16();
        let mut statuses = <[u16; 3]>::from(tokio::join!(put(1), put(2), put(3)));
        statuses.sort_unstable();
        assert_eq!(statuses, [200, 200, 201]);
        let logged = cluster.engine(cluster.leader().await).log_bytes();
        assert!((size as u64..size as u64 * 3 / 2).contains(&logged), "{logged} bytes for {size}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_bundle_upload_resumes_under_the_next_leader_without_resending_committed_parts() {
    let cluster = Cluster::of(3, &SMALL_ENTRIES).await;
    let (client, next) = (cluster.client(), cluster.followers().await[0]);
    let logged = || cluster.engine(next).log_bytes();
    let interrupt = async {
        // Advance the paused clock by hand: a sleep would end only when all tasks are idle, after the whole upload.
        let began = Instant::now();
        while logged() < 300_000 {
            assert!(began.elapsed() < WAIT_TIMEOUT, "the upload does not start");
            tokio::time::advance(Duration::from_micros(100)).await;
        }
        assert!(logged() < 1_000_000, "the upload has already ended");
        client.transfer(Some(next as u64)).await.expect("the follower takes over");
    };
    let (view, ()) = tokio::join!(client.put_bundle(archive(&"x".repeat(1_000_000))), interrupt);
    let digest = view.expect("the retry succeeds").digest;
    assert!(logged() < 1_200_000, "{} bytes were logged", logged());
    let stored = bytes(get(&cluster, next, &format!("/v1/bundles/{digest}")).await).await.expect("it is stored");
    assert_eq!(antfarm_files::bundle_digest(&stored).to_string(), digest);
}

#[tokio::test(start_paused = true)]
async fn every_queen_refuses_a_bundle_over_the_limit_before_its_body_is_sent() {
    let cluster = Cluster::of(3, &[("limits.bundle_bytes", "2MiB"), ("limits.graph_bytes", "1KiB")]).await;
    for queen in 1..=3 {
        let net = antfarm_env::Net::new(cluster.network.clone());
        let mut stream = net.connect(&http(queen)).await.expect("it listens");
        let head = format!("POST /v1/bundles HTTP/1.1\r\nhost: q\r\ncontent-length: {}\r\n\r\n", (2 << 20) + 1);
        stream.write_all(head.as_bytes()).await.expect("it reads");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.expect("it responds");
        assert!(answer.starts_with("HTTP/1.1 413") && answer.contains("limits.bundle_bytes"), "{answer}");
        assert!(post(&cluster, queen, "/v1/bundles", archive(&"x".repeat(1_500_000))).await.status().is_success());
    }
}

#[tokio::test(start_paused = true)]
async fn an_unsafe_damaged_or_expanding_archive_is_refused() {
    let cluster = Cluster::of(1, &[("limits.bundle_bytes", "64KiB")]).await;
    let put = async |archive: Vec<u8>| post(&cluster, 1, "/v1/bundles", archive).await;
    assert_refused(put(archive_of("../fit.py", EntryType::Regular, b"")).await, "invalid", "..").await;
    assert_refused(put(archive_of("/fit.py", EntryType::Regular, b"")).await, "invalid", "/fit.py").await;
    assert_refused(put(archive_of("disk", EntryType::Block, b"")).await, "invalid", "disk").await;
    assert_refused(put(b"not an archive".repeat(100)).await, "invalid", "bundle").await;
    // The body fits without its end marker, but the canonical archive has one.
    let mut unterminated = archive(&"x".repeat((64 << 10) - 512));
    unterminated.truncate(64 << 10);
    assert_refused(put(unterminated).await, "too-large", "limits.bundle_bytes").await;
}

#[tokio::test(start_paused = true)]
async fn a_new_bundle_needs_room_in_the_state_but_a_stored_one_does_not() {
    let cluster = Cluster::of(1, &[("limits.state_bytes", "1MiB")]).await;
    let put = async |letter: &str| post(&cluster, 1, "/v1/bundles", archive(&letter.repeat(700_000))).await;
    assert_eq!(put("a").await.status(), 201);
    assert_refused(put("b").await, "out-of-capacity", "limits.state_bytes").await;
    assert_eq!(put("a").await.status(), 200);
}

#[tokio::test(start_paused = true)]
async fn below_feature_level_3_every_request_with_files_names_the_upgrade() {
    let cluster = Cluster::with_levels(&[FeatureLevel::V2], &[]).await;
    let zero = "0".repeat(64);
    for response in [
        post(&cluster, 1, "/v1/bundles", archive("1")).await,
        post(&cluster, 1, &format!("/v1/bundles/{zero}/keep"), "").await,
        post(&cluster, 1, &format!("/v1/graphs?bundle={zero}"), WITH_FILES).await,
        post(&cluster, 1, "/v1/graphs", WITH_OUTPUTS).await,
        post(&cluster, 1, "/v1/store/adopt", "").await,
        put_schedule(&cluster, "", WITH_OUTPUTS).await,
    ] {
        assert_refused(response, "feature-level-too-low", "antfarm cluster upgrade").await;
    }
    assert_eq!(get(&cluster, 1, "/v1/store").await.status(), 200);
}

#[tokio::test(start_paused = true)]
async fn without_a_store_outputs_are_refused_unless_the_graph_or_schedule_was_already_accepted() {
    let mut cluster = Cluster::with_store(1, &MemoryBackend::default(), &[]).await;
    assert_eq!(post(&cluster, 1, "/v1/graphs", WITH_OUTPUTS).await.status(), 201);
    assert_eq!(put_schedule(&cluster, "", WITH_OUTPUTS).await.status(), 201);
    cluster.stop(1).await;
    cluster.options(1).set_store_backend(None);
    cluster.start(1).await;
    cluster.client().show_graph("g").await.expect("the queen leads again");

    assert_eq!(post(&cluster, 1, "/v1/graphs", WITH_OUTPUTS).await.status(), 200);
    assert_eq!(put_schedule(&cluster, "", WITH_OUTPUTS).await.status(), 200);
    assert_refused(post(&cluster, 1, "/v1/graphs?id=new", WITH_OUTPUTS).await, "no-store", "store.url").await;
    let changed = WITH_OUTPUTS.replace("[out]", "[other]");
    assert_refused(put_schedule(&cluster, "", &changed).await, "no-store", "store.url").await;
}

#[tokio::test(start_paused = true)]
async fn the_store_and_the_shell_are_checked_after_many_other_kinds_of_node() {
    let cluster = Cluster::with_store(1, &MemoryBackend::default(), &[]).await;
    let pinned: Vec<_> = (0..300).map(|at| format!("n{at}: {{tool: echo, pin: f{at}}}")).collect();
    let graph = format!("{{id: g, nodes: {{{}, y: {{run: ls}}, z: {{run: ls, outputs: out}}}}}}", pinned.join(", "));
    let warnings = cluster.client().submit_graph(graph, "application/yaml").await.expect("it is valid").graph.warnings;
    let (pins, others): (Vec<_>, Vec<_>) =
        warnings.iter().map(|warning| &warning.path).partition(|path| path.starts_with("nodes.n"));
    assert_eq!(others, ["nodes.z.outputs", "nodes.y.run"]);
    assert_eq!(pins.len(), 16, "the warnings about unknown foragers are bounded");
}

#[tokio::test(start_paused = true)]
async fn a_submission_with_outputs_warns_until_a_forager_has_the_store() {
    let backend = MemoryBackend::default();
    let cluster = Cluster::with_store(1, &backend, &[]).await;
    let warns = async || {
        let view: Graph = json(post(&cluster, 1, "/v1/graphs", WITH_OUTPUTS).await).await.expect("it is valid");
        view.warnings.iter().any(|warning| warning.path == "nodes.a.outputs")
    };
    assert!(warns().await);
    let _producer = Producer::connect(&cluster, &backend).await;
    wait_for(async || (!warns().await).then_some(())).await;
}
