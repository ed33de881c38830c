//! Removes the directory tree that a program left behind, whatever its permissions and depth.

use std::ffi::OsString;
use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{Mode, OFlags};

const OWNER_ACCESS: u32 = 0o700;

/// Removes as much of `path` as possible, and logs a warning if anything stays.
///
/// Never follows a symbolic link, enters a mount point or changes the mode of a file, which may have other hard links.
pub(crate) async fn remove_tree(path: &Path) {
    let owned = path.to_owned();
    let removed = tokio::task::spawn_blocking(move || remove(&owned)).await;
    if let Err(error) = removed.map_err(io::Error::other).flatten() {
        tracing::warn!(path = %path.display(), %error, "cannot remove a working directory");
    }
}

/// Removes a tree without recursion and with at most three descriptors, because a program can make it arbitrarily deep.
pub(crate) fn remove(path: &Path) -> io::Result<()> {
    if unlink(path)? {
        return Ok(());
    }
    let mut first_error = None;
    let (mut current, mut names) = Directory::enter(path)?;
    let mut ancestors = Vec::new();
    loop {
        if let Some(name) = names.pop() {
            let entry = current.path().join(&name);
            match unlink(&entry).and_then(|is_gone| (!is_gone).then(|| Directory::enter(&entry)).transpose()) {
                Ok(Some(child)) => {
                    ancestors.push((current.identity()?, names, name));
                    (current, names) = child;
                }
                result => first_error = first_error.or(result.err()),
            }
        } else if let Some((identity, remaining, name)) = ancestors.pop() {
            (current, names) = (Directory::open(&current.path().join(".."))?, remaining);
            if current.identity()? != identity {
                return Err(io::Error::other("a directory was moved during its removal"));
            }
            first_error = first_error.or(fs::remove_dir(current.path().join(name)).err());
        } else {
            return fs::remove_dir(path).map_err(|error| first_error.unwrap_or(error));
        }
    }
}

/// Removes one entry. Returns `false` for a directory that is not empty; a mount point fails with `EBUSY` instead.
fn unlink(path: &Path) -> io::Result<bool> {
    match fs::remove_dir(path) {
        Err(error) if error.kind() == ErrorKind::NotADirectory => fs::remove_file(path).map(|()| true),
        Err(error) if matches!(error.kind(), ErrorKind::DirectoryNotEmpty | ErrorKind::AlreadyExists) => Ok(false),
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        Ok(()) | Err(_) => Ok(true),
    }
}

/// A directory held by an `O_PATH` descriptor, which needs no permission and cannot be swapped for a link.
struct Directory(File);

impl Directory {
    fn open(path: &Path) -> io::Result<Self> {
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        Ok(Self(rustix::fs::open(path, flags, Mode::empty())?.into()))
    }

    /// Opens a directory, makes it writable and lists it.
    fn enter(path: &Path) -> io::Result<(Self, Vec<OsString>)> {
        let directory = Self::open(path)?;
        directory.make_writable()?;
        let names = fs::read_dir(directory.path())?.map(|entry| Ok(entry?.file_name())).collect::<io::Result<_>>()?;
        Ok((directory, names))
    }

    /// Gives the owner full access.
    fn make_writable(&self) -> io::Result<()> {
        let mode = self.0.metadata()?.mode();
        if mode & OWNER_ACCESS == OWNER_ACCESS {
            return Ok(());
        }
        fs::set_permissions(self.path(), Permissions::from_mode(mode | OWNER_ACCESS))
    }

    fn path(&self) -> PathBuf {
        format!("/proc/self/fd/{}", self.0.as_raw_fd()).into()
    }

    fn identity(&self) -> io::Result<(u64, u64)> {
        self.0.metadata().map(|metadata| (metadata.dev(), metadata.ino()))
    }
}

/// Gives the owner full access to a directory, whose mode a program may have changed.
pub(crate) fn make_writable(dir: &Path) -> io::Result<()> {
    Directory::open(dir)?.make_writable()
}

/// Creates the parent of the working directories. If no keeper is running, the existing working directories are stale
/// and are removed.
pub(crate) async fn prepare_work_dir(dir: &Path, has_keeper: bool) -> io::Result<()> {
    tokio::fs::create_dir_all(dir).await?;
    let _ = make_writable(dir); // if this fails, creating a working directory reports the error later
    if has_keeper {
        return Ok(());
    }
    let mut entries = tokio::fs::read_dir(dir).await?;
    while let Some(entry) = entries.next_entry().await? {
        remove_tree(&entry.path()).await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    #[tokio::test]
    async fn startup_removes_read_only_working_directories_without_changing_link_targets() {
        let root = tempfile::tempdir().expect("a temporary directory");
        let script = "mkdir -p outside work/1/a/b; touch outside/kept work/1/a/b/file; ln outside/kept work/1/hard
            ln -s \"$PWD/outside\" work/1/a/link; ln -s ../outside work/2
            chmod 500 outside/kept outside work/1 work; chmod 0 work/1/a/b work/1/a";
        assert!(Command::new("sh").args(["-ec", script]).current_dir(&root).status().expect("sh runs").success());
        let work = root.path().join("work");
        prepare_work_dir(&work, false).await.expect("leftovers do not block a start");
        assert_eq!(fs::read_dir(work).expect("it stays").count(), 0);
        for kept in ["outside", "outside/kept"] {
            assert_eq!(fs::metadata(root.path().join(kept)).expect("it stays").mode() & 0o777, 0o500);
        }
        remove(root.path()).expect("the test cleans up");
    }

    #[test]
    fn a_tree_deeper_than_the_maximum_path_length_is_removed() {
        let root = tempfile::tempdir_in(antfarm_testkit::temp_root()).expect("a temporary directory");
        let mut directory = Directory::open(root.path()).expect("it exists");
        for _ in 0..1_100 {
            let child = directory.path().join("deeper");
            directory = fs::create_dir(&child).and_then(|()| Directory::open(&child)).expect("it can be created");
        }
        remove(root.path()).expect("it can be removed");
        assert!(!root.path().exists());
    }
}
