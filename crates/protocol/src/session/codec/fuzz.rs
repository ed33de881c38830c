//! Fuzzes the decoders of whole records.

use antfarm_fuzzing::Target;

use super::tests::{assignments, at, at_forager, at_queen, attempt, collect, ends};
use super::{ForagerDecoder, QueenDecoder, released_end};
use crate::session::{AttemptEnd, Ending, Failure, ToForager};
use crate::{Codec, FailureKind, ForagerMessage, Frame, MAX_MESSAGES, Returned, TaskResult};

/// A binary frame with a range of up to `count` ends, and then a message that returns two attempts.
fn frame_with_range(ending: Ending, count: usize) -> Vec<u8> {
    let first = released_end(&AttemptEnd::new(attempt(0), ending));
    let ForagerMessage::Result(first) = first else { panic!("only results form a range") };
    let range = (0..).map(|index| TaskResult { attempt: attempt(index), ..first.clone() }.into());
    let returned = Returned { attempts: vec![attempt(0), attempt(1)] }.into();
    let messages: Vec<ForagerMessage> = range.take(count.min(MAX_MESSAGES - 1)).chain([returned]).collect();
    Codec::Binary.encode(&messages, at(1).frame_bytes).expect("the messages are small").remove(0).into_bytes()
}

#[test]
fn fuzzed_lists_of_assignments_and_ends_are_refused_or_round_trip() {
    let (assignments, ends) = (assignments(), ends());
    let frames = collect(Box::new(at(4).to_forager(&assignments).chain(at(4).to_queen(&ends))));
    let decode = |frame: &[u8]| {
        let assignments = ForagerDecoder::default().decode(at(4), frame).unwrap_or_default();
        let ends = QueenDecoder::default().decode(at(4), frame).unwrap_or_default();
        (!assignments.is_empty() || !ends.is_empty()).then_some((assignments, ends))
    };
    let permanent = Failure { kind: FailureKind::Exit, message: "x".repeat(300).into(), permanent: true };
    Target::new(env!("CARGO_MANIFEST_DIR"), "lists_of_assignments_and_ends")
        .samples(frames.into_iter().map(Frame::into_bytes))
        .tokens(&["{", "}", "[", "]", ",", "null", "\"count\":", "\"options\":", "\"details\":"])
        .takes(3 * size_of::<ToForager>())
        .beside(4 * MAX_MESSAGES * size_of::<ToForager>())
        .dense(|count| frame_with_range(Ending::Interrupted, count))
        .dense(move |count| frame_with_range(Ending::Failed(permanent.clone()), count))
        .run(decode, |_, (assignments, ends)| {
            assert_eq!(at_forager(at(4), &collect(at(4).to_forager(&assignments))), assignments);
            assert_eq!(at_queen(at(4), &collect(at(4).to_queen(&ends))), ends);
        });
}
