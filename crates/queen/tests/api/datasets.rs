//! Sending datasets through any queen, and deleting those that nothing needs.

use std::time::Duration;

use antfarm_api::views::{Dataset, Datasets};
use antfarm_files::{Entry, EntryKind};
use antfarm_model::{FeatureLevel, FilePath};
use antfarm_store::{Blocks, LocalFiles, MemoryBackend};
use axum::body::Body;
use axum::http::{Request, Response};
use bytes::Bytes;
use tokio::time::sleep;

use crate::bundles::{archive_of, post};
use crate::cluster::Cluster;
use crate::producer::{assert_refused, get, json, marker, send, wait_for};

/// Longer than a dataset is kept unused, and than the sweeper takes to notice.
const EXPIRY: Duration = Duration::from_mins(12);

/// One file of a full block and three more bytes.
struct Sample {
    digest: String,
    listing: Bytes,
    blocks: [Bytes; 2],
}

impl Sample {
    fn new(byte: u8) -> Self {
        let (directory, size) = (tempfile::tempdir().expect("a directory"), Blocks::BYTES + 3);
        std::fs::write(directory.path().join("a"), vec![byte; size.try_into().expect("it fits")]).expect("a file");
        let entry = Entry { path: FilePath::new("a").expect("a path"), kind: EntryKind::File { mode: 0o644, size } };
        let mut files = LocalFiles::new(directory.path().to_owned(), vec![entry]).expect("it is safe");
        let (blocks, listing) = files.describe(drop).expect("it is readable");
        Self { digest: blocks.digest.to_string(), listing, blocks: [0, 1].map(|n| files.block(n).expect("a block")) }
    }

    async fn missing(&self, cluster: &Cluster, queen: usize) -> Vec<u64> {
        let response = post(cluster, queen, "/v1/datasets", self.listing.clone()).await;
        json::<Dataset>(response).await.expect("it is valid").missing
    }

    async fn put(&self, cluster: &Cluster, queen: usize, number: usize, block: usize) -> Response<Body> {
        let request = Request::put(format!("/v1/datasets/{}/blocks/{number}", self.digest));
        send(cluster, queen, request, self.blocks[block].clone()).await
    }

    async fn send_all(&self, cluster: &Cluster) {
        assert_eq!(self.missing(cluster, 1).await, [0, 1]);
        for number in 0..2 {
            assert_eq!(self.put(cluster, 1, number, number).await.status(), 204);
        }
        assert_eq!(self.missing(cluster, 1).await, [0; 0]);
    }

    async fn put_bundle(&self, cluster: &Cluster) -> Response<Body> {
        post(
            cluster,
            1,
            "/v1/bundles",
            archive_of(".antfarm-datasets", tar::EntryType::Regular, self.digest.as_bytes()),
        )
        .await
    }

    async fn submit(&self, cluster: &Cluster) {
        let bundle: serde_json::Value = json(self.put_bundle(cluster).await).await.expect("it is complete");
        let path = format!("/v1/graphs?bundle={}", bundle["digest"].as_str().expect("a digest"));
        let graph = format!("{{id: g, nodes: {{a: {{tool: echo, inputs: 'dataset:{}'}}}}}}", self.digest);
        assert_eq!(post(cluster, 1, &path, graph).await.status(), 201);
    }
}

async fn with_store(queens: usize, backend: &MemoryBackend, overrides: &[(&str, &str)]) -> Cluster {
    let cluster = Cluster::with_store(queens, backend, overrides).await;
    marker(&cluster).await;
    cluster
}

