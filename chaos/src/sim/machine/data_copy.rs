//! Copies a queen's durable data, and puts the copy back.

use std::path::PathBuf;

use antfarm_storage::{Disk as _, LogEngine as _, MemoryEngine, write_atomically};

use super::{Daemon, Machine};
use crate::sim::disk::SNAPSHOTS;

/// A copy of a queen's durable data, like a snapshot of its volume.
pub(in crate::sim) struct DataCopy {
    log: MemoryEngine,
    folder: PathBuf,
    snapshots: Vec<(PathBuf, Vec<u8>)>,
    newest_snapshot: u64,
}

impl DataCopy {
    pub(in crate::sim) fn last_index(&self) -> u64 {
        self.log.bounds().last.unwrap_or(0).max(self.newest_snapshot)
    }
}

impl Machine {
    /// Copies the queen's durable data. Returns `None` unless this machine is a running queen.
    pub(in crate::sim) fn copy_data(&self) -> Option<DataCopy> {
        let log = self.state().engine.as_ref()?.after_crash(0);
        self.copy_with(log)
    }

    /// Cuts the queen's power and gives it an empty disk. Returns the old data.
    pub(in crate::sim) fn lose_disk(&self) -> Option<DataCopy> {
        self.cut_power();
        let log = std::mem::replace(&mut self.state().durable, MemoryEngine::held());
        let old = self.copy_with(log);
        self.wipe_data().expect("memory does not fail");
        self.disk_recorder.set_replacement(true);
        old
    }

    /// Cuts the queen's power and puts back a disk that it had lost.
    pub(in crate::sim) fn return_disk(&self, old: DataCopy) {
        self.cut_power();
        self.restore_data(old);
        self.disk_recorder.set_replacement(false);
        self.state().has_old_disk = true;
    }

    pub(in crate::sim) fn has_old_disk(&self) -> bool {
        self.state().has_old_disk
    }

    fn copy_with(&self, log: MemoryEngine) -> Option<DataCopy> {
        let Daemon::Queen(config, _) = &self.daemon else { return None };
        let (folder, files) = (config.data_dir.join(SNAPSHOTS), self.disk.files());
        let paths = files.list(&folder).ok()?.into_iter().map(|name| folder.join(name));
        let snapshots = paths.filter_map(|path| Some((path.clone(), files.read(&path).ok()?))).collect();
        Some(DataCopy { log, newest_snapshot: self.disk.newest_snapshot(&folder), folder, snapshots })
    }

    /// Replaces the queen's data with `copy`. The queen must be stopped.
    pub(in crate::sim) fn restore_data(&self, copy: DataCopy) {
        let files = self.disk.files();
        for name in files.list(&copy.folder).expect("the folder was copied") {
            files.remove(&copy.folder.join(name)).expect("it was just listed");
        }
        for (path, bytes) in &copy.snapshots {
            write_atomically(files, path, bytes).expect("memory does not fail");
        }
        files.sync_folder(&copy.folder).expect("memory does not fail");
        self.state().durable = copy.log;
    }
}
