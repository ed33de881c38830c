//! The messages between peers. The format is frozen: add a variant or a new version, never a field.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::health::Report;
use crate::raft_id::RaftId;
use crate::record::{LogIdV1, RepairsV3, VoteV1};
use crate::snapshot::SnapshotHead;

/// The kind of traffic on a connection. Each purpose has its own connection, to avoid head-of-line blocking.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Purpose {
    /// Votes, leadership transfers, failure reports, pings and status requests.
    Control,
    /// The leader's heartbeats.
    Heartbeat,
    /// Batches of log entries.
    Append,
    /// Snapshot transfers.
    Snapshot,
    /// A single request, such as a probe of the leader. The connection does not replace an existing connection, and
    /// closing it is not treated as a failure.
    Probe,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Request {
    Append(AppendV1),
    Vote(VoteRequestV1),
    PreVote(VoteRequestV1),
    Transfer(TransferV1),
    Status,
    /// Starts a snapshot transfer. The response to this request and to each chunk is [`Response::Ack`].
    SnapshotBegin(SnapshotHead),
    SnapshotChunk(Bytes),
    /// Ends a snapshot transfer. The receiver reports progress while it installs the snapshot, then sends
    /// [`Response::Installed`].
    SnapshotEnd(SnapshotEndV1),
    /// Requests the term that the receiver's process started with, and also serves as a ping. The response is
    /// [`Response::ProcessStart`].
    ProcessStart,
    /// Reports that the sender detected a dead or unresponsive leader. The response is [`Response::Ack`].
    LeaderFailed(FailureReportV1),
    /// Queries whether the receiver has compiled an uploaded graph. The receiver responds at once with
    /// [`Response::HasDraft`].
    HasDraft(DraftQueryV1),
    /// Requests the highest feature level that the receiver supports.
    SupportedLevel,
    /// Announces the feature level of a cluster that is being bootstrapped. The response is
    /// [`Response::SupportedLevel`].
    InitialLevel(u16),
    /// [`Request::SnapshotBegin`] for a configuration with spares or repaired members. Needs level 3.
    SnapshotBeginV3(SnapshotHead, RepairsV3),
    /// Asks for the receiver's contact with another member. The response is [`Response::Contact`]. Needs level 3.
    Contact(RaftId),
    /// The sender's health. The response is [`Response::Health`].
    Health(Box<Report>),
    /// Tests whether a large message arrives. The response is [`Response::Ack`].
    Padding(Bytes),
}

impl Request {
    /// The protocol version that introduced this request.
    pub(super) fn protocol(&self) -> u16 {
        if matches!(self, Self::Health(_) | Self::Padding(_)) {
            return super::hello::HEALTH_PROTOCOL;
        }
        if matches!(self, Self::SupportedLevel | Self::InitialLevel(_)) { 2 } else { 1 }
    }

