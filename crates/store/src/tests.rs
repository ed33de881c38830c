//! Fixtures for the tests of the store.

mod backends;
mod backups;
mod cache;
mod config;
mod costs;
mod outages;
mod retries;
mod s3;
mod sizes;
mod transfers;

use std::collections::BTreeMap;
use std::fs;
use std::ops::Range;
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use antfarm_env::{Env, Environment, Task};
use antfarm_model::{Fence, FilePath, FilePattern, GraphNo, Namespace, NodeNo, ObjectKey, Outputs, StoreMarker};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use tempfile::TempDir;
use tokio::time::sleep;

use crate::{Backend, BackendError, Cache, Children, DownloadError, MemoryBackend, Progress, Source, Store, lock};

const NAMESPACE: Namespace = Namespace([1, 2]);
const MARKER: StoreMarker = StoreMarker { namespace: NAMESPACE, id: 7 };
const BLOCK: usize = 8 << 20;

/// Runs blocking work inline, and advances the wall clock at every reading.
#[derive(Default)]
struct Inline(AtomicU64);

impl Environment for Inline {
    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }

    fn boot_time(&self) -> Duration {
        Duration::ZERO
    }

    fn wall_ms(&self) -> u64 {
        self.0.fetch_add(1_000, Relaxed)
    }

    fn random(&self) -> u64 {
        0
    }

    fn spawn(&self, task: Task) {
        tokio::spawn(task);
    }
}

pub(crate) fn env() -> Env {
    Env::new(Inline::default())
}

/// A backend in memory whose reads and writes take a millisecond, are counted, and can fail.
#[derive(Default)]
struct Observed {
    memory: MemoryBackend,
    faults: Mutex<Faults>,
    gets: AtomicU64,
    gets_by_key: Mutex<BTreeMap<String, u64>>,
    got_bytes: AtomicU64,
    /// The size of the objects that are being written.
    put_bytes: AtomicU64,
    peak_put_bytes: AtomicU64,
    uncached_keys: Mutex<Vec<String>>,
}

#[derive(Default)]
struct Faults {
    requests: u64,
    fail_every: Option<u64>,
    refuse_puts: bool,
    /// The next requests fail with this error, so many times.
    next: Option<(BackendError, u64)>,
    damage_next_get: bool,
}

impl Observed {
    async fn request(&self, is_put: bool) -> Result<(), BackendError> {
        sleep(Duration::from_millis(1)).await;
        let mut faults = lock(&self.faults);
        faults.requests += 1;
        if let Some((error, left @ 1..)) = &mut faults.next {
            *left -= 1;
            return Err(error.clone());
        }
        let fails = faults.fail_every.is_some_and(|every| faults.requests.is_multiple_of(every));
        if fails || (is_put && faults.refuse_puts) { Err(BackendError::new("an injected fault")) } else { Ok(()) }
    }
}

impl Backend for Observed {
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move {
            let size = bytes.len() as u64;
            self.peak_put_bytes.fetch_max(self.put_bytes.fetch_add(size, Relaxed) + size, Relaxed);
            let admitted = self.request(true).await;
            self.put_bytes.fetch_sub(size, Relaxed);
            admitted?;
            self.memory.put(key, bytes).await
        })
    }

    fn put_uncached<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        lock(&self.uncached_keys).push(key.to_owned());
        self.put(key, bytes)
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Option<Bytes>, BackendError>> {
        Box::pin(async move {
            self.gets.fetch_add(1, Relaxed);
            *lock(&self.gets_by_key).entry(key.to_owned()).or_default() += 1;
            self.request(false).await?;
            let object = self.memory.get(key, range, max_bytes).await?;
            self.got_bytes.fetch_add(object.as_ref().map_or(0, |bytes| bytes.len() as u64), Relaxed);
            let is_damaged = std::mem::take(&mut lock(&self.faults).damage_next_get);
            Ok(if is_damaged { Some("noise".into()) } else { object })
        })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Children, BackendError>> {
        self.memory.list(prefix)
    }

    fn delete<'a>(&'a self, keys: &'a [String]) -> BoxFuture<'a, Result<(), BackendError>> {
        self.memory.delete(keys)
    }
}

/// A store with a marker, and one forager's cache.
struct Fixture {
    backend: Arc<Observed>,
    store: Store,
    cache: Cache,
    cache_dir: TempDir,
}

impl Fixture {
    async fn new() -> Self {
        Self::with_cache(u64::MAX, u64::MAX).await
    }

    async fn with_cache(max_bytes: u64, max_files: u64) -> Self {
        let (backend, cache_dir) = (Arc::new(Observed::default()), directory());
        let store = Store::with_backend(backend.clone(), "memory://test", env());
        store.write_marker(MARKER).await.expect("it is available");
        let cache = Cache::new(cache_dir.path().to_owned(), max_bytes, max_files, env());
        Self { backend, store, cache, cache_dir }
    }

    async fn produce(&self, fence: u64, files: &[(&str, &[u8])]) -> Source {
        source(upload(&self.store, fence, tree(files).path()).await)
    }

    async fn download(&self, sources: &[Source]) -> Result<TempDir, DownloadError> {
        let root = directory();
        self.store.download(sources, root.path(), &self.cache, &Progress::default()).await.map(|()| root)
    }

    /// The number of reads since the previous call.
    fn take_gets(&self) -> u64 {
        self.backend.gets.swap(0, Relaxed)
    }
}

fn key(fence: u64) -> ObjectKey {
    ObjectKey { namespace: NAMESPACE, graph: GraphNo(3), node: NodeNo(4), index: 5, fence: Fence(fence) }
}

fn path(text: &str) -> FilePath {
    FilePath::new(text).expect("a path")
}

fn patterns(text: &str) -> [FilePattern; 1] {
    [FilePattern::new(text).expect("a pattern")]
}

fn source(outputs: Outputs) -> Source {
    Source { producer: format!("node{}", outputs.key.fence.0), outputs, path: None, place: None }
}

async fn upload(store: &Store, fence: u64, root: &Path) -> Outputs {
    store.upload(key(fence), root, &patterns("."), &Progress::default()).await.expect("the outputs are valid")
}

fn directory() -> TempDir {
    tempfile::tempdir().expect("a temporary directory")
}

fn tree(files: &[(&str, &[u8])]) -> TempDir {
    let root = directory();
    for (name, content) in files {
        let file = root.path().join(name);
        fs::create_dir_all(file.parent().expect("a parent")).expect("a directory");
        fs::write(file, content).expect("a file");
    }
    root
}

fn read(root: &TempDir, name: &str) -> Vec<u8> {
    fs::read(root.path().join(name)).expect(name)
}

/// Bytes without repetition, so that a misplaced block shows.
fn noise(seed: u8, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&[seed]).finalize_xof().fill(&mut bytes);
    bytes
}

/// The entries below `root`, with the digest of each file.
fn describe(root: &Path) -> Vec<(antfarm_files::Entry, Option<blake3::Hash>)> {
    let entries = antfarm_files::select(root, &patterns("."), antfarm_files::Filter::Everything, usize::MAX);
    let with_digest = |entry: antfarm_files::Entry| {
        let digest = fs::read(root.join(entry.path.as_str())).ok().map(|content| blake3::hash(&content));
        (entry, digest)
    };
    entries.expect("it is readable").into_iter().map(with_digest).collect()
}
