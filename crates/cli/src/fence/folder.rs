//! Creates and opens a fence directory, and admits or refuses fences in it.

use std::path::{Path, PathBuf};
use std::thread;
use std::time::{Duration, Instant};

use antfarm_model::{Fence, Span};
use antfarm_storage::{Disk, SystemDisk, write_atomically};

use crate::fence::{Admission, FenceError, Key, KeyLock, register};

/// The marker file that identifies a fence directory.
pub(super) const MARKER: &str = "antfarm-fences";

/// The marker's first line, with the format version.
const MARKER_HEAD: &str = "antfarm fences 1\n";

/// The rest of the marker, for human readers.
const MARKER_REST: &str = "Each *.fence has the highest fence of one key. Do not edit them.\n";

/// The interval between attempts to take a key's lock while another process holds it.
const LOCK_POLL: Duration = Duration::from_millis(10);

/// An open fence directory.
#[derive(Debug)]
pub(crate) struct Fences {
    folder: PathBuf,
}

/// The result of checking a fence against a key's record.
#[derive(Debug)]
pub(crate) enum Entry {
    /// The fence is admitted. No other fence for this key is admitted until the lock is released.
    Admitted(KeyLock),
    /// The fence is refused, because a higher one was admitted earlier. Holds that higher fence.
    Stale(Fence),
}

impl Fences {
    /// Creates the directory durably. An existing fence directory is left unchanged.
    pub(crate) fn init(folder: &Path) -> Result<(), FenceError> {
        SystemDisk.create_folders(folder)?;
        let mark = folder.join(MARKER);
        if !SystemDisk.exists(&mark)? {
            write_atomically(&SystemDisk, &mark, format!("{MARKER_HEAD}{MARKER_REST}").as_bytes())?;
        }
        Ok(())
    }

    /// Opens an initialized directory.
    pub(crate) fn open(folder: &Path) -> Result<Self, FenceError> {
        let mark = folder.join(MARKER);
        match SystemDisk.read(&mark) {
            Ok(text) if text.starts_with(MARKER_HEAD.as_bytes()) => Ok(Self { folder: folder.to_owned() }),
            Ok(_) => Err(FenceError::Damaged { path: mark, why: "its format is not supported by this version" }),
            Err(error) if error.is_not_found() => Err(FenceError::NoFences { folder: folder.to_owned() }),
            Err(error) => Err(error.into()),
        }
    }

    /// Admits `fence` unless a higher one was admitted before. Waits up to `wait` for the key's lock, but refuses a
    /// fence that is already known to be stale without waiting.
    pub(crate) fn enter(&self, key: &Key, fence: Fence, wait: Span) -> Result<Entry, FenceError> {
        let record = self.folder.join(format!("{}.fence", key.file_stem()));
        let lock = self.folder.join(format!("{}.lock", key.file_stem()));
        let deadline = Instant::now() + wait.to_std();
        loop {
            if let Some(higher) = register::highest(&SystemDisk, &record, key)?.filter(|highest| *highest > fence) {
                return Ok(Entry::Stale(higher));
            }
            let taken = KeyLock::try_take(&lock).map_err(|source| FenceError::Lock { path: lock.clone(), source })?;
            if let Some(lock) = taken {
                return Ok(match register::admit(&SystemDisk, &record, key, fence)? {
                    Admission::Admitted => Entry::Admitted(lock),
                    Admission::Stale(higher) => Entry::Stale(higher),
                });
            }
            if Instant::now() >= deadline {
                return Err(FenceError::Locked { key: key.to_string(), wait });
            }
            thread::sleep(LOCK_POLL);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NO_WAIT: Span = Span(0);

    fn key() -> Key {
        Key::new(b"nightly/clean").expect("a key")
    }

    fn folder() -> (tempfile::TempDir, Fences) {
        let folder = tempfile::tempdir().expect("a temporary folder");
        Fences::init(folder.path()).expect("it can be made");
        let fences = Fences::open(folder.path()).expect("it was made");
        (folder, fences)
    }

    #[test]
    fn an_uninitialized_fence_directory_is_an_error() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        assert!(matches!(Fences::open(folder.path()), Err(FenceError::NoFences { .. })));
        assert!(matches!(Fences::open(&folder.path().join("nowhere")), Err(FenceError::NoFences { .. })));
    }

    #[test]
    fn a_fence_directory_with_an_unknown_format_version_is_refused() {
        let (folder, _) = folder();
        std::fs::write(folder.path().join(MARKER), "antfarm fences 2\n").expect("it can be written");
        assert!(matches!(Fences::open(folder.path()), Err(FenceError::Damaged { .. })));
    }

    #[test]
    fn initializing_a_fence_directory_again_keeps_all_records() {
        let (folder, fences) = folder();
        assert!(matches!(fences.enter(&key(), Fence(7), NO_WAIT), Ok(Entry::Admitted(_))));
        Fences::init(folder.path()).expect("it may be made again");
        assert!(matches!(fences.enter(&key(), Fence(6), NO_WAIT), Ok(Entry::Stale(Fence(7)))));
    }

    #[test]
    fn while_a_key_is_locked_newer_fences_wait_and_older_ones_are_refused_at_once() {
        let (_folder, fences) = folder();
        let inside = fences.enter(&key(), Fence(7), NO_WAIT).expect("nobody is inside");
        assert!(matches!(fences.enter(&key(), Fence(8), Span(20)), Err(FenceError::Locked { .. })));
        assert!(matches!(fences.enter(&key(), Fence(6), Span::from_secs(600)), Ok(Entry::Stale(Fence(7)))));
        let other = Key::new(b"nightly/other").expect("a key");
        assert!(matches!(fences.enter(&other, Fence(1), NO_WAIT), Ok(Entry::Admitted(_))));
        drop(inside);
        assert!(matches!(fences.enter(&key(), Fence(8), NO_WAIT), Ok(Entry::Admitted(_))));
    }
}
