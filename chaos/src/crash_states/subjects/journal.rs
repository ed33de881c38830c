//! The workload for a forager's journal: appends, syncs, a rewrite and restarts.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use antfarm_storage::{Disk, JournalFile, StorageError};

use crate::crash_states::contents::Contents;
use crate::crash_states::damage::DamageClass;
use crate::crash_states::subject::{FOLDER, Refusal, Subject, WorkloadDisk};
use crate::crash_states::subjects::payload;

/// The journal store. A missing journal is not tested here, because a forager detects that case through its epoch file.
pub(crate) const JOURNAL: Subject = Subject {
    name: "journal",
    work,
    open,
    must_detect: &[DamageClass::BitOfContent, DamageClass::BitOfFrame, DamageClass::Truncated],
};

/// Record sizes that fit in a sector, cross a sector boundary, cross a page boundary, or span several pages.
const SIZES: [usize; 12] = [20, 0, 90, 400, 3, 3900, 60, 9000, 17, 600, 5, 300];

/// The journal is rewritten after this many records.
const REWRITTEN_AFTER: usize = 8;

/// The journal is reopened after these numbers of records, as in a restart.
const REOPENED_AFTER: [usize; 2] = [4, 10];

pub(crate) fn path() -> PathBuf {
    Path::new(FOLDER).join("journal")
}

fn work(workload: &WorkloadDisk<'_>) -> Result<Vec<Contents>, StorageError> {
    let mut records: Vec<Vec<u8>> = Vec::new();
    let mut history = vec![contents(&records)];
    let (mut journal, _) = JournalFile::open(Arc::clone(&workload.disk), &path())?;
    for (number, size) in (1..).zip(SIZES) {
        let record = payload(number, size);
        records.push(record.clone());
        history.push(contents(&records));
        workload.began(history.len() - 1);
        journal.append(&record)?;
        // Every third record is not synced, like the records of pure attempts.
        if number % 3 != 0 {
            journal.sync()?;
            workload.acknowledged(history.len() - 1);
        }
        if number == REWRITTEN_AFTER {
            records.drain(..5);
            records.push(b"a summary".to_vec());
            history.push(contents(&records));
            workload.began(history.len() - 1);
            journal.rewrite(&records)?;
            workload.acknowledged(history.len() - 1);
        }
        if REOPENED_AFTER.contains(&number) {
            drop(journal);
            (journal, _) = JournalFile::open(Arc::clone(&workload.disk), &path())?;
            workload.acknowledged(history.len() - 1);
        }
    }
    journal.sync()?;
    workload.acknowledged(history.len() - 1);
    Ok(history)
}

fn open(disk: &Arc<dyn Disk>) -> Result<Contents, Refusal> {
    let (_, records) = JournalFile::open(Arc::clone(disk), &path())?;
    Ok(contents(&records))
}

fn contents(records: &[Vec<u8>]) -> Contents {
    records.iter().enumerate().map(|(number, record)| (format!("record {number:04}"), record.clone())).collect()
}
