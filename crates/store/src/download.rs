//! Places the outputs of other attempts in a directory, from the cache or the store.

mod plan;
mod writer;

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use antfarm_files::{PlaceError, Placer, UnsafeEntry};
use antfarm_model::{ContentDigest, FilePath, Outputs};
use bytes::Bytes;
use futures_util::future::{BoxFuture, join, try_join};
use futures_util::{FutureExt as _, StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};
use tokio::sync::{OwnedSemaphorePermit, mpsc};
use tokio::task::unconstrained;

use crate::cache::{Decoded, Name};
use crate::listing::{Contents, digest};
use crate::transfer::{Buffer, Interruption, Retries};
use crate::{Access, Cache, Progress, ReadError, Space, Store, keys};
use plan::{MAX_INPUT_ENTRIES, Plan, Planner};
use writer::Writer;

/// The number of objects that one download fetches at a time. For full blocks, the store's memory allows fewer.
const CONCURRENT_OBJECTS: usize = 16;

/// The largest outputs that are fetched beside their listing.
const MAX_PREFETCH_BYTES: u64 = 1 << 20;

/// An estimate of the memory that a listing takes per file while it is decoded.
const LISTED_FILE_BYTES: u64 = 400;

/// The outputs of one attempt, as an input of another.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    /// The name of the producing instance, for messages.
    pub producer: String,
    /// The committed outputs.
    pub outputs: Outputs,
    /// The one file or directory to take, or `None` for all.
    pub path: Option<FilePath>,
    /// The new name of `path`, or without it the directory for all outputs. `None` keeps the paths.
    pub place: Option<FilePath>,
}

/// Why inputs cannot be placed. An outage of the store is not an error, because the download waits for its end.
#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    /// The store works, but lacks an object.
    #[error("the outputs of {producer} are gone from the store")]
    Gone {
        /// The producing instance.
        producer: String,
    },
    /// An object does not match its digest.
    #[error("the outputs of {producer} are damaged: they do not match their committed digests")]
    Corrupt {
        /// The producing instance.
        producer: String,
    },
    /// An input selects a path that is not among the outputs.
    #[error("{producer} has no output {:?}", path.as_str())]
    Missing {
        /// The producing instance.
        producer: String,
        /// The selected path.
        path: FilePath,
    },
    /// Two inputs have a file with the same path.
    #[error("the inputs from {} and {} both have the path {:?}", producers[0], producers[1], path.as_str())]
    Conflict {
        /// The producing instances.
        producers: [String; 2],
        /// The path in the directory.
        path: FilePath,
    },
    /// An input's place makes a path too long.
    #[error("an output of {producer} would get a path longer than {} bytes", FilePath::MAX_BYTES)]
    PathTooLong {
        /// The producing instance.
        producer: String,
    },
    /// The inputs have too many entries.
    #[error("the inputs have more than {MAX_INPUT_ENTRIES} files, directories and links")]
    TooMany,
    /// In its new place, a link leaves the directory or an entry is below a file.
    #[error("inputs: {0}")]
    Unsafe(#[from] UnsafeEntry),
    /// An entry cannot be created.
    #[error("inputs: {0}")]
    Place(#[from] PlaceError),
    /// The directory cannot be opened, or a file cannot be written.
    #[error("cannot write the inputs to the forager's data directory: {0}")]
    Write(#[from] io::Error),
}

impl DownloadError {
    /// Whether the inputs are the cause, so that another attempt would fail too.
    pub fn is_permanent(&self) -> bool {
        match self {
            Self::Place(error) => !error.is_transient(),
            Self::Write(_) => false,
            Self::Gone { .. }
            | Self::Corrupt { .. }
            | Self::Missing { .. }
            | Self::Conflict { .. }
            | Self::PathTooLong { .. }
            | Self::TooMany
            | Self::Unsafe(_) => true,
        }
    }
}

impl Store {
    /// Places verified copies of `sources` in the existing directory `root`. Errors of the store are recorded in
    /// `progress` and retried without limit. Dropping the future cancels the download; the creation of one more file
    /// may then still be under way.
    pub fn download<'a>(
        &'a self,
        sources: &'a [Source],
        root: &'a Path,
        cache: &'a Cache,
        progress: &'a Progress,
    ) -> BoxFuture<'a, Result<(), DownloadError>> {
        self.download_for(Access::Writable, sources, root, cache, progress).map_ok(drop).boxed()
    }

    /// Like [`download`](Self::download), for either kind of access. Returns the size of the files that were moved
    /// from the cache instead of copied.
    #[doc(hidden)]
    pub fn download_for<'a>(
        &'a self,
        access: Access,
        sources: &'a [Source],
        root: &'a Path,
        cache: &'a Cache,
        progress: &'a Progress,
    ) -> BoxFuture<'a, Result<u64, DownloadError>> {
        Box::pin(async move {
            let download = Download { store: self, sources, cache, progress };
            let (mut retries, mut planner) = (Retries::new(self, progress), Planner::default());
            while retries.repeat(download.read_listings(&mut planner).await).await? {}
            let producers: Vec<_> = sources.iter().map(|source| source.producer.clone()).collect();
            let plan = self.env.blocking(move || planner.finish(&producers)).await?;
            let (plan, moved) = download.move_whole_files(plan, access, root).await?;
            let plan = Arc::new(plan);
            progress.begin(plan.bytes);
            self.pool.linger(plan.bytes, &self.env);
            // Such files enter the cache whole, and concurrent readers of a directory share the page cache.
            let wants_blocks = !(self.is_directory && access == Access::ReadOnly && plan.has_only_large_files());
            let steps = plan.steps.iter().filter(|_| wants_blocks);
            let blocks = steps.map(|step| (Name::Object(step.digest), step.length)).collect();
            let has_room = (moved == 0 || !plan.steps.is_empty()) && cache.prepare(plan.space, blocks).await;
            let should_cache = wants_blocks && has_room;

            let writer = Writer::start(root, Arc::clone(&plan), access, self.env.clone()).await?;
            let mut written = 0;
            while retries.repeat(download.copy_blocks(&plan, &writer, should_cache, &mut written).await).await? {}
            drop(writer); // closing its last file would count as a change
            if access == Access::ReadOnly && !plan.large.is_empty() {
                let (cache, root) = (cache.clone(), root.to_owned());
                self.env.blocking(move || plan.large.iter().for_each(|copy| cache.watch_copy(&root, copy))).await;
            }
            Ok(moved)
        })
    }
}

