//! Reads committed outputs as verified streams, without a cache.

use std::future::ready;
use std::ops::Range;
use std::sync::Arc;

use antfarm_model::{Namespace, ObjectKey, Outputs};
use bytes::Bytes;
use futures_util::StreamExt as _;
use futures_util::future::join;
use futures_util::stream::{self, BoxStream};

use crate::listing::{BLOCK_BYTES, Contents, MAX_LISTING_BYTES, digest, overlap};
use crate::{BackendError, ListedFile, Listing, ReadError, Store, StoreError, keys};

/// The size of one ranged read. It divides the size of a block.
const CHUNK_BYTES: u64 = BLOCK_BYTES / 4;

/// The number of chunks that a stream fetches at a time.
const CONCURRENT_CHUNKS: usize = 3;

/// The longest listing that counts as short.
const SHORT_LISTING_BYTES: u64 = 32 << 10;

/// The listing of more files is unlikely to be short.
const SHORT_LISTING_FILES: u32 = 128;

impl Store {
    /// Reads a listing if it is short, with so little memory that a caller can read many at once. `None` if it is long,
    /// or if anything is wrong, which [`Self::listing`] then names.
    #[doc(hidden)]
    pub async fn short_listing(&self, outputs: &Outputs) -> Option<Listing> {
        (outputs.files <= SHORT_LISTING_FILES).then_some(())?;
        let json = self.get(&keys::listing(outputs.key), None, SHORT_LISTING_BYTES).await.ok()??;
        Some((digest(&json) == outputs.listing).then(|| Contents::decode_for(outputs, &json))??.listing)
    }

    /// Reads a [short listing](Self::short_listing) and all its verified content in one round trip. The outputs must
    /// fit one block.
    #[doc(hidden)]
    pub async fn read_small(&self, outputs: &Outputs) -> Option<(Arc<Listing>, Bytes)> {
        (outputs.files <= SHORT_LISTING_FILES && outputs.bytes <= BLOCK_BYTES).then_some(())?;
        let window = 0..outputs.bytes;
        let content =
            async { if window.is_empty() { Ok(Bytes::new()) } else { self.read_window(outputs.key, &window).await } };
        let (listing, content) = join(self.short_listing(outputs), content).await;
        let mut verifier = Verifier { listing: Arc::new(listing?), next: 0, hasher: blake3::Hasher::new() };
        let content = verifier.verify(content.ok()?, &window).ok()?;
        Some((verifier.listing, content))
    }

    /// Reads and verifies the listing of committed outputs.
    pub async fn listing(&self, outputs: &Outputs) -> Result<Listing, ReadError> {
        let (json, outputs) = (self.read_object(outputs.key, &keys::listing(outputs.key), None).await?, *outputs);
        let decode = move || (digest(&json) == outputs.listing).then(|| Contents::decode_for(&outputs, &json))?;
        Ok(self.env.blocking(decode).await.ok_or(ReadError::Corrupt)?.listing)
    }

    /// Streams one file of a listing. The last chunk arrives only if the file matches its digest.
    pub fn read_file(&self, outputs: &Outputs, file: &ListedFile) -> BoxStream<'static, Result<Bytes, ReadError>> {
        self.read_all(outputs, Arc::new(Listing { entries: vec![file.clone()] }))
    }

    /// Streams the contents of all files in the listing's order. The last bytes of each file arrive only if it matches
    /// its digest. The stream ends after an error.
    pub fn read_all(&self, outputs: &Outputs, listing: Arc<Listing>) -> BoxStream<'static, Result<Bytes, ReadError>> {
        let (start, end) = (listing.entries.first().map_or(0, |first| first.offset), listing.bytes());
        let windows = (start / CHUNK_BYTES..end.div_ceil(CHUNK_BYTES))
            .map(move |number| start.max(number * CHUNK_BYTES)..end.min((number + 1) * CHUNK_BYTES))
            .filter(|window| !window.is_empty());
        let (store, key) = (self.clone(), outputs.key);
        let fetch = move |window: Range<u64>| {
            let (env, store) = (store.env.clone(), store.clone());
            // A task of its own finishes the response, so a slow reader does not stall the store's connection.
            async move { env.within(async move { Ok((store.read_window(key, &window).await?, window)) }).await }
        };
        let verifier = Verifier { listing, next: 0, hasher: blake3::Hasher::new() };
        let verify = |verifier: &mut Option<Verifier>, fetched: Result<(Bytes, Range<u64>), ReadError>| {
            let result = verifier.as_mut().map(|it| fetched.and_then(|(chunk, window)| it.verify(chunk, &window)));
            verifier.take_if(|_| matches!(result, Some(Err(_))));
            ready(result)
        };
        stream::iter(windows).map(fetch).buffered(CONCURRENT_CHUNKS).scan(Some(verifier), verify).boxed()
    }

    async fn read_window(&self, key: ObjectKey, window: &Range<u64>) -> Result<Bytes, ReadError> {
        let (start, length) = (window.start % BLOCK_BYTES, window.end - window.start);
        let chunk =
            self.read_object(key, &keys::block(key, window.start / BLOCK_BYTES), Some(start..start + length)).await?;
        if chunk.len() as u64 == length { Ok(chunk) } else { Err(ReadError::Corrupt) }
    }

    /// Reads an object of committed outputs, without verifying it.
    pub(crate) async fn read_object(
        &self,
        of: ObjectKey,
        key: &str,
        range: Option<Range<u64>>,
    ) -> Result<Bytes, ReadError> {
        let read = || self.get(key, range.clone(), MAX_LISTING_BYTES as u64);
        if let Some(bytes) = read().await? {
            return Ok(bytes);
        }
        // An unmounted share looks like an empty store, and it may have returned since the first read.
        if self.has_any_marker(of.namespace).await? {
            return read().await?.ok_or(ReadError::Gone);
        }
        Err(self
            .error(
                "read from",
                BackendError::new("it has no cluster's marker, so it is the wrong store or not mounted"),
            )
            .into())
    }

    async fn has_any_marker(&self, likely: Namespace) -> Result<bool, StoreError> {
        if !self.list(&keys::markers(likely)).await?.objects.is_empty() {
            return Ok(true);
        }
        for namespace in self.namespaces().await? {
            if !self.list(&keys::markers(namespace)).await?.objects.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Checks consecutive chunks against the digests of the files in them.
struct Verifier {
    listing: Arc<Listing>,
    /// The first entry that has not been verified.
    next: usize,
    hasher: blake3::Hasher,
}

impl Verifier {
    fn verify(&mut self, chunk: Bytes, window: &Range<u64>) -> Result<Bytes, ReadError> {
        while let Some(file) = self.listing.entries.get(self.next) {
            self.hasher.update(&chunk[overlap(&file.span(), window)]);
            if file.span().end > window.end {
                break;
            }
            if file.digest.is_some_and(|digest| self.hasher.finalize() != digest.0) {
                return Err(ReadError::Corrupt);
            }
            self.hasher.reset();
            self.next += 1;
        }
        Ok(chunk)
    }
}
