//! Encodes Raft entries, votes and log ids for the log engine, in formats that are independent of openraft.
//!
//! An entry is `[kind u8][version u16][term u64]`, little endian, followed by its payload: nothing for a blank entry,
//! the proposer's bytes for a normal one, and a [`Configuration`] for a membership entry.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use bytes::{BufMut, Bytes, BytesMut};
use openraft::EntryPayload;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::codec::{self, Kind};
use crate::member::RaftMember;
use crate::raft_id::RaftId;
use crate::types::{LogId, Membership, Payload, RaftEntry, StoredMembership, Vote, log_id};

const VERSION: u16 = 1;
const HEADER_BYTES: usize = 11;

const BLANK: u8 = 1;
const NORMAL: u8 = 2;
const MEMBERSHIP: u8 = 3;

/// Encodes an entry as the payload of a log record.
pub(crate) fn encode_entry(entry: &RaftEntry) -> Bytes {
    let (kind, payload) = match &entry.payload {
        EntryPayload::Blank => (BLANK, Bytes::new()),
        EntryPayload::Normal(Payload(bytes)) => (NORMAL, bytes.clone()),
        EntryPayload::Membership(membership) => (MEMBERSHIP, encode_membership(membership).into()),
    };
    let mut bytes = BytesMut::with_capacity(HEADER_BYTES + payload.len());
    bytes.put_u8(kind);
    bytes.put_u16_le(VERSION);
    bytes.put_u64_le(entry.log_id.leader_id.term);
    bytes.put(payload);
    bytes.freeze()
}

/// Decodes an entry that [`encode_entry`] encoded and that is stored at `index`.
pub(crate) fn decode_entry(index: u64, bytes: &Bytes) -> io::Result<RaftEntry> {
    let malformed = |what: &str| invalid(format!("log entry {index} {what}"));
    let Some((header, _)) = bytes.split_first_chunk::<HEADER_BYTES>() else {
        return Err(malformed("is shorter than its header: it is damaged"));
    };
    let [kind, v0, v1, term @ ..] = *header;
    let version = u16::from_le_bytes([v0, v1]);
    if version != VERSION {
        return Err(malformed(&format!("has format version {version}, this program reads {VERSION}: run a newer one")));
    }
    let payload = bytes.slice(HEADER_BYTES..);
    let payload = match kind {
        BLANK if payload.is_empty() => EntryPayload::Blank,
        NORMAL => EntryPayload::Normal(Payload(payload)),
        MEMBERSHIP => EntryPayload::Membership(decode_membership(&payload)?),
        _ => return Err(malformed("is of an unknown kind: it is damaged, or a newer program wrote it")),
    };
    Ok(RaftEntry { log_id: log_id(u64::from_le_bytes(term), index), payload })
}

/// Whether a later release may have written a record that [`decode_entry`] refuses. Its checksum was correct, so an
/// unknown version, kind or membership format is no sign of damage.
pub(crate) fn may_be_newer(payload: &[u8]) -> bool {
    let is_newer =
        |[kind, v0, v1, ..]: [u8; HEADER_BYTES]| u16::from_le_bytes([v0, v1]) > VERSION || kind >= MEMBERSHIP;
    payload.first_chunk().copied().is_some_and(is_newer)
}

/// Reads the term from the payload of a log record. Returns `None` if the payload is shorter than an entry header.
pub fn term_of_record(payload: &[u8]) -> Option<u64> {
    let header = payload.first_chunk::<HEADER_BYTES>()?;
    let [_, _, _, term @ ..] = *header;
    Some(u64::from_le_bytes(term))
}

/// A decoded vote, for tools that inspect a replica's storage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StoredVote {
    /// The term of the vote.
    pub term: u64,
    /// The member that received the vote.
    pub candidate: u64,
    /// Whether the candidate is known to have won the term.
    pub leads: bool,
}

/// Decodes the vote that a log engine stores. Returns `None` if the bytes are not a valid vote.
pub fn stored_vote(bytes: &[u8]) -> Option<StoredVote> {
    let VoteV1 { term, voted_for, committed } = codec::decode(Kind::Vote, bytes).ok()?;
    Some(StoredVote { term, candidate: voted_for, leads: committed })
}

/// A vote, as it is stored and sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VoteV1 {
    term: u64,
    voted_for: u64,
    committed: bool,
}

