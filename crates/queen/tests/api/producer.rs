//! A mock forager that stores outputs, and raw HTTP requests whose bodies may be large or broken.

use std::path::Path;
use std::sync::Arc;

use antfarm_api::Problem;
use antfarm_env::{Env, Net};
use antfarm_model::{FilePattern, ObjectKey, Outputs, ProtocolLevel, StoreMarker};
use antfarm_protocol::{
    Accept, AttemptRef, Extension, FilesResult, ForagerStore, Hello, JsonText, QueenMessage, StoreStatus, Transfer,
    Transfers,
};
use antfarm_scheduler::State;
use antfarm_store::{MemoryBackend, Progress, Store};
use axum::body::{Body, to_bytes};
use axum::http::request::Builder;
use axum::http::{Request, Response};
use bytes::Bytes;
use hyper_util::rt::TokioIo;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

use crate::cluster::{Cluster, WAIT_TIMEOUT, http, tick};
use crate::forager::{Forager, hello};

/// Settings under which a mock forager stays alive for minutes without heartbeats.
pub(crate) const LONG_LEASE: [(&str, &str); 2] = [("lease.heartbeat", "1m"), ("lease.ttl", "10m")];

/// A forager with the cluster's store.
pub(crate) struct Producer {
    pub(crate) forager: Forager,
    pub(crate) marker: StoreMarker,
    pub(crate) store: Store,
}

impl Producer {
    pub(crate) async fn connect(cluster: &Cluster, backend: &MemoryBackend) -> Self {
        let mut producer = Self::join(cluster, backend, Hello { slots: 8, ..hello("f") }).await;
        producer.report_store(StoreStatus::Same).await;
        producer
    }

    /// Sends `hello` to the leader, and waits until the leader names the store. It does not verify the store yet.
    pub(crate) async fn join(cluster: &Cluster, backend: &MemoryBackend, hello: Hello) -> Self {
        let marker = marker(cluster).await;
        cluster.client().store().await.expect("the leader is confirmed");
        let mut forager = Forager::connect_at_level(cluster, cluster.leader().await, ProtocolLevel::V3).await;
        forager.send(hello).await;
        while !matches!(forager.frame().await.0, Some(Extension::ClusterStore(named)) if named.marker == marker) {}
        Self { forager, marker, store: store(cluster, backend) }
    }

    pub(crate) async fn report_store(&mut self, status: StoreStatus) {
        let report = ForagerStore { marker: self.marker, status, detail: "memory://store".to_owned() };
        self.forager.send_extension(&Extension::ForagerStore(report)).await;
    }

    /// Reports one transfer, of which 20 of 50 MiB are done.
    pub(crate) async fn report_transfer(&mut self, attempt: AttemptRef, upload: bool, error: Option<&str>) {
        let transfer = Transfer { attempt, upload, done: 20 << 20, total: 50 << 20, error: error.map(str::to_owned) };
        self.forager.send_extension(&Extension::Transfers(Transfers { transfers: vec![transfer] })).await;
    }

    /// Waits for `count` assignments, and returns them in order.
    pub(crate) async fn assignments(&mut self, count: usize) -> Vec<AttemptRef> {
        let mut attempts = Vec::new();
        while attempts.len() < count {
            for message in self.forager.frame().await.1 {
                if let QueenMessage::Assign(assign) = message {
                    attempts.push(assign.attempt);
                }
            }
        }
        attempts.sort_by_key(|attempt| (attempt.node, attempt.index));
        attempts
    }

    /// Stores the directory that `fill` writes as the attempt's outputs, and waits until the result is committed.
    pub(crate) async fn succeed(&mut self, cluster: &Cluster, attempt: AttemptRef, fill: impl FnOnce(&Path)) {
        let outputs = self.upload(attempt, fill).await;
        self.forager.send(Accept { attempts: vec![attempt] }).await;
        self.report_outputs(attempt, outputs).await;
        wait_for(async || committed(cluster, attempt).await).await;
    }