    /// Whether a response would promise that something is on the receiver's disk.
    pub(super) fn needs_disk(&self) -> bool {
        matches!(
            self,
            Self::Append(_)
                | Self::Vote(_)
                | Self::PreVote(_)
                | Self::SnapshotBegin(_)
                | Self::SnapshotBeginV3(..)
                | Self::SnapshotEnd(_)
        )
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Response {
    Append(AppendResponseV1),
    Vote(VoteResponseV1),
    Transfer(TransferResponseV1),
    Status(StatusV1),
    Ack,
    Installed {
        vote: VoteV1,
    },
    /// The request failed, for example because the replica has stopped or a snapshot step came out of order.
    Failed,
    ProcessStart(ProcessStartV1),
    HasDraft(bool),
    /// The request is still arriving or being processed, and its real response follows. Every release accepts this
    /// message at any time.
    Progress,
    SupportedLevel(u16),
    Contact(ContactV3),
    Health(Box<Report>),
}

/// What one member knows of another.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ContactV3 {
    /// How long the other member has neither answered a ping nor sent anything.
    pub(crate) silent_ms: u64,
    /// The disk id that is recorded for it.
    pub(crate) disk: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AppendV1 {
    pub(crate) vote: VoteV1,
    pub(crate) previous: Option<LogIdV1>,
    pub(crate) committed: Option<LogIdV1>,
    /// The index of the first of `entries`, which are consecutive and encoded as in the log.
    pub(crate) first_index: u64,
    pub(crate) entries: Vec<Bytes>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum AppendResponseV1 {
    Success,
    PartialSuccess(Option<LogIdV1>),
    Conflict,
    HigherVote(VoteV1),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VoteRequestV1 {
    pub(crate) vote: VoteV1,
    pub(crate) last: Option<LogIdV1>,
    pub(crate) leadership_transfer: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VoteResponseV1 {
    pub(crate) vote: VoteV1,
    pub(crate) granted: bool,
    pub(crate) last: Option<LogIdV1>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TransferV1 {
    pub(crate) from: VoteV1,
    pub(crate) to: u64,
    pub(crate) last: Option<LogIdV1>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TransferResponseV1 {
    Accepted,
    VoteChanged { expected: VoteV1, actual: VoteV1 },
    LogNotFlushed { expected: Option<LogIdV1>, actual: Option<LogIdV1> },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StatusV1 {
    /// Whether the member has a Raft configuration or a vote.
    pub(crate) initialised: bool,
    /// The ids in the member's `initial_members`.
    pub(crate) initial_members: Vec<u64>,
    /// The member's wall clock, in milliseconds since 1970.
    pub(crate) wall_ms: u64,
}

/// Shows whether a member's process has restarted since a given term.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ProcessStartV1 {
    /// The term of the stored vote at process start, or 0 if there was none. The process leads only in later terms.
    pub(crate) started_after_term: u64,
}

/// A failure report: the sender detected that the leader of `vote` is dead or unresponsive.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FailureReportV1 {
    pub(crate) vote: VoteV1,
    /// The sender's last log id.
    pub(crate) last: Option<LogIdV1>,
}

/// Identifies the upload that `Request::HasDraft` refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DraftQueryV1 {
    pub(crate) upload: u64,
    /// A log index at or after the upload's last part. A replica that has not applied it yet responds with false.
    pub(crate) applied: u64,
}

/// The leader's vote, and the size and checksum that the receiver verifies before it installs a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SnapshotEndV1 {
    pub(crate) vote: VoteV1,
    pub(crate) bytes: u64,
    /// CRC-32C of the whole content.
    pub(crate) crc: u32,
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};
    use serde::de::DeserializeOwned;

    use super::*;
    use crate::codec::{self, Kind};
    use crate::types::{SnapshotMeta, Vote, log_id};

    fn golden<T: Serialize + DeserializeOwned + PartialEq + std::fmt::Debug>(kind: Kind, value: &T, expected: &Expect) {
        let bytes = codec::encode(kind, value);
        assert_eq!(codec::decode::<T>(kind, &bytes).as_ref(), Ok(value));
        let hex: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        expected.assert_eq(&hex.join(" "));
    }

    #[test]
    fn request_encoding_matches_the_golden_bytes() {
        let (vote, last) = (VoteV1::from(Vote::new(7, 2)), Some(LogIdV1::from(log_id(6, 300))));
        let append = AppendV1 {
            vote,
            previous: last,
            committed: None,
            first_index: 301,
            entries: vec![Bytes::from_static(b"one"), Bytes::new()],
        };
        golden(
            Kind::Request,
            &Request::Append(append),
            &expect!["12 01 00 00 07 02 00 01 06 fb 2c 01 00 fb 2d 01 02 03 6f 6e 65 00"],
        );
        let request = VoteRequestV1 { vote, last, leadership_transfer: true };
        golden(Kind::Request, &Request::Vote(request), &expect!["12 01 00 01 07 02 00 01 06 fb 2c 01 01"]);
        golden(Kind::Request, &Request::PreVote(request), &expect!["12 01 00 02 07 02 00 01 06 fb 2c 01 01"]);
        golden(
            Kind::Request,
            &Request::Transfer(TransferV1 { from: vote, to: 3, last }),
            &expect!["12 01 00 03 07 02 00 03 01 06 fb 2c 01"],
        );
        golden(Kind::Request, &Request::Status, &expect!["12 01 00 04"]);
        let head = SnapshotHead::from(&SnapshotMeta { last_log_id: Some(log_id(6, 300)), ..SnapshotMeta::default() });
        golden(Kind::Request, &Request::SnapshotBegin(head), &expect!["12 01 00 05 01 06 fb 2c 01 00 00 00"]);
        golden(
            Kind::Request,
            &Request::SnapshotChunk(Bytes::from_static(b"part")),
            &expect!["12 01 00 06 04 70 61 72 74"],
        );
        let end = SnapshotEndV1 { vote, bytes: 4, crc: 5 };
        golden(Kind::Request, &Request::SnapshotEnd(end), &expect!["12 01 00 07 07 02 00 04 05"]);
        golden(Kind::Request, &Request::ProcessStart, &expect!["12 01 00 08"]);
        let report = FailureReportV1 { vote, last };
        golden(Kind::Request, &Request::LeaderFailed(report), &expect!["12 01 00 09 07 02 00 01 06 fb 2c 01"]);
        let read = DraftQueryV1 { upload: 5, applied: 300 };
        golden(Kind::Request, &Request::HasDraft(read), &expect!["12 01 00 0a 05 fb 2c 01"]);
        golden(Kind::Request, &Request::SupportedLevel, &expect!["12 01 00 0b"]);
        golden(Kind::Request, &Request::InitialLevel(2), &expect!["12 01 00 0c 02"]);
    }

    #[test]
    fn response_encoding_matches_the_golden_bytes() {
        let (vote, last) = (VoteV1::from(Vote::new_committed(7, 2)), Some(LogIdV1::from(log_id(6, 300))));
        for (answer, expected) in [
            (AppendResponseV1::Success, expect!["13 01 00 00 00"]),
            (AppendResponseV1::PartialSuccess(last), expect!["13 01 00 00 01 01 06 fb 2c 01"]),
            (AppendResponseV1::Conflict, expect!["13 01 00 00 02"]),
            (AppendResponseV1::HigherVote(vote), expect!["13 01 00 00 03 07 02 01"]),
        ] {
            golden(Kind::Response, &Response::Append(answer), &expected);
        }
        golden(
            Kind::Response,
            &Response::Vote(VoteResponseV1 { vote, granted: true, last }),
            &expect!["13 01 00 01 07 02 01 01 01 06 fb 2c 01"],
        );
        for (answer, expected) in [
            (TransferResponseV1::Accepted, expect!["13 01 00 02 00"]),
            (
                TransferResponseV1::VoteChanged { expected: vote, actual: vote },
                expect!["13 01 00 02 01 07 02 01 07 02 01"],
            ),
            (
                TransferResponseV1::LogNotFlushed { expected: last, actual: None },
                expect!["13 01 00 02 02 01 06 fb 2c 01 00"],
            ),
        ] {
            golden(Kind::Response, &Response::Transfer(answer), &expected);
        }
        let status = StatusV1 { initialised: true, initial_members: vec![1, 2, 3], wall_ms: 9 };
        golden(Kind::Response, &Response::Status(status), &expect!["13 01 00 03 01 03 01 02 03 09"]);
        golden(Kind::Response, &Response::Ack, &expect!["13 01 00 04"]);
        golden(Kind::Response, &Response::Installed { vote }, &expect!["13 01 00 05 07 02 01"]);
        golden(Kind::Response, &Response::Failed, &expect!["13 01 00 06"]);
        let process_start = ProcessStartV1 { started_after_term: 7 };
        golden(Kind::Response, &Response::ProcessStart(process_start), &expect!["13 01 00 07 07"]);
        golden(Kind::Response, &Response::HasDraft(true), &expect!["13 01 00 08 01"]);
        golden(Kind::Response, &Response::Progress, &expect!["13 01 00 09"]);
        golden(Kind::Response, &Response::SupportedLevel(2), &expect!["13 01 00 0a 02"]);
    }
}
