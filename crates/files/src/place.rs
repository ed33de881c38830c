//! Writes entries below one directory without following a link.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, BorrowedFd, OwnedFd};
use std::path::Path;

use antfarm_model::FilePath;
use rustix::fs::{AtFlags, CWD, Mode, OFlags, Timespec, Timestamps, UTIME_NOW};
use rustix::io::Errno;

use crate::directory::{is_transient, open_directory, open_root, split};
use crate::entry::{PERMISSION_BITS, UnsafeEntry, check_link};

/// Creates entries and their missing parents below one directory.
///
/// A file or link replaces an existing file or link without writing through it. Nothing replaces a directory, and a
/// directory replaces nothing.
#[derive(Debug)]
pub struct Placer {
    root: OwnedFd,
    /// The directory of the latest entry. Sorted entries mostly share it.
    latest: Option<(String, OwnedFd)>,
}

/// Why an entry was not placed.
#[derive(Debug, thiserror::Error)]
pub enum PlaceError {
    /// The link would leave the directory.
    #[error(transparent)]
    Unsafe(#[from] UnsafeEntry),
    /// A file or link is where the entry needs a directory.
    #[error("{0:?} must be a directory, but is already a file or a link")]
    NotDirectory(String),
    /// A directory is where the file or link belongs.
    #[error("{:?} is already a directory", .0.as_str())]
    IsDirectory(FilePath),
    /// The file system returned an error.
    #[error("cannot create {path:?}: {cause}")]
    Io {
        /// The entry or one of its parents.
        path: String,
        /// The error.
        cause: io::Error,
    },
}

impl PlaceError {
    /// Whether the cause is the machine, such as a full disk, so that another attempt may succeed.
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Io { cause, .. } if is_transient(cause))
    }

    pub(crate) fn io(path: &str, cause: impl Into<io::Error>) -> Self {
        Self::Io { path: path.to_owned(), cause: cause.into() }
    }
}

impl Placer {
    /// Opens `root`, which must exist.
    pub fn new(root: &Path) -> io::Result<Self> {
        Ok(Self { root: open_root(root)?, latest: None })
    }

    /// Creates a directory, or sets the mode of an existing one. Its owner always keeps full access.
    pub fn directory(&mut self, path: &FilePath, mode: u32) -> Result<(), PlaceError> {
        let directory = self.enter(path.as_str())?;
        rustix::fs::fchmod(directory, permissions(mode | 0o700)).map_err(|errno| PlaceError::io(path.as_str(), errno))
    }

    /// Creates a symbolic link, unless it would leave the root.
    pub fn link(&mut self, path: &FilePath, target: &str) -> Result<(), PlaceError> {
        check_link(path, target)?;
        self.replace(path, |parent, name| rustix::fs::symlinkat(target, parent, name))
    }

    /// Creates an empty file with this mode, whatever the umask is, and opens it for writing.
    pub fn file(&mut self, path: &FilePath, mode: u32) -> Result<File, PlaceError> {
        self.replace(path, |parent, name| {
            let flags = OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL | OFlags::CLOEXEC;
            let file = rustix::fs::openat(parent, name, flags, permissions(mode))?;
            rustix::fs::fchmod(&file, permissions(mode))?;
            Ok(File::from(file))
        })
    }

    /// Renames `source`, which `file` has open, to `path`. It gets the mode and the times of a new file.
    #[doc(hidden)]
    pub fn adopt(&mut self, path: &FilePath, mode: u32, source: &Path, file: &File) -> Result<(), PlaceError> {
        let now = Timespec { tv_sec: 0, tv_nsec: UTIME_NOW };
        self.replace(path, |parent, name| {
            rustix::fs::fchmod(file, permissions(mode))?;
            rustix::fs::futimens(file, &Timestamps { last_access: now, last_modification: now })?;
            rustix::fs::renameat(CWD, source, parent, name)
        })
    }

    /// Calls `create`, which must fail if the name exists. In that case, unlinks the name and calls it again.
    fn replace<T>(
        &mut self,
        path: &FilePath,
        create: impl Fn(BorrowedFd<'_>, &str) -> Result<T, Errno>,
    ) -> Result<T, PlaceError> {
        let (parents, name) = split(path);
        let parent = self.enter(parents)?;
        let created = match create(parent, name) {
            Err(Errno::EXIST) => {
                rustix::fs::unlinkat(parent, name, AtFlags::empty()).and_then(|()| create(parent, name))
            }
            created => created,
        };
        created.map_err(|errno| match errno {
            Errno::ISDIR => PlaceError::IsDirectory(path.clone()),
            errno => PlaceError::io(path.as_str(), errno),
        })
    }

    /// Opens the directory at `path`, or the root if that is empty. Creates the directories that are missing.
    fn enter(&mut self, path: &str) -> Result<BorrowedFd<'_>, PlaceError> {
        if self.latest.as_ref().is_none_or(|(latest, _)| latest != path) {
            let (mut directory, mut start) = (None::<OwnedFd>, 0);
            for name in path.split_terminator('/') {
                let reached = &path[..start + name.len()];
                let opened = open_or_create(directory.as_ref().unwrap_or(&self.root), name);
                directory = Some(opened.map_err(|errno| match errno {
                    Errno::NOTDIR | Errno::LOOP => PlaceError::NotDirectory(reached.to_owned()),
                    errno => PlaceError::io(reached, errno),
                })?);
                start = reached.len() + 1;
            }
            self.latest = directory.map(|directory| (path.to_owned(), directory));
        }
        Ok(self.latest.as_ref().map_or(&self.root, |(_, directory)| directory).as_fd())
    }
}

fn open_or_create(parent: &OwnedFd, name: &str) -> Result<OwnedFd, Errno> {
    match open_directory(parent, name) {
        Err(Errno::NOENT) => match rustix::fs::mkdirat(parent, name, permissions(0o755)) {
            // Another placer may work in the same directory.
            Ok(()) | Err(Errno::EXIST) => open_directory(parent, name),
            Err(errno) => Err(errno),
        },
        opened => opened,
    }
}

fn permissions(mode: u32) -> Mode {
    Mode::from_raw_mode(mode & PERMISSION_BITS)
}
