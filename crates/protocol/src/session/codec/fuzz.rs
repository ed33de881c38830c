//! Fuzzes the decoders of whole records.

use antfarm_fuzzing::Target;

use super::tests::{assignments, at, at_forager, at_queen, collect, ends};
use super::{ForagerDecoder, QueenDecoder};
use crate::session::ToForager;
use crate::{Frame, MAX_MESSAGES};

#[test]
fn fuzzed_lists_of_assignments_and_ends_are_refused_or_round_trip() {
    let (assignments, ends) = (assignments(), ends());
    let frames = collect(Box::new(at(4).to_forager(&assignments).chain(at(4).to_queen(&ends))));
    let decode = |frame: &[u8]| {
        let assignments = ForagerDecoder::default().decode(at(4), frame).unwrap_or_default();
        let ends = QueenDecoder::default().decode(at(4), frame).unwrap_or_default();
        (!assignments.is_empty() || !ends.is_empty()).then_some((assignments, ends))
    };
    Target::new(env!("CARGO_MANIFEST_DIR"), "lists_of_assignments_and_ends")
        .samples(frames.into_iter().map(Frame::into_bytes))
        .tokens(&["{", "}", "[", "]", ",", "null", "\"count\":", "\"options\":", "\"details\":"])
        .takes(3 * size_of::<ToForager>())
        .beside(4 * MAX_MESSAGES * size_of::<ToForager>())
        .run(decode, |_, (assignments, ends)| {
            assert_eq!(at_forager(at(4), &collect(at(4).to_forager(&assignments))), assignments);
            assert_eq!(at_queen(at(4), &collect(at(4).to_queen(&ends))), ends);
        });
}