/// A log id, as it is stored and sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LogIdV1 {
    term: u64,
    index: u64,
}

/// A membership, as it is stored and sent: the voters of each half of a joint configuration, and all members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Configuration {
    voters: Vec<BTreeSet<u64>>,
    /// The Raft address and the HTTP address of each member.
    members: BTreeMap<u64, (String, String)>,
}

/// A membership with the log id of its entry, as it is stored and sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StoredMembershipV1 {
    log_id: Option<LogIdV1>,
    configuration: Configuration,
}

/// What level 3 adds to a [`Configuration`]. Lists only spares and repaired members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RepairsV3(Vec<MemberV3>);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct MemberV3 {
    id: u64,
    is_spare: bool,
    replaces: Option<RaftId>,
    disk: Option<u64>,
}

impl RepairsV3 {
    /// `None` if the membership fits a [`Configuration`].
    pub(crate) fn of(membership: &Membership) -> Option<Self> {
        let listed = membership.nodes().filter_map(|(&id, &RaftMember { is_spare, replaces, disk, .. })| {
            (is_spare || replaces.is_some() || disk.is_some()).then_some(MemberV3 { id, is_spare, replaces, disk })
        });
        Some(Self(listed.collect())).filter(|repairs| !repairs.0.is_empty())
    }
}

pub(crate) fn encode_vote(vote: &Vote) -> Vec<u8> {
    codec::encode(Kind::Vote, &VoteV1::from(*vote))
}

pub(crate) fn decode_vote(bytes: &[u8]) -> io::Result<Vote> {
    codec::decode::<VoteV1>(Kind::Vote, bytes).map(Vote::from).map_err(invalid)
}

pub(crate) fn encode_log_id(id: LogId) -> Vec<u8> {
    codec::encode(Kind::LogId, &LogIdV1::from(id))
}

pub(crate) fn decode_log_id(bytes: &[u8]) -> io::Result<LogId> {
    codec::decode::<LogIdV1>(Kind::LogId, bytes).map(LogId::from).map_err(invalid)
}

fn encode_membership(membership: &Membership) -> Vec<u8> {
    let configuration = Configuration::from(membership);
    match RepairsV3::of(membership) {
        None => codec::encode(Kind::Membership, &configuration),
        Some(repairs) => codec::encode(Kind::MembershipV3, &(configuration, repairs)),
    }
}

fn decode_membership(bytes: &[u8]) -> io::Result<Membership> {
    let (configuration, repairs) = decode_with_repairs::<Configuration>([Kind::Membership, Kind::MembershipV3], bytes)?;
    configuration.into_membership(repairs)
}

/// Decodes a value of the kind `released`, or of the kind `v3`, in which repairs follow it.
pub(crate) fn decode_with_repairs<T: DeserializeOwned>(
    [released, v3]: [Kind; 2],
    bytes: &[u8],
) -> io::Result<(T, RepairsV3)> {
    if codec::is_of_kind(v3, bytes) {
        return codec::decode(v3, bytes).map_err(invalid);
    }
    Ok((codec::decode(released, bytes).map_err(invalid)?, RepairsV3::default()))
}

pub(crate) fn invalid(error: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}

impl From<Vote> for VoteV1 {
    fn from(vote: Vote) -> Self {
        Self { term: vote.leader_id.term, voted_for: vote.leader_id.voted_for, committed: vote.committed }
    }
}

impl From<VoteV1> for Vote {
    fn from(vote: VoteV1) -> Self {
        let VoteV1 { term, voted_for, committed } = vote;
        if committed { Self::new_committed(term, voted_for) } else { Self::new(term, voted_for) }
    }
}

impl From<LogId> for LogIdV1 {
    fn from(id: LogId) -> Self {
        Self { term: id.leader_id.term, index: id.index }
    }
}

impl From<LogIdV1> for LogId {
    fn from(id: LogIdV1) -> Self {
        log_id(id.term, id.index)
    }
}

impl From<&Membership> for Configuration {
    fn from(membership: &Membership) -> Self {
        Self {
            voters: membership.get_joint_config().clone(),
            members: membership
                .nodes()
                .map(|(id, RaftMember { raft, http, .. })| (*id, (raft.clone(), http.clone())))
                .collect(),
        }
    }
}

