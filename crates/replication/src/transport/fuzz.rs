//! Fuzzes the decoders of peer messages.

use antfarm_fuzzing::Target;
use bytes::Bytes;
use futures_util::FutureExt as _;

use super::frame::FrameReader;
use super::hello::{HelloV1, WelcomeV1};
use super::wire::{
    AppendResponseV1, AppendV1, ContactV3, DraftQueryV1, FailureReportV1, ProcessStartV1, Request, Response,
    SnapshotEndV1, StatusV1, TransferResponseV1, TransferV1, VoteRequestV1, VoteResponseV1,
};
use crate::codec::{self, Kind};
use crate::fuzz::{FOLDER, GROWTH, assert_round_trips, decode, head, repaired};
use crate::health::Report;
use crate::lineage::LineageV2;
use crate::raft_id::RaftId;
use crate::record::{self, LogIdV1, RepairsV3, VoteV1};
use crate::types::{Vote, log_id};

fn append(entries: Vec<Bytes>) -> Request {
    let (vote, last) = (VoteV1::from(Vote::new(7, 2)), Some(LogIdV1::from(log_id(6, 300))));
    Request::Append(AppendV1 { vote, previous: last, committed: None, first_index: 301, entries })
}

#[test]
fn fuzzed_requests_of_peers_are_rejected_or_round_trip() {
    let (vote, last) = (VoteV1::from(Vote::new(7, 2)), Some(LogIdV1::from(log_id(6, 300))));
    let vote_request = VoteRequestV1 { vote, last, leadership_transfer: true };
    let requests = [
        append(vec![Bytes::from_static(b"one"), Bytes::new()]),
        Request::Vote(vote_request),
        Request::PreVote(vote_request),
        Request::Transfer(TransferV1 { from: vote, to: 3, last }),
        Request::Status,
        Request::SnapshotBegin(head()),
        Request::SnapshotChunk(Bytes::from_static(b"part")),
        Request::SnapshotEnd(SnapshotEndV1 { vote, bytes: 4, crc: 5 }),
        Request::ProcessStart,
        Request::SupportedLevel,
        Request::Contact(RaftId(3)),
        Request::SnapshotBeginV3(head(), RepairsV3::of(&repaired()).expect("it has a repair")),
        Request::InitialLevel(2),
        Request::LeaderFailed(FailureReportV1 { vote, last }),
        Request::HasDraft(DraftQueryV1 { upload: 5, applied: 300 }),
        Request::Health(Report::sample()),
        Request::Padding(Bytes::from_static(b"xx")),
    ];
    Target::new(FOLDER, "requests_of_peers")
        .samples(requests.iter().map(|request| codec::encode(Kind::Request, request)))
        .takes(GROWTH * size_of::<Bytes>())
        .dense(|elements| codec::encode(Kind::Request, &append(vec![Bytes::new(); elements])))
        .dense(|elements| codec::encode(Kind::Request, &Request::SnapshotChunk(vec![0; elements].into())))
        .run(decode(Kind::Request), |_, request: Request| {
            assert_round_trips(Kind::Request, &request);
            match request {
                Request::Append(append) => {
                    for (index, entry) in (append.first_index..u64::MAX).zip(&append.entries) {
                        let _ = record::decode_entry(index, entry);
                    }
                }
                Request::SnapshotBegin(head) => drop(head.into_meta(RepairsV3::default())),
                Request::SnapshotBeginV3(head, repairs) => drop(head.into_meta(repairs)),
                Request::Vote(_)
                | Request::PreVote(_)
                | Request::Transfer(_)
                | Request::Status
                | Request::Contact(_)
                | Request::Health(_)
                | Request::Padding(_)
                | Request::SnapshotChunk(_)
                | Request::SnapshotEnd(_)
                | Request::ProcessStart
                | Request::LeaderFailed(_)
                | Request::SupportedLevel
                | Request::InitialLevel(_)
                | Request::HasDraft(_) => {}
            }
        });
}

#[test]
fn fuzzed_responses_of_peers_are_rejected_or_round_trip() {
    let (vote, last) = (VoteV1::from(Vote::new_committed(7, 2)), Some(LogIdV1::from(log_id(6, 300))));
    let status = |members| StatusV1 { initialised: true, initial_members: members, wall_ms: 9 };
    let responses = [
        Response::Append(AppendResponseV1::PartialSuccess(last)),
        Response::Append(AppendResponseV1::HigherVote(vote)),
        Response::Vote(VoteResponseV1 { vote, granted: true, last }),
        Response::Transfer(TransferResponseV1::VoteChanged { expected: vote, actual: vote }),
        Response::Transfer(TransferResponseV1::LogNotFlushed { expected: last, actual: None }),
        Response::Status(status(vec![1, 2, 3])),
        Response::Ack,
        Response::Installed { vote },
        Response::Failed,
        Response::ProcessStart(ProcessStartV1 { started_after_term: 7 }),
        Response::Progress,
        Response::Health(Report::sample()),
        Response::Contact(ContactV3 { silent_ms: 2_000, disk: Some(7) }),
    ];
    Target::new(FOLDER, "responses_of_peers")
        .samples(responses.iter().map(|response| codec::encode(Kind::Response, response)))
        .takes(GROWTH * size_of::<u64>())
        .dense(move |elements| codec::encode(Kind::Response, &Response::Status(status(vec![0; elements]))))
        .run(decode(Kind::Response), |_, response: Response| assert_round_trips(Kind::Response, &response));
}

