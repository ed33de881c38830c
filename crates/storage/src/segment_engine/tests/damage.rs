//! Tests that damage to acknowledged data is detected.

use std::path::Path;

use super::{Contents, FOLDER, append, contents, copy, log_with_history, open, put, segments, write};
use crate::disk::{Disk, MemoryDisk};
use crate::engine::LogEngine;
use crate::error::{Damage, Item, StorageError};
use crate::segment_engine::format::SegmentHead;

fn whole(disk: &MemoryDisk) -> Contents {
    contents(&open(&copy(disk)).unwrap())
}

fn damage(disk: &MemoryDisk) -> Damage {
    match open(disk) {
        Err(StorageError::Damaged { what, .. }) => what,
        other => panic!("expected damage, got {other:?}"),
    }
}

/// Flips single bits throughout every segment. Returns three counts: flips that were detected, flips that were
/// harmless, and flips that silently lost data.
fn flip_bits(disk: &MemoryDisk) -> (u32, u32, u32) {
    let whole = whole(disk);
    let (mut refused, mut harmless, mut lost) = (0, 0, 0);
    for path in segments(disk) {
        let bytes = disk.read(&path).unwrap();
        let used = bytes.iter().rposition(|byte| *byte != 0).unwrap() + 1;
        for place in (0..used).step_by(7).chain([used - 1]) {
            let damaged = copy(disk);
            let mut bytes = bytes.clone();
            bytes[place] ^= 1 << (place % 8);
            put(&damaged, &path, &bytes);
            match open(&damaged) {
                Ok(engine) if contents(&engine) == whole => harmless += 1,
                Ok(_) => lost += 1,
                Err(StorageError::Damaged { .. }) => refused += 1,
                Err(other) => panic!("byte {place} of {}: {other}", path.display()),
            }
        }
    }
    (refused, harmless, lost)
}

#[test]
fn a_flipped_bit_in_a_segment_is_either_detected_or_harmless() {
    let (refused, harmless, lost) = flip_bits(&log_with_history());
    assert!(refused > 1000 && harmless > 100, "{refused} refused, {harmless} harmless");
    assert_eq!(lost, 0);
}

#[test]
fn if_the_acknowledgement_file_is_stale_only_damage_to_the_last_write_is_mistaken_for_a_torn_tail() {
    let disk = log_with_history();
    let acknowledged_path = Path::new(FOLDER).join("acknowledged");
    let newest = disk.read(&acknowledged_path).unwrap();
    let engine = open(&disk).unwrap();
    let before = contents(&engine);
    append(&engine, before.bounds.next()..before.bounds.next() + 1).unwrap();
    drop(engine);
    put(&disk, &acknowledged_path, &newest);
    let last = segments(&disk).pop().unwrap();
    let bytes = disk.read(&last).unwrap();
    let whole = whole(&disk);
    for path in segments(&disk) {
        let original = disk.read(&path).unwrap();
        for place in (0..original.len().min(8 << 10)).step_by(61) {
            let damaged = copy(&disk);
            let mut changed = original.clone();
            changed[place] ^= 0x10;
            put(&damaged, &path, &changed);
            match open(&damaged) {
                Ok(engine) if contents(&engine) == whole => {}
                Ok(engine) => {
                    assert!(path == last && contents(&engine) == before, "byte {place} of {}", path.display());
                }
                Err(StorageError::Damaged { .. }) => assert!(path != last, "byte {place} of the last group"),
                Err(other) => panic!("{other}"),
            }
        }
    }
    assert_eq!(disk.read(&last).unwrap(), bytes);
}

#[test]
fn the_damage_error_names_the_file_the_position_and_the_remedy() {
    let disk = log_with_history();
    let path = segments(&disk).remove(0);
    let mut bytes = disk.read(&path).unwrap();
    bytes[560] ^= 1;
    put(&disk, &path, &bytes);
    let text = open(&disk).unwrap_err().to_string();
    assert!(text.contains(&path.display().to_string()), "{text}");
    assert!(text.contains("the group of records at position"), "{text}");
    assert!(text.contains("join again under a new member id"), "{text}");
}

