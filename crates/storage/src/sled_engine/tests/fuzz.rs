//! Fuzzes the decoders of sled messages, keys and values, and of the `acknowledged` file.

use antfarm_fuzzing::Target;

use super::boundaries::{BATCH, message};
use crate::acknowledged;
use crate::error::Item;
use crate::sled_engine::data_file::{Message, SEGMENT_BYTES};
use crate::sled_engine::value::{self, PieceHead};

const FOLDER: &str = env!("CARGO_MANIFEST_DIR");

/// Rewrites the input as a stored vote with a valid version and checksum.
fn repair_checksums(bytes: &mut Vec<u8>) {
    let content = bytes.split_off(bytes.len().min(5));
    *bytes = value::encode(value::VOTE_KEY, &content);
}

#[test]
fn fuzzed_values_and_keys_are_rejected_or_round_trip() {
    let head = PieceHead::of(b"a record");
    Target::new(FOLDER, "values_and_keys")
        .sample(value::encode(value::VOTE_KEY, &head.with(b"a record")))
        .sample(value::encode(value::VOTE_KEY, b""))
        .repaired_by(repair_checksums)
        .run(
            |bytes| {
                let _ = (value::piece_of(bytes), value::fact_of(bytes));
                let content = value::decode(value::VOTE_KEY, bytes, Item::Vote).ok()?;
                Some((content.to_vec(), PieceHead::split(content).map(|(head, piece)| head.with(piece))))
            },
            |bytes, (content, again)| {
                assert_eq!(value::encode(value::VOTE_KEY, &content), bytes);
                assert!(again.is_none_or(|again| again == content));
            },
        );
}

#[test]
fn fuzzed_files_that_track_acknowledged_writes_are_rejected_or_round_trip() {
    Target::new(FOLDER, "numbers_of_acknowledged_writes")
        .sample(acknowledged::encode(4_711))
        .run(|bytes| acknowledged::decode(bytes).ok(), |bytes, number| assert_eq!(acknowledged::encode(number), bytes));
}

/// Rewrites the input as a message with a valid length and checksum. It keeps the kind, and the bytes after a short header.
fn repair_message(bytes: &mut Vec<u8>) {
    *bytes = message(bytes.get(4).copied().unwrap_or(BATCH), bytes.get(8..).unwrap_or_default());
}

#[test]
fn fuzzed_sled_messages_are_rejected_or_end_within_their_input() {
    Target::new(FOLDER, "sled_messages")
        .sample(message(BATCH, &4_711_i64.to_le_bytes()))
        .repaired_by(repair_message)
        .run(
            |bytes| Message::decode(bytes, 0),
            |bytes, message| {
                let own = &bytes[..message.bytes as usize];
                assert!(Message::decode(own, 0).is_some());
                assert!(Message::decode(&own[..own.len() - 1], 0).is_none());
                assert!(Message::decode(own, SEGMENT_BYTES.into()).is_none());
            },
        );
}
