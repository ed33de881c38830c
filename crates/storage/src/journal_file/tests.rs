//! A journal on a full disk.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;

use super::*;
use crate::disk::{DiskSpace, HookedDisk, MemoryDisk, SystemDisk};

const PATH: &str = "/data/journal";

fn journal_with(records: &[&[u8]]) -> Result<(MemoryDisk, JournalFile), StorageError> {
    let disk = MemoryDisk::new();
    disk.create_folders(Path::new("/data"))?;
    let (mut journal, _) = JournalFile::open(Arc::new(disk.clone()), Path::new(PATH))?;
    records.iter().try_for_each(|record| journal.append(record))?;
    Ok((disk, journal))
}

#[test]
fn the_reserve_is_not_part_of_the_content_and_survives_a_rewrite() -> Result<(), Box<dyn std::error::Error>> {
    let folder = tempfile::tempdir()?;
    let path = folder.path().join("journal");
    let sizes = || std::fs::metadata(&path).map(|file| (file.len(), file.blocks() * 512 > 1 << 20));
    let (mut journal, _) = JournalFile::open(Arc::new(SystemDisk), &path)?;
    assert!(journal.reserve(1 << 20)?);
    assert_eq!(sizes()?, (journal.length(), true));
    assert!(journal.rewrite_if_room([b"one"])?);
    journal.append(b"two")?;
    assert_eq!(sizes()?, (journal.length(), true));
    assert_eq!(JournalFile::open(Arc::new(SystemDisk), &path)?.1, [b"one", b"two"]);
    Ok(())
}

#[test]
fn a_journal_continues_if_there_is_no_room_for_a_larger_reserve_or_a_rewrite() -> Result<(), StorageError> {
    let (disk, mut journal) = journal_with(&[b"one"])?;
    assert!(journal.reserve(100)?);
    disk.report_space(DiskSpace { total_bytes: 1 << 30, free_bytes: 0 });
    assert!(journal.reserve(100)? && !journal.reserve(1 << 20)? && !journal.rewrite_if_room([b"new"])?);
    journal.append(b"two")?;
    assert_eq!(disk.list(Path::new("/data"))?, ["journal"]);
    assert_eq!(JournalFile::open(Arc::new(disk), Path::new(PATH))?.1, [b"one", b"two"]);
    Ok(())
}

#[test]
fn a_torn_tail_is_discarded_without_room_for_a_copy() -> Result<(), StorageError> {
    let (disk, mut journal) = journal_with(&[b"one", b"two"])?;
    journal.file.write_at(journal.length - 1, b"?")?;
    journal.append(b"old")?;
    let refuse =
        |operation, _: &Path| if operation == "creating" { Err(ErrorKind::StorageFull.into()) } else { Ok(()) };
    let full: Arc<dyn Disk> = Arc::new(HookedDisk::new(Arc::new(disk), refuse));
    JournalFile::open(Arc::clone(&full), Path::new(PATH))?.0.append(b"new")?;
    assert_eq!(JournalFile::open(full, Path::new(PATH))?.1, [b"one", b"new"]);
    Ok(())
}
