//! A graph's `files` as one canonical archive.

mod canonical;
mod datasets;
mod pack;
mod read;
mod stream;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::io::Write;
use std::ops::Range;

use antfarm_model::{ContentDigest, FilePath};
use sha2::{Digest, Sha256};

use crate::{Entry, EntryKind, PlaceError, Placer};
pub use datasets::InvalidDatasets;
pub use pack::PackError;
pub use read::BundleError;

/// Checked entries in an uncompressed tar archive.
///
/// The archive depends only on the paths, contents, link targets and executable bits. Times, owners, the umask and the
/// program that packed the files do not change it.
#[derive(Clone, PartialEq, Eq)]
pub struct Bundle {
    archive: Vec<u8>,
    digest: ContentDigest,
    /// The entries, each with the range of its content in the archive.
    entries: Vec<(Entry, Range<usize>)>,
}

/// The digest of a canonical archive, which is its SHA-256.
pub fn bundle_digest(archive: &[u8]) -> ContentDigest {
    ContentDigest(Sha256::digest(archive).into())
}

impl Bundle {
    /// The digest that identifies the bundle.
    pub fn digest(&self) -> ContentDigest {
        self.digest
    }

    /// The canonical archive.
    pub fn archive(&self) -> &[u8] {
        &self.archive
    }

    /// The canonical archive, without a copy.
    pub fn into_archive(self) -> Vec<u8> {
        self.archive
    }

    /// The paths of the files, links and empty directories, in order.
    pub fn paths(&self) -> impl Iterator<Item = &FilePath> {
        self.own_entries().map(|(entry, _)| &entry.path)
    }

    /// The paths that only one of the bundles has, or at which they differ, in order.
    pub fn differences<'a>(old: Option<&'a Self>, new: Option<&'a Self>) -> BTreeSet<&'a FilePath> {
        let [old, new] = [old, new].map(|bundle| {
            let entries = bundle.into_iter().flat_map(|it| it.own_entries().map(move |entry| (it, entry)));
            let entries =
                entries.map(|(it, (entry, content))| (&entry.path, (&entry.kind, &it.archive[content.clone()])));
            entries.collect::<BTreeMap<_, _>>()
        });
        old.keys().chain(new.keys()).copied().filter(|path| old.get(path) != new.get(path)).collect()
    }

    /// The number of regular files.
    pub fn file_count(&self) -> u32 {
        let files = self.own_entries().filter(|(entry, _)| matches!(entry.kind, EntryKind::File { .. }));
        files.count().try_into().unwrap_or(u32::MAX)
    }

    /// Writes all entries. After an error, the earlier ones remain.
    pub fn unpack(&self, placer: &mut Placer) -> Result<(), PlaceError> {
        self.own_entries().try_for_each(|(Entry { path, kind }, content)| match kind {
            EntryKind::Directory { mode } => placer.directory(path, *mode),
            EntryKind::Link { target } => placer.link(path, target),
            EntryKind::File { mode, .. } => {
                let written = placer.file(path, *mode)?.write_all(&self.archive[content.clone()]);
                written.map_err(|cause| PlaceError::io(path.as_str(), cause))
            }
        })
    }

    /// The entries other than the list of datasets, which is only for the queens.
    fn own_entries(&self) -> impl Iterator<Item = &(Entry, Range<usize>)> {
        self.entries.iter().filter(|(entry, _)| !datasets::is_list(entry))
    }
}

impl fmt::Debug for Bundle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Bundle").field("digest", &self.digest).field("entries", &self.entries).finish_non_exhaustive()
    }
}
