//! The fuzz target for fence records.

use antfarm_fuzzing::Target;
use antfarm_model::Fence;
use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use super::Key;
use super::record::{decode, encode};

/// Recomputes a mutated record's checksum, so that the fuzzer gets past the checksum test.
fn repair_checksum(bytes: &mut Vec<u8>) {
    let end = bytes.windows(7).rposition(|window| window == b"sha256 ").unwrap_or(bytes.len());
    bytes.truncate(end);
    let line = format!("sha256 {}\n", HEXLOWER.encode(&Sha256::digest(&*bytes)));
    bytes.extend_from_slice(line.as_bytes());
}

#[test]
fn fuzzed_records_of_fences_are_rejected_or_round_trip() {
    let key = Key::new(b"nightly/clean").expect("a key");
    Target::new(env!("CARGO_MANIFEST_DIR"), "records_of_fences")
        .sample(encode(&key, Fence(4_711)))
        .tokens(&["antfarm fence 2", "key ", "fence ", "\n", "+4711", "18446744073709551616"])
        .repaired_by(repair_checksum)
        .run(|bytes| decode(&key, bytes).ok(), |bytes, fence| assert_eq!(encode(&key, fence).as_bytes(), bytes));
}
