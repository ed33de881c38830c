//! Fuzzes the decoders of the messages between forager, keeper and sentry.

use std::fmt::Debug;

use antfarm_fuzzing::Target;
use futures_util::FutureExt as _;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::codec::tests::{self, decode_event, decode_request, from_hex, golden};
use super::codec::{encode_event, encode_request};
use super::frame::{self, FrameBuffer};
use super::protocol::{KeeperEvent, Launch, SentryEvent, SentryRequest};
use crate::fuzz::{FOLDER, GROWTH};
use crate::keeper_level::KeeperLevel;

/// Decodes a frame with the async reader. `assert_readers_agree` compares the result with that of `FrameBuffer`.
fn read<T: DeserializeOwned + PartialEq + Debug>(bytes: &[u8]) -> Option<T> {
    let mut stream = bytes;
    frame::read(&mut stream, frame::decode).now_or_never().expect("a slice never waits").ok()?
}

fn assert_readers_agree<T: Serialize + DeserializeOwned + PartialEq + Debug>(bytes: &[u8], message: &T) {
    let (mut frames, mut rest) = (FrameBuffer::default(), bytes);
    while !rest.is_empty() {
        frames.fill(&mut rest).expect("memory can be read");
    }
    assert_eq!(frames.next::<T>().expect("it is valid").as_ref(), Some(message));
    assert_eq!(read::<T>(&frame::encode(message).expect("it is no longer than it was")).as_ref(), Some(message));
}

/// Rewrites the length prefix to match the mutated frame.
#[expect(clippy::ptr_arg, reason = "a target's repair may change the length")]
fn repair_length(bytes: &mut Vec<u8>) {
    let Some(length) = bytes.len().checked_sub(4) else { return };
    bytes[..4].copy_from_slice(&u32::try_from(length).expect("short").to_le_bytes());
}

fn target(name: &'static str, samples: impl IntoIterator<Item = Vec<u8>>) -> Target {
    Target::new(FOLDER, name)
        .samples(samples)
        .repaired_by(repair_length)
        // Two input bytes can decode to an environment entry of two `Vec`s.
        .takes(GROWTH + GROWTH * size_of::<(Vec<u8>, Vec<u8>)>() / 2)
        .dense(|_| vec![0xff, 0xff, 0x7f, 0])
}

fn fuzz_sentry<T: Serialize + DeserializeOwned + PartialEq + Debug>(name: &'static str, samples: &[T]) {
    let samples = samples.iter().map(|message| frame::encode(message).expect("it is short"));
    target(name, samples).run(read::<T>, |bytes, message| assert_readers_agree(bytes, &message));
}

#[test]
fn fuzzed_keeper_requests_are_refused_or_round_trip() {
    let starts = [golden::START_WITH_OPTIONS, golden::START_LIMITED, golden::START_RECORD];
    let samples = [&golden::REQUESTS[..], &golden::WORKER_REQUESTS, &starts].concat();
    target("keeper_requests", samples.into_iter().map(from_hex)).run(
        |bytes| decode_request(bytes)?.ok(),
        |_, request| {
            let frame = encode_request(request.clone(), KeeperLevel::LATEST).expect("it is short");
            assert_eq!(decode_request(&frame).and_then(Result::ok), Some(request));
        },
    );
}

#[test]
fn fuzzed_keeper_events_are_refused_or_round_trip() {
    let others = [golden::RULES, golden::ENDED_RECORD, golden::HOLDING_RECORD];
    let samples = [&golden::EVENTS[..], &others, &golden::RESOURCE_EVENTS].concat();
    // A part of an inventory is decoded only once the inventory is complete.
    let attached = from_hex(golden::EVENTS[1]);
    target("keeper_events", samples.into_iter().map(from_hex)).run(
        |bytes| decode_event(&[bytes, &attached].concat()),
        |_, mut event| {
            if let KeeperEvent::Attached(inventory) = &mut event {
                inventory.level = KeeperLevel::LATEST;
            }
            let frames = encode_event(event.clone(), KeeperLevel::LATEST).expect("it is short");
            assert_eq!(decode_event(&frames), Some(event));
        },
    );
}

#[test]
fn fuzzed_sentry_requests_are_refused_or_round_trip() {
    let (start, deadlines) = (Box::new(tests::full_start()), tests::deadlines());
    let start = SentryRequest::Start(Launch { start, dir: "/g".into(), group: None, deadlines });
    let environment = SentryRequest::Environment(vec![(c"e".into(), c"f".into())]);
    fuzz_sentry("sentry_requests", &[start, SentryRequest::Deadlines(deadlines), environment]);
}

#[test]
fn fuzzed_sentry_events_are_refused_or_round_trip() {
    fuzz_sentry("sentry_events", &[SentryEvent::Started(tests::program()), SentryEvent::Ended(tests::full_end())]);
}