impl Configuration {
    fn into_membership(self, repairs: RepairsV3) -> io::Result<Membership> {
        if self == Self::from(&Membership::default()) {
            return Ok(Membership::default());
        }
        let member = |(id, (raft, http))| (id, RaftMember { raft, http, ..RaftMember::default() });
        let mut members: BTreeMap<u64, RaftMember> = self.members.into_iter().map(member).collect();
        for MemberV3 { id, is_spare, replaces, disk } in repairs.0 {
            let member = members.get_mut(&id).ok_or_else(|| invalid("a repair names an unknown member"))?;
            (member.is_spare, member.replaces, member.disk) = (is_spare, replaces, disk);
        }
        Membership::new(self.voters, members).map_err(invalid)
    }
}

impl From<&StoredMembership> for StoredMembershipV1 {
    fn from(stored: &StoredMembership) -> Self {
        Self { log_id: stored.log_id().map(LogIdV1::from), configuration: stored.membership().into() }
    }
}

impl StoredMembershipV1 {
    pub(crate) fn into_stored(self, repairs: RepairsV3) -> io::Result<StoredMembership> {
        Ok(StoredMembership::new(self.log_id.map(LogId::from), self.configuration.into_membership(repairs)?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn round_trip(payload: EntryPayload<Payload, Membership>) -> Bytes {
        let entry = RaftEntry { log_id: log_id(3, 9), payload };
        let bytes = encode_entry(&entry);
        let again = decode_entry(9, &bytes).expect("it was just encoded");
        assert_eq!((again.log_id, again.payload), (entry.log_id, entry.payload));
        bytes
    }

    #[test]
    fn entry_encoding_matches_the_golden_bytes() {
        assert_eq!(round_trip(EntryPayload::Blank).as_ref(), [1, 1, 0, 3, 0, 0, 0, 0, 0, 0, 0]);
        let normal = round_trip(EntryPayload::Normal(Payload(Bytes::from_static(b"ab"))));
        assert_eq!(normal.as_ref(), [2, 1, 0, 3, 0, 0, 0, 0, 0, 0, 0, b'a', b'b']);
        let member = RaftMember { raft: "r:1".into(), http: "h:2".into(), ..RaftMember::default() };
        let membership =
            Membership::new(vec![BTreeSet::from([7])], BTreeMap::from([(7, member)])).expect("it is valid");
        assert_eq!(
            round_trip(EntryPayload::Membership(membership)).as_ref(),
            [
                3, 1, 0, 3, 0, 0, 0, 0, 0, 0, 0, // entry header
                3, 1, 0, 1, 1, 7, 1, 7, 3, b'r', b':', b'1', 3, b'h', b':', b'2'
            ]
        );
    }

    #[test]
    fn vote_and_log_id_encodings_match_the_golden_bytes() {
        let vote = Vote::new_committed(5, 2);
        assert_eq!(encode_vote(&vote), [1, 1, 0, 5, 2, 1]);
        assert_eq!(decode_vote(&encode_vote(&vote)).expect("it was just encoded"), vote);
        assert_eq!(encode_log_id(log_id(5, 2)), [2, 1, 0, 5, 2]);
        assert_eq!(decode_log_id(&[2, 1, 0, 5, 2]).expect("these bytes are golden"), log_id(5, 2));
    }

    #[test]
    fn a_log_entry_with_an_unknown_kind_or_version_is_refused() {
        for bytes in [&[9, 1, 0, 3, 0, 0, 0, 0, 0, 0, 0][..], &[1, 2, 0, 3, 0, 0, 0, 0, 0, 0, 0], &[1, 1, 0]] {
            assert!(decode_entry(0, &Bytes::copy_from_slice(bytes)).is_err(), "{bytes:?}");
        }
    }

    #[test]
    fn only_a_record_of_an_unknown_format_may_be_newer() {
        let record = |kind, version| [&[kind, version, 0][..], &[0; 8], b"?"].concat();
        let cases = [(record(NORMAL, 2), true), (record(9, 1), true), (record(MEMBERSHIP, 1), true)];
        for (bytes, is_newer) in cases.into_iter().chain([(record(BLANK, 1), false), (vec![NORMAL], false)]) {
            assert_eq!(may_be_newer(&bytes), is_newer, "{bytes:?}");
            assert!(decode_entry(0, &bytes.into()).is_err());
        }
    }
}
