//! Fuzzes the decoders of the segment format.

use antfarm_fuzzing::Target;

use super::format::{GroupHead, SegmentHead, decode_record, encode_record};
use super::operation::Operation;
use crate::engine::Fact;

const FOLDER: &str = env!("CARGO_MANIFEST_DIR");

/// The previous record's checksum and the log position that all samples use.
const PREVIOUS_CRC: u32 = 7;
const POSITION: u64 = 1 << 40;

/// Encodes an operation as its kind byte followed by its content.
fn written(step: &Operation<'_>) -> Vec<u8> {
    step.encode(|kind, parts| [&[kind][..], &parts.concat()].concat())
}

fn read(bytes: &[u8]) -> Option<Vec<u8>> {
    let (kind, content) = bytes.split_first()?;
    Operation::decode(*kind, content).map(|step| written(&step))
}

#[test]
fn fuzzed_segment_operations_are_rejected_or_round_trip() {
    let steps = [
        Operation::Resume { start: Some(3), next: 1 << 40 },
        Operation::Resume { start: None, next: 0 },
        Operation::Append { index: 4, payload: b"record" },
        Operation::Truncate { next: 9 },
        Operation::Purge { start: 5 },
        Operation::Vote(b"vote"),
        Operation::Fact(Fact::Identity, b"ants"),
    ];
    Target::new(FOLDER, "segment_operations").samples(steps.iter().map(written)).takes(3).run(read, |_, again| {
        assert_eq!(read(&again).as_ref(), Some(&again), "written, it is the same step");
    });
}

#[test]
fn fuzzed_segment_headers_and_records_are_rejected_or_round_trip() {
    let group = GroupHead { position: POSITION, durable: 5, chain: PREVIOUS_CRC, length: 300 };
    let mut record = Vec::new();
    encode_record(&mut record, PREVIOUS_CRC, 2, &[b"con", b"tent"]);
    Target::new(FOLDER, "segment_headers_and_records")
        .sample(SegmentHead { position: POSITION, chain: PREVIOUS_CRC }.encode())
        .sample(group.encode())
        .sample(record)
        .run(
            |bytes| {
                let segment = SegmentHead::decode(bytes).ok();
                let group = GroupHead::decode(bytes, POSITION);
                let record = decode_record(bytes, PREVIOUS_CRC).map(|record| (record.kind, record.content.to_vec()));
                (segment.is_some() || group.is_some() || record.is_some()).then_some((segment, group, record))
            },
            |bytes, (segment, group, record)| {
                if let Some(segment) = segment {
                    assert_eq!(SegmentHead::decode(&segment.encode()), Ok(segment));
                }
                if let Some(group) = group {
                    assert!(bytes.starts_with(&group.encode()));
                }
                if let Some((kind, content)) = record {
                    let mut again = Vec::new();
                    encode_record(&mut again, PREVIOUS_CRC, kind, &[&content]);
                    assert!(bytes.starts_with(&again));
                }
            },
        );
}
