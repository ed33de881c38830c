//! The workload for a small, atomically replaced file, such as a forager's first epoch or a log's acknowledgement mark.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use antfarm_storage::{Disk, StorageError, write_atomically};

use crate::crash_states::contents::Contents;
use crate::crash_states::subject::{FOLDER, Refusal, Subject, WorkloadDisk};

/// The number of times that the file is replaced.
const WRITES: usize = 4;

/// The atomically replaced file as a store. It need not detect damage, because its owner adds a checksum to the
/// content.
pub(crate) const SMALL_FILE: Subject = Subject { name: "small file", work, open, must_detect: &[] };

fn path() -> PathBuf {
    Path::new(FOLDER).join("small")
}

fn work(workload: &WorkloadDisk<'_>) -> Result<Vec<Contents>, StorageError> {
    let mut history = vec![Contents::new()];
    for step in 1..=WRITES {
        let content = vec![u8::try_from(step).unwrap_or(u8::MAX); 5 + step * 700];
        history.push(Contents::from([("content".to_owned(), content.clone())]));
        workload.began(step);
        write_atomically(workload.disk.as_ref(), &path(), &content)?;
        workload.acknowledged(step);
    }
    Ok(history)
}

fn open(disk: &Arc<dyn Disk>) -> Result<Contents, Refusal> {
    match disk.read(&path()) {
        Ok(content) => Ok(Contents::from([("content".to_owned(), content)])),
        Err(error) if error.is_not_found() => Ok(Contents::new()),
        Err(error) => Err(error.into()),
    }
}
