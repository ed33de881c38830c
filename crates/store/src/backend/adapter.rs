//! The operations of a backend on top of the `object_store` crate.

use std::error::Error as StdError;
use std::ops::Range;

use antfarm_env::proxy::is_transient_status;
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::path::Path;
use object_store::{Error, GetOptions, GetResult, GetResultPayload, ListResult, ObjectStore, ObjectStoreExt as _};

use super::{BackendError, Children, ErrorKind};
use crate::pool::Pool;

pub(super) async fn put(objects: &dyn ObjectStore, key: &str, bytes: Bytes) -> Result<(), BackendError> {
    objects.put(&path(key)?, bytes.into()).await.map(drop).map_err(|error| describe(&error))
}

pub(super) async fn get(
    objects: &dyn ObjectStore,
    key: &str,
    range: Option<Range<u64>>,
    max_bytes: u64,
    pool: &Pool,
) -> Result<Option<Bytes>, BackendError> {
    match read(objects, &path(key)?, range, max_bytes, pool).await {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if is_absent(&error) => Ok(None),
        Err(error) => Err(describe(&error)),
    }
}

async fn read(
    objects: &dyn ObjectStore,
    path: &Path,
    range: Option<Range<u64>>,
    max_bytes: u64,
    pool: &Pool,
) -> Result<Bytes, Error> {
    let range = if let Some(range) = range {
        range.start..range.end.min(range.start.saturating_add(max_bytes))
    } else {
        let whole = objects.get(path).await?;
        if whole.meta.size <= max_bytes {
            return collect(whole, pool).await;
        }
        0..max_bytes
    };
    let start = range.start;
    match objects.get_opts(path, GetOptions { range: Some(range.into()), ..GetOptions::default() }).await {
        Ok(part) => collect(part, pool).await,
        // A range that starts past the end has no error variant of its own.
        Err(error @ Error::Generic { .. })
            if matches!(describe(&error).1, ErrorKind::Other | ErrorKind::Unsupported) =>
        {
            if objects.head(path).await?.size <= start { Ok(Bytes::new()) } else { Err(error) }
        }
        Err(error) => Err(error),
    }
}

async fn collect(result: GetResult, pool: &Pool) -> Result<Bytes, Error> {
    let GetResultPayload::Stream(mut chunks) = result.payload else { return result.bytes().await };
    let mut buffer = pool.take(result.range.end - result.range.start);
    while let Some(chunk) = chunks.try_next().await? {
        buffer.bytes.extend_from_slice(&chunk);
    }
    Ok(Bytes::from_owner(buffer))
}

pub(super) async fn list(objects: &dyn ObjectStore, prefix: &str) -> Result<Children, BackendError> {
    let prefix = path(prefix)?;
    let listed = objects.list_with_delimiter(Some(&prefix)).await.map_err(|error| describe(&error))?;
    Ok(children(&prefix, &listed))
}

pub(super) fn children(prefix: &Path, listed: &ListResult) -> Children {
    // Some servers list a directory as an object inside itself.
    let name = |path: &Path| path.filename().filter(|_| path != prefix).map(str::to_owned);
    Children {
        objects: listed.objects.iter().filter_map(|object| Some((name(&object.location)?, object.size))).collect(),
        prefixes: listed.common_prefixes.iter().filter_map(name).collect(),
    }
}

pub(super) async fn delete(objects: &dyn ObjectStore, keys: &[String]) -> Result<(), BackendError> {
    let paths = keys.iter().map(|key| path(key)).collect::<Result<Vec<_>, _>>()?;
    let mut results = objects.delete_stream(stream::iter(paths).map(Ok).boxed());
    while let Some(result) = results.next().await {
        if let Err(error) = result
            && !is_absent(&error)
        {
            return Err(describe(&error));
        }
    }
    Ok(())
}

pub(super) fn path(key: &str) -> Result<Path, BackendError> {
    Path::parse(key).map_err(BackendError::new)
}

/// A missing bucket also has the status 404, but says nothing about the object.
fn is_absent(error: &Error) -> bool {
    matches!(error, Error::NotFound { .. }) && !error.to_string().contains("<Code>NoSuchBucket</Code>")
}

/// The innermost cause. Of a response, only the status and the error code are kept, because S3 repeats the request's
/// headers in some bodies, including the session token.
pub(super) fn describe(error: &Error) -> BackendError {
    let cause = causes(error).last();
    if let Some(own) = cause.and_then(|cause| cause.downcast_ref::<BackendError>()) {
        return own.clone();
    }
    let text = cause.map_or_default(ToString::to_string);
    let Some(response) = text.strip_prefix("Server returned ") else { return BackendError::new(text) };
    let status = response.strip_prefix("non-2xx status code: ").and_then(|rest| rest.split(':').next());
    let code = response.split_once("<Code>").and_then(|(_, rest)| rest.split('<').next());
    let kind = match (status.and_then(|status| status.get(..3)), code) {
        // S3 can also report an internal error in the body of a 200.
        (None, _) | (_, Some("RequestTimeout" | "IncompleteBody" | "OperationAborted")) => ErrorKind::Transient,
        (Some(status), _) if is_transient_status(status) => ErrorKind::Transient,
        (Some("400" | "405" | "501"), _) => ErrorKind::Unsupported,
        (Some(_), _) => ErrorKind::Other,
    };
    let code = code.map_or_default(|code| format!(" ({code})"));
    BackendError::new(format_args!("the server returned {}{code}", status.unwrap_or("an error"))).with_kind(kind)
}

fn causes(error: &Error) -> impl Iterator<Item = &(dyn StdError + 'static)> {
    std::iter::successors(Some(error as &(dyn StdError + 'static)), |error| (*error).source())
}
