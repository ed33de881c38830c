//! Fuzzes the backup file decoder.

use std::io::Cursor;

use antfarm_fuzzing::Target;
use antfarm_scheduler::State;
use sha2::{Digest, Sha256};

use super::load;
use super::tests::{FIXTURE, encoded};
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
