//! A store in an S3 bucket.

mod client;
mod connection;
pub(crate) mod credentials;
mod multipart;
mod proxy;
mod settings;

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use antfarm_env::Env;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::aws::AmazonS3;
use object_store::list::{PaginatedListOptions, PaginatedListStore as _};
use tokio::sync::OnceCell;
use tokio::time::timeout;

use super::retry::{Patience, retry};
use super::{Backend, BackendError, Children, ErrorKind, MAX_WHOLE_BYTES, adapter, join, write_allowance};
use crate::pool::Pool;
use crate::{StoreConfig, keys};
use multipart::Upload;
use settings::{Bucket, Settings};

/// The number of objects that are deleted at a time on a server without bulk deletion.
const CONCURRENT_DELETES: usize = 16;

/// Ends a request to a server that sends just enough to avoid the connection's stall timeout.
const REQUEST_TIMEOUT: Duration = Duration::from_mins(30);

/// On a server without multipart uploads, a backup shares the memory with two copies of the state.
const SHARE_OF_MEMORY: u64 = 3;

/// Environment variables by name.
pub(crate) type Variables = BTreeMap<String, String>;

pub(crate) struct S3Backend {
    settings: Arc<Settings>,
    prefix: String,
    /// Built by the first request that can, since that reads files.
    bucket: OnceCell<Bucket>,
    /// Whether the server has accepted a write only with a checksum, as in a bucket with Object Lock.
    needs_checksums: AtomicBool,
    /// Whether the server has deleted objects only one at a time.
    lacks_bulk_delete: AtomicBool,
    pool: Pool,
}

/// The variables of this process that configure the client.
pub(crate) fn process_variables() -> Variables {
    let all = std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    all.filter(|(name, value)| (name.starts_with("AWS_") || name == "HOME") && !value.is_empty()).collect()
}

impl S3Backend {
    pub(crate) fn new(
        config: &StoreConfig,
        bucket: &str,
        prefix: &str,
        variables: Variables,
        pool: Pool,
        env: Env,
    ) -> Self {
        let settings = Settings { config: config.clone(), bucket: bucket.to_owned(), variables, env };
        let (bucket, needs_checksums, lacks_bulk_delete) = Default::default();
        Self {
            settings: Arc::new(settings),
            prefix: prefix.to_owned(),
            bucket,
            needs_checksums,
            lacks_bulk_delete,
            pool,
        }
    }

    async fn bucket(&self) -> Result<&Bucket, BackendError> {
        let settings = Arc::clone(&self.settings);
        self.bucket.get_or_try_init(|| self.settings.env.blocking(move || settings.build())).await
    }

    fn key(&self, key: &str) -> String {
        keys::child(&self.prefix, key)
    }

    fn write_whole<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        bounded(REQUEST_TIMEOUT + write_allowance(&bytes), async move {
            let (Bucket { usual, fallback }, key) = (self.bucket().await?, self.key(key));
            let (usual, fallback) = (adapter::put(usual, &key, bytes.clone()), adapter::put(fallback, &key, bytes));
            or_fallback(&self.needs_checksums, usual, fallback).await
        })
    }

    /// Begins an upload with its first part, which shows the form that the server accepts. `None` if it accepts none.
    async fn begin_upload(&self, key: &str, first: Bytes) -> Result<Option<Upload<'_>>, BackendError> {
        let (Bucket { usual, fallback }, env) = (self.bucket().await?, &self.settings.env);
        let path = adapter::path(&self.key(key))?;
        let usual = Upload::begin(usual, path.clone(), first.clone(), env);
        match or_fallback(&self.needs_checksums, usual, Upload::begin(fallback, path, first, env)).await {
            Err(BackendError(_, ErrorKind::Unsupported)) => Ok(None),
            upload => upload.map(Some),
        }
    }

    /// Repeats each page on its own, because a long listing would rarely get through whole.
    async fn list_pages(&self, prefix: &str) -> Result<Children, BackendError> {
        let (client, path) = (&self.bucket().await?.usual, adapter::path(prefix)?);
        let (below, mut all, mut token) = (keys::child(path.as_ref(), ""), Children::default(), None::<String>);
        loop {
            let request = || async {
                let options = PaginatedListOptions {
                    delimiter: Some("/".into()),
                    page_token: token.clone(),
                    ..Default::default()
                };
                let below = Some(below.as_str()).filter(|below| !below.is_empty());
                client.list_paginated(below, options).await.map_err(|error| adapter::describe(&error))
            };
            let page = retry(&self.settings.env, Patience::Quick, request).await?;
            let Children { objects, prefixes } = adapter::children(&path, &page.result);
            all.objects.extend(objects);
            all.prefixes.extend(prefixes);
            token = page.page_token.filter(|token| !token.is_empty());
            if token.is_none() {
                all.prefixes.dedup(); // one can end a page and begin the next
                return Ok(all);
            }
        }
    }

    async fn delete_each(&self, client: &AmazonS3, keys: &[String]) -> Result<(), BackendError> {
        let env = &self.settings.env;
        let delete = |at: usize| retry(env, Patience::Quick, move || adapter::delete(client, &keys[at..=at]));
        stream::iter(0..keys.len()).map(delete).buffer_unordered(CONCURRENT_DELETES).boxed().try_collect().await
    }
}

