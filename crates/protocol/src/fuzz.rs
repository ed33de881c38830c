//! Fuzzes the decoders of both encodings, in both directions.

use std::fmt::Debug;

use antfarm_fuzzing::Target;
use antfarm_model::ProtocolLevel;

use crate::{
    Codec, Extension, ForagerMessage, InputSource, JsonText, LARGEST_FRAME_BYTES, MAX_MESSAGES, Message, QueenMessage,
};

/// The most memory that one frame's messages can take: the old and the new buffer of a `Vec` that grows to the maximum
/// number of messages. A few bytes that encode a range can reach it.
const fn ranges<M>() -> usize {
    2 * MAX_MESSAGES * size_of::<M>()
}

/// The peak memory of a growing `Vec` relative to its contents: the old buffer plus a new one of twice the size.
const GROWTH: usize = 3;

const FOLDER: &str = env!("CARGO_MANIFEST_DIR");
const FROM_FORAGER: &str = include_str!("../tests/golden/from_forager.txt");
const FROM_QUEEN: &str = include_str!("../tests/golden/from_queen.txt");

const TOKENS: &[&str] = &[
    "[",
    "]",
    "{",
    "}",
    ",",
    ":",
    "null",
    "true",
    "\"type\":",
    "\"attempts\":[",
    "\"graph\":",
    "\"\\u0000\"",
    "\\ud800",
    "\"task.accept\"",
    "\"task.assign\"",
    "\"forager.hello\"",
    " ",
];

fn in_json(golden: &str) -> impl Iterator<Item = &str> {
    golden.lines().filter(|line| line.starts_with('{'))
}

fn in_binary(golden: &str) -> impl Iterator<Item = Vec<u8>> {
    golden.lines().filter(|line| !line.starts_with('{')).map(|line| {
        let digits = (0..line.len()).step_by(2).map(|at| u8::from_str_radix(&line[at..at + 2], 16));
        digits.collect::<Result<_, _>>().expect("golden lines are JSON or hexadecimal")
    })
}

/// Joins `elements` copies of `element` with commas, between `before` and `after`.
fn array(before: &str, element: &str, after: &str, elements: usize) -> Vec<u8> {
    format!("{before}{}{after}", vec![element; elements].join(",")).into()
}

/// Asserts that decoded messages round-trip through both encodings.
fn assert_round_trip<M: Message + Debug + PartialEq>(messages: &[M]) {
    for codec in Codec::ALL {
        let frames = codec.encode(messages, LARGEST_FRAME_BYTES).expect("what was read can be written");
        let read = frames.iter().flat_map(|frame| codec.decode::<M>(frame.as_bytes(), LARGEST_FRAME_BYTES));
        assert_eq!(read.flatten().collect::<Vec<_>>(), messages, "{codec:?}");
    }
}

fn decode<M: Message>(codec: Codec) -> impl Fn(&[u8]) -> Option<Vec<M>> + Sync {
    move |bytes| codec.decode(bytes, LARGEST_FRAME_BYTES).ok()
}

