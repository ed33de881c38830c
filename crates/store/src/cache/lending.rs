//! Moves whole files between the cache and the directories of attempts, so that neither side copies them.
//!
//! ```text
//!  outputs, or a read-only copy of an input ── attempt ends ──▶ cache ── rename ──▶ next attempt ──▶ cache …
//! ```
//!
//! A file belongs to one attempt at a time, so permissions need not protect it. It passes to the next one only if it is
//! [unchanged](super::watched), has no other name, and no process has it open. Every failure only causes a copy.

use std::collections::BTreeSet;
use std::fs::File;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;
use std::time::Duration;

use antfarm_files::{EntryKind, Filter, Placer, move_file, open_file, select};
use antfarm_model::{ContentDigest, FilePath, FilePattern};

use super::watched::{Identity, Place, WatchId, WatchedFile};
use super::{Cache, Name};
use crate::listing::digest;
use crate::lock;

/// A smaller file is copied about as fast as it is moved.
pub(crate) const MIN_FILE_BYTES: u64 = 64 << 10;

/// Outputs with more entries are not cached, because that takes a second walk.
const MAX_OUTPUT_ENTRIES: usize = 4_096;

/// How long a download waits for a file of an attempt that has ended.
const RETURN_TIMEOUT: Duration = Duration::from_millis(250);

/// What a program may do with its inputs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// They are verified against their digests, and never return to the cache.
    Writable,
    /// They have no write permission, and return to the cache.
    ReadOnly,
}

/// An input that is large enough to be moved.
pub(crate) struct WholeFile {
    pub(crate) listing: ContentDigest,
    pub(crate) listed_as: FilePath,
    pub(crate) digest: ContentDigest,
    pub(crate) size: u64,
    /// Where it goes in the attempt's directory.
    pub(crate) path: FilePath,
    pub(crate) mode: u32,
}

/// Files that have left an attempt's directory, and that no other attempt may have yet. Dropping it discards them.
pub struct Returned {
    cache: Cache,
    files: Vec<(WatchId, Name, u64)>,
    has_other_names: bool,
}

impl Access {
    pub(crate) fn mode(self, listed: u32) -> u32 {
        match self {
            Self::Writable => listed,
            Self::ReadOnly => listed & !0o222,
        }
    }
}

impl Cache {
    /// Watches the large outputs in `root`. Call it before their upload reads them, and
    /// [`outputs_stored`](Self::outputs_stored) after it. Blocks.
    #[doc(hidden)]
    pub fn watch_outputs(&self, root: &Path, patterns: &[FilePattern]) {
        for entry in select(root, patterns, Filter::Everything, MAX_OUTPUT_ENTRIES).unwrap_or_default() {
            if matches!(entry.kind, EntryKind::File { size: MIN_FILE_BYTES.., .. }) {
                self.watch(root, &entry.path, None, &entry.path);
            }
        }
    }

    /// Lets the watched outputs in `root` enter the cache, as the files of this listing.
    #[doc(hidden)]
    pub fn outputs_stored(&self, root: &Path, listing: ContentDigest) {
        for file in lock(&self.0.watched).unchanged().values_mut().filter(|file| file.is_in(root)) {
            file.listing.get_or_insert(listing);
        }
    }

    /// Makes downloads wait briefly for the files in `root`, because [`take_back`](Self::take_back) follows.
    #[doc(hidden)]
    pub fn expect_return(&self, root: &Path) {
        for file in lock(&self.0.watched).unchanged().values_mut().filter(|file| file.is_in(root)) {
            if let Place::Attempt { has_ended, .. } = &mut file.place {
                *has_ended = true;
            }
        }
    }

    /// Moves the unchanged files out of the directory of an attempt that has ended. Blocks.
    #[doc(hidden)]
    pub fn take_back(&self, root: &Path) -> Returned {
        let lent: Vec<(WatchId, WatchedFile)> = (lock(&self.0.watched).unchanged().iter())
            .filter(|(_, file)| file.is_in(root))
            .map(|(id, file)| (*id, file.clone()))
            .collect();
        let (mut files, mut has_other_names) = (Vec::new(), false);
        for (id, WatchedFile { listing, identity, place, .. }) in lent {
            let Place::Attempt { path, .. } = place else { continue };
            let name = Name::Object(digest(format!("{listing:?} {identity:?}").as_bytes()));
            let found = open_file(root, &path).and_then(|file| file.metadata());
            if listing.is_some()
                && found.as_ref().is_ok_and(|found| Identity::from(found) == identity)
                && lock(&self.0.directory).adopt(name, identity.size, |target| move_file(root, &path, target))
            {
                files.push((id, name, identity.inode));
                has_other_names |= found.is_ok_and(|found| found.nlink() > 1);
            } else {
                lock(&self.0.watched).remove(id);
                self.0.returns.send_replace(());
            }
        }
        Returned { cache: self.clone(), files, has_other_names }
    }

    /// Whether a file of this listing is in the cache, or about to be.
    pub(crate) fn has_file_of(&self, listing: ContentDigest) -> bool {
        let is_available = |file: &WatchedFile| file.cached_as().is_some() || file.is_returning();
        lock(&self.0.watched).unchanged().values().any(|file| file.listing == Some(listing) && is_available(file))
    }

