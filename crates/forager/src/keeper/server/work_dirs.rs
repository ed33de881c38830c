//! Working directories of attempts. A directory that its attempt left untouched is reused for the next one.
//!
//! Creating and removing a directory is expensive. Some file systems scan recently deleted inodes on each allocation
//! (ext4 without a journal does), or wait for the disk on each removal.

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_env::Env;

use crate::remove_tree::remove_tree;

/// The maximum number of free directories kept for reuse.
const MAX_FREE: usize = 256;

/// The coarsest change time of any supported file system.
const TIMESTAMP_RESOLUTION: Duration = Duration::from_secs(2);

/// The same for file systems that store fractions of a second. The kernel's clock for them ticks at least every 10 ms.
const FINE_TIMESTAMP_RESOLUTION: Duration = Duration::from_millis(100);

/// The pool of working directories in a data directory. Clones share it.
#[derive(Clone)]
pub(super) struct WorkDirs(Arc<Inner>);

struct Inner {
    env: Env,
    parent: PathBuf,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Empty directories that are free for reuse.
    free: Vec<WorkDir>,
    /// The number of the most recently created directory.
    last: u64,
}

/// An empty working directory for one attempt.
#[derive(Debug)]
pub(super) struct WorkDir {
    path: PathBuf,
    created: Fingerprint,
    /// From this time on the monotonic clock, any write shows in the fingerprint.
    settles_at: Duration,
    /// Whether it was empty after that time.
    is_settled: bool,
}

/// The metadata that changes when a directory or its contents are modified.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Fingerprint {
    device: u64,
    inode: u64,
    mode: u32,
    owner: (u32, u32),
    changed: (i64, i64),
}

impl WorkDirs {
    /// Creates a pool of working directories in `dir`. Directories that already exist there are never used.
    pub(super) fn new(env: Env, dir: PathBuf) -> Self {
        Self(Arc::new(Inner { env, parent: dir, state: Mutex::default() }))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns an empty working directory, which the caller must pass to `release` afterwards. The error is a message
    /// for the user.
    pub(super) fn take(&self) -> Result<WorkDir, String> {
        let mut state = self.lock();
        if let Some(free) = state.free.pop() {
            return Ok(free);
        }
        loop {
            state.last += 1;
            let path = self.0.parent.join(state.last.to_string());
            match WorkDir::create(path.clone(), &self.0.env) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {} // left by a previous keeper
                created => {
                    return created
                        .map_err(|error| format!("cannot create the working directory {}: {error}", path.display()));
                }
            }
        }
    }

    /// Reuses or removes a directory once its attempt has no processes left.
    pub(super) async fn release(&self, mut dir: WorkDir) {
        if dir.is_untouched(self.0.env.monotonic()) {
            let mut state = self.lock();
            if state.free.len() < MAX_FREE {
                return state.free.push(dir);
            }
        }
        remove_tree(&dir.path).await;
    }

    /// Removes the free directories.
    pub(super) fn remove_free(&self) {
        for dir in std::mem::take(&mut self.lock().free) {
            // This fails if another process has written into the directory. The next forager then removes it at
            // startup.
            let _ = fs::remove_dir(&dir.path);
        }
    }
}

impl WorkDir {
    fn create(path: PathBuf, env: &Env) -> io::Result<Self> {
        fs::create_dir(&path)?;
        let created = Fingerprint::of(&fs::symlink_metadata(&path)?);
        let resolution = if created.changed.1 == 0 { TIMESTAMP_RESOLUTION } else { FINE_TIMESTAMP_RESOLUTION };
        Ok(Self { path, created, settles_at: env.monotonic() + resolution, is_settled: false })
    }

    pub(super) fn path(&self) -> &Path {
        &self.path
    }

    /// Whether the directory is still empty, with the same inode, mode, owner and change time.
    fn is_untouched(&mut self, now: Duration) -> bool {
        let was_settled = std::mem::replace(&mut self.is_settled, now > self.settles_at);
        let is_same = fs::symlink_metadata(&self.path).is_ok_and(|found| Fingerprint::of(&found) == self.created);
        // Also list the directory: the change time is coarse, so it can miss a write in the same clock tick as the
        // creation.
        is_same && (was_settled || fs::read_dir(&self.path).is_ok_and(|mut entries| entries.next().is_none()))
    }
}

