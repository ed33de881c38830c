//! Stores an attempt's outputs: the blocks and the listing. Nothing refers to them until all are stored.

mod reader;

use std::io;
use std::path::Path;
use std::sync::{Arc, Mutex};

use antfarm_files::{SelectError, UnsafeEntry, is_transient};
use antfarm_model::{FilePath, FilePattern, ObjectKey, Outputs};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};

use crate::cache::MIN_FILE_BYTES;
use crate::listing::{BLOCK_BYTES, MAX_LISTING_BYTES, block_span};
use crate::transfer::{Buffer, Interruption, Retries};
use crate::{Progress, Store, keys, lock};
pub(crate) use reader::Reader;

/// The number of blocks that one upload sends at a time.
const CONCURRENT_BLOCKS: usize = 4;

/// What becomes of an attempt's files after their upload.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[doc(hidden)]
pub enum Originals {
    /// Readers on this machine get them from the store.
    Removed,
    /// The large ones enter the cache, so a second copy in the page cache would only displace other data.
    Cached,
}

/// Why outputs cannot be stored. An outage of the store is not an error, because the upload waits for its end.
#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    /// An output is missing or is not allowed.
    #[error(transparent)]
    Select(#[from] SelectError),
    /// An output is a link that leaves the directory.
    #[error(transparent)]
    Unsafe(#[from] UnsafeEntry),
    /// A file cannot be read.
    #[error("cannot read the output {:?}: {cause}", path.as_str())]
    Read {
        /// The file.
        path: FilePath,
        /// The operating system's error.
        cause: io::Error,
    },
    /// Another process changed a file during the upload.
    #[error("an output changed while it was being stored")]
    Changed,
    /// The listing is too large.
    #[error("the names of the outputs take more than {} MiB; put the files into an archive", MAX_LISTING_BYTES >> 20)]
    TooLarge,
}

impl UploadError {
    /// Whether the files are the cause, so that repeating the upload is pointless.
    pub fn is_permanent(&self) -> bool {
        match self {
            Self::Select(error) => !error.is_transient(),
            Self::Read { cause, .. } => !is_transient(cause),
            Self::Changed => false,
            Self::Unsafe(_) | Self::TooLarge => true,
        }
    }
}

impl Store {
    /// Stores the files below `root` that match `patterns`. Errors of the store are recorded in `progress` and retried
    /// without limit. Dropping the future cancels the upload, and repeating it writes the same objects.
    pub fn upload<'a>(
        &'a self,
        key: ObjectKey,
        root: &'a Path,
        patterns: &'a [FilePattern],
        progress: &'a Progress,
    ) -> BoxFuture<'a, Result<Outputs, UploadError>> {
        self.upload_for(Originals::Removed, key, root, patterns, progress)
    }

    /// Like [`upload`](Self::upload), whatever becomes of the files.
    #[doc(hidden)]
    pub fn upload_for<'a>(
        &'a self,
        originals: Originals,
        key: ObjectKey,
        root: &'a Path,
        patterns: &'a [FilePattern],
        progress: &'a Progress,
    ) -> BoxFuture<'a, Result<Outputs, UploadError>> {
        let (root, patterns) = (root.to_owned(), patterns.to_vec());
        Box::pin(async move {
            let reader = self.env.blocking(move || Reader::new(root, &patterns)).await?;
            let total = reader.bytes();
            progress.begin(total);
            self.pool.linger(total, &self.env);
            let mut upload = Upload {
                store: self,
                originals,
                key,
                progress,
                reader: Arc::new(Mutex::new(reader)),
                total,
                stored: 0,
            };
            let mut retries = Retries::new(self, progress);
            while retries.repeat(upload.put_objects().await).await? {}
            let (outputs, _) = lock(&upload.reader).finish(key)?;
            Ok(outputs)
        })
    }
}

struct Upload<'a> {
    store: &'a Store,
    originals: Originals,
    key: ObjectKey,
    progress: &'a Progress,
    reader: Arc<Mutex<Reader>>,
    total: u64,
    /// The number of leading objects that the store has acknowledged. The listing follows the last block.
    stored: u64,
}

impl Upload<'_> {
    /// Reads the remaining objects in order, and sends several at a time, so a small upload takes one round trip.
    async fn put_objects(&mut self) -> Result<(), Interruption<UploadError>> {
        let (store, key, total, reader) = (self.store, self.key, self.total, &self.reader);
        let blocks = total.div_ceil(BLOCK_BYTES);
        let read = |number| async move {
            let (span, reader, pool) = (block_span(number, total), Arc::clone(reader), store.pool.clone());
            if number == blocks {
                let listing = store.env.blocking(move || lock(&reader).finish(key)).await;
                return listing.map(|(_, json)| (keys::listing(key), json, 0));
            }
            let length = span.end - span.start;
            let share = store.memory.reserve(length).await;
            let read = move || {
                lock(&reader).read(number, &pool).map(|bytes| Bytes::from_owner(Buffer { bytes, _share: share }))
            };
            store.env.blocking(read).await.map(|block| (keys::block(key, number), block, length))
        };
        let is_cached = self.originals == Originals::Cached;
        let put = |object: Result<(String, Bytes, u64), UploadError>| async move {
            let (name, bytes, length) = object.map_err(Interruption::Failure)?;
            let stored = if is_cached && length >= MIN_FILE_BYTES {
                store.put_uncached(&name, bytes).await
            } else {
                store.put(&name, bytes).await
            };
            stored.map(|()| length).map_err(Interruption::Outage)
        };
        let mut stored = stream::iter(self.stored..=blocks).then(read).map(put).buffered(CONCURRENT_BLOCKS).boxed();
        while let Some(length) = stored.try_next().await? {
            self.stored += 1;
            self.progress.advance(length);
        }
        Ok(())
    }
}
