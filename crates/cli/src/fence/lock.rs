//! The lock of a key: an advisory lock on a permanent file, which a command can inherit.

use std::fs::{File, OpenOptions, TryLockError};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::io::{FdFlags, fcntl_setfd};

/// An exclusive lock on a key. It is released when the last process closes the file, even by crashing.
#[derive(Debug)]
pub(crate) struct KeyLock(File);

impl KeyLock {
    /// Takes the lock without blocking. Returns `None` if it is already held, or if the file was replaced meanwhile.
    pub(super) fn try_take(path: &Path) -> io::Result<Option<Self>> {
        let file = OpenOptions::new().write(true).create(true).truncate(false).open(path)?;
        match file.try_lock() {
            Ok(()) => Ok(is_at(&file, path)?.then_some(Self(file))),
            Err(TryLockError::WouldBlock) => Ok(None),
            Err(TryLockError::Error(error)) => Err(error),
        }
    }

    /// Keeps the lock open across `exec`, so that the command and its descendants inherit it.
    pub(crate) fn keep_across_exec(&self) -> io::Result<()> {
        Ok(fcntl_setfd(&self.0, FdFlags::empty())?)
    }
}

impl Drop for KeyLock {
    /// Unlocks explicitly, because closing the file does not release the lock while a forked child still shares it. A
    /// process that passes the lock to a command runs this only if its `exec` fails.
    fn drop(&mut self) {
        let _ = self.0.unlock(); // on failure, the last close releases the lock
    }
}

/// Whether `path` still names `file`. If the file was removed between opening and locking it, other processes would
/// lock a different file.
fn is_at(file: &File, path: &Path) -> io::Result<bool> {
    let ours = file.metadata()?;
    match std::fs::metadata(path) {
        Ok(there) => Ok((there.dev(), there.ino()) == (ours.dev(), ours.ino())),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_is_exclusive_until_it_is_dropped() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("lock");
        let first = KeyLock::try_take(&path).expect("it can be locked").expect("nobody has it");
        assert!(KeyLock::try_take(&path).expect("it can be asked for").is_none());
        let _inherited = first.0.try_clone().expect("a second descriptor");
        drop(first);
        assert!(KeyLock::try_take(&path).expect("it can be locked").is_some());
    }

    #[test]
    fn a_removed_or_replaced_lock_file_is_detected() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("lock");
        let file = File::create(&path).expect("it can be made");
        std::fs::remove_file(&path).expect("it can be removed");
        assert!(!is_at(&file, &path).expect("it can be asked for"));
        File::create(&path).expect("it can be made again");
        assert!(!is_at(&file, &path).expect("it can be asked for"));
    }
}
