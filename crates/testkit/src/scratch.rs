//! A temporary directory that also cleans up the processes that use it.

use std::path::{Path, PathBuf};

use rustix::fs::{Access, StatVfsMountFlags, access, statvfs};
use tempfile::TempDir;

use crate::{kill, processes_in};

const TMPFS: &str = "/dev/shm";

/// The minimum size of a usable tmpfs: room for all clusters that run at once.
const TMPFS_MIN_BYTES: u64 = 2 << 30;

/// Where tests keep files: `TMPDIR` if it is set, otherwise a tmpfs if a usable one is mounted, otherwise `/tmp`.
///
/// On a shared disk, one slow `fsync` stalls every process of a cluster at once, which causes elections and expires
/// leases.
pub fn temp_root() -> PathBuf {
    let is_usable = access(TMPFS, Access::WRITE_OK).and_then(|()| statvfs(TMPFS)).is_ok_and(|mount| {
        mount.f_bavail.saturating_mul(mount.f_frsize) >= TMPFS_MIN_BYTES
            && !mount.f_flag.contains(StatVfsMountFlags::NOEXEC)
    });
    if is_usable && std::env::var_os("TMPDIR").is_none() { TMPFS.into() } else { std::env::temp_dir() }
}

/// A temporary directory. Dropping it kills every process whose working directory or command line refers to the
/// directory, and then removes the directory.
#[derive(Debug)]
pub struct Scratch(TempDir);

impl Scratch {
    /// Creates a temporary directory.
    #[expect(clippy::new_without_default, reason = "two calls make two folders")]
    pub fn new() -> Self {
        Self(
            tempfile::Builder::new()
                .prefix("antfarm-test-")
                .tempdir_in(temp_root())
                .expect("a temporary folder can be created"),
        )
    }

    /// The directory's path.
    pub fn folder(&self) -> &Path {
        self.0.path()
    }

    /// The path of a file in the directory.
    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Writes a file in the directory and returns its path.
    pub fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.path(name);
        std::fs::write(&path, text).expect("a temporary folder can be written");
        path
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        processes_in(self.folder()).into_iter().for_each(kill);
    }
}
