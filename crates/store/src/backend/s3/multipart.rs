//! Writes a large object in parts, so that a failed request repeats only one of them.

use antfarm_env::Env;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};
use object_store::aws::AmazonS3;
use object_store::multipart::MultipartStore as _;
use object_store::path::Path;
use object_store::{MultipartId, ObjectStoreExt as _};

use crate::backend::adapter::{self, describe};
use crate::backend::retry::{Patience, retry};
use crate::backend::{BackendError, ErrorKind};

/// S3 takes 10,000 parts, which makes 78 GiB.
const PART_BYTES: usize = 8 << 20;

/// Only backups, the longest listings and the archive's largest tables exceed this size.
pub(super) const THRESHOLD_BYTES: usize = 2 * PART_BYTES;

const CONCURRENT_PARTS: usize = 4;

pub(super) async fn put(client: &AmazonS3, key: &str, bytes: Bytes, env: &Env) -> Result<(), BackendError> {
    let path = adapter::path(key)?;
    let id = match client.create_multipart(&path).await.map_err(|error| describe(&error)) {
        Err(BackendError(_, ErrorKind::Unsupported)) => return adapter::put(client, key, bytes).await,
        id => id?,
    };
    let written = put_parts(client, &path, &id, &bytes, env).await;
    if written.is_err() {
        // The bucket's lifecycle rule removes what this leaves.
        let abort = || client.abort_multipart(&path, &id).map_err(|error| describe(&error));
        let _ = retry(env, Patience::Quick, abort).await;
    }
    written
}

async fn put_parts(
    client: &AmazonS3,
    path: &Path,
    id: &MultipartId,
    bytes: &Bytes,
    env: &Env,
) -> Result<(), BackendError> {
    let put = |number: usize| {
        let part = bytes.slice(number * PART_BYTES..bytes.len().min((number + 1) * PART_BYTES));
        let request = move || client.put_part(path, id, number, part.clone().into()).map_err(|error| describe(&error));
        retry(env, Patience::Patient, request)
    };
    let numbers = stream::iter(0..bytes.len().div_ceil(PART_BYTES));
    let parts: Vec<_> = numbers.map(put).buffered(CONCURRENT_PARTS).boxed().try_collect().await?;
    let complete = || async {
        match client.complete_multipart(path, id, parts.clone()).await {
            // An earlier try may have succeeded without a response. A key is always written with the same content.
            Err(error @ object_store::Error::NotFound { .. }) => {
                let stored = client.head(path).await.map_err(|error| describe(&error))?;
                (stored.size == bytes.len() as u64).then_some(()).ok_or_else(|| describe(&error))
            }
            result => result.map(drop).map_err(|error| describe(&error)),
        }
    };
    retry(env, Patience::Patient, complete).await
}