#[test]
fn fuzzed_forager_messages_in_json_are_refused_or_round_trip() {
    let attempt = r#"{"graph":1,"node":1,"index":1,"fence":1}"#;
    Target::new(FOLDER, "forager_messages_in_json")
        .samples(in_json(FROM_FORAGER))
        .sample(array("[", FROM_FORAGER.lines().nth(3).expect("two lines for each message"), "]", 2))
        .tokens(TOKENS)
        .takes((GROWTH * size_of::<ForagerMessage>()).div_ceil(36))
        .dense(|elements| array("[", "1", "]", elements))
        .dense(|elements| array("[", r#"{"type":"task.accept","attempts":[]}"#, "]", elements))
        .dense(move |elements| array(r#"{"type":"task.accept","attempts":["#, attempt, "]}", elements))
        .run(decode::<ForagerMessage>(Codec::Json), |_, messages| assert_round_trip(&messages));
}

#[test]
fn fuzzed_forager_messages_in_binary_are_refused_or_round_trip() {
    Target::new(FOLDER, "forager_messages_in_binary")
        .samples(in_binary(FROM_FORAGER))
        .takes((GROWTH * size_of::<ForagerMessage>()).div_ceil(2))
        .beside(ranges::<ForagerMessage>())
        .dense(|elements| [&[1, 1, 0][..], &[2, 0].repeat(elements)].concat())
        .dense(|elements| {
            [&[1, 1, 0, 2, 252][..], &u32::try_from(elements).expect("few").to_le_bytes(), &[0; 4].repeat(elements)]
                .concat()
        })
        .run(decode::<ForagerMessage>(Codec::Binary), |_, messages| assert_round_trip(&messages));
}

#[test]
fn fuzzed_queen_messages_in_json_are_refused_or_round_trip() {
    let attempt = r#"{"graph":1,"node":1,"index":1,"fence":1}"#;
    Target::new(FOLDER, "queen_messages_in_json")
        .samples(in_json(FROM_QUEEN))
        .tokens(TOKENS)
        .takes((GROWTH * size_of::<QueenMessage>()).div_ceil(49))
        .dense(|elements| array("[", r#"{"type":"task.confirmed","epoch":1,"attempts":[]}"#, "]", elements))
        .dense(move |elements| array(r#"{"type":"task.confirmed","epoch":1,"attempts":["#, attempt, "]}", elements))
        .run(decode::<QueenMessage>(Codec::Json), |_, messages| assert_round_trip(&messages));
}

#[test]
fn fuzzed_queen_messages_in_binary_are_refused_or_round_trip() {
    Target::new(FOLDER, "queen_messages_in_binary")
        .samples(in_binary(FROM_QUEEN))
        .takes((GROWTH * size_of::<QueenMessage>()).div_ceil(3))
        .beside(ranges::<QueenMessage>())
        .dense(|elements| [&[2, 1, 0][..], &[4, 1, 0].repeat(elements)].concat())
        .run(decode::<QueenMessage>(Codec::Binary), |_, messages| assert_round_trip(&messages));
}

#[test]
fn fuzzed_json_text_is_refused_or_kept_byte_for_byte() {
    Target::new(FOLDER, "json_that_is_passed_on")
        .sample(r#" {"a": [1, -2.5e3, true, null, "\u00e4\n"]} "#)
        .tokens(TOKENS)
        .takes(GROWTH + 1)
        .dense(|elements| "[".repeat(elements).into())
        .run(
            |bytes| JsonText::new(std::str::from_utf8(bytes).ok()?).ok(),
            |bytes, text| assert_eq!(text.as_str().as_bytes(), bytes),
        );
}

#[test]
fn fuzzed_protocol_extensions_are_refused_or_round_trip() {
    let decode = |bytes: &[u8]| Extension::decode_at(bytes, ProtocolLevel::LATEST);
    let source = r#"{"producer":""}"#;
    Target::new(FOLDER, "protocol_extensions")
        .samples(crate::extension::tests::GOLDEN)
        .samples(crate::files::tests::examples())
        .samples(crate::resources::tests::GOLDEN)
        .samples([crate::workers::tests::GOLDEN, crate::disk::tests::GOLDEN, crate::store_requests::tests::GOLDEN])
        .tokens(TOKENS)
        .takes((GROWTH * size_of::<InputSource>()).div_ceil(source.len()))
        .dense(move |elements| array(r#"{"type":"task.inputs","sources":["#, source, "]}", elements))
        .dense(|elements| array(r#"{"type":"forager.prefetch","tools":["#, r#""a""#, "]}", elements))
        .dense(|elements| array(r#"{"type":"forager.labels","labels":{"a":""#, r"\n", r#""}}"#, elements))
        .run(decode, |_, extension| assert_eq!(decode(extension.encode().as_bytes()), Some(extension)));
}
