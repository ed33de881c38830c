//! Datasets: a submitter's large files, which are in the object store, and which a bundle lists by their digests.

use super::{ContentDigest, FilePath};

/// The largest dataset that a cluster accepts unless it is configured otherwise, in bytes of its files.
pub const DEFAULT_DATASET_BYTES: u64 = 64 << 30;

/// The maximum number of datasets of one bundle.
pub const MAX_DATASETS: usize = 8_192;

/// The file of a bundle that lists its datasets, one digest in each line.
pub const DATASETS_FILE: &str = ".antfarm-datasets";

/// An item of a node's `inputs` that names a dataset instead of a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DatasetInput {
    /// The digest of the dataset's listing, or [`Self::LOCAL`].
    pub dataset: ContentDigest,
    /// The one file or directory to take, or `None` for all.
    pub path: Option<FilePath>,
    /// With `path`, its new name. Otherwise, the directory for all files. `None` keeps the paths unchanged.
    pub place: Option<FilePath>,
}

impl DatasetInput {
    /// What precedes the digest in a document and in messages.
    pub const PREFIX: &str = "dataset:";

    /// Stands for a local path that the submitter has not replaced yet. No bundle has such a dataset.
    pub const LOCAL: ContentDigest = ContentDigest([0; 32]);

    /// How a name in a worker's arguments begins. A digest follows, or in a submitter's document a local path.
    pub const NAME_PREFIX: &str = ".dataset-";

    /// The input that a name in the arguments stands for: all files, in a directory of that name.
    pub fn named(name: &str) -> Option<Self> {
        let dataset = name.strip_prefix(Self::NAME_PREFIX)?.parse().ok()?;
        Some(Self { dataset, path: None, place: Some(FilePath::new(name).ok()?) })
    }

    /// The strings in a JSON value that [`Self::named`] accepts, with repetitions. Takes linear time.
    pub fn names_in(json: &str) -> impl Iterator<Item = &str> {
        const MAX_BYTES: usize = 80;
        json.match_indices("\".dataset-").filter(|(at, _)| !json[..*at].ends_with('\\')).filter_map(|(at, _)| {
            let rest = &json[at + 1..];
            let name = &rest[..rest.bytes().take(MAX_BYTES).position(|byte| byte == b'"')?];
            Self::named(name).map(|_| name)
        })
    }

    /// An upper bound on the stored size in bytes, which also approximates the size in memory.
    pub fn bytes(&self) -> usize {
        const OVERHEAD: usize = 32;
        let paths = self.path.iter().chain(&self.place);
        size_of::<Self>() + paths.map(|path| OVERHEAD + path.as_str().len()).sum::<usize>()
    }
}
