//! Tests that the sled engine detects damaged data.

use std::path::Path;

use tempfile::TempDir;

use super::{copy_of, folder, open, record, records, tamper, wait};
use crate::engine::{Fact, LogEngine};
use crate::error::{Damage, Item, StorageError};
use crate::sled_engine::SledEngine;
use crate::sled_engine::value::{START_KEY, VOTE_KEY, fact_key, piece_key};

#[test]
fn opening_fails_if_a_bit_is_flipped_in_any_stored_value() {
    for (key, item) in [
        (piece_key(3, 0).to_vec(), Item::Record(3)),
        (VOTE_KEY.to_vec(), Item::Vote),
        (fact_key(Fact::Committed).to_vec(), Item::Fact),
        (START_KEY.to_vec(), Item::Bookkeeping),
    ] {
        let folder = written();
        tamper(&folder, |db| {
            let mut value = db.get(&key).unwrap().unwrap().to_vec();
            *value.last_mut().unwrap() ^= 1;
            db.insert(&key, value).unwrap();
        });
        let error = SledEngine::open(folder.path()).unwrap_err();
        assert!(
            matches!(&error, StorageError::Damaged { what: Damage::Checksum { item: found }, .. } if *found == item)
        );
        let text = error.to_string();
        assert!(text.contains(&folder.path().display().to_string()), "{text}");
        assert!(text.contains("join again under a new member id"), "{text}");
    }
}

#[test]
fn opening_fails_if_two_records_are_swapped() {
    let folder = written();
    tamper(&folder, |db| {
        let [third, fourth] = [3, 4].map(|index| db.get(piece_key(index, 0)).unwrap().unwrap());
        db.insert(piece_key(3, 0), fourth).unwrap();
        db.insert(piece_key(4, 0), third).unwrap();
    });
    assert_eq!(refusal(&folder), Damage::Checksum { item: Item::Record(3) });
}

#[test]
fn opening_fails_if_a_record_is_missing() {
    let folder = written();
    tamper(&folder, |db| drop(db.remove(piece_key(3, 0)).unwrap()));
    assert_eq!(refusal(&folder), Damage::Hole { expected: 3, found: 4 });
    let folder = written();
    tamper(&folder, |db| drop(db.remove(piece_key(0, 0)).unwrap()));
    assert_eq!(refusal(&folder), Damage::Hole { expected: 0, found: 1 });
    let folder = written();
    tamper(&folder, |db| drop(db.remove(piece_key(9, 0)).unwrap()));
    assert_eq!(refusal(&folder), Damage::Hole { expected: 9, found: 10 });
}

#[test]
fn opening_fails_if_part_of_a_large_record_is_missing() {
    for piece in 0..3 {
        let folder = folder();
        let engine = open(&folder);
        wait(|done| engine.append(vec![record(0, &[1; 10_000]), record(1, b"small")], done)).unwrap();
        drop(engine);
        tamper(&folder, |db| drop(db.remove(piece_key(0, piece)).unwrap()));
        assert_eq!(refusal(&folder), Damage::Malformed { item: Item::Record(0) });
    }
}

#[test]
fn opening_fails_if_a_value_has_a_newer_format_version() {
    let folder = written();
    tamper(&folder, |db| {
        let mut value = db.get(VOTE_KEY).unwrap().unwrap().to_vec();
        value[0] = 9;
        db.insert(VOTE_KEY, value).unwrap();
    });
    assert_eq!(refusal(&folder), Damage::Version { item: Item::Vote, found: 9, known: 1 });
}

#[test]
fn acknowledged_writes_that_sled_lost_are_detected() {
    let folder = folder();
    let engine = open(&folder);
    wait(|done| engine.append(records(0..5), done)).unwrap();
    drop(engine);
    let old = copy_of(&folder);
    let engine = open(&folder);
    wait(|done| engine.append(records(5..9), done)).unwrap();
    wait(|done| engine.save_vote(b"vote".to_vec(), done)).unwrap();
    drop(engine);
    std::fs::copy(folder.path().join("acknowledged"), old.path().join("acknowledged")).unwrap();
    assert_eq!(refusal(&old), Damage::Lost { acknowledged: 3, found: 1 });
}

#[test]
fn opening_fails_if_the_file_that_tracks_acknowledged_writes_is_missing_or_damaged() {
    let folder = written();
    let acknowledged_path = folder.path().join("acknowledged");
    std::fs::write(&acknowledged_path, [1; 16]).unwrap();
    assert_eq!(refusal(&folder), Damage::Checksum { item: Item::Bookkeeping });
    std::fs::write(&acknowledged_path, []).unwrap();
    assert_eq!(refusal(&folder), Damage::Malformed { item: Item::Bookkeeping });
    std::fs::remove_file(&acknowledged_path).unwrap();
    assert_eq!(refusal(&folder), Damage::Malformed { item: Item::Bookkeeping });
}

#[test]
fn corruption_of_the_sled_data_file_is_either_detected_or_harmless() {
    let original = log_with_history();
    let whole = contents(original.path()).unwrap();
    let bytes = std::fs::read(original.path().join("db")).unwrap();
    let (mut refused, mut harmless) = (0, 0);
    for round in 0..160 {
        let place = round * (bytes.len() / 160) + round * 7 % 97;
        let mut changed = bytes.clone();
        match round % 4 {
            0 => changed.truncate(place),
            bit => changed[place] ^= 1 << bit,
        }
        let copy = copy_of(&original);
        std::fs::write(copy.path().join("db"), changed).unwrap();
        match contents(copy.path()) {
            Ok(found) => {
                assert_eq!(found, whole, "byte {place}, round {round}");
                harmless += 1;
            }
            Err(StorageError::Damaged { .. }) => refused += 1,
            Err(other) => panic!("byte {place}, round {round}: {other}"),
        }
    }
    assert!(refused > 20 && harmless > 20, "{refused} refused, {harmless} harmless: the log does not exercise both");
}

fn refusal(folder: &TempDir) -> Damage {
    match SledEngine::open(folder.path()) {
        Err(StorageError::Damaged { what, .. }) => what,
        other => panic!("expected damage, got {other:?}"),
    }
}

/// A closed log with ten records, a vote and a fact.
fn written() -> TempDir {
    let folder = folder();
    let engine = open(&folder);
    wait(|done| engine.append(records(0..10), done)).unwrap();
    wait(|done| engine.save_vote(b"vote".to_vec(), done)).unwrap();
    wait(|done| engine.save_fact(Fact::Committed, b"9".to_vec(), done)).unwrap();
    folder
}

/// A log with a history of appends, purges and votes, so that sled's file has live, dead and rewritten pages.
fn log_with_history() -> TempDir {
    let folder = folder();
    let engine = open(&folder);
    for index in 0..120_u8 {
        let payload = vec![index; 50 + usize::from(index) * 61];
        wait(|done| engine.append(vec![record(u64::from(index), &payload)], done)).unwrap();
        if index % 10 == 0 {
            wait(|done| engine.save_vote(vec![index], done)).unwrap();
            wait(|done| engine.purge_to(u64::from(index / 3), done)).unwrap();
        }
    }
    folder
}

/// Opens the log in `folder` and returns its bounds, records and vote.
fn contents(folder: &Path) -> Result<impl PartialEq + std::fmt::Debug + use<>, StorageError> {
    let engine = SledEngine::open(folder)?;
    Ok((engine.bounds(), engine.read(0, u64::MAX, usize::MAX)?, engine.vote()))
}
