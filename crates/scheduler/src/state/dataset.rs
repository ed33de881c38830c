//! The record of a dataset, whose files are in the object store.

use antfarm_model::{ContentDigest, Elapsed, Fence, GraphNo, Namespace, NodeNo, ObjectKey, Outputs};

/// A dataset that is being sent, or that bundles may list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Dataset {
    /// A number that no graph gets. The objects are stored, pinned and deleted like those of a graph with this number.
    pub number: GraphNo,
    /// The cluster that has last seen all objects in its own namespace; `None` until one has.
    pub stored_in: Option<Namespace>,
    /// The number of regular files.
    pub files: u32,
    /// Their total size.
    pub bytes: u64,
    /// The dataset is kept until this time even without users.
    pub(crate) kept_until: Elapsed,
    /// The number of bundles that list it.
    pub(crate) users: usize,
}

impl Dataset {
    /// Where a cluster writes the objects.
    pub const fn key(&self, namespace: Namespace) -> ObjectKey {
        ObjectKey { namespace, graph: self.number, node: NodeNo(0), index: 0, fence: Fence(0) }
    }

    /// The files as a forager reads them, once all are stored. `digest` is the dataset's own.
    pub fn outputs(&self, digest: ContentDigest) -> Option<Outputs> {
        Some(Outputs { key: self.key(self.stored_in?), listing: digest, files: self.files, bytes: self.bytes })
    }
}