fn objects(backend: &MemoryBackend) -> usize {
    backend.keys().iter().filter(|key| key.contains("/files/")).count()
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_takes_the_remaining_blocks_and_only_those_that_match() {
    let (backend, sample) = (MemoryBackend::default(), Sample::new(1));
    let mut cluster = with_store(3, &backend, &[]).await;
    let (leader, follower) = (cluster.leader().await, cluster.followers().await[0]);
    assert_refused(sample.put(&cluster, follower, 0, 0).await, "unknown-bundle", "no complete dataset").await;
    assert_eq!(sample.missing(&cluster, follower).await, [0, 1]);
    assert_eq!(sample.put(&cluster, follower, 0, 0).await.status(), 204);
    assert_refused(sample.put_bundle(&cluster).await, "unknown-bundle", "no complete dataset").await;

    cluster.stop(leader).await;
    cluster.leader().await;
    assert_refused(sample.put(&cluster, follower, 1, 0).await, "invalid", "does not match the listing").await;
    assert_refused(sample.put(&cluster, follower, 2, 1).await, "not-found", "only 2 blocks").await;
    assert_eq!(sample.missing(&cluster, follower).await, [1]);
    assert_eq!(sample.put(&cluster, follower, 1, 1).await.status(), 204);
    assert_eq!(sample.missing(&cluster, follower).await, [0; 0]);
    let totals: Datasets = json(get(&cluster, follower, "/v1/datasets").await).await.expect("it responds");
    assert_eq!((totals.count, totals.bytes, objects(&backend)), (1, Blocks::BYTES + 3, 3));
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn the_blocks_of_a_client_that_died_are_deleted_and_those_of_a_graph_go_with_it() {
    let (backend, used, abandoned) = (MemoryBackend::default(), Sample::new(1), Sample::new(2));
    let cluster = with_store(1, &backend, &[]).await;
    used.send_all(&cluster).await;
    used.submit(&cluster).await;
    abandoned.missing(&cluster, 1).await;
    for _ in 0..2 {
        sleep(Duration::from_mins(8)).await;
        assert_eq!(abandoned.put(&cluster, 1, 0, 0).await.status(), 204, "each block postpones the expiry");
    }
    assert_eq!(objects(&backend), 5);
    sleep(EXPIRY).await;
    assert_eq!(objects(&backend), 3);

    assert_eq!(post(&cluster, 1, "/v1/graphs/g/cancel", "").await.status(), 200);
    assert_eq!(send(&cluster, 1, Request::delete("/v1/graphs/g"), "").await.status(), 204);
    sleep(Duration::from_mins(2)).await;
    assert_eq!(objects(&backend), 0);
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn a_backup_keeps_the_dataset_of_a_removed_graph_and_a_prune_keeps_that_of_a_restored_one() {
    let (backend, sample) = (MemoryBackend::default(), Sample::new(1));
    let settings = [("store.url", "file:///injected"), ("backup.every", "1m"), ("backup.keep", "100")];
    let mut cluster = with_store(1, &backend, &settings).await;
    sample.send_all(&cluster).await;
    sample.submit(&cluster).await;
    let old = marker(&cluster).await.namespace;
    cluster.restore().await;
    wait_for(async || (marker(&cluster).await.namespace != old).then_some(())).await;
    let prune = post(&cluster, 1, &format!("/v1/store/inherited/{old}/prune"), r#"{"force": true}"#).await;
    assert_eq!((prune.status().as_u16(), objects(&backend)), (200, 3));

    sample.send_all(&cluster).await;
    sleep(Duration::from_mins(3)).await;
    assert_eq!(post(&cluster, 1, "/v1/graphs/g/cancel", "").await.status(), 200);
    assert_eq!(send(&cluster, 1, Request::delete("/v1/graphs/g"), "").await.status(), 204);
    sleep(EXPIRY).await;
    assert_eq!((cluster.client().datasets().await.expect("it responds").count, objects(&backend)), (0, 6));
}

#[tokio::test(start_paused = true)]
async fn a_refusal_names_its_cause_before_any_block_is_sent() {
    let (backend, sample) = (MemoryBackend::default(), Sample::new(1));
    let limited = with_store(1, &backend, &[("limits.dataset_bytes", "8MiB")]).await;
    for (cluster, kind, words) in [
        (&limited, "too-large", "limits.dataset_bytes"),
        (&Cluster::of(1, &[]).await, "no-store", "store.url"),
        (&Cluster::with_levels(&[FeatureLevel::V3], &[]).await, "feature-level-too-low", "large local inputs"),
    ] {
        assert_refused(post(cluster, 1, "/v1/datasets", sample.listing.clone()).await, kind, words).await;
    }
    let outside = r#"{"version": 1, "blocks": [], "entries": [{"link": {"path": "a", "target": "../b"}}]}"#;
    for listing in ["", "{}", outside] {
        assert_refused(post(&limited, 1, "/v1/datasets", listing).await, "invalid", "not a listing").await;
    }
    let schedule = "{cron: '0 0 1 1 *', graph: {nodes: {a: {tool: echo, inputs: ./a}}}}";
    let response = send(&limited, 1, Request::put("/v1/schedules/s"), schedule).await;
    assert_refused(response, "invalid", "the node a takes a local file").await;
    assert_eq!(objects(&backend), 0);
}
