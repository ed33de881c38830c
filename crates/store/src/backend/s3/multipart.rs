//! Writes a large object in parts, so that only a few are in memory, and a failed request repeats only one.

use antfarm_env::Env;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use futures_util::{StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};
use object_store::aws::AmazonS3;
use object_store::multipart::{MultipartStore as _, PartId};
use object_store::path::Path;
use object_store::{MultipartId, ObjectStoreExt as _};

use super::{REQUEST_TIMEOUT, bounded};
use crate::backend::BackendError;
use crate::backend::adapter::describe;
use crate::backend::retry::{Patience, retry};

const PART_BYTES: usize = 8 << 20;

/// Of the objects that are held whole, only the longest listings and the archive's largest tables exceed this size.
pub(super) const THRESHOLD_BYTES: usize = 2 * PART_BYTES;

const CONCURRENT_PARTS: usize = 4;

/// A multipart upload, which is aborted after an error. Dropping it leaves its parts to the bucket's lifecycle rule.
pub(super) struct Upload<'a> {
    client: &'a AmazonS3,
    env: &'a Env,
    path: Path,
    id: MultipartId,
    /// The stored parts, with their sizes.
    parts: Vec<(PartId, usize)>,
}

pub(super) fn cut(bytes: Bytes) -> BoxStream<'static, Bytes> {
    let starts = (0..bytes.len()).step_by(PART_BYTES);
    stream::iter(starts.map(move |start| bytes.slice(start..bytes.len().min(start + PART_BYTES)))).boxed()
}

impl<'a> Upload<'a> {
    pub(super) async fn begin(
        client: &'a AmazonS3,
        path: Path,
        first: Bytes,
        env: &'a Env,
    ) -> Result<Self, BackendError> {
        let id = retry(env, Patience::Quick, || send(client.create_multipart(&path))).await?;
        let mut upload = Self { client, env, path, id, parts: Vec::new() };
        let stored = upload.put_part(0, first).await;
        let stored = upload.abort_after_error(stored).await?;
        upload.parts.push(stored);
        Ok(upload)
    }

    pub(super) async fn finish(mut self, rest: BoxStream<'_, Bytes>) -> Result<(), BackendError> {
        let written = self.put_rest(rest).await;
        self.abort_after_error(written).await
    }

    async fn put_rest(&mut self, rest: BoxStream<'_, Bytes>) -> Result<(), BackendError> {
        let requests = rest.enumerate().map(|(number, part)| self.put_part(number + 1, part));
        let stored: Vec<_> = requests.buffered(CONCURRENT_PARTS).boxed().try_collect().await?;
        self.parts.extend(stored);
        retry(self.env, Patience::Patient, || bounded(REQUEST_TIMEOUT, self.complete())).await
    }

    async fn put_part(&self, number: usize, part: Bytes) -> Result<(PartId, usize), BackendError> {
        let request = || send(self.client.put_part(&self.path, &self.id, number, part.clone().into()));
        Ok((retry(self.env, Patience::Patient, request).await?, part.len()))
    }

    async fn complete(&self) -> Result<(), BackendError> {
        let (parts, sizes): (Vec<_>, Vec<_>) = self.parts.iter().cloned().unzip();
        match self.client.complete_multipart(&self.path, &self.id, parts).await {
            // An earlier try may have succeeded without a response. A key is always written with the same content.
            Err(error @ object_store::Error::NotFound { .. }) => {
                let stored = send(self.client.head(&self.path)).await?;
                (stored.size == sizes.iter().sum::<usize>() as u64).then_some(()).ok_or_else(|| describe(&error))
            }
            result => result.map(drop).map_err(|error| describe(&error)),
        }
    }

    async fn abort_after_error<T>(&self, result: Result<T, BackendError>) -> Result<T, BackendError> {
        if result.is_err() {
            // The bucket's lifecycle rule removes what this leaves.
            let _ = retry(self.env, Patience::Quick, || send(self.client.abort_multipart(&self.path, &self.id))).await;
        }
        result
    }
}

fn send<'a, T>(
    request: impl Future<Output = object_store::Result<T>> + Send + 'a,
) -> BoxFuture<'a, Result<T, BackendError>> {
    bounded(REQUEST_TIMEOUT, request.map_err(|error| describe(&error)))
}
