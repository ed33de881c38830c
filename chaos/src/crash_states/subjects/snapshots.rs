//! The workload for a queen's snapshots: small ones, one of several chunks, an abandoned one, and a restart.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use antfarm_storage::{Disk, SnapshotFiles, StorageError};

use crate::crash_states::contents::Contents;
use crate::crash_states::damage::DamageClass;
use crate::crash_states::subject::{FOLDER, Refusal, Subject, WorkloadDisk};
use crate::crash_states::subjects::payload;

/// The snapshot store. A missing snapshot is not tested here, because a queen detects that case from its purged log.
pub(crate) const SNAPSHOTS: Subject = Subject {
    name: "snapshots",
    work,
    open,
    must_detect: &[DamageClass::BitOfContent, DamageClass::BitOfFrame, DamageClass::Truncated],
};

/// The log index and size of each snapshot. A repeated index replaces the earlier snapshot.
const SAVED: [(u64, usize); 5] = [(3, 100), (9, 0), (9, 5000), (20, (256 << 10) + 3000), (31, 700)];

fn folder() -> PathBuf {
    Path::new(FOLDER).join("snapshots")
}

fn work(workload: &WorkloadDisk<'_>) -> Result<Vec<Contents>, StorageError> {
    let mut history = vec![Contents::new()];
    let mut files = SnapshotFiles::open(Arc::clone(&workload.disk), &folder())?;
    for (step, (index, size)) in (1..).zip(SAVED) {
        if step == 3 {
            let mut given_up = files.begin(index, b"given up")?;
            given_up.write(&payload(99, 2000))?;
        }
        if step == 4 {
            files = SnapshotFiles::open(Arc::clone(&workload.disk), &folder())?;
        }
        let (meta, content) = (format!("meta {step}").into_bytes(), payload(step, size));
        history.push(contents(index, meta.clone(), content.clone()));
        workload.began(step);
        files.save(index, &meta, content.chunks(1000))?;
        workload.acknowledged(step);
    }
    Ok(history)
}

fn open(disk: &Arc<dyn Disk>) -> Result<Contents, Refusal> {
    let files = SnapshotFiles::open(Arc::clone(disk), &folder())?;
    let Some(latest) = files.latest()? else { return Ok(Contents::new()) };
    let mut reader = files.load(&latest)?;
    let content = reader.read_to_end()?;
    Ok(contents(latest.index, reader.meta().to_vec(), content))
}

fn contents(index: u64, meta: Vec<u8>, content: Vec<u8>) -> Contents {
    let index = index.to_string().into_bytes();
    Contents::from([("index".to_owned(), index), ("meta".to_owned(), meta), ("content".to_owned(), content)])
}
