//! The files of the cache, in the order of their use and within their limits.

use std::collections::BTreeMap;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use antfarm_model::MAX_BUNDLE_BYTES;
use rustix::fs::{Mode, OFlags, StatVfs};

use super::Name;

/// A file counts as a multiple of this size.
const DISK_BLOCK_BYTES: u64 = 4_096;

/// The cache leaves one part in this many of its file system's bytes and inodes free, up to `MAX_RESERVE`.
const RESERVE_DIVISOR: u64 = 10;

const MAX_RESERVE: Space = Space { bytes: 4 << 30, files: 100_000 };

/// An amount of disk space and inodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Space {
    /// The disk space, in bytes.
    pub bytes: u64,
    /// The number of inodes.
    pub files: u64,
}

impl Space {
    /// Adds a file of `size` bytes.
    pub(crate) fn add(&mut self, size: u64) {
        self.bytes = self.bytes.saturating_add(disk_bytes(size));
        self.files += 1;
    }

    /// What remains without `other`, at least zero.
    #[must_use]
    pub fn minus(self, other: Self) -> Self {
        Self { bytes: self.bytes.saturating_sub(other.bytes), files: self.files.saturating_sub(other.files) }
    }

    /// Whether neither amount exceeds that of `other`.
    pub fn is_within(self, other: Self) -> bool {
        self.bytes <= other.bytes && self.files <= other.files
    }
}

pub(super) struct Directory {
    path: PathBuf,
    limits: Space,
    is_scanned: bool,
    /// Each file's size, and its key in `by_use`.
    files: BTreeMap<Name, (u64, u64)>,
    by_use: BTreeMap<u64, Name>,
    bytes: u64,
}

impl Directory {
    pub(super) fn new(path: PathBuf, limits: Space) -> Self {
        Self { path, limits, is_scanned: false, files: BTreeMap::new(), by_use: BTreeMap::new(), bytes: 0 }
    }

    /// See [`Cache::prepare`](super::Cache::prepare). The blocks that are already cached are evicted last.
    pub(super) fn prepare(&mut self, inputs: Space, blocks: &BTreeMap<Name, u64>) -> bool {
        self.scan();
        let (mut cached, mut uncached_and_inputs, mut all) = (Space::default(), inputs, Space::default());
        for (name, size) in blocks {
            all.add(*size);
            if let Some(size) = self.forget(*name) {
                self.record(*name, size);
                cached.add(size);
            } else {
                uncached_and_inputs.add(*size);
            }
        }
        let others = Space { bytes: self.bytes, files: self.files.len() as u64 }.minus(cached);
        // Blocks that do not fit together would only evict everything else, and then each other.
        let fits = all.is_within(self.limits) && self.missing(uncached_and_inputs).is_within(others);
        self.evict(Space::default(), self.missing(if fits { uncached_and_inputs } else { inputs }));
        fits
    }

    /// Opens a file and marks it as used. Also gives space back if other writers have filled the file system.
    pub(super) fn open(&mut self, name: Name) -> Option<(File, u64)> {
        self.scan();
        let found = self.forget(name).and_then(|size| {
            let opened = self.open_untrusted(name);
            match opened {
                Ok(_) => self.record(name, size),
                Err(_) => remove_any(&self.file(name)),
            }
            Some((opened.ok()?, size))
        });
        self.make_room(Space::default());
        found
    }

    /// Creates an empty file that counts as `size` bytes. `None` if there is no room.
    pub(super) fn create(&mut self, name: Name, size: u64) -> io::Result<Option<File>> {
        self.scan();
        self.remove(name);
        DirBuilder::new().recursive(true).mode(0o700).create(&self.path)?;
        let needed = Space { bytes: disk_bytes(size), files: 1 };
        if needed.bytes > self.limits.bytes || !self.make_room(needed) {
            return Ok(None);
        }
        let file = OpenOptions::new().write(true).create_new(true).mode(0o400).open(self.file(name))?;
        self.record(name, size);
        Ok(Some(file))
    }

    /// Calls `move_to` with the path for a file of `size` bytes that is already on the disk. Returns whether there was
    /// room and the move succeeded.
    pub(super) fn adopt(&mut self, name: Name, size: u64, move_to: impl FnOnce(&Path) -> io::Result<()>) -> bool {
        self.scan();
        self.remove(name);
        let needed = Space { bytes: disk_bytes(size), files: 1 };
        let is_moved = needed.is_within(self.limits)
            && self.evict(needed, self.missing(Space::default()))
            && DirBuilder::new().recursive(true).mode(0o700).create(&self.path).is_ok()
            && move_to(&self.file(name)).is_ok();
        if is_moved {
            self.record(name, size);
        }
        is_moved
    }

    /// Stops counting a file, and returns it with its path. The caller must move or [remove](Self::remove) it.
    pub(super) fn give_up(&mut self, name: Name) -> Option<(File, PathBuf)> {
        self.forget(name)?;
        Some((self.open_untrusted(name).ok()?, self.file(name)))
    }

