//! The handle to a store, and its requests for logs, listing and deletion.

use std::fmt;
use std::ops::AddAssign;
use std::sync::Arc;

use antfarm_env::Env;
use antfarm_model::{GraphNo, Namespace, ObjectKey};
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::sync::watch;
use tokio::time::Instant;

use crate::backend::DirectoryBackend;
use crate::backend::retry::Patience;
use crate::backend::s3::{S3Backend, process_variables};
use crate::config::Location;
use crate::pool::Pool;
use crate::requests::{MAX_KEYS_PER_DELETE, Observer};
use crate::transfer::Memory;
use crate::{Backend, BackendError, Children, ConfigError, StoreConfig, StoreError, keys};

const MAX_LOG_BYTES: u64 = 2 << 20;

/// The number of prefixes that one count or deletion lists at a time.
const CONCURRENT_LISTS: usize = 8;

/// A cheap handle to an object store. Its methods repeat a request after a transient error, such as a 503.
#[derive(Clone)]
pub struct Store {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) url: Arc<str>,
    pub(crate) patience: Patience,
    pub(crate) observer: Option<Observer>,
    /// The latest write, if it failed.
    pub(crate) failed_write: watch::Sender<Option<(Instant, StoreError)>>,
    pub(crate) env: Env,
    pub(crate) memory: Memory,
    pub(crate) pool: Pool,
    pub(crate) is_directory: bool,
}

/// A number of objects and their total size.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Usage {
    /// The number of objects.
    pub objects: u64,
    /// Their size in bytes.
    pub bytes: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Walk {
    Count,
    Delete,
}

impl Store {
    /// Builds the client of a configured store, without any I/O.
    pub fn open(config: &StoreConfig, env: Env) -> Result<Self, ConfigError> {
        let pool = Pool::default();
        let location = config.location()?;
        let is_directory = matches!(location, Location::Directory(_));
        let backend: Arc<dyn Backend> = match location {
            Location::Directory(root) => Arc::new(DirectoryBackend::new(root, pool.clone(), env.clone())),
            Location::Bucket { name, prefix } => {
                Arc::new(S3Backend::new(config, name, prefix, process_variables(), pool.clone(), env.clone()))
            }
        };
        Ok(Self { pool, is_directory, ..Self::with_backend(backend, &config.url, env) })
    }

    /// Builds a store on any backend. `name` takes the place of the URL in messages.
    pub fn with_backend(backend: Arc<dyn Backend>, name: &str, env: Env) -> Self {
        let (observer, failed_write, pool) = Default::default();
        let (patience, memory) = (Patience::Quick, Memory::new());
        Self { backend, url: name.into(), patience, observer, failed_write, env, memory, pool, is_directory: false }
    }

    /// Passes all requests through the backend that `wrap` returns.
    #[doc(hidden)]
    #[must_use]
    pub fn wrapped(self, wrap: impl FnOnce(Arc<dyn Backend>) -> Arc<dyn Backend>) -> Self {
        Self { backend: wrap(self.backend), ..self }
    }

    /// The store's URL.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// The clusters that have objects, in order.
    pub async fn namespaces(&self) -> Result<Vec<Namespace>, StoreError> {
        self.prefixes("", |name| name.parse().ok()).await
    }

    /// The graphs that have objects, in order.
    pub async fn graphs(&self, namespace: Namespace) -> Result<Vec<GraphNo>, StoreError> {
        self.prefixes(&keys::graphs(namespace), keys::parse_graph).await
    }

    /// The attempts that have stored or begun to store files, in order. Logs do not count.
    pub async fn attempts(&self, namespace: Namespace, graph: GraphNo) -> Result<Vec<ObjectKey>, StoreError> {
        self.prefixes(&keys::attempts(namespace, graph), |name| keys::parse_attempt(namespace, graph, name)).await
    }

    /// Counts the objects of one graph, or of a whole namespace.
    pub async fn usage(&self, namespace: Namespace, graph: Option<GraphNo>) -> Result<Usage, StoreError> {
        self.walk(graph.map_or_else(|| namespace.to_string(), |graph| keys::graph(namespace, graph)), Walk::Count).await
    }

    /// Deletes an attempt's files, but not its log. Returns what was deleted.
    pub async fn delete_attempt(&self, key: ObjectKey) -> Result<Usage, StoreError> {
        self.delete_prefix(keys::attempt(key)).await
    }

