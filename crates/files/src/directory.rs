//! Opens paths one name at a time, so that no link is followed even if the directory changes meanwhile.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;

use antfarm_model::FilePath;
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;

const DIRECTORY: OFlags = OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);

/// Opens a regular file below `root` for reading. Fails if the file or one of its parents below `root` is a link.
pub fn open_file(root: &Path, path: &FilePath) -> io::Result<File> {
    let (parents, name) = split(path);
    open_regular(open_below(root, parents)?, name)
}

/// Renames an entry below `root` to `target`, on the same file system. Fails if one of its parents below `root` is a
/// link.
#[doc(hidden)]
pub fn move_file(root: &Path, path: &FilePath, target: &Path) -> io::Result<()> {
    let (parents, name) = split(path);
    Ok(rustix::fs::renameat(open_below(root, parents)?, name, rustix::fs::CWD, target)?)
}

fn open_below(root: &Path, path: &str) -> io::Result<OwnedFd> {
    let mut directory = open_root(root)?;
    for name in path.split_terminator('/') {
        directory = open_directory(&directory, name)?;
    }
    Ok(directory)
}

/// Whether an I/O error comes from the machine, as a full disk does, and not from the files' names, types or modes.
pub fn is_transient(error: &io::Error) -> bool {
    const PERMANENT: [Errno; 10] = [
        Errno::ACCESS,
        Errno::PERM,
        Errno::NOENT,
        Errno::NOTDIR,
        Errno::ISDIR,
        Errno::LOOP,
        Errno::NAMETOOLONG,
        Errno::INVAL,
        Errno::ILSEQ,
        Errno::NXIO,
    ];
    Errno::from_io_error(error).is_some_and(|errno| !PERMANENT.contains(&errno))
}

/// Opens the directory that the caller chose, which may be a link.
pub(crate) fn open_root(root: &Path) -> io::Result<OwnedFd> {
    Ok(rustix::fs::open(root, DIRECTORY, Mode::empty())?)
}

pub(crate) fn open_directory(parent: impl AsFd, name: impl rustix::path::Arg) -> Result<OwnedFd, Errno> {
    rustix::fs::openat(parent, name, DIRECTORY | OFlags::NOFOLLOW, Mode::empty())
}

pub(crate) fn open_regular(parent: impl AsFd, name: &str) -> io::Result<File> {
    // Without NONBLOCK, opening a named pipe waits for a writer.
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let file = File::from(rustix::fs::openat(parent, name, flags, Mode::empty())?);
    if file.metadata()?.is_file() {
        Ok(file)
    } else {
        Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file"))
    }
}

/// Splits a path into its parents, which may be empty, and its last name.
pub(crate) fn split(path: &FilePath) -> (&str, &str) {
    path.as_str().rsplit_once('/').unwrap_or(("", path.as_str()))
}
