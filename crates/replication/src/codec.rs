//! The encoding of stored and sent values: `[kind u8][version u16, little endian][bincode payload]`.

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The type tag of an encoded value. Existing numbers must never change or be reused.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Kind {
    /// The vote in the log engine.
    Vote = 1,
    /// The value of `Fact::Committed` and `Fact::Purged`.
    LogId = 2,
    /// The payload of a membership log entry.
    Membership = 3,
    /// The value of `Fact::Identity`.
    Identity = 4,
    /// The value of `Fact::PeerDisk`.
    PeerDisk = 5,
    /// The metadata in a snapshot file's header.
    SnapshotHead = 6,
    /// The first frame of a backup file.
    BackupHeader = 7,
    /// The feature level agreed at bootstrap.
    InitialLevel = 8,
    /// The payload of a membership log entry with spares or repaired members.
    MembershipV3 = 9,
    /// The metadata of a snapshot with spares or repaired members.
    SnapshotHeadV3 = 10,
    /// The log index at which this member's state was found to differ from the majority's.
    Diverged = 11,
    /// When this member replaced a voter, and which.
    Repaired = 12,
    /// Whether the cluster started empty by accident.
    Acceptance = 13,
    /// The first frame of a connection, sent by the connecting side.
    Hello = 16,
    /// The reply to `Hello`.
    Welcome = 17,
    /// A request to a peer.
    Request = 18,
    /// The reply to a `Request`.
    Response = 19,
    /// The last frame of a handshake in protocol version 2.
    Lineage = 20,
    /// The Raft id that a leader gives an empty replica.
    Admission = 21,
}

/// Why a value could not be decoded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CodecError {
    #[error("the data is of kind {found}, not of kind {expected:?}: it was stored or sent by something else")]
    WrongKind { expected: Kind, found: u8 },
    #[error("the data has format version {found}, but this build reads version {VERSION}: run a newer one")]
    UnknownVersion { found: u16 },
    #[error("cannot decode the data as {0:?}: it is damaged or truncated")]
    Malformed(Kind),
}

/// The current format version, shared by all kinds.
pub(crate) const VERSION: u16 = 1;
const HEADER_BYTES: usize = 3;

pub(crate) fn encode<T: Serialize>(kind: Kind, value: &T) -> Vec<u8> {
    antfarm_binary::encode(&(kind as u8, VERSION.to_le_bytes(), value))
}

pub(crate) fn is_of_kind(kind: Kind, bytes: &[u8]) -> bool {
    bytes.first() == Some(&(kind as u8))
}

pub(crate) fn decode<T: DeserializeOwned>(kind: Kind, bytes: &[u8]) -> Result<T, CodecError> {
    let found = bytes.first().copied().unwrap_or(0);
    if found != kind as u8 || bytes.len() < HEADER_BYTES {
        return Err(CodecError::WrongKind { expected: kind, found });
    }
    let version = u16::from_le_bytes([bytes[1], bytes[2]]);
    if version != VERSION {
        return Err(CodecError::UnknownVersion { found: version });
    }
    antfarm_binary::decode(&bytes[HEADER_BYTES..]).ok_or(CodecError::Malformed(kind))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decoding_refuses_trailing_bytes() {
        let mut bytes = encode(Kind::Vote, &7_u64);
        bytes.push(0);
        assert_eq!(decode::<u64>(Kind::Vote, &bytes), Err(CodecError::Malformed(Kind::Vote)));
    }

    #[test]
    fn a_huge_length_prefix_is_refused_before_allocating() {
        let mut bytes = encode(Kind::Vote, &());
        bytes.extend_from_slice(&[253, 255, 255, 255, 255, 255, 255, 255, 127]);
        assert_eq!(decode::<Vec<u8>>(Kind::Vote, &bytes), Err(CodecError::Malformed(Kind::Vote)));
    }

    #[test]
    fn decoding_refuses_a_wrong_type_tag_or_an_unknown_version() {
        let bytes = encode(Kind::Vote, &7_u64);
        let other = CodecError::WrongKind { expected: Kind::LogId, found: 1 };
        assert_eq!(decode::<u64>(Kind::LogId, &bytes), Err(other));
        let mut newer = bytes;
        newer[1] = 9;
        assert_eq!(decode::<u64>(Kind::Vote, &newer), Err(CodecError::UnknownVersion { found: 9 }));
    }
}
