//! The files that travel with a graph: its bundle, and the inputs and outputs of its nodes.

mod dataset;
mod digest;
pub(crate) mod glob;
mod path;
mod warnings;

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::{Dependency, Fence, GraphNo, NodeNo};
pub use dataset::{DATASETS_FILE, DEFAULT_DATASET_BYTES, DatasetInput, MAX_DATASETS};
pub use digest::{ContentDigest, InvalidDigest};
pub use path::{FilePath, FilePattern, InvalidPath};

/// The largest bundle that a cluster accepts unless it is configured otherwise, in bytes of its canonical archive.
pub const DEFAULT_BUNDLE_BYTES: u64 = 16 << 20;

/// The largest bundle that a cluster can be configured to accept.
pub const MAX_BUNDLE_BYTES: u64 = 256 << 20;

/// The maximum number of patterns in a graph's `files` or a node's `outputs`.
pub const MAX_FILE_PATTERNS: usize = 256;

/// The maximum number of items in a node's `inputs`. An array node counts as one.
pub const MAX_INPUTS: usize = 4_096;

/// The `inputs` and `outputs` of a node. At least one of the lists is not empty.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
#[doc(hidden)]
pub struct NodeFiles {
    /// The outputs of other nodes to place before the program starts. The node also depends on each of those nodes.
    pub inputs: Vec<Input>,
    /// The files to store after the program has succeeded.
    pub outputs: Vec<FilePattern>,
}

impl NodeFiles {
    /// An upper bound on the stored size of the lists in bytes, which also approximates their size in memory.
    pub fn bytes(&self) -> usize {
        const OVERHEAD: usize = 32;
        let paths = self.inputs.iter().flat_map(|input| input.path.iter().chain(&input.place)).map(FilePath::as_str);
        let texts = paths.chain(self.outputs.iter().map(FilePattern::as_str));
        size_of::<Self>() + size_of_val(&*self.inputs) + texts.map(|text| OVERHEAD + text.len()).sum::<usize>()
    }
}

/// One item of a node's `inputs`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[doc(hidden)]
pub struct Input {
    /// The node or instance that produces the files.
    pub of: Dependency,
    /// The one file or directory to take, or `None` for all outputs.
    pub path: Option<FilePath>,
    /// Where to put the files, or `None` for the default place.
    pub place: Option<FilePath>,
}

impl Input {
    /// Whether `PLACE/INDEX/PATH`, where the files of an array's instances go, is short enough for a [`FilePath`].
    pub(crate) fn fits_with_index(&self, producer: &str) -> bool {
        const INDEX_BYTES: usize = "/4294967295/".len();
        let above = self.place.as_ref().map_or(producer, FilePath::as_str);
        above.len() + INDEX_BYTES + self.path.as_ref().map_or(0, |path| path.as_str().len()) <= FilePath::MAX_BYTES
    }
}

/// The unique id of the cluster that wrote an object, which is the first part of the object's key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Namespace(pub [u64; 2]);

impl Namespace {
    /// Whether the clusters are the same, or restores lead from one cluster to both. A restore keeps the first half.
    #[doc(hidden)]
    pub const fn is_related_to(self, other: Self) -> bool {
        self.0[0] == other.0[0]
    }
}

/// Text that is not a [`Namespace`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a cluster's unique id consists of 32 lowercase hexadecimal digits")]
pub struct InvalidNamespace;

impl fmt::Display for Namespace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}{:016x}", self.0[0], self.0[1])
    }
}

impl FromStr for Namespace {
    type Err = InvalidNamespace;

    fn from_str(text: &str) -> Result<Self, InvalidNamespace> {
        let half = |half: &str| digest::from_hex(half).map(u64::from_be_bytes);
        let (high, low) = text.split_at_checked(16).ok_or(InvalidNamespace)?;
        half(high).zip(half(low)).map(|(high, low)| Self([high, low])).ok_or(InvalidNamespace)
    }
}

impl Serialize for Namespace {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Namespace {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

/// Names the object that identifies a cluster's store. A process that finds the object sees the same store.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StoreMarker {
    /// The cluster that wrote the object.
    pub namespace: Namespace,
    /// The lower half is random, and identifies the store. The upper half counts the marker's renewals.
    pub id: u64,
}

impl StoreMarker {
    const RENEWAL: u64 = 1 << 32;

    /// The same marker before any renewal. Its object is never deleted.
    #[doc(hidden)]
    #[must_use]
    pub const fn first(self) -> Self {
        Self { id: self.id % Self::RENEWAL, ..self }
    }

    /// The marker that replaces this one in the same store, so that earlier copies of the store lack it.
    #[doc(hidden)]
    #[must_use]
    pub fn renewed(self) -> Self {
        Self { id: self.id.checked_add(Self::RENEWAL).unwrap_or(self.first().id + Self::RENEWAL), ..self }
    }

    /// Whether the markers differ only by renewals.
    #[doc(hidden)]
    pub fn is_same_store(self, other: Self) -> bool {
        self.first() == other.first()
    }

    /// Whether this marker is a later renewal of `other`. The count wraps, because version 0.2.0 began it at random.
    #[doc(hidden)]
    pub fn supersedes(self, other: Self) -> bool {
        let is_ahead = other == other.first() || self.id.wrapping_sub(other.id).cast_signed() > 0;
        self.is_same_store(other) && self != self.first() && is_ahead
    }
}

/// Locates the objects of one attempt in the store. No two attempts have the same key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ObjectKey {
    /// The cluster that assigned the attempt.
    pub namespace: Namespace,
    /// The graph's number.
    pub graph: GraphNo,
    /// The node's number.
    pub node: NodeNo,
    /// The instance's index.
    pub index: u32,
    /// The attempt's fencing token.
    pub fence: Fence,
}

/// The files that an attempt stored. Its size does not depend on their number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Outputs {
    /// Where the files are.
    pub key: ObjectKey,
    /// The BLAKE3 digest of the listing, which holds the name, size and digest of each file.
    pub listing: ContentDigest,
    /// The number of regular files.
    pub files: u32,
    /// The total size of the files.
    pub bytes: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_renewal_supersedes_only_earlier_markers_of_its_store_also_when_the_count_wraps() {
        let marker = |id| StoreMarker { namespace: Namespace([1, 2]), id };
        for id in [7, 1 << 40, u64::MAX / 2, u64::MAX - (1 << 32), u64::MAX] {
            let (old, new) = (marker(id), marker(id).renewed().renewed());
            assert!(new.is_same_store(old) && new.supersedes(old) && new.supersedes(old.first()), "{id}");
            assert!(!old.supersedes(new) && !new.supersedes(new) && !old.first().supersedes(new), "{id}");
            assert!(!new.supersedes(marker(id ^ 1)), "{id}");
        }
    }

    #[test]
    fn a_namespace_has_exactly_one_spelling() {
        let namespace = Namespace([0xab, u64::MAX]);
        assert_eq!("00000000000000abffffffffffffffff".parse(), Ok(namespace));
        assert_eq!(namespace.to_string().parse(), Ok(namespace));
        for text in ["", "ab", "00000000000000ABffffffffffffffff", "+0000000000000abffffffffffffffff", &"é".repeat(16)]
        {
            assert_eq!(text.parse::<Namespace>(), Err(InvalidNamespace), "{text}");
        }
    }
}
