//! The cluster's bundles and datasets, and the identity of its object store.

use std::fmt;
use std::sync::Arc;

use antfarm_model::{ContentDigest, Elapsed, Fence, Namespace, Span, StoreMarker};

use super::{Archive, Backups, Core, Dataset};
use crate::collections::{COUNTERS, Memo, SharedMap, allocated, of_shared};

/// The replicated state about files that belongs to no graph and no forager. Empty below feature level 3.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Files {
    pub(crate) bundles: SharedMap<ContentDigest, BundleRecord>,
    pub(crate) datasets: SharedMap<ContentDigest, Dataset>,
    pub(crate) marker: Option<StoreMarker>,
    /// The namespaces of the clusters that restores replaced, oldest first, each with a lower bound of its fences.
    pub(crate) inherited: Vec<(Fence, Namespace)>,
    pub(crate) archive: Archive,
    pub(crate) backups: Backups,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct BundleRecord {
    pub(crate) archive: StoredBundle,
    /// The datasets that the archive lists, sorted.
    pub(crate) datasets: Arc<[ContentDigest]>,
    /// The bundle is kept until this time even without users.
    pub(crate) kept_until: Elapsed,
    /// The number of graphs and schedules that use the bundle.
    pub(crate) users: usize,
}

/// The archive of a bundle, in the parts in which it arrived. Cheap to clone.
#[derive(Clone, Default)]
pub struct StoredBundle(Arc<Contents>);

#[derive(Clone, Default)]
struct Contents {
    parts: Vec<Arc<[u8]>>,
    size: u64,
    digest: Memo<[u8; 32]>,
}

impl Files {
    /// Maximum number of inherited namespaces that are remembered.
    pub(crate) const MAX_INHERITED: usize = 8;

    /// Forgets the store, which the restored cluster must identify again under its own namespace. `first_fence` is a
    /// lower bound of the replaced cluster's fences.
    pub(crate) fn restore(&mut self, first_fence: Fence) {
        self.backups = Backups::default();
        self.inherited.extend(self.marker.take().map(|marker| (first_fence, marker.namespace)));
        self.inherited.drain(..self.inherited.len().saturating_sub(Self::MAX_INHERITED));
    }

    pub(crate) fn datasets_of(&self, bundle: Option<ContentDigest>) -> &[ContentDigest] {
        bundle.and_then(|digest| self.bundles.get(&digest)).map_or(&[], |record| &record.datasets)
    }

    /// Memory use in bytes. O(parts).
    pub(crate) fn bytes(&self) -> usize {
        let archives = self.bundles.iter().map(|(_, record)| record.archive.bytes() + size_of_val(&*record.datasets));
        self.archive.bytes()
            + self.bundles.bytes()
            + self.datasets.bytes()
            + archives.sum::<usize>()
            + size_of_val(&*self.inherited)
            + self.backups.bytes()
    }
}

impl Core {
    /// The bundle of each graph and schedule that has one. O(graphs + schedules).
    pub(crate) fn used_bundles(&self) -> impl Iterator<Item = ContentDigest> {
        let of_schedules = self.schedules.records.iter().filter_map(|(_, record)| record.bundle);
        self.graphs.values().filter_map(|graph| graph.shape.bundle()).chain(of_schedules)
    }
}

impl StoredBundle {
    /// How long a bundle that nothing uses is kept after it was last put or renewed.
    pub const KEPT_FOR: Span = Span::from_secs(600);

    /// The size of the archive in bytes.
    pub fn size(&self) -> u64 {
        self.0.size
    }

    /// The parts, whose concatenation is the archive. Their boundaries may differ between replicas.
    pub fn parts(&self) -> &[Arc<[u8]>] {
        &self.0.parts
    }

    /// Copies up to `max` bytes from `offset` on; fewer only at the end of the archive. O(parts + `max`).
    pub fn read(&self, offset: u64, max: usize) -> Vec<u8> {
        let (mut bytes, mut skipped) = (Vec::new(), usize::try_from(offset).unwrap_or(usize::MAX));
        for part in self.parts() {
            let rest = part.get(skipped..).unwrap_or_default();
            bytes.extend_from_slice(&rest[..rest.len().min(max - bytes.len())]);
            skipped = skipped.saturating_sub(part.len());
            if bytes.len() == max {
                break;
            }
        }
        bytes
    }

    pub(crate) fn push(&mut self, part: Arc<[u8]>) {
        let archive = Arc::make_mut(&mut self.0);
        archive.size += part.len() as u64;
        archive.parts.push(part);
        archive.digest.clear();
    }

    /// The digest of the bytes that this replica holds. `compute` is called once, and its result is cached.
    pub(crate) fn digest(&self, compute: impl FnOnce() -> [u8; 32]) -> &[u8; 32] {
        self.0.digest.of(compute)
    }

    fn bytes(&self) -> usize {
        let parts = self.parts().iter().map(|part| size_of_val(part) + allocated(COUNTERS + part.len()));
        of_shared::<Contents>() + parts.sum::<usize>()
    }
}

/// Bundles with the same bytes are equal, regardless of the boundaries of their parts.
impl PartialEq for StoredBundle {
    fn eq(&self, other: &Self) -> bool {
        let [own, others] = [self, other].map(|bundle| bundle.parts().iter().flat_map(|part| part.iter()));
        own.eq(others)
    }
}

impl fmt::Debug for StoredBundle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("StoredBundle").field("size", &self.size()).finish_non_exhaustive()
    }
}
