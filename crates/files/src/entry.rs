//! Files, directories and links, and the rules that keep a set of them inside one directory.

use antfarm_model::{FilePath, InvalidPath};

/// The bits of a mode that are kept. Setuid, setgid and the sticky bit are not.
pub(crate) const PERMISSION_BITS: u32 = 0o777;

/// The maximum number of characters of an invalid name that an error repeats.
const SHOWN_CHARACTERS: usize = 200;

/// A file, directory or symbolic link below some directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The path, relative to that directory.
    pub path: FilePath,
    /// What is at the path.
    pub kind: EntryKind,
}

/// The type of an [`Entry`], with its attributes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum EntryKind {
    /// A directory.
    Directory {
        /// The permission bits, at most `0o777`.
        mode: u32,
    },
    /// A regular file.
    File {
        /// The permission bits, at most `0o777`.
        mode: u32,
        /// The size in bytes.
        size: u64,
    },
    /// A symbolic link.
    Link {
        /// The target, relative to the link's directory.
        target: String,
    },
}

/// An entry that is never packed or placed. Messages quote and escape names.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UnsafeEntry {
    /// The name is not a [`FilePath`].
    #[error("{0:?}: {1}")]
    Path(String, InvalidPath),
    /// The name or the link's target is not UTF-8.
    #[error("{0:?}: names and link targets must be UTF-8")]
    NotUtf8(String),
    /// The entry has another type than those of [`EntryKind`].
    #[error("{:?} is {}; only regular files, directories and symbolic links are allowed", .0.as_str(), .1)]
    Special(FilePath, &'static str),
    /// The link's target may be outside the directory.
    #[error("the link {:?} to {target:?} is refused: {reason}", .path.as_str())]
    Link {
        /// The link.
        path: FilePath,
        /// The start of its target.
        target: String,
        /// The rule that the target breaks.
        reason: &'static str,
    },
    /// Two entries have the same path.
    #[error("{:?} appears twice", .0.as_str())]
    Duplicate(FilePath),
    /// The first path is below the second, which is a file or a link.
    #[error("{:?} is below {:?}, which is not a directory", .0.as_str(), .1.as_str())]
    BelowNonDirectory(FilePath, FilePath),
}

/// Checks that no path appears twice or below a file or link, and that no link leaves the directory.
///
/// The entries may be in any order, and need not include their parents.
pub fn check_entries(entries: &[Entry]) -> Result<(), UnsafeEntry> {
    for entry in entries {
        if let EntryKind::Link { target } = &entry.kind {
            check_link(&entry.path, target)?;
        }
    }
    // In this order, the entries below a path follow it directly.
    let mut sorted: Vec<&Entry> = entries.iter().collect();
    sorted.sort_by(|a, b| a.path.as_str().split('/').cmp(b.path.as_str().split('/')));
    for (entry, next) in sorted.iter().zip(sorted.iter().skip(1)) {
        match next.path.below(&entry.path) {
            Some("") => return Err(UnsafeEntry::Duplicate(next.path.clone())),
            Some(_) if !matches!(entry.kind, EntryKind::Directory { .. }) => {
                return Err(UnsafeEntry::BelowNonDirectory(next.path.clone(), entry.path.clone()));
            }
            Some(_) | None => {}
        }
    }
    Ok(())
}

/// Checks that a link at `path`, whose parents are real directories, resolves inside the root whatever other links exist.
///
/// A `..` after a name is refused because that name could itself be a link to a shallower directory.
pub(crate) fn check_link(path: &FilePath, target: &str) -> Result<(), UnsafeEntry> {
    let names = || target.split('/').filter(|name| !matches!(*name, "" | "."));
    let ascents = names().take_while(|name| *name == "..").count();
    let reason = if target.is_empty() || target.contains('\0') || target.len() > FilePath::MAX_BYTES {
        "its target is empty, too long or contains a NUL character"
    } else if target.starts_with('/') {
        "its target must be relative, not absolute"
    } else if ascents > path.as_str().matches('/').count() {
        "it leaves the directory"
    } else if names().skip(ascents).any(|name| name == "..") {
        "its target may have `..` only at the start"
    } else {
        return Ok(());
    };
    Err(UnsafeEntry::Link { path: path.clone(), target: shown(target.as_bytes()), reason })
}

/// Checks a name from a file system or an archive.
pub(crate) fn path_of(name: &[u8]) -> Result<FilePath, UnsafeEntry> {
    let text = str::from_utf8(name).map_err(|_| UnsafeEntry::NotUtf8(shown(name)))?;
    FilePath::new(text).map_err(|why| UnsafeEntry::Path(shown(name), why))
}

/// Checks the target of a link from a file system or an archive.
pub(crate) fn link_of(path: &FilePath, target: &[u8]) -> Result<EntryKind, UnsafeEntry> {
    let target = str::from_utf8(target).map_err(|_| UnsafeEntry::NotUtf8(path.to_string()))?;
    check_link(path, target)?;
    Ok(EntryKind::Link { target: target.to_owned() })
}

/// The start of unchecked text, for an error.
pub(crate) fn shown(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    match text.char_indices().nth(SHOWN_CHARACTERS) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.into_owned(),
    }
}