#[test]
fn a_missing_first_middle_or_last_segment_is_detected() {
    let whole = MemoryDisk::new();
    let engine = open(&whole).unwrap();
    (0..10).for_each(|step| append(&engine, step * 3..step * 3 + 3).unwrap());
    drop(engine);
    let all = segments(&whole);
    assert!(all.len() >= 3);
    for (number, path) in all.iter().enumerate() {
        let disk = copy(&whole);
        disk.remove(path).unwrap();
        let what = damage(&disk);
        let expected = match number {
            0 => matches!(what, Damage::Hole { expected: 0, .. }),
            last if last + 1 == all.len() => matches!(what, Damage::Lost { .. }),
            _ => matches!(what, Damage::Checksum { .. } | Damage::Malformed { .. }),
        };
        assert!(expected, "segment {number} of {}: {what}", all.len());
    }
    let disk = copy(&whole);
    for path in &all {
        disk.remove(path).unwrap();
    }
    assert!(matches!(damage(&disk), Damage::Lost { found: 0, .. }));
}

#[test]
fn a_segment_under_another_segments_name_is_refused() {
    let all = segments(&log_with_history());
    for (number, path) in all.iter().enumerate() {
        let disk = log_with_history();
        let other = disk.read(&all[(number + 1) % all.len()]).unwrap();
        put(&disk, path, &other);
        assert_eq!(damage(&disk), Damage::Checksum { item: Item::SegmentHead });
    }
}

#[test]
fn a_segment_from_a_log_with_a_different_history_is_refused() {
    // Two logs with the same positions and indices, but different histories.
    let log = |vote: &[u8]| {
        let disk = MemoryDisk::new();
        let engine = open(&disk).unwrap();
        write(&engine, |engine, done| engine.save_vote(vote.to_vec(), done)).unwrap();
        append(&engine, 0..4).unwrap();
        append(&engine, 4..5).unwrap();
        drop(engine);
        disk
    };
    let (one, other) = (log(b"one"), log(b"two"));
    let path = segments(&one).remove(0);
    let (mut bytes, stale) = (one.read(&path).unwrap(), other.read(&path).unwrap());
    assert_eq!(bytes[1024..1024 + 24], stale[1024..1024 + 24], "the second group begins here");
    bytes[1024..].copy_from_slice(&stale[1024..]);
    put(&one, &path, &bytes);
    put(&one, &Path::new(FOLDER).join("acknowledged"), &initial_acknowledged_file());
    assert_eq!(damage(&one), Damage::Checksum { item: Item::Group(1024) });
}

/// The content of the `acknowledged` file of a new log.
fn initial_acknowledged_file() -> Vec<u8> {
    let disk = MemoryDisk::new();
    drop(open(&disk).unwrap());
    disk.read(&Path::new(FOLDER).join("acknowledged")).unwrap()
}

#[test]
fn a_newer_format_version_is_refused_and_not_mistaken_for_a_torn_write() {
    let disk = log_with_history();
    let path = segments(&disk).pop().unwrap();
    let mut bytes = disk.read(&path).unwrap();
    let mut head = SegmentHead::decode(&bytes).unwrap().encode();
    head[8] = 9;
    let crc = crc32c::crc32c(&head[..24]);
    head[24..28].copy_from_slice(&crc.to_le_bytes());
    bytes[..head.len()].copy_from_slice(&head);
    put(&disk, &path, &bytes);
    put(&disk, &Path::new(FOLDER).join("acknowledged"), &initial_acknowledged_file());
    assert_eq!(damage(&disk), Damage::Version { item: Item::SegmentHead, found: 9, known: 1 });
}

#[test]
fn opening_fails_if_the_file_that_tracks_acknowledged_writes_is_missing_or_damaged() {
    let disk = log_with_history();
    let acknowledged_path = Path::new(FOLDER).join("acknowledged");
    put(&disk, &acknowledged_path, &[1; 16]);
    assert_eq!(damage(&disk), Damage::Checksum { item: Item::Bookkeeping });
    disk.remove(&acknowledged_path).unwrap();
    assert_eq!(damage(&disk), Damage::Malformed { item: Item::Bookkeeping });
}
