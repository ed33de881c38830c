//! Opens a forager's persistent state, the epoch file and the journal, and detects that one of them is missing.

use std::path::Path;
use std::sync::Arc;

use antfarm_model::Epoch;
use antfarm_storage::Disk;

use crate::epoch_file::EpochFile;
use crate::error::StartError;
use crate::journal::{Journal, JournalState};

/// The persistent state of a forager.
pub(crate) struct StoredState {
    pub(crate) epoch: EpochFile,
    pub(crate) journal: Journal,
    pub(crate) journaled: JournalState,
}

impl StoredState {
    /// Opens both files, and fails if one was lost. A loss is detectable because the journal is created before any
    /// epoch is stored, and an epoch is stored before any registration.
    pub(crate) fn open(disk: &Arc<dyn Disk>, data: &Path) -> Result<Self, StartError> {
        let epoch = EpochFile::open(Arc::clone(disk), data.join("epoch"))?;
        let path = data.join("journal");
        if epoch.seen() > Epoch(0) && !disk.exists(&path)? {
            return Err(StartError::MemoryIncomplete { missing: path });
        }
        let (journal, journaled) = Journal::open(Arc::clone(disk), &path)?;
        if journaled.registered.is_some() && epoch.seen() == Epoch(0) {
            return Err(StartError::MemoryIncomplete { missing: data.join("epoch") });
        }
        Ok(Self { epoch, journal, journaled })
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::Incarnation;
    use antfarm_storage::{MemoryDisk, StorageError};

    use super::*;
    use crate::journal::{Record, Registration};

    #[test]
    fn missing_journal_or_epoch_file_is_detected() {
        let data = Path::new("/f");
        for gone in ["journal", "epoch"] {
            let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
            used(&disk, data).expect("a memory disk accepts writes");
            StoredState::open(&disk, data).expect("it is intact");
            disk.remove(&data.join(gone)).expect("it exists");
            let error = StoredState::open(&disk, data).err().expect("one file is missing");
            assert!(matches!(&error, StartError::MemoryIncomplete { missing } if missing.ends_with(gone)), "{error}");
        }
    }

    #[test]
    fn a_missing_epoch_file_is_allowed_if_the_forager_never_had_a_leader() {
        let disk: Arc<dyn Disk> = Arc::new(MemoryDisk::new());
        disk.create_folders(Path::new("/f")).expect("a memory disk accepts writes");
        for _ in 0..2 {
            StoredState::open(&disk, Path::new("/f")).expect("no file is expected yet");
        }
    }

    fn used(disk: &Arc<dyn Disk>, data: &Path) -> Result<(), StorageError> {
        disk.create_folders(data)?;
        let mut state = StoredState::open(disk, data).expect("it is empty");
        state.epoch.raise(Epoch(3))?;
        state
            .journal
            .append_synced(&Record::Registered(Registration { incarnation: Incarnation(1), boot_id: "boot".into() }))?;
        state.journal.commit()
    }
}
