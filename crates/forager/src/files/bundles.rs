//! Gets a bundle from memory, from the cache or from the leader.

use std::sync::Arc;
use std::time::Duration;

use antfarm_files::{Bundle, BundleError, bundle_digest};
use antfarm_model::{ContentDigest, DEFAULT_BUNDLE_BYTES, MAX_BUNDLE_BYTES};
use antfarm_protocol::{BundleChunk, BundleRead};
use futures_util::{StreamExt, stream};
use tokio::sync::Mutex;

use super::Context;
use super::transfer::Meter;

/// The maximum number of chunks that are requested at once. They delay a lease renewal on the same connection.
const CHUNKS_IN_FLIGHT: usize = 4;

/// The pause before asking again for a bundle that the leader did not have. If its graph is gone, a cancellation follows.
const ABSENT_PAUSE: Duration = Duration::from_millis(500);

/// The largest bundle that stays in memory after its use.
const MAX_KEPT_BYTES: u64 = DEFAULT_BUNDLE_BYTES;

/// Lets the attempts of a graph share one transfer of its bundle.
#[derive(Default)]
pub(super) struct Bundles {
    /// The most recently used bundle. It is locked while a bundle is read from the cache.
    latest: Mutex<Option<(ContentDigest, Arc<Bundle>)>>,
    /// Locked while a bundle is fetched from the leader.
    fetching: Mutex<()>,
}

/// Why a bundle cannot be used.
#[derive(Debug, thiserror::Error)]
pub(super) enum FetchError {
    #[error("the leader announced a bundle of {0} bytes, but the limit is {MAX_BUNDLE_BYTES}")]
    TooLarge(u64),
    #[error("the bundle from the leader does not match its digest {0}")]
    Corrupt(ContentDigest),
    #[error("the graph's bundle is invalid: {0}")]
    Invalid(#[from] BundleError),
}

/// Returns the verified bundle. Waits while no leader can send it.
pub(super) async fn find(context: &Context, digest: ContentDigest, meter: &Meter) -> Result<Arc<Bundle>, FetchError> {
    if let Some(bundle) = find_locally(context, digest).await? {
        return Ok(bundle);
    }
    let _fetching = context.bundles.fetching.lock().await;
    if let Some(bundle) = find_locally(context, digest).await? {
        return Ok(bundle);
    }
    let archive = fetch(context, digest, meter).await?;
    let verify = move || {
        if bundle_digest(&archive) != digest {
            return Err(FetchError::Corrupt(digest));
        }
        Ok((Arc::new(Bundle::read(&archive, MAX_BUNDLE_BYTES)?), archive))
    };
    let (bundle, archive) = context.env.blocking(verify).await?;
    context.cache.put_bundle(digest, archive.into()).await;
    *context.bundles.latest.lock().await = to_keep(digest, &bundle);
    Ok(bundle)
}

async fn find_locally(context: &Context, digest: ContentDigest) -> Result<Option<Arc<Bundle>>, FetchError> {
    let mut latest = context.bundles.latest.lock().await;
    if let Some((_, bundle)) = latest.as_ref().filter(|(kept, _)| *kept == digest) {
        return Ok(Some(Arc::clone(bundle)));
    }
    let Some(archive) = context.cache.bundle(digest).await else { return Ok(None) };
    let bundle = Arc::new(context.env.blocking(move || Bundle::read(&archive, MAX_BUNDLE_BYTES)).await?);
    *latest = to_keep(digest, &bundle);
    Ok(Some(bundle))
}

fn to_keep(digest: ContentDigest, bundle: &Arc<Bundle>) -> Option<(ContentDigest, Arc<Bundle>)> {
    (bundle.archive().len() as u64 <= MAX_KEPT_BYTES).then(|| (digest, Arc::clone(bundle)))
}

/// Reads the archive from the leader. Every leader has the same bytes, so a failover does not restart the transfer.
async fn fetch(context: &Context, digest: ContentDigest, meter: &Meter) -> Result<Vec<u8>, FetchError> {
    let (total, mut archive) = read_chunk(context, digest, 0).await;
    if total > MAX_BUNDLE_BYTES {
        return Err(FetchError::TooLarge(total));
    }
    let offsets = (archive.len() as u64..total).step_by(BundleChunk::MAX_BYTES);
    let mut chunks = stream::iter(offsets).map(|offset| read_chunk(context, digest, offset)).buffered(CHUNKS_IN_FLIGHT);
    loop {
        meter.set_bundle(archive.len() as u64, total);
        let Some((_, data)) = chunks.next().await else { return Ok(archive) };
        archive.extend(data);
    }
}

/// Returns the size of the archive and its bytes from `offset`.
async fn read_chunk(context: &Context, digest: ContentDigest, offset: u64) -> (u64, Vec<u8>) {
    loop {
        if let BundleChunk { total: Some(total), data, .. } =
            context.leader.bundle_chunk(BundleRead { digest, offset }).await
        {
            return (total, data);
        }
        tokio::time::sleep(ABSENT_PAUSE).await;
    }
}