    /// Deletes a graph's files and logs. Returns what was deleted.
    pub async fn delete_graph(&self, namespace: Namespace, graph: GraphNo) -> Result<Usage, StoreError> {
        self.delete_prefix(keys::graph(namespace, graph)).await
    }

    /// Deletes a cluster's markers and heartbeat. Returns what was deleted.
    pub async fn delete_namespace_metadata(&self, namespace: Namespace) -> Result<Usage, StoreError> {
        let mut usage = self.delete_prefix(keys::markers(namespace)).await?;
        let (own, heartbeat) = (namespace.to_string(), keys::heartbeat(namespace));
        let mut objects = self.list(&own).await?.objects.into_iter();
        if let Some((_, bytes)) = objects.find(|(name, _)| keys::child(&own, name) == heartbeat) {
            self.delete(&[heartbeat]).await?;
            usage += Usage { objects: 1, bytes };
        }
        if self.list(&keys::graphs(namespace)).await? == Children::default()
            && self.backup_usage(namespace).await?.objects == 0
        {
            self.remove_leftovers(&own).await?;
        }
        Ok(usage)
    }

    /// Writes an attempt's final log.
    pub async fn put_log(&self, key: ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        self.put_at_most(&keys::log(key), bytes, MAX_LOG_BYTES).await
    }

    /// Reads an attempt's final log.
    pub async fn log(&self, key: ObjectKey) -> Result<Option<Bytes>, StoreError> {
        self.get(&keys::log(key), None, MAX_LOG_BYTES).await
    }

    pub(crate) async fn put_log_checkpoint(&self, key: ObjectKey, bytes: Bytes) -> Result<(), StoreError> {
        self.put_at_most(&keys::log_checkpoint(key), bytes, MAX_LOG_BYTES).await
    }

    pub(crate) async fn log_checkpoint(&self, key: ObjectKey) -> Result<Option<Bytes>, StoreError> {
        self.get(&keys::log_checkpoint(key), None, MAX_LOG_BYTES).await
    }

    pub(crate) fn error(&self, action: &'static str, cause: BackendError) -> StoreError {
        StoreError { action, url: Arc::clone(&self.url), cause }
    }

    async fn remove_leftovers(&self, prefix: &str) -> Result<(), StoreError> {
        self.backend.remove_leftovers(prefix).await.map_err(|cause| self.error("delete from", cause))
    }

    pub(crate) async fn prefixes<T: Ord>(
        &self,
        prefix: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Vec<T>, StoreError> {
        let mut found: Vec<T> = self.list(prefix).await?.prefixes.iter().filter_map(|name| parse(name)).collect();
        found.sort_unstable();
        Ok(found)
    }

    pub(crate) async fn delete_prefix(&self, prefix: String) -> Result<Usage, StoreError> {
        let usage = self.walk(prefix.clone(), Walk::Delete).await?;
        self.remove_leftovers(&prefix).await?;
        Ok(usage)
    }

    /// Visits every object below `prefix`, depth first, so that few keys are in memory at once.
    async fn walk(&self, prefix: String, walk: Walk) -> Result<Usage, StoreError> {
        let (mut usage, mut pending, mut found) = (Usage::default(), vec![prefix], Vec::new());
        while !pending.is_empty() {
            let batch = pending.split_off(pending.len().saturating_sub(CONCURRENT_LISTS));
            let lists = stream::iter(batch).map(|prefix| async move { Ok((self.list(&prefix).await?, prefix)) });
            let lists: Result<Vec<_>, StoreError> = lists.buffered(CONCURRENT_LISTS).try_collect().await;
            for (children, prefix) in lists? {
                pending.extend(children.prefixes.iter().map(|name| keys::child(&prefix, name)));
                for (name, bytes) in children.objects {
                    usage += Usage { objects: 1, bytes };
                    found.extend((walk == Walk::Delete).then(|| keys::child(&prefix, &name)));
                }
            }
            if found.len() >= MAX_KEYS_PER_DELETE || pending.is_empty() {
                self.delete(&std::mem::take(&mut found)).await?;
            }
        }
        Ok(usage)
    }
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Store").field(&self.url).finish()
    }
}

impl AddAssign for Usage {
    fn add_assign(&mut self, other: Self) {
        self.objects = self.objects.saturating_add(other.objects);
        self.bytes = self.bytes.saturating_add(other.bytes);
    }
}
