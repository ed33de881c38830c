//! Tests that a journal returns synced records, truncates a torn tail, and refuses any other damage.

#![expect(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::fmt::Write;
use std::path::Path;
use std::sync::Arc;

use antfarm_storage::{Disk, JournalFile, MemoryDisk, StorageError, SystemDisk};
use expect_test::expect;

const PATH: &str = "/data/journal";

#[test]
fn a_reopened_journal_returns_its_records_in_append_order() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("journal");
    let (mut journal, records) = JournalFile::open(Arc::new(SystemDisk), &path).unwrap();
    assert_eq!(records, Vec::<Vec<u8>>::new());
    for record in SMALL {
        journal.append(record).unwrap();
    }
    journal.sync().unwrap();
    drop(journal);
    let (mut journal, records) = JournalFile::open(Arc::new(SystemDisk), &path).unwrap();
    assert_eq!(records, SMALL);
    journal.append(b"more").unwrap();
    drop(journal);
    let (_, records) = JournalFile::open(Arc::new(SystemDisk), &path).unwrap();
    assert_eq!(records.last().unwrap(), b"more");
}

#[test]
fn only_synced_records_survive_a_power_cut() {
    let disk = disk();
    let (mut journal, _) = open(&disk);
    journal.append(b"synced").unwrap();
    journal.sync().unwrap();
    journal.append(b"not synced").unwrap();
    disk.crash();
    assert!(journal.append(b"later").is_err());
    assert!(matches!(journal.sync(), Err(StorageError::Failed { .. })), "nothing is retried");
    assert_eq!(open(&disk).1, [b"synced"]);
}

#[test]
fn opening_a_journal_makes_its_records_durable() {
    let disk = disk();
    let (mut journal, _) = open(&disk);
    journal.append(b"written by a process that was killed").unwrap();
    drop(journal);
    let (_, records) = open(&disk);
    disk.crash();
    assert_eq!(open(&disk).1, records);
}

#[test]
fn a_journal_tail_torn_at_any_byte_is_truncated_on_open() {
    let (disk, whole, ends) = file_synced_up_to_the_first_record();
    for length in ends[0]..whole.len() {
        write(&disk, &whole[..length]);
        let (mut journal, records) = open(&disk);
        let complete = ends.iter().filter(|end| **end <= length).count();
        assert_eq!(records, SMALL[..complete], "cut at {length}");
        journal.append(b"next").unwrap();
        journal.sync().unwrap();
        assert_eq!(open(&disk).1.last().unwrap(), b"next");
    }
}

#[test]
fn unsynced_records_are_kept_up_to_the_first_corrupt_one() {
    let (disk, whole, ends) = file_synced_up_to_the_first_record();
    for place in ends[0]..whole.len() {
        let mut bytes = whole.clone();
        bytes[place] ^= 1;
        write(&disk, &bytes);
        let before = ends.iter().filter(|end| **end <= place).count();
        assert_eq!(open(&disk).1, SMALL[..before], "byte {place}");
    }
}

#[test]
fn a_journal_truncated_within_its_synced_part_is_refused() {
    let (disk, whole, _) = small_file();
    for length in 0..whole.len() {
        expect_damage(&disk, &whole[..length]);
    }
}

#[test]
fn trailing_zeros_in_a_journal_are_truncated_on_open() {
    let (disk, mut whole, _) = small_file();
    whole.extend([0; 5000]);
    write(&disk, &whole);
    assert_eq!(open(&disk).1, SMALL);
    assert_eq!(open(&disk).1, SMALL);
}