impl Backend for S3Backend {
    fn put<'a>(&'a self, key: &'a str, bytes: Bytes) -> BoxFuture<'a, Result<(), BackendError>> {
        if bytes.len() <= multipart::THRESHOLD_BYTES {
            return self.write_whole(key, bytes);
        }
        self.put_parts(key, multipart::cut(bytes))
    }

    fn put_parts<'a>(
        &'a self,
        key: &'a str,
        mut parts: BoxStream<'a, Bytes>,
    ) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move {
            let first = parts.next().await.unwrap_or_default();
            if let Some(upload) = self.begin_upload(key, first.clone()).await? {
                drop(first);
                return upload.finish(parts).await;
            }
            let affordable = self.settings.env.memory_limit().map_or(u64::MAX, |memory| memory / SHARE_OF_MEMORY);
            let all = stream::iter([first]).chain(parts).boxed();
            self.write_whole(key, join(all, affordable.min(MAX_WHOLE_BYTES)).await?).await
        })
    }

    fn get<'a>(
        &'a self,
        key: &'a str,
        range: Option<Range<u64>>,
        max_bytes: u64,
    ) -> BoxFuture<'a, Result<Option<Bytes>, BackendError>> {
        bounded(REQUEST_TIMEOUT, async move {
            adapter::get(&self.bucket().await?.usual, &self.key(key), range, max_bytes, &self.pool).await
        })
    }

    fn list<'a>(&'a self, prefix: &'a str) -> BoxFuture<'a, Result<Children, BackendError>> {
        bounded(REQUEST_TIMEOUT, async move { self.list_pages(&self.key(prefix)).await })
    }

    fn delete<'a>(&'a self, keys: &'a [String]) -> BoxFuture<'a, Result<(), BackendError>> {
        let keys: Vec<_> = keys.iter().map(|key| self.key(key)).collect();
        bounded(REQUEST_TIMEOUT, async move {
            let Bucket { usual, fallback } = self.bucket().await?;
            or_fallback(&self.lacks_bulk_delete, adapter::delete(usual, &keys), self.delete_each(fallback, &keys)).await
        })
    }
}

/// Sends a request in its usual form, unless the server is known to accept only the other.
async fn or_fallback<T>(
    is_needed: &AtomicBool,
    usual: impl Future<Output = Result<T, BackendError>>,
    fallback: impl Future<Output = Result<T, BackendError>>,
) -> Result<T, BackendError> {
    if is_needed.load(Relaxed) {
        return fallback.await;
    }
    match usual.await {
        Err(BackendError(_, ErrorKind::Unsupported)) => {}
        result => return result,
    }
    fallback.await.inspect(|_| is_needed.store(true, Relaxed))
}

fn bounded<'a, T>(
    limit: Duration,
    request: impl Future<Output = Result<T, BackendError>> + Send + 'a,
) -> BoxFuture<'a, Result<T, BackendError>> {
    Box::pin(async move {
        let late = |_| BackendError::new(format_args!("the request took longer than {} s", limit.as_secs()));
        timeout(limit, request).await.map_err(late)?
    })
}