    /// Waits until each wanted file that an ended attempt still has is in the cache or discarded.
    pub(crate) async fn await_returns(&self, wanted: &[WholeFile]) {
        let is_awaited = |wanted: &WholeFile| {
            let mut watched = lock(&self.0.watched);
            let mut same = watched.unchanged().values().filter(|file| wanted.matches(file));
            same.clone().any(WatchedFile::is_returning) && same.all(|file| file.cached_as().is_none())
        };
        let mut returns = self.0.returns.subscribe();
        let all_returned = async { while wanted.iter().any(is_awaited) && returns.changed().await.is_ok() {} };
        let _ = tokio::time::timeout(RETURN_TIMEOUT, all_returned).await; // the download copies the others
    }

    /// Moves a file from the cache into `root`, which `placer` has open. Returns whether it did. Blocks.
    pub(crate) fn lend(&self, wanted: &WholeFile, access: Access, root: &Path, placer: &mut Placer) -> bool {
        let Some((id, name, identity)) = self.claim(wanted, root) else { return false };
        let is_intact = |file: &File| {
            let is_same = |found: std::fs::Metadata| Identity::from(&found) == identity && found.nlink() == 1;
            identity.size == wanted.size
                && file.metadata().is_ok_and(is_same)
                && !has_attributes(file)
                && (access == Access::ReadOnly || has_digest(file, wanted.digest))
        };
        let cached = lock(&self.0.directory).give_up(name);
        let is_moved = cached.is_some_and(|(file, source)| {
            is_intact(&file) && placer.adopt(&wanted.path, access.mode(wanted.mode), &source, &file).is_ok()
        });
        if !is_moved {
            lock(&self.0.directory).remove(name);
        }
        if !is_moved || access == Access::Writable {
            lock(&self.0.watched).remove(id);
        }
        is_moved
    }

    /// Watches a read-only copy that a download has written and closed, so that it enters the cache later. Blocks.
    pub(crate) fn watch_copy(&self, root: &Path, copy: &WholeFile) {
        self.watch(root, &copy.path, Some(copy.listing), &copy.listed_as);
    }

    fn claim(&self, wanted: &WholeFile, root: &Path) -> Option<(WatchId, Name, Identity)> {
        let mut watched = lock(&self.0.watched);
        let mut same = watched.unchanged().iter_mut().filter(|(_, file)| wanted.matches(file));
        same.find_map(|(id, file)| {
            let name = file.cached_as()?;
            file.place = Place::Attempt { root: root.to_owned(), path: wanted.path.clone(), has_ended: false };
            Some((*id, name, file.identity))
        })
    }

    fn watch(&self, root: &Path, path: &FilePath, listing: Option<ContentDigest>, listed_as: &FilePath) {
        let Ok((found, file)) = open_file(root, path).and_then(|file| Ok((file.metadata()?, file))) else { return };
        let limits = self.0.limits;
        if found.uid() != rustix::process::geteuid().as_raw() || found.len() > limits.bytes || limits.files == 0 {
            return;
        }
        let place = Place::Attempt { root: root.to_owned(), path: path.clone(), has_ended: false };
        let entry = WatchedFile { listing, listed_as: listed_as.clone(), identity: Identity::from(&found), place };
        let mut watched = lock(&self.0.watched);
        let evicted = watched.make_room();
        watched.add(&file, entry);
        drop(watched);
        if let Some(name) = evicted {
            lock(&self.0.directory).remove(name);
        }
    }
}

impl Returned {
    /// Whether a file has a hard link, so that its directory must be removed before the [offer](Self::offer).
    pub fn has_other_names(&self) -> bool {
        self.has_other_names
    }

    /// Offers the files to other attempts. `open_inodes` lists the files that
    /// the attempt's remaining processes have open or mapped, or returns `None` if that is unknown. Blocks.
    pub fn offer(mut self, open_inodes: impl FnOnce() -> Option<BTreeSet<u64>>) {
        let Some(open) = (!self.files.is_empty()).then(open_inodes).flatten() else { return };
        let mut watched = lock(&self.cache.0.watched);
        let unchanged = watched.unchanged();
        self.files.retain(|(id, name, inode)| {
            let closed = unchanged.get_mut(id).filter(|_| !open.contains(inode));
            closed.map(|file| file.place = Place::Cache(*name)).is_none()
        });
    }
}

impl Drop for Returned {
    fn drop(&mut self) {
        for (id, name, _) in &self.files {
            lock(&self.cache.0.watched).remove(*id);
            lock(&self.cache.0.directory).remove(*name);
        }
        self.cache.0.returns.send_replace(());
    }
}

impl WholeFile {
    fn matches(&self, file: &WatchedFile) -> bool {
        file.listing == Some(self.listing) && file.listed_as == self.listed_as
    }
}

/// Whether the file may have extended attributes that a copy would lack. A security module labels every file.
fn has_attributes(file: &File) -> bool {
    let mut names = [0_u8; 256];
    match rustix::fs::flistxattr(file, &mut names[..]) {
        Ok(length) => {
            let is_label = |name: &[u8]| name.is_empty() || name == b"security.selinux";
            !names[..length].split(|byte| *byte == 0).all(is_label)
        }
        Err(error) => error != rustix::io::Errno::NOTSUP,
    }
}

fn has_digest(file: &File, expected: ContentDigest) -> bool {
    blake3::Hasher::new().update_reader(file).is_ok_and(|hasher| ContentDigest(hasher.finalize().into()) == expected)
}
