//! Caches recently read listings, so that each page or file of a large directory does not fetch its listing again.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_files::EntryKind;
use antfarm_model::Outputs;
use antfarm_store::{ListedFile, Listing, ReadError, Store};
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::totals::Totals;
use crate::api::http::locks::Locks;
use crate::api::http::problem::Problem;
use crate::api::resources::graphs::upload::acquire_permit;

const MAX_LISTINGS: usize = 256;

/// How long a listing is used. A listing never changes, but it can be lost from the store, which a list should show.
const MAX_AGE: Duration = Duration::from_mins(1);

/// Maximum number of listings that this queen fetches at the same time.
const MAX_READS: usize = 8;

/// A bounded cache of listings.
pub(crate) struct Listings {
    /// The least recently used first.
    cached: Mutex<VecDeque<Cached>>,
    /// The memory of the cached listings. The latest one is kept even if it is larger.
    max_bytes: usize,
    locks: Locks<Outputs>,
    reads: Arc<Semaphore>,
    pub(super) totals: Totals,
}

struct Cached {
    outputs: Outputs,
    listing: Arc<Listing>,
    bytes: usize,
    read_at: Instant,
}

impl Listings {
    pub(crate) fn new(max_bytes: usize) -> Self {
        Self {
            cached: Mutex::default(),
            max_bytes,
            locks: Locks::new(),
            reads: Arc::new(Semaphore::new(MAX_READS)),
            totals: Totals::default(),
        }
    }

    /// Returns a verified listing, or the store's error. Concurrent requests for one listing fetch it once. The outer
    /// error means that too many requests wait for the store.
    pub(super) async fn read(
        &self,
        store: &Store,
        outputs: Outputs,
    ) -> Result<Result<Arc<Listing>, ReadError>, Problem> {
        if let Some(listing) = self.find(&outputs) {
            return Ok(Ok(listing));
        }
        // The permit comes first, so that it also bounds the queue for the lock.
        let _permit = acquire_permit(&self.reads, "requests are waiting for the store").await?;
        let _lock = self.locks.lock(outputs).await;
        if let Some(listing) = self.find(&outputs) {
            return Ok(Ok(listing));
        }
        Ok(store.listing(&outputs).await.map(|listing| self.insert(outputs, listing)))
    }

    fn find(&self, outputs: &Outputs) -> Option<Arc<Listing>> {
        let mut cached = self.cached();
        cached.retain(|one| one.read_at.elapsed() < MAX_AGE);
        let position = cached.iter().position(|one| one.outputs == *outputs)?;
        let found = cached.remove(position)?;
        let listing = Arc::clone(&found.listing);
        cached.push_back(found);
        Some(listing)
    }

    fn insert(&self, outputs: Outputs, listing: Listing) -> Arc<Listing> {
        let (bytes, listing) = (listing.entries.iter().map(memory_bytes).sum(), Arc::new(listing));
        let mut cached = self.cached();
        let mut total = bytes + cached.iter().map(|one| one.bytes).sum::<usize>();
        while (total > self.max_bytes || cached.len() >= MAX_LISTINGS)
            && let Some(oldest) = cached.pop_front()
        {
            total -= oldest.bytes;
        }
        cached.push_back(Cached { outputs, listing: Arc::clone(&listing), bytes, read_at: Instant::now() });
        listing
    }

    fn cached(&self) -> MutexGuard<'_, VecDeque<Cached>> {
        self.cached.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn memory_bytes(file: &ListedFile) -> usize {
    let target = if let EntryKind::Link { target } = &file.entry.kind { target.len() } else { 0 };
    size_of::<ListedFile>() + file.entry.path.as_str().len() + target
}

#[cfg(test)]
mod tests {
    use antfarm_files::Entry;
    use antfarm_model::{ContentDigest, Fence, FilePath, GraphNo, Namespace, NodeNo, ObjectKey};

    use super::*;

    fn outputs(index: u32) -> Outputs {
        let key =
            ObjectKey { namespace: Namespace([1, 2]), graph: GraphNo(1), node: NodeNo(0), index, fence: Fence(1) };
        Outputs { key, listing: ContentDigest([0; 32]), files: 0, bytes: 0 }
    }

    fn listing(bytes: usize) -> Listing {
        let entry =
            Entry { path: FilePath::new("a").expect("a path"), kind: EntryKind::Link { target: "b".repeat(bytes) } };
        Listing { entries: vec![ListedFile { entry, offset: 0, digest: None }] }
    }

    #[tokio::test(start_paused = true)]
    async fn the_cache_is_bounded_in_size_and_age_but_keeps_its_latest_listing() {
        const MAX_BYTES: usize = 1 << 20;
        let listings = Listings::new(MAX_BYTES);
        let cached = || [0, 1, 2, 3].map(|index| listings.find(&outputs(index)).is_some());
        listings.insert(outputs(0), listing(MAX_BYTES / 3));
        listings.insert(outputs(1), listing(MAX_BYTES / 3));
        listings.find(&outputs(0));
        listings.insert(outputs(2), listing(MAX_BYTES / 3));
        assert_eq!(cached(), [true, false, true, false]);
        listings.insert(outputs(3), listing(MAX_BYTES));
        assert_eq!(cached(), [false, false, false, true]);
        tokio::time::advance(MAX_AGE).await;
        assert_eq!(cached(), [false; 4]);
    }
}
