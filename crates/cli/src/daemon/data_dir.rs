//! Replaces the log and the snapshots of a stopped queen, and keeps the previous ones.
//!
//! ```text
//! staging/  ── rename ──▶  incoming-N/  ── one by one ──▶  log/, snapshots/  ──▶  replaced-N/
//! ```
//!
//! The first rename commits the replacement. After a crash, whoever locks the directory next completes it.

use std::fs;
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use antfarm_queen::EngineKind;
use antfarm_replication::offline::Store;
use antfarm_storage::{
    DataFolderLock, Disk, LogEngine, SegmentEngine, SledEngine, SnapshotFiles, StorageError, SystemDisk,
};
use anyhow::Context;

use crate::exit::Stop;

pub(super) const LOG: &str = "log";
pub(super) const SNAPSHOTS: &str = "snapshots";
const STAGING: &str = "staging";
const INCOMING: &str = "incoming-";
const REPLACED: &str = "replaced-";

/// A locked data directory. If this process runs as root in another user's directory, dropping this value makes that
/// user the owner of the new files.
pub(crate) struct DataDir {
    path: PathBuf,
    /// The user and group of the directory, or of its closest ancestor if it had to be created.
    owner: (u32, u32),
    /// The outermost directory that `lock` created, or `path` if it already existed. Ownership is changed from here
    /// down.
    top: PathBuf,
    _lock: DataFolderLock,
}

impl DataDir {
    /// Locks the directory, creating it if necessary, and completes any interrupted replacement. Fails if a queen is
    /// using it.
    pub(crate) fn lock(path: &Path) -> anyhow::Result<Self> {
        let path = std::path::absolute(path)?;
        let top = path.ancestors().take_while(|dir| !dir.exists()).last().unwrap_or(&path).to_owned();
        let existing = path.ancestors().find_map(|dir| dir.metadata().ok());
        let owner = existing.map_or((0, 0), |metadata| (metadata.uid(), metadata.gid()));
        let lock = match acquire(&path) {
            Err(StorageError::Locked { .. }) => {
                return Err(Stop::refused(format!("{} is in use: stop its queen first", path.display())));
            }
            other => other.with_context(|| format!("cannot use the data directory {}", path.display()))?,
        };
        let dir = Self { path, owner, top, _lock: lock };
        complete_replacement(&dir.path)?;
        Ok(dir)
    }

