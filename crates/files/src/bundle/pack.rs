//! Packs files from a directory into a bundle.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::io::Read;
use std::path::Path;

use antfarm_model::{ContentDigest, DATASETS_FILE, FilePath, FilePattern};

use super::canonical::{BLOCK_BYTES, Layout};
use super::{Bundle, datasets};
use crate::{Entry, EntryKind, Filter, SelectError, open_file, select};

/// How many of the largest files an error names.
const NAMED_FILES: usize = 3;

/// How many entries are selected even if they cannot fit, so that the error can name the largest.
const MIN_SELECTED_ENTRIES: usize = 100_000;

/// Why files could not be packed.
#[derive(Debug, thiserror::Error)]
pub enum PackError {
    /// The files could not be selected or read.
    #[error(transparent)]
    Select(#[from] SelectError),
    /// The archive would exceed the limit. No file was read.
    #[error("the bundle would have {bytes} bytes, more than the limit of {max_bytes}{}", list(.largest, *.files))]
    TooLarge {
        /// The size that the archive would have.
        bytes: u64,
        /// The limit.
        max_bytes: u64,
        /// The number of regular files.
        files: usize,
        /// The largest of them, with their sizes.
        largest: Vec<(FilePath, u64)>,
    },
    /// A file's size changed after it was selected.
    #[error("{:?} changed while it was packed", .0.as_str())]
    Changed(FilePath),
}

impl PackError {
    /// Whether the files would fit a higher limit.
    pub fn is_too_large(&self) -> bool {
        matches!(self, Self::TooLarge { .. } | Self::Select(SelectError::TooMany(_)))
    }
}

impl Bundle {
    /// Packs what the patterns select below `root` with [`Filter::Sources`], into an archive of at most `max_bytes`.
    pub fn pack(root: &Path, patterns: &[FilePattern], max_bytes: u64) -> Result<Self, PackError> {
        Self::pack_with(root, patterns, max_bytes, &[], &BTreeSet::new())
    }

    /// Like [`Self::pack`], but lists `datasets`, and leaves out the files at and below the paths in `sent`.
    #[doc(hidden)]
    pub fn pack_with(
        root: &Path,
        patterns: &[FilePattern],
        max_bytes: u64,
        sent: &[FilePath],
        datasets: &BTreeSet<ContentDigest>,
    ) -> Result<Self, PackError> {
        let max_entries = (usize::try_from(max_bytes).unwrap_or(usize::MAX) / BLOCK_BYTES).max(MIN_SELECTED_ENTRIES);
        let mut entries =
            if patterns.is_empty() { Vec::new() } else { select(root, patterns, Filter::Sources, max_entries)? };
        entries.retain(|entry| !datasets::is_list(entry) && sent.iter().all(|it| entry.path.below(it).is_none()));
        let list = datasets::text(datasets);
        if !list.is_empty() {
            let path = FilePath::new(DATASETS_FILE).expect("a valid path");
            let at = entries.partition_point(|entry| entry.path < path);
            entries.insert(at, Entry { path, kind: EntryKind::File { mode: 0o644, size: list.len() as u64 } });
        }
        let layout = Layout::new(entries);
        if layout.bytes() > max_bytes {
            return Err(too_large(&layout, max_bytes));
        }
        layout.write(|path, size, archive| {
            if path.as_str() == DATASETS_FILE {
                archive.extend(list.bytes());
                return Ok(());
            }
            // The extra byte reveals a file that has grown.
            let read = open_file(root, path).and_then(|file| file.take(size + 1).read_to_end(archive));
            let read = read.map_err(|cause| SelectError::io(Path::new(path.as_str()), cause))?;
            if read as u64 == size { Ok(()) } else { Err(PackError::Changed(path.clone())) }
        })
    }
}

fn too_large(layout: &Layout, max_bytes: u64) -> PackError {
    let sized = |entry: &Entry| match entry.kind {
        EntryKind::File { size, .. } => Some((entry.path.clone(), size)),
        EntryKind::Directory { .. } | EntryKind::Link { .. } => None,
    };
    let mut largest: Vec<(FilePath, u64)> = layout.entries().iter().filter_map(sized).collect();
    let files = largest.len();
    largest.sort_by_key(|(_, size)| Reverse(*size));
    largest.truncate(NAMED_FILES);
    PackError::TooLarge { bytes: layout.bytes(), max_bytes, files, largest }
}

fn list(largest: &[(FilePath, u64)], files: usize) -> String {
    let named: Vec<String> = largest.iter().map(|(path, size)| format!("{:?} ({size} bytes)", path.as_str())).collect();
    match files {
        0 => String::new(),
        1..=NAMED_FILES => format!("; it holds {}", named.join(", ")),
        _ => format!("; the largest of its {files} files are {}", named.join(", ")),
    }
}