impl Fingerprint {
    fn of(dir: &Metadata) -> Self {
        Self {
            device: dir.dev(),
            inode: dir.ino(),
            mode: dir.mode(),
            owner: (dir.uid(), dir.gid()),
            changed: (dir.ctime(), dir.ctime_nsec()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs::Permissions;
    use std::os::unix::fs::{PermissionsExt, symlink};

    use antfarm_env::SystemEnvironment;

    use super::*;

    fn env() -> Env {
        Env::new(SystemEnvironment::current())
    }

    /// Whether a directory is reused after `touch`. Also checks that the next attempt's directory is empty and usable.
    async fn is_reused_after(touch: impl FnOnce(&Path)) -> bool {
        let parent = tempfile::tempdir().expect("a temporary directory");
        let work_dirs = WorkDirs::new(env(), parent.path().to_owned());
        let first = work_dirs.take().expect("it can be created");
        let path = first.path().to_owned();
        touch(&path);
        work_dirs.release(first).await;
        let next = work_dirs.take().expect("it can be created");
        let metadata = fs::symlink_metadata(next.path()).expect("it exists");
        assert!(metadata.is_dir() && metadata.mode() & 0o700 == 0o700, "{metadata:?}");
        assert_eq!(fs::read_dir(next.path()).expect("it is a folder").count(), 0);
        let is_same = next.path() == path;
        assert!(is_same || fs::symlink_metadata(path).is_err(), "a directory that is not reused is removed");
        is_same
    }

    #[tokio::test]
    async fn a_working_directory_is_reused_only_if_its_attempt_left_it_untouched() {
        assert!(is_reused_after(|_| {}).await);
        let touches: [fn(&Path); 6] = [
            |path| fs::write(path.join("file"), "left").expect("it can be written"),
            |path| fs::create_dir_all(path.join("a/b")).expect("it can be created"),
            |path| fs::set_permissions(path, Permissions::from_mode(0o500)).expect("it is ours"),
            |path| fs::remove_dir(path).expect("it is empty"),
            |path| {
                fs::remove_dir(path).expect("it is empty");
                fs::write(path, "a file").expect("the name is free");
            },
            |path| {
                fs::remove_dir(path).expect("it is empty");
                symlink(".", path).expect("the name is free");
            },
        ];
        for (number, touch) in touches.into_iter().enumerate() {
            assert!(!is_reused_after(touch).await, "touch {number}");
        }
    }

    #[tokio::test]
    async fn an_old_directory_is_listed_once_more_and_then_judged_by_its_change_time() {
        let parent = tempfile::tempdir().expect("a temporary directory");
        let mut dir = WorkDir::create(parent.path().join("1"), &env()).expect("it can be created");
        fs::write(dir.path.join("file"), "left in the tick of the creation").expect("it can be written");
        dir.created = Fingerprint::of(&fs::metadata(&dir.path).expect("it exists"));
        let later = dir.settles_at + TIMESTAMP_RESOLUTION;
        assert!(!dir.is_untouched(later) && dir.is_settled);
        dir.created.changed.0 -= 1;
        assert!(!dir.is_untouched(later));
    }

    #[tokio::test]
    async fn cleanup_deletes_all_released_working_directories() {
        let parent = tempfile::tempdir().expect("a temporary directory");
        let left = || fs::read_dir(parent.path()).expect("it is a folder").count();
        let work_dirs = WorkDirs::new(env(), parent.path().to_owned());
        let [one, two] = [(); 2].map(|()| work_dirs.take().expect("it can be created"));
        work_dirs.release(one).await;
        work_dirs.release(two).await;
        assert_eq!(left(), 2);
        work_dirs.remove_free();
        assert_eq!(left(), 0);
    }

    #[tokio::test]
    async fn directories_of_a_previous_keeper_are_not_reused() {
        let parent = tempfile::tempdir().expect("a temporary directory");
        fs::create_dir_all(parent.path().join("1/old")).expect("it can be created");
        fs::write(parent.path().join("2"), "old").expect("it can be written");
        let dir = WorkDirs::new(env(), parent.path().to_owned()).take().expect("it can be created");
        assert_eq!(dir.path(), parent.path().join("3"));
    }
}
