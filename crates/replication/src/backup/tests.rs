//! Tests that the backup format matches its fixture and detects corruption.

use std::io::{Cursor, Write as _};

use flate2::Compression;
use flate2::write::GzEncoder;

use super::*;

pub(super) const FIXTURE: &[u8] = include_bytes!("../../tests/fixtures/format-1.backup");

pub(super) fn encoded(state: &State) -> Vec<u8> {
    encode(Name::new("ants").expect("a name"), WallTime(7), &state.snapshot()).flatten().collect()
}

pub(super) fn fixture_in_parts(part_bytes: usize) -> Vec<Vec<u8>> {
    let (Verified { header, .. }, state) = load(Cursor::new(FIXTURE)).expect("it is intact");
    compress(header.cluster, header.taken_at, state.snapshot(), part_bytes).collect()
}

fn unpack<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Result<[u8; 32], BackupError> {
    let mut unpacker = Unpacker::default();
    parts.into_iter().try_for_each(|part| unpacker.add(part))?;
    Ok(unpacker.finish()?.snapshot().digest())
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
    gzip.write_all(bytes).and_then(|()| gzip.finish()).expect("it is in memory")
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
    let packed = fixture_in_parts(usize::MAX).concat();
    for length in 2..packed.len() {
        let error = unpack_and_load(Cursor::new(&packed[..length])).map(drop).expect_err("it is incomplete");
        assert!(!matches!(error, BackupError::NotABackup | BackupError::Io(_)), "{length}: {error}");
        assert!(unpack([&packed[..length]]).is_err(), "{length}");
    }
}

#[test]
fn parts_of_any_size_form_the_same_file_and_load_as_the_same_state() {
    let (whole, digest) = (gzip(FIXTURE), load(Cursor::new(FIXTURE)).expect("it is intact").1.snapshot().digest());
    for part_bytes in [1, 7, whole.len() - 1, whole.len(), whole.len() + 1] {
        let parts = fixture_in_parts(part_bytes);
        assert!(parts.iter().eq(whole.chunks(part_bytes)), "{part_bytes}");
        assert_eq!(unpack(parts.iter().map(Vec::as_slice)).expect("it is intact"), digest);
    }
}

#[test]
fn unpacking_in_parts_detects_any_changed_missing_or_extra_byte_inside_intact_gzip() {
    let bytes = encoded(&State::new(0));
    for at in 0..bytes.len() {
        let mut changed = bytes.clone();
        changed[at] ^= 1;
        assert!(unpack([&gzip(&changed)[..]]).is_err() && unpack([&gzip(&bytes[..at])[..]]).is_err(), "byte {at}");
    }
    assert!(matches!(unpack([&gzip(&[bytes, vec![0]].concat())[..]]), Err(BackupError::TrailingData)));
}