    /// Like [`DataDir::lock`], for a directory that must hold a queen's data.
    pub(crate) fn lock_existing(path: &Path) -> anyhow::Result<Self> {
        let names = SystemDisk.list(path).map_err(|error| Stop::usage(error.to_string()))?;
        if !path.join(LOG).is_dir() && !names.iter().any(|name| name.starts_with(INCOMING)) {
            return Err(Stop::usage(format!(
                "{} is not a queen's data directory: it has no log directory",
                path.display()
            )));
        }
        Self::lock(path)
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn belongs_to_root(&self) -> bool {
        self.owner.0 == 0
    }

    pub(crate) fn has_data(&self) -> bool {
        [LOG, SNAPSHOTS].iter().any(|name| fs::read_dir(self.path.join(name)).is_ok_and(|mut all| all.next().is_some()))
    }

    /// Opens the current data with the engine that wrote it.
    pub(crate) fn open(&self) -> anyhow::Result<(Store, EngineKind)> {
        let opened = match open_store(&self.path, EngineKind::Segments) {
            Err(StorageError::OtherEngine { .. }) => {
                open_store(&self.path, EngineKind::Sled).map(|store| (store, EngineKind::Sled))
            }
            other => other.map(|store| (store, EngineKind::Segments)),
        };
        opened.context("cannot open the log")
    }

    /// Calls `write` to fill an empty store, and replaces the current data with that store. Returns the result of
    /// `write`, and the directory to which any previous data was moved. Every other store of this directory must be
    /// closed by the time `write` finishes.
    pub(crate) async fn replace<T>(
        &self,
        engine: EngineKind,
        write: impl AsyncFnOnce(&Store) -> anyhow::Result<T>,
    ) -> anyhow::Result<(T, Option<PathBuf>)> {
        let staging = self.path.join(STAGING);
        if staging.exists() {
            fs::remove_dir_all(&staging).with_context(|| format!("cannot remove {}", staging.display()))?;
        }
        let written = async { write(&open_store(&staging, engine)?).await }.await;
        let value = written.inspect_err(|_| drop(fs::remove_dir_all(&staging)))?;
        let names = SystemDisk.list(&self.path)?;
        let numbers = names.iter().filter_map(|name| name.strip_prefix(REPLACED)?.parse::<u32>().ok());
        let number = numbers.max().map_or(1, |last| u64::from(last) + 1);
        rename(&staging, &self.path.join(format!("{INCOMING}{number}")))?;
        complete_replacement(&self.path)?;
        Ok((value, Some(self.path.join(format!("{REPLACED}{number}"))).filter(|kept| kept.exists())))
    }
}

impl Drop for DataDir {
    fn drop(&mut self) {
        if rustix::process::geteuid().is_root()
            && !self.belongs_to_root()
            && let Err(error) = change_owner(&self.top, self.owner)
        {
            let (path, user) = (self.path.display(), self.owner.0);
            crate::console::Console::new(false, false).info(&format!(
                "cannot give {path} back to user {user}: {error}; run `chown -R` before starting the queen"
            ));
        }
    }
}

/// Locks a queen's data directory. A newly created directory gets mode 0700, because the log holds the arguments and
/// results of tasks.
pub(crate) fn acquire(path: &Path) -> Result<DataFolderLock, StorageError> {
    let is_new = !path.exists();
    let lock = DataFolderLock::acquire(&SystemDisk, path)?;
    if is_new {
        let _ = fs::set_permissions(path, fs::Permissions::from_mode(0o700)); // some file systems have no modes
    }
    Ok(lock)
}

/// Opens the log in a data directory.
pub(crate) fn open_log(data_dir: &Path, engine: EngineKind) -> Result<Arc<dyn LogEngine>, StorageError> {
    let log = data_dir.join(LOG);
    Ok(Arc::new(match engine {
        EngineKind::Segments => SegmentEngine::open(Arc::new(SystemDisk), &log)?,
        EngineKind::Sled => SledEngine::open(&log)?,
    }))
}

fn open_store(data_dir: &Path, engine: EngineKind) -> Result<Store, StorageError> {
    Ok(Store::new(open_log(data_dir, engine)?, SnapshotFiles::open(Arc::new(SystemDisk), &data_dir.join(SNAPSHOTS))?))
}

/// Completes a replacement of the log and snapshots that was committed as `incoming-N` or requested by the queen, if
/// any. The directory must be locked.
pub(crate) fn complete_replacement(data_dir: &Path) -> anyhow::Result<()> {
    super::lost_disk::set_aside(data_dir)?;
    super::bad_data::set_aside(data_dir)?;
    for name in SystemDisk.list(data_dir)? {
        let Some(number) = name.strip_prefix(INCOMING) else { continue };
        let (incoming, replaced) = (data_dir.join(&name), data_dir.join(format!("{REPLACED}{number}")));
        for part in [LOG, SNAPSHOTS].into_iter().filter(|part| incoming.join(part).exists()) {
            if data_dir.join(part).exists() {
                SystemDisk.create_folders(&replaced)?;
                rename(&data_dir.join(part), &replaced.join(part))?;
            }
            rename(&incoming.join(part), &data_dir.join(part))?;
        }
        fs::remove_dir(&incoming).with_context(|| format!("cannot remove {}", incoming.display()))?;
    }
    Ok(())
}

/// If the directory `request` exists, moves the log and the snapshots into it, renames it to `kept`, and returns true.
pub(super) fn move_requested(data_dir: &Path, request: &str, kept: &str) -> anyhow::Result<bool> {
    let request = data_dir.join(request);
    if !request.exists() {
        return Ok(false);
    }
    for part in [LOG, SNAPSHOTS].into_iter().filter(|part| data_dir.join(part).exists()) {
        rename(&data_dir.join(part), &request.join(part))?;
    }
    rename(&request, &data_dir.join(kept)).map(|()| true)
}

pub(super) fn rename(from: &Path, to: &Path) -> anyhow::Result<()> {
    fs::rename(from, to).with_context(|| format!("cannot move {} to {}", from.display(), to.display()))?;
    Ok([to, from].iter().filter_map(|path| path.parent()).try_for_each(|dir| SystemDisk.sync_folder(dir))?)
}

/// Changes the owner of everything that root owns at or below `path`, without following links.
fn change_owner(path: &Path, (user, group): (u32, u32)) -> io::Result<()> {
    let metadata = path.symlink_metadata()?;
    // `path` itself may be a symbolic link to the data directory; `read_dir` follows it.
    for entry in fs::read_dir(path)? {
        let entry = entry?;
        let found = entry.metadata()?;
        if found.is_dir() && entry.file_name() != "lost+found" {
            change_owner(&entry.path(), (user, group))?;
        } else if found.is_file() && found.uid() == 0 && found.nlink() == 1 {
            lchown(entry.path(), Some(user), Some(group))?;
        }
    }
    if metadata.is_dir() && metadata.uid() == 0 { lchown(path, Some(user), Some(group)) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_directory_with_an_ordinary_file_named_log_is_refused_and_left_unchanged() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        fs::write(dir.path().join(LOG), "").expect("it is writable");
        let error = DataDir::lock_existing(dir.path()).err().expect("it is refused");
        assert!(error.to_string().contains("is not a queen's data directory"), "{error}");
        assert_eq!(SystemDisk.list(dir.path()).expect("it is readable"), [LOG]);
    }

    #[test]
    fn replacing_a_data_directory_can_be_completed_after_a_crash_at_any_step() {
        let steps = [
            ("log", "replaced-1/log"),
            ("incoming-1/log", "log"),
            ("snapshots", "replaced-1/snapshots"),
            ("incoming-1/snapshots", "snapshots"),
        ];
        for done in 0..=steps.len() {
            let dir = tempfile::tempdir().expect("a temporary directory");
            let at = |path: &str| dir.path().join(path);
            for path in ["log/old", "snapshots/old", "incoming-1/log/new", "incoming-1/snapshots/new", "replaced-1"] {
                fs::create_dir_all(at(path)).expect("it is writable");
            }
            steps[..done].iter().for_each(|(from, to)| rename(&at(from), &at(to)).expect("it exists"));
            complete_replacement(dir.path()).expect("it completes");
            let expected = ["log/new", "snapshots/new", "replaced-1/log/old", "replaced-1/snapshots/old"];
            assert!(expected.iter().all(|path| at(path).exists()) && !at("incoming-1").exists(), "after {done} steps");
        }
    }
}
