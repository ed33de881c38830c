//! A forager's cache of blocks, listings and bundles, each in a file that is named after its digest.
//!
//! Programs may run as the same user, so nothing in the directory is trusted: every read is verified, and a failure
//! to read or write only makes a cache miss. The cache also holds whole files, which [`lending`] moves without a copy.

mod directory;
mod lending;
mod listings;
mod watched;

use std::collections::BTreeMap;
use std::fmt;
use std::io::{Read as _, Write as _};
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, Weak};
use std::time::{Duration, SystemTime};

use antfarm_env::Env;
use antfarm_files::bundle_digest;
use antfarm_model::{ContentDigest, Outputs};
use bytes::Bytes;
use tokio::sync::{OwnedMutexGuard, watch};

use crate::listing::{Contents, digest};
use crate::lock;
use crate::pool::{Pool, Pooled};
use directory::Directory;
pub use directory::Space;
pub use lending::{Access, Returned};
pub(crate) use lending::{MIN_FILE_BYTES, WholeFile};
use listings::Listings;
pub(crate) use watched::MAX_FILES as MAX_WHOLE_FILES;
use watched::Watched;

/// A cheap handle to a cache that evicts the least recently used file.
#[derive(Clone)]
pub struct Cache(Arc<Shared>);

struct Shared {
    directory: Mutex<Directory>,
    limits: Space,
    listings: Mutex<Listings>,
    decoding: tokio::sync::Mutex<()>,
    /// The locks of the slots that are held or awaited.
    slots: Mutex<BTreeMap<Name, Weak<tokio::sync::Mutex<()>>>>,
    /// Never held during a change to the file system, because a forager's event loop takes it.
    watched: Mutex<Watched>,
    /// Changes whenever a directory has returned its files.
    returns: watch::Sender<()>,
    env: Env,
}

/// Identifies cached content.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Name {
    Bundle(ContentDigest),
    /// A block or a listing. A whole file has a name that no content matches, so that any later process evicts it.
    Object(ContentDigest),
}

/// The exclusive right to read and write one name. Its methods block.
pub(crate) struct Slot {
    cache: Arc<Shared>,
    name: Name,
    _guard: OwnedMutexGuard<()>,
}

/// The outcome of [`Cache::decoded`].
pub(crate) enum Decoded<'a> {
    Found(Arc<Contents>),
    /// The listing is short, so any number of downloads may decode it at once.
    Missing,
    /// The listing is long. The other items of a `for_each` wait while the caller holds this turn and decodes it.
    Turn(tokio::sync::MutexGuard<'a, ()>),
}

impl Cache {
    /// A cache in `dir`, which is created or scanned on first use. It holds at most `max_files` files that occupy at
    /// most `max_bytes`, and fewer if the file system is nearly full.
    pub fn new(dir: PathBuf, max_bytes: u64, max_files: u64, env: Env) -> Self {
        let limits = Space { bytes: max_bytes, files: max_files };
        let (directory, (listings, decoding, slots)) = (Mutex::new(Directory::new(dir, limits)), Default::default());
        let (watched, returns) = Default::default();
        Self(Arc::new(Shared { directory, limits, listings, decoding, slots, watched, returns, env }))
    }

    /// The verified archive of a bundle, if it is cached.
    pub async fn bundle(&self, digest: ContentDigest) -> Option<Vec<u8>> {
        let slot = self.slot(Name::Bundle(digest)).await;
        self.0.env.blocking(move || slot.read(&Pool::default()).1.map(Pooled::into_vec)).await
    }

    /// Caches the archive of a bundle, if there is room.
    pub async fn put_bundle(&self, digest: ContentDigest, archive: Bytes) {
        let slot = self.slot(Name::Bundle(digest)).await;
        self.0.env.blocking(move || slot.write(&archive)).await;
    }