#[test]
fn fuzzed_handshake_messages_are_rejected_or_round_trip() {
    let hello = [&[16, 1, 0][..], b"ANTFQUEN", &[1, 4], b"ants", &[1, 2, 251, 44, 1, 2]].concat();
    let welcomes =
        [&[17, 1, 0, 0, 2, 7][..], &[17, 1, 0, 1, 2, 1], &[17, 1, 0, 1, 0, 1, b'a', 1, b'b'], &[17, 1, 0, 1, 4]];
    Target::new(FOLDER, "handshake_messages")
        .sample(hello)
        .samples(welcomes)
        .sample([17, 1, 0, 3, 0, 7, 3])
        .sample([17, 1, 0, 3, 2, 1, 1, 3])
        .sample([17, 1, 0, 2, 2, 7, 0, 1, 1, 1, 11, 0, 1, 4])
        .takes(GROWTH * size_of::<(u64, Option<u64>)>())
        .run(
            |bytes| {
                let hello = codec::decode::<HelloV1>(Kind::Hello, bytes).ok();
                let welcome = codec::decode::<WelcomeV1>(Kind::Welcome, bytes).ok();
                (hello.is_some() || welcome.is_some()).then_some((hello, welcome))
            },
            |_, (hello, welcome)| {
                if let Some(hello) = hello {
                    assert_round_trips(Kind::Hello, &hello);
                }
                if let Some(welcome) = welcome {
                    assert_round_trips(Kind::Welcome, &welcome);
                }
            },
        );
}

#[test]
fn fuzzed_lineages_of_peers_are_rejected_or_round_trip() {
    Target::new(FOLDER, "lineages_of_peers")
        .sample([20, 1, 0, 1, 7, 7, 2, 1, 1, 11, 2, 0, 0])
        .takes(GROWTH * size_of::<(u64, Option<u64>)>())
        .run(decode(Kind::Lineage), |_, lineage: LineageV2| assert_round_trips(Kind::Lineage, &lineage));
}

/// Reads frames from `bytes` until the first error.
async fn frames_of(bytes: &[u8]) -> Vec<Bytes> {
    let mut reader = FrameReader::new(bytes, 64 << 20);
    let mut frames = Vec::new();
    while let Ok(frame) = reader.next().await {
        frames.push(frame);
    }
    frames
}

#[test]
fn fuzzed_frames_of_peers_never_decode_to_more_bytes_than_the_input() {
    let body = |elements: usize| {
        let mut frame = u32::try_from(elements).expect("few").to_le_bytes().to_vec();
        frame.extend_from_slice(&crc32c::crc32c(&vec![7; elements]).to_le_bytes());
        frame.extend(vec![7; elements]);
        frame
    };
    Target::new(FOLDER, "frames_of_peers")
        .sample([body(4), body(0), body(300)].concat())
        .repaired_by(repair_frame)
        // The result has one `Bytes` per frame, and the smallest frame takes eight bytes of input.
        .takes(GROWTH + GROWTH * size_of::<Bytes>() / 8)
        .dense(body)
        .dense(|elements| [&(16_u32 << 20).to_le_bytes()[..], &vec![7; elements]].concat())
        .run(
            |bytes| {
                let frames = frames_of(bytes).now_or_never().expect("a slice never waits");
                (!frames.is_empty()).then_some(frames)
            },
            |bytes, frames| assert!(frames.iter().map(|frame| frame.len() + 8).sum::<usize>() <= bytes.len()),
        );
}

/// Fixes the first frame's checksum, and its length if the body is truncated.
#[expect(clippy::ptr_arg, reason = "a target's repair may change the length")]
fn repair_frame(bytes: &mut Vec<u8>) {
    let Some((head, body)) = bytes.split_first_chunk_mut::<8>() else { return };
    let stated = u32::from_le_bytes([head[0], head[1], head[2], head[3]]) as usize;
    let length = stated.min(body.len());
    head[..4].copy_from_slice(&u32::try_from(length).expect("short").to_le_bytes());
    head[4..].copy_from_slice(&crc32c::crc32c(&body[..length]).to_le_bytes());
}
