//! The whole files that are known to be unchanged, and where each of them is.
//!
//! Each has an inotify watch. The kernel reports a write, a truncation, the closing of a descriptor or mapping that
//! could write, and the file's deletion. Any of them ends the watch and removes the entry. Unlike timestamps, this does
//! not depend on the clock or the file system, and a program cannot undo it.

use std::collections::BTreeMap;
use std::fs::{File, Metadata};
use std::mem::MaybeUninit;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use antfarm_model::{ContentDigest, FilePath};
use rustix::fs::inotify::{self, CreateFlags, ReadFlags, Reader, WatchFlags};
use rustix::io::Errno;

use super::Name;

/// The most whole files, in the cache and in attempts together. All of a user's processes may have as few as 8,192
/// watches.
pub(crate) const MAX_FILES: usize = 1_024;

/// A watch descriptor. The kernel hands them out in rising order.
pub(super) type WatchId = i32;

#[derive(Default)]
pub(super) struct Watched {
    /// Opened on first use.
    inotify: Option<OwnedFd>,
    files: BTreeMap<WatchId, WatchedFile>,
}

#[derive(Clone)]
pub(super) struct WatchedFile {
    /// The digest of the listing that has the file. `None` during its upload.
    pub(super) listing: Option<ContentDigest>,
    /// The file's path in that listing.
    pub(super) listed_as: FilePath,
    pub(super) identity: Identity,
    pub(super) place: Place,
}

/// What must stay the same besides the content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Identity {
    device: u64,
    pub(super) inode: u64,
    pub(super) size: u64,
    owner: (u32, u32),
}

#[derive(Clone, PartialEq, Eq)]
pub(super) enum Place {
    Cache(Name),
    /// At `path` in the directory of an attempt. If that has ended, the file is on its way to the cache.
    Attempt {
        root: PathBuf,
        path: FilePath,
        has_ended: bool,
    },
}

impl Watched {
    /// Watches an open file, unless it is watched already or the kernel refuses.
    pub(super) fn add(&mut self, file: &File, entry: WatchedFile) {
        self.read_events();
        if self.inotify.is_none() {
            self.inotify = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK).ok();
        }
        let Some(inotify) = self.inotify.as_ref().filter(|_| self.files.len() < MAX_FILES) else { return };
        let changes = WatchFlags::MODIFY | WatchFlags::CLOSE_WRITE | WatchFlags::ONESHOT;
        match inotify::add_watch(inotify, format!("/proc/self/fd/{}", file.as_raw_fd()), changes) {
            Ok(id) => drop(self.files.entry(id).or_insert(entry)),
            Err(error) => tracing::debug!(%error, "cannot watch a file, so it is not cached"),
        }
    }

    /// If no file can be added, forgets the oldest one in the cache and returns its name.
    pub(super) fn make_room(&mut self) -> Option<Name> {
        self.read_events();
        if self.files.len() < MAX_FILES {
            return None;
        }
        let (id, name) = self.files.iter().find_map(|(id, file)| Some((*id, file.cached_as()?)))?;
        self.remove(id);
        Some(name)
    }

    pub(super) fn remove(&mut self, id: WatchId) {
        if let Some(inotify) = self.files.remove(&id).and(self.inotify.as_ref()) {
            let _ = inotify::remove_watch(inotify, id); // an event may have ended it
        }
    }

    /// The files that have not changed until now.
    pub(super) fn unchanged(&mut self) -> &mut BTreeMap<WatchId, WatchedFile> {
        self.read_events();
        &mut self.files
    }

    fn read_events(&mut self) {
        let Some(inotify) = self.inotify.as_ref().filter(|_| !self.files.is_empty()) else { return };
        let mut buffer = [MaybeUninit::uninit(); 1_024];
        let mut events = Reader::new(inotify, &mut buffer);
        loop {
            match events.next() {
                Ok(event) if !event.events().contains(ReadFlags::QUEUE_OVERFLOW) => {
                    self.files.remove(&event.wd());
                }
                Err(Errno::AGAIN) => return,
                // Events are lost, so any file may have changed.
                Ok(_) | Err(_) => return *self = Self::default(),
            }
        }
    }
}

impl WatchedFile {
    pub(super) fn cached_as(&self) -> Option<Name> {
        if let Place::Cache(name) = self.place { Some(name) } else { None }
    }

    pub(super) fn is_in(&self, directory: &Path) -> bool {
        matches!(&self.place, Place::Attempt { root, .. } if root.as_os_str() == directory.as_os_str())
    }

    pub(super) fn is_returning(&self) -> bool {
        matches!(self.place, Place::Attempt { has_ended: true, .. })
    }
}

impl From<&Metadata> for Identity {
    fn from(file: &Metadata) -> Self {
        Self { device: file.dev(), inode: file.ino(), size: file.len(), owner: (file.uid(), file.gid()) }
    }
}
