//! The fuzz target for logs in the object store.

use antfarm_fuzzing::Target;

use super::object::{decode, encode};
use super::tests::GOLDEN_BODY;
use crate::seal::seal;

#[test]
fn fuzzed_stored_logs_are_refused_or_round_trip() {
    // The digest is added to every input, so that mutations reach the header.
    let target = Target::new(env!("CARGO_MANIFEST_DIR"), "stored_logs").sample(GOLDEN_BODY);
    target.run(
        |body| decode(&seal(body.to_vec())),
        |body, log| {
            assert!(encode(&log).starts_with(body));
            for offset in [0, 1, log.omitted, log.total(), u64::MAX] {
                assert!(log.slice(Some(offset)).into_chunk(0, offset, false).next >= offset);
            }
        },
    );
}