#[test]
fn journal_encoding_matches_the_golden_bytes() {
    let disk = disk();
    let (mut journal, _) = open(&disk);
    journal.append(b"one").unwrap();
    journal.append(b"").unwrap();
    let bytes = disk.read(Path::new(PATH)).unwrap();
    let mut lines = String::new();
    for line in bytes.chunks(16) {
        writeln!(lines, "{line:02x?}").unwrap();
    }
    expect![[r"
        [01, 00, 00, 00, d9, 68, 67, 9e, 10, 00, 00, 00, 00, 00, 00, 00]
        [01, 03, 00, 00, 00, 02, 1a, b1, bd, d9, e6, 6e, 04, 6f, 6e, 65]
        [01, 00, 00, 00, 00, 13, d7, 28, 81, 66, 9c, 4b, a2]
    "]]
    .assert_eq(&lines);
}

#[test]
fn a_journal_with_any_flipped_bit_is_refused() {
    let (disk, whole, _) = small_file();
    for place in 0..whole.len() {
        for bit in 0..8 {
            let mut bytes = whole.clone();
            bytes[place] ^= 1 << bit;
            expect_damage(&disk, &bytes);
        }
    }
}

#[test]
fn a_journal_with_a_moved_record_is_refused() {
    let (disk, whole, ends) = small_file();
    expect_damage(&disk, &whole[ends[0]..]);
    expect_damage(&disk, &[&whole[..ends[1]], &whole[ends[0]..]].concat());
}

#[test]
fn rewriting_a_journal_durably_replaces_all_its_records() {
    let disk = disk();
    let (mut journal, _) = open(&disk);
    for _ in 0..100 {
        journal.append(b"long ago").unwrap();
    }
    let before = journal.length();
    journal.rewrite([&b"now"[..], b"and then"]).unwrap();
    assert!(journal.length() < before);
    disk.crash();
    let (mut journal, records) = open(&disk);
    assert_eq!(records, [&b"now"[..], b"and then"]);
    journal.append(b"later").unwrap();
    journal.rewrite([b"x"]).unwrap();
    journal.append(b"y").unwrap();
    journal.sync().unwrap();
    assert_eq!(open(&disk).1, [b"x", b"y"]);
}

#[test]
fn an_oversized_record_is_refused_and_changes_nothing() {
    let disk = disk();
    let (mut journal, _) = open(&disk);
    let oversized = vec![0; JournalFile::MAX_RECORD_BYTES + 1];
    assert!(matches!(journal.append(&oversized), Err(StorageError::TooLarge { .. })));
    assert!(matches!(journal.rewrite([&oversized]), Err(StorageError::TooLarge { .. })));
    journal.append(b"fine").unwrap();
    assert_eq!(open(&disk).1, [b"fine"]);
}

/// Sample records, including an empty one and one that is all zeros.
const SMALL: [&[u8]; 4] = [b"first", b"", &[0; 40], b"last"];

/// A synced journal with the records of [`SMALL`], its bytes, and where each record ends.
fn small_file() -> (MemoryDisk, Vec<u8>, Vec<usize>) {
    let disk = disk();
    let (mut journal, _) = open(&disk);
    let mut ends = Vec::new();
    for record in SMALL {
        journal.append(record).unwrap();
        ends.push(usize::try_from(journal.length()).unwrap());
    }
    journal.sync().unwrap();
    let whole = disk.read(Path::new(PATH)).unwrap();
    (disk, whole, ends)
}

/// Like `small_file`, but only the first record was synced.
fn file_synced_up_to_the_first_record() -> (MemoryDisk, Vec<u8>, Vec<usize>) {
    let disk = disk();
    let (mut journal, _) = open(&disk);
    journal.append(SMALL[0]).unwrap();
    journal.sync().unwrap();
    for record in &SMALL[1..] {
        journal.append(record).unwrap();
    }
    let whole = disk.read(Path::new(PATH)).unwrap();
    (disk, whole, small_file().2)
}

fn expect_damage(disk: &MemoryDisk, bytes: &[u8]) {
    write(disk, bytes);
    let error = JournalFile::open(Arc::new(disk.clone()), Path::new(PATH)).expect_err("the file was changed");
    assert!(matches!(error, StorageError::Damaged { .. }), "{error}");
    let text = error.to_string();
    assert!(text.contains(PATH) && text.contains("wipe"), "{text}");
    assert_eq!(disk.read(Path::new(PATH)).unwrap(), bytes, "a refused file is left as it is");
}

fn disk() -> MemoryDisk {
    let disk = MemoryDisk::new();
    disk.create_folders(Path::new("/data")).unwrap();
    disk
}

fn open(disk: &MemoryDisk) -> (JournalFile, Vec<Vec<u8>>) {
    JournalFile::open(Arc::new(disk.clone()), Path::new(PATH)).unwrap()
}

fn write(disk: &MemoryDisk, bytes: &[u8]) {
    let mut file = disk.create(Path::new(PATH)).unwrap();
    file.write(bytes).unwrap();
    file.sync().unwrap();
}