    /// A link must not be followed, and a FIFO must not block.
    fn open_untrusted(&self, name: Name) -> io::Result<File> {
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::CLOEXEC;
        Ok(rustix::fs::open(self.file(name), flags, Mode::empty())?.into())
    }

    pub(super) fn remove(&mut self, name: Name) {
        self.forget(name);
        remove_any(&self.file(name));
    }

    /// Evicts files until `needed` more are within the limits and leave the reserve free. Returns whether they are.
    fn make_room(&mut self, needed: Space) -> bool {
        self.evict(needed, self.missing(needed))
    }

    /// What the file system lacks to take `needed` and keep its reserve. The cache's directory may not exist yet.
    fn missing(&self, needed: Space) -> Space {
        let disk = self.path.ancestors().find_map(|path| rustix::fs::statvfs(path).ok());
        disk.map_or_default(|disk| shortfall(&disk, needed))
    }

    /// Evicts files until `needed` more are within the limits and `missing` is freed. Returns whether both hold.
    fn evict(&mut self, needed: Space, missing: Space) -> bool {
        let allowed = Space {
            bytes: allowance(self.limits.bytes, self.bytes, needed.bytes, missing.bytes),
            files: allowance(self.limits.files, self.files.len() as u64, needed.files, missing.files),
        };
        while self.bytes + needed.bytes > allowed.bytes || self.files.len() as u64 + needed.files > allowed.files {
            let Some((_, &oldest)) = self.by_use.first_key_value() else { return false };
            self.remove(oldest);
        }
        true
    }

    /// Takes over the files of an earlier process, once.
    fn scan(&mut self) {
        if std::mem::replace(&mut self.is_scanned, true) {
            return;
        }
        let mut found = Vec::new();
        for entry in fs::read_dir(&self.path).into_iter().flatten().flatten() {
            let Some(name) = entry.file_name().to_str().and_then(Name::parse) else { continue };
            match entry.metadata() {
                Ok(file) if file.is_file() && file.len() <= MAX_BUNDLE_BYTES => {
                    found.push((file.modified().ok(), name, file.len()));
                }
                Ok(_) | Err(_) => remove_any(&entry.path()),
            }
        }
        found.sort_unstable();
        for (_, name, size) in found {
            self.record(name, size);
        }
    }

    fn record(&mut self, name: Name, size: u64) {
        let used = self.by_use.last_key_value().map_or(0, |(latest, _)| latest + 1);
        self.files.insert(name, (size, used));
        self.by_use.insert(used, name);
        self.bytes += disk_bytes(size);
    }

    fn forget(&mut self, name: Name) -> Option<u64> {
        let (size, used) = self.files.remove(&name)?;
        self.by_use.remove(&used);
        self.bytes -= disk_bytes(size);
        Some(size)
    }

    fn file(&self, name: Name) -> PathBuf {
        self.path.join(name.to_string())
    }
}

fn disk_bytes(size: u64) -> u64 {
    size.next_multiple_of(DISK_BLOCK_BYTES)
}

/// How much of the reserve would be missing after writing `needed`. A file system without a fixed number of inodes
/// reports a total of zero.
fn shortfall(disk: &StatVfs, needed: Space) -> Space {
    let missing = |total: u64, free: u64, max_reserve: u64, needed: u64| {
        if total == 0 {
            0
        } else {
            (total / RESERVE_DIVISOR).min(max_reserve).saturating_add(needed).saturating_sub(free)
        }
    };
    let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
    Space {
        bytes: missing(bytes(disk.f_blocks), bytes(disk.f_bavail), MAX_RESERVE.bytes, needed.bytes),
        files: missing(disk.f_files, disk.f_favail, MAX_RESERVE.files, needed.files),
    }
}

/// The most that the cache may hold, including `needed`, if it must also free `missing`.
fn allowance(limit: u64, held: u64, needed: u64, missing: u64) -> u64 {
    limit.min((held + needed).saturating_sub(missing))
}

/// Removes a file, or whatever a program has put in its place. What remains is found by the next process's scan.
fn remove_any(path: &Path) {
    if fs::remove_file(path).is_err_and(|error| error.kind() != io::ErrorKind::NotFound) {
        let _ = fs::remove_dir_all(path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nearly_full_file_system_lowers_the_limits() {
        let mut disk = rustix::fs::statvfs(std::env::temp_dir()).expect("a file system");
        (disk.f_frsize, disk.f_blocks, disk.f_bavail, disk.f_files, disk.f_favail) = (4_096, 1_000, 98, 500, 50);
        let needed = Space { bytes: 4_096, files: 1 };
        assert_eq!(shortfall(&disk, needed), Space { bytes: 3 * 4_096, files: 1 });
        assert_eq!(allowance(u64::MAX, 10, 1, 3), 8);
        (disk.f_blocks, disk.f_bavail, disk.f_files, disk.f_favail) = (1 << 30, 1 << 21, 0, 0);
        assert_eq!(shortfall(&disk, needed), Space::default(), "the reserve is capped, and inodes are unlimited");
    }
}
