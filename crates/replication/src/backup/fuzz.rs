//! Fuzzes the backup file decoder.

use std::io::Cursor;

use antfarm_fuzzing::Target;
use antfarm_scheduler::State;
use sha2::{Digest, Sha256};

use super::tests::{FIXTURE, encoded, fixture_in_parts};
use super::{BackupError, load, unpack_and_load};
use crate::fuzz::FOLDER;

/// Appends a valid checksum to each input; otherwise the checksum would reject every mutation.
#[test]
fn fuzzed_backup_files_are_rejected_or_read_completely() {
    let unsealed = |bytes: &[u8]| bytes[..bytes.len() - 32].to_vec();
    let read = |body: &[u8]| load(Cursor::new([body, &Sha256::digest(body)].concat())).ok();
    Target::new(FOLDER, "backup_files")
        .samples([unsealed(&encoded(&State::new(0))), unsealed(FIXTURE)])
        .takes(256)
        .beside(1 << 20)
        .run(
            |body| read(body).map(|(verified, _)| verified.bytes),
            |body, bytes| assert_eq!(bytes, body.len() as u64 + 32),
        );
}

#[test]
fn fuzzed_compressed_backups_are_rejected_as_damaged_or_hold_the_original_state() {
    let (original, state) = unpack_and_load(Cursor::new(FIXTURE)).expect("it is intact");
    let packed = fixture_in_parts(usize::MAX).concat();
    assert!(packed.len() < FIXTURE.len());
    Target::new(FOLDER, "compressed_backups").samples([packed]).takes(256).beside(2 << 20).run(
        |bytes| {
            let loaded = unpack_and_load(Cursor::new(bytes));
            assert!(!matches!(loaded, Err(BackupError::Io(_))));
            loaded.ok()
        },
        |_, (verified, loaded)| {
            assert_eq!((&verified, loaded.snapshot().digest()), (&original, state.snapshot().digest()));
        },
    );
}
