//! Tests that the backup format matches its fixture and detects corruption.

use std::io::Cursor;

use super::*;

pub(super) const FIXTURE: &[u8] = include_bytes!("../../tests/fixtures/format-1.backup");

pub(super) fn encoded(state: &State) -> Vec<u8> {
    encode(Name::new("ants").expect("a name"), WallTime(7), &state.snapshot()).flatten().collect()
}

#[test]
fn the_backup_fixture_loads_and_encodes_to_the_same_bytes() {
    let (Verified { header, bytes }, state) = load(Cursor::new(FIXTURE)).expect("it is intact");
    assert_eq!((header.index, bytes), (state.applied().index, FIXTURE.len() as u64));
    assert!(state.graph_count() > 0);
    let again: Vec<u8> = encode(header.cluster, header.taken_at, &state.snapshot()).flatten().collect();
    assert_eq!(again, FIXTURE);
}

#[test]
fn backup_verification_detects_any_changed_missing_or_extra_byte() {
    let bytes = encoded(&State::new(0));
    assert!(verify(bytes.as_slice()).is_ok());
    for at in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 1;
        assert!(verify(changed.as_slice()).is_err() && verify(&bytes[..at]).is_err(), "byte {at}");
    }
    assert!(matches!(verify([bytes, vec![b'\n']].concat().as_slice()), Err(BackupError::TrailingData)));
}

#[test]
fn a_truncated_compressed_backup_is_reported_as_damaged() {
    let (original, state) = unpack_and_load(Cursor::new(FIXTURE)).expect("it is intact");
    let packed =
        compress(original.header.cluster, original.header.taken_at, &state.snapshot(), u64::MAX).expect("it fits");
    for length in 2..packed.len() {
        let error = unpack_and_load(Cursor::new(&packed[..length])).map(drop).expect_err("it is incomplete");
        assert!(!matches!(error, BackupError::NotABackup | BackupError::Io(_)), "{length}: {error}");
    }
}

#[test]
fn compression_stops_at_its_limit() {
    assert_eq!(compress(Name::new("ants").expect("a name"), WallTime(7), &State::new(0).snapshot(), 1), None);
}
