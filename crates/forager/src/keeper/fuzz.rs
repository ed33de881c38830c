//! Fuzzes the decoders of the messages between forager, keeper and sentry.

use std::fmt::Debug;

use antfarm_fuzzing::Target;
use futures_util::FutureExt as _;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::frame::{self, FrameBuffer};
use super::protocol::{KeeperEvent, KeeperRequest, SentryEvent, SentryRequest, golden};
use crate::fuzz::{FOLDER, GROWTH};

fn from_hex(digits: &str) -> Vec<u8> {
    let bytes = (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16));
    bytes.collect::<Result<_, _>>().expect("golden bytes are hexadecimal")
}

/// Decodes a frame with the async reader. `assert_readers_agree` compares the result with that of `FrameBuffer`.
fn read<T: DeserializeOwned + PartialEq + Debug>(bytes: &[u8]) -> Option<T> {
    let mut stream = bytes;
    frame::read(&mut stream).now_or_never().expect("a slice never waits").ok()?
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

fn fuzz<T: Serialize + DeserializeOwned + PartialEq + Debug>(name: &'static str, samples: &[&str]) {
    Target::new(FOLDER, name)
        .samples(samples.iter().map(|digits| from_hex(digits)))
        .repaired_by(repair_length)
        // Two input bytes can decode to an environment entry of two `Vec`s.
        .takes(GROWTH + GROWTH * size_of::<(Vec<u8>, Vec<u8>)>() / 2)
        .dense(|_| vec![0xff, 0xff, 0x7f, 0])
        .run(read::<T>, |bytes, message| assert_readers_agree(bytes, &message));
}

#[test]
fn fuzzed_keeper_requests_are_refused_or_round_trip() {
    fuzz::<KeeperRequest>(
        "keeper_requests",
        &[&golden::REQUESTS[..], &golden::WORKER_REQUESTS, &[golden::START_WITH_OPTIONS, golden::START_LIMITED]]
            .concat(),
    );
}

#[test]
fn fuzzed_keeper_events_are_refused_or_round_trip() {
    fuzz::<KeeperEvent>("keeper_events", &[&golden::EVENTS[..], &[golden::RULES], &golden::RESOURCE_EVENTS].concat());
}

#[test]
fn fuzzed_sentry_requests_are_refused_or_round_trip() {
    fuzz::<SentryRequest>("sentry_requests", &golden::SENTRY_REQUESTS);
}

#[test]
fn fuzzed_sentry_events_are_refused_or_round_trip() {
    fuzz::<SentryEvent>("sentry_events", &golden::SENTRY_EVENTS);
}