    /// Evicts files if other writers have taken the space that the cache leaves free.
    #[doc(hidden)]
    pub async fn trim(&self) {
        self.prepare(Space::default(), BTreeMap::new()).await;
    }

    /// Evicts files until the file system has room for a download's `inputs`. Returns whether its `blocks`, each with
    /// its size, fit into the cache as well.
    pub(crate) async fn prepare(&self, inputs: Space, blocks: BTreeMap<Name, u64>) -> bool {
        let shared = Arc::clone(&self.0);
        self.0.env.blocking(move || lock(&shared.directory).prepare(inputs, &blocks)).await
    }

    /// Whether the cache's limits allow this much.
    pub(crate) fn may_hold(&self, space: Space) -> bool {
        space.is_within(self.0.limits)
    }

    /// Looks for a decoded listing, and waits while another download decodes a long one.
    pub(crate) async fn decoded(&self, outputs: &Outputs) -> Decoded<'_> {
        let found = self.listings().find(outputs);
        if found.is_some() || (outputs.files as usize) < listings::MIN_ENTRIES {
            return found.map_or(Decoded::Missing, Decoded::Found);
        }
        let turn = self.0.decoding.lock().await;
        self.listings().find(outputs).map_or(Decoded::Turn(turn), Decoded::Found)
    }

    pub(crate) fn listings(&self) -> MutexGuard<'_, Listings> {
        lock(&self.0.listings)
    }

    pub(crate) async fn slot(&self, name: Name) -> Slot {
        let mutex = {
            let mut slots = lock(&self.0.slots);
            slots.retain(|_, mutex| mutex.strong_count() > 0);
            let mutex = slots.get(&name).and_then(Weak::upgrade).unwrap_or_default();
            slots.insert(name, Arc::downgrade(&mutex));
            mutex
        };
        Slot { cache: Arc::clone(&self.0), name, _guard: mutex.lock_owned().await }
    }
}

impl Slot {
    /// Returns the verified content, and removes a damaged file.
    pub(crate) fn read(self, pool: &Pool) -> (Self, Option<Pooled>) {
        let Some((file, size)) = lock(&self.cache.directory).open(self.name) else { return (self, None) };
        let mut buffer = pool.take(size);
        if (&file).take(size).read_to_end(&mut buffer.bytes).is_ok() && self.name.matches(&buffer.bytes) {
            let _ = file.set_modified(self.now()); // only orders the files after a restart
            return (self, Some(buffer));
        }
        tracing::warn!(name = %self.name, "discarding a damaged file of the cache");
        lock(&self.cache.directory).remove(self.name);
        (self, None)
    }

    /// Caches content if there is room. The file is not synced, since reads are verified.
    pub(crate) fn write(&self, bytes: &[u8]) {
        let created = lock(&self.cache.directory).create(self.name, bytes.len() as u64);
        let written = created.and_then(|file| {
            let Some(mut file) = file else { return Ok(()) };
            file.write_all(bytes)?;
            file.set_modified(self.now())
        });
        if let Err(error) = written {
            tracing::debug!(name = %self.name, %error, "cannot write to the cache");
            lock(&self.cache.directory).remove(self.name);
        }
    }

    fn now(&self) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(self.cache.env.wall_ms())
    }
}

impl Name {
    pub(crate) fn matches(self, bytes: &[u8]) -> bool {
        match self {
            Self::Bundle(expected) => bundle_digest(bytes) == expected,
            Self::Object(expected) => digest(bytes) == expected,
        }
    }

    fn parse(text: &str) -> Option<Self> {
        match text.strip_prefix("bundle-") {
            Some(digest) => digest.parse().ok().map(Self::Bundle),
            None => text.parse().ok().map(Self::Object),
        }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bundle(digest) => write!(f, "bundle-{digest}"),
            Self::Object(digest) => write!(f, "{digest}"),
        }
    }
}

impl fmt::Debug for Cache {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cache").finish_non_exhaustive()
    }
}