type Pass<T = ()> = Result<T, Interruption<DownloadError>>;

#[derive(Clone, Copy)]
struct Download<'a> {
    store: &'a Store,
    sources: &'a [Source],
    cache: &'a Cache,
    progress: &'a Progress,
}

/// A listing or a block to fetch.
struct Object {
    key: String,
    range: Option<Range<u64>>,
    digest: ContentDigest,
    should_cache: bool,
}

impl Download<'_> {
    /// Adds the remaining sources to the plan.
    async fn read_listings(self, planner: &mut Planner) -> Pass {
        let read = |index: usize| async move {
            let (source, outputs) = (self.sources[index].clone(), self.sources[index].outputs);
            let decoded = if source.path.is_some() { self.cache.decoded(&outputs).await } else { Decoded::Missing };
            let _turn = match decoded {
                Decoded::Found(contents) => {
                    let select = move || plan::select(index, &source, &contents);
                    return self.store.env.blocking(select).await.map_err(Interruption::Failure);
                }
                Decoded::Missing => None,
                Decoded::Turn(turn) => Some(turn),
            };
            let share = self.store.memory.reserve(u64::from(outputs.files) * LISTED_FILE_BYTES).await;
            let object =
                Object { key: keys::listing(outputs.key), range: None, digest: outputs.listing, should_cache: true };
            let (json, cache) = (self.fetch(&source, object, share).await?, self.cache.clone());
            let select = move || {
                let corrupt = || DownloadError::Corrupt { producer: source.producer.clone() };
                let contents = Arc::new(Contents::decode_for(&outputs, &json).ok_or_else(corrupt)?);
                if source.path.is_some() {
                    cache.listings().insert(outputs, &contents);
                }
                plan::select(index, &source, &contents)
            };
            self.store.env.blocking(select).await.map_err(Interruption::Failure)
        };
        let mut selections =
            stream::iter(planner.sources()..self.sources.len()).map(read).buffered(CONCURRENT_OBJECTS).boxed();
        while let Some(selection) = selections.try_next().await? {
            planner.add(selection).map_err(Interruption::Failure)?;
            self.progress.advance(0);
        }
        Ok(())
    }

    /// Moves the files that the cache has whole into `root`. Returns the rest of the plan, and their size.
    async fn move_whole_files(self, mut plan: Plan, access: Access, root: &Path) -> io::Result<(Plan, u64)> {
        if !plan.large.iter().any(|file| self.cache.has_file_of(file.listing)) {
            return Ok((plan, 0));
        }
        self.cache.await_returns(&plan.large).await;
        let (cache, root) = (self.cache.clone(), root.to_owned());
        let lend = move || {
            let mut placer = Placer::new(&root)?;
            let moved = plan.omit(|file| cache.lend(file, access, &root, &mut placer));
            Ok((plan, moved))
        };
        self.store.env.blocking(lend).await
    }

    /// Fetches the blocks from `written` on, several at a time, while it writes them in order.
    async fn copy_blocks(self, plan: &Plan, writer: &Writer, should_cache: bool, written: &mut usize) -> Pass {
        // Memory is reserved in order, so a later block never takes the share that an earlier one waits for.
        let reserve = |index: usize| async move { (index, self.store.memory.reserve(plan.steps[index].length).await) };
        let fetch = |(index, share): (usize, OwnedSemaphorePermit)| {
            let (step, source) = (&plan.steps[index], &self.sources[plan.steps[index].source]);
            let key = keys::block(source.outputs.key, step.block);
            let range = Some(step.start..step.start + step.length);
            self.fetch(source, Object { key, range, digest: step.digest, should_cache }, share)
        };
        let steps = stream::iter(*written..plan.steps.len());
        let mut blocks = steps.then(reserve).map(fetch).buffered(CONCURRENT_OBJECTS).boxed();
        let (sender, mut receiver) = mpsc::channel(CONCURRENT_OBJECTS);
        let fetch_all = async move {
            // An error queues behind the earlier blocks, so no write is interrupted.
            while let Some(block) = blocks.next().await {
                let is_last = block.is_err();
                if sender.send(block).await.is_err() || is_last {
                    break;
                }
            }
            Ok(())
        };
        let write_all = async {
            while let Some(block) = receiver.recv().await {
                self.progress.advance(writer.write(*written, block?).await.map_err(Interruption::Failure)?);
                *written += 1;
            }
            Ok(())
        };
        try_join(fetch_all, write_all).await.map(drop)
    }

    /// Returns a verified object. Of several downloads that need it, one fetches it and the others find it in the cache.
    async fn fetch(self, source: &Source, object: Object, share: OwnedSemaphorePermit) -> Pass<Bytes> {
        let name = Name::Object(object.digest);
        // A listing could pair a valid digest with the wrong length.
        let length = object.range.as_ref().map(|range| range.end - range.start);
        let has_length = move |bytes: &[u8]| length.is_none_or(|length| bytes.len() as u64 == length);
        let (slot, pool) = (self.cache.slot(name).await, self.store.pool.clone());
        let (slot, cached) = self.store.env.blocking(move || slot.read(&pool)).await;
        if let Some(bytes) = cached.filter(|cached| has_length(&cached.bytes)) {
            return Ok(Bytes::from_owner(Buffer { bytes, _share: share }));
        }
        let producer = || source.producer.clone();
        let corrupt = || Interruption::Failure(DownloadError::Corrupt { producer: producer() });
        let mut slot = object.should_cache.then_some(slot);
        // Damage in transit must not fail the node, so a mismatch counts only when it repeats.
        for is_first in [true, false] {
            let read = self.store.read_object(source.outputs.key, &object.key, object.range.clone());
            let is_listing = object.range.is_none();
            let read = if is_listing && is_first { join(read, self.prefetch(source)).await.0 } else { read.await };
            let bytes = match read {
                Ok(bytes) => bytes,
                Err(ReadError::Store(error)) => return Err(Interruption::Outage(error)),
                Err(ReadError::Gone) => {
                    return Err(Interruption::Failure(DownloadError::Gone { producer: producer() }));
                }
                Err(ReadError::Corrupt) => return Err(corrupt()),
            };
            let verify = move || {
                let is_valid = has_length(&bytes) && name.matches(&bytes);
                if let Some(slot) = slot.as_ref().filter(|_| is_valid) {
                    slot.write(&bytes);
                }
                (slot, is_valid.then_some(bytes))
            };
            let verified;
            (slot, verified) = self.store.env.blocking(verify).await;
            if let Some(bytes) = verified {
                return Ok(Bytes::from_owner(Buffer { bytes, _share: share }));
            }
        }
        Err(corrupt())
    }

    /// Caches the only block of small outputs while their listing is read, which saves a round trip. The block is cached
    /// under the digest that it has, so a damaged one is never used. The listing's share of the memory covers it.
    async fn prefetch(self, Source { outputs, path, .. }: &Source) {
        let (count, bytes) = (self.sources.len(), outputs.bytes);
        let space = Space { bytes: 2 * MAX_PREFETCH_BYTES * count as u64, files: 2 * count as u64 };
        // A selected file of larger outputs may be read as a range.
        let most = if path.is_some() && outputs.files > 1 { plan::MIN_SAVED_BYTES } else { MAX_PREFETCH_BYTES };
        if !(1..=most).contains(&bytes) || count > CONCURRENT_OBJECTS || !self.cache.may_hold(space) {
            return;
        }
        if self.cache.has_file_of(outputs.listing) {
            return;
        }
        // The block's own read reports an error.
        let Ok(Some(block)) = self.store.get(&keys::block(outputs.key, 0), Some(0..bytes), bytes).await else { return };
        let (digest, block) = self.store.env.blocking(move || (digest(&block), block)).await;
        // The caller holds the slot of the listing, so waiting for another one could deadlock.
        if let Some(slot) = unconstrained(self.cache.slot(Name::Object(digest))).now_or_never() {
            self.store.env.blocking(move || slot.write(&block)).await;
        }
    }
}