    /// Stores the directory that `fill` writes under the attempt's key.
    pub(crate) async fn upload(&self, attempt: AttemptRef, fill: impl FnOnce(&Path)) -> Outputs {
        let directory = tempfile::tempdir().expect("a temporary directory");
        fill(directory.path());
        let all = [FilePattern::new(".").expect("a pattern")];
        self.store.upload(self.key(attempt), directory.path(), &all, &Progress::default()).await.expect("it is stored")
    }

    pub(crate) async fn report_outputs(&mut self, attempt: AttemptRef, outputs: Outputs) {
        let result = FilesResult { attempt, result: JsonText::null(), masked: false, outputs };
        self.forager.send_extension(&Extension::FilesResult(Box::new(result))).await;
    }

    pub(crate) fn key(&self, AttemptRef { graph, node, index, fence }: AttemptRef) -> ObjectKey {
        ObjectKey { namespace: self.marker.namespace, graph, node, index, fence }
    }
}

/// Writes one file of 4 bytes.
pub(crate) fn one_file(directory: &Path) {
    std::fs::write(directory.join("out"), "rows").expect("it is writable");
}

/// The committed outputs of the attempt's instance.
pub(crate) async fn committed(cluster: &Cluster, attempt: AttemptRef) -> Option<Outputs> {
    let leader = cluster.queen(cluster.leader().await);
    leader.read(|state| state.graph(attempt.graph)?.instance(attempt.node, attempt.index)?.outputs().copied())
}

pub(crate) async fn submit(cluster: &Cluster, graph: &'static str) {
    cluster.client().submit_graph(graph, "application/yaml").await.expect("it is valid");
}

pub(crate) fn store(cluster: &Cluster, backend: &MemoryBackend) -> Store {
    Store::with_backend(Arc::new(backend.clone()), "memory://store", Env::new(cluster.clocks.without_stalls()))
}

/// Waits until the cluster has committed its store's marker, and returns it without its renewals.
pub(crate) async fn marker(cluster: &Cluster) -> StoreMarker {
    wait_for(async || cluster.queen(cluster.leader().await).read(State::store_marker)).await.first()
}

pub(crate) async fn wait_for<T>(mut find: impl AsyncFnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = find().await {
            return found;
        }
        assert!(began.elapsed() < WAIT_TIMEOUT, "the condition never held");
        tick().await;
    }
}

/// Sends one request to one queen, without the client's retries.
pub(crate) async fn send(cluster: &Cluster, queen: usize, request: Builder, body: impl Into<Body>) -> Response<Body> {
    let stream = Net::new(cluster.network.clone()).connect(&http(queen)).await.expect("the queen listens");
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.expect("HTTP");
    tokio::spawn(connection);
    let request = request.header("host", http(queen)).body(body.into()).expect("a valid request");
    sender.send_request(request).await.expect("a response").map(Body::new)
}

pub(crate) async fn get(cluster: &Cluster, queen: usize, path: &str) -> Response<Body> {
    send(cluster, queen, Request::get(path), "").await
}

/// The complete body of a success, or the problem.
pub(crate) async fn bytes(response: Response<Body>) -> Result<Bytes, Problem> {
    let (parts, body) = response.into_parts();
    let body = to_bytes(body, usize::MAX).await.expect("a complete body");
    if parts.status.is_success() { Ok(body) } else { Err(serde_json::from_slice(&body).expect("a problem")) }
}

pub(crate) async fn json<T: DeserializeOwned>(response: Response<Body>) -> Result<T, Problem> {
    bytes(response).await.map(|body| serde_json::from_slice(&body).expect("the expected JSON"))
}

/// Asserts that the response is a problem of this kind, whose detail contains `phrase`.
pub(crate) async fn assert_refused(response: Response<Body>, kind: &str, phrase: &str) {
    let problem = bytes(response).await.expect_err(kind);
    assert!(problem.kind() == kind && problem.detail.contains(phrase), "expected {kind} with {phrase:?}: {problem:?}");
}
