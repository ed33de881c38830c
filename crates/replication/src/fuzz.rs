//! Fuzzes the decoders of stored Raft data.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;

use antfarm_fuzzing::Target;
use antfarm_model::Name;
use antfarm_scheduler::State;
use antfarm_storage::{MemoryDisk, SnapshotFiles};
use bytes::Bytes;
use openraft::EntryPayload;
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::codec::{self, Kind};
use crate::identity::Identity;
use crate::member::RaftMember;
use crate::raft_id::RaftId;
use crate::record;
use crate::snapshot::{self, SnapshotHead};
use crate::types::{Membership, Payload, RaftEntry, SnapshotMeta, StoredMembership, Vote, log_id};

pub(crate) const FOLDER: &str = env!("CARGO_MANIFEST_DIR");

/// Peak memory factor of a growing `Vec`: the old buffer plus a new one of twice the size.
pub(crate) const GROWTH: usize = 3;

/// The memory per small B-tree element, including pointers, if the eleven-slot nodes are half full.
const TREE_ELEMENT_BYTES: usize = 64;

pub(crate) fn decode<T: DeserializeOwned>(kind: Kind) -> impl Fn(&[u8]) -> Option<T> + Sync {
    move |bytes| codec::decode(kind, bytes).ok()
}

pub(crate) fn assert_round_trips<T: Serialize + DeserializeOwned + PartialEq + Debug>(kind: Kind, value: &T) {
    assert_eq!(codec::decode::<T>(kind, &codec::encode(kind, value)).as_ref(), Ok(value));
}

fn member(number: u64) -> RaftMember {
    RaftMember { raft: format!("r:{number}"), http: format!("h:{number}"), ..RaftMember::default() }
}

fn membership() -> Membership {
    let members = (1..4).map(|number| (number, member(number))).collect::<BTreeMap<_, _>>();
    Membership::new(vec![BTreeSet::from([1, 2]), BTreeSet::from([2, 3])], members).expect("it is valid")
}

pub(crate) fn repaired() -> Membership {
    let learner = RaftMember { is_spare: true, replaces: Some(RaftId(3)), disk: Some(7), ..member(2) };
    Membership::new(vec![BTreeSet::from([1])], BTreeMap::from([(1, member(1)), (2, learner)])).expect("it is valid")
}

pub(crate) fn head() -> SnapshotHead {
    let last_membership = StoredMembership::new(Some(log_id(6, 200)), membership());
    SnapshotHead::from(&SnapshotMeta { last_log_id: Some(log_id(6, 300)), last_membership })
}

#[test]
fn fuzzed_records_of_the_log_are_rejected_or_round_trip() {
    let entries = [
        EntryPayload::Blank,
        EntryPayload::Normal(Payload(Bytes::from_static(b"ab"))),
        EntryPayload::Membership(membership()),
        EntryPayload::Membership(repaired()),
    ];
    let encode = |payload| record::encode_entry(&RaftEntry { log_id: log_id(3, 9), payload });
    Target::new(FOLDER, "records_of_the_log")
        .samples(entries.map(|payload| encode(payload).to_vec()))
        .takes(2 * TREE_ELEMENT_BYTES)
        .dense(move |elements| {
            let members =
                (0..elements as u64).map(|number| (number, RaftMember::default())).collect::<BTreeMap<_, _>>();
            let voters = members.keys().copied().collect();
            encode(EntryPayload::Membership(Membership::new(vec![voters], members).expect("it is valid"))).to_vec()
        })
        .run(
            |bytes| record::decode_entry(9, &Bytes::copy_from_slice(bytes)).ok(),
            |_, entry| {
                let again =
                    record::decode_entry(9, &record::encode_entry(&entry)).expect("what was read can be written");
                assert_eq!((again.log_id, again.payload), (entry.log_id, entry.payload));
            },
        );
}

#[test]
fn fuzzed_votes_and_log_ids_are_rejected_or_round_trip() {
    Target::new(FOLDER, "votes_and_log_ids")
        .sample(record::encode_vote(&Vote::new_committed(5, 2)))
        .sample(record::encode_log_id(log_id(5, 2)))
        .run(
            |bytes| Some((record::decode_vote(bytes).ok(), record::decode_log_id(bytes).ok())),
            |_, (vote, id)| {
                let vote_again = vote.map(|vote| record::decode_vote(&record::encode_vote(&vote)).ok());
                assert_eq!(vote_again, vote.map(Some));
                let id_again = id.map(|id| record::decode_log_id(&record::encode_log_id(id)).ok());
                assert_eq!(id_again, id.map(Some));
            },
        );
}

#[test]
fn fuzzed_snapshot_headers_are_rejected_or_round_trip() {
    Target::new(FOLDER, "snapshot_headers")
        .sample(snapshot::encode_meta(&SnapshotMeta {
            last_log_id: None,
            last_membership: StoredMembership::new(None, repaired()),
        }))
        .sample(codec::encode(Kind::SnapshotHead, &head()))
        .sample(codec::encode(Kind::SnapshotHead, &SnapshotHead::from(&SnapshotMeta::default())))
        .takes(2 * TREE_ELEMENT_BYTES)
        .run(
            |bytes| snapshot::decode_meta(bytes).ok(),
            |_, meta| assert_eq!(snapshot::decode_meta(&snapshot::encode_meta(&meta)).ok(), Some(meta)),
        );
}

#[test]
fn fuzzed_replica_identities_and_peer_disk_ids_are_rejected_or_round_trip() {
    let identity = Identity { cluster: Name::new("ants").expect("a name"), id: RaftId(3), disk: 1 << 40 };
    Target::new(FOLDER, "identities_and_disks_of_peers")
        .sample(codec::encode(Kind::Identity, &identity))
        .sample(codec::encode(Kind::PeerDisk, &7_u64))
        .run(
            |bytes| {
                let disk = codec::decode::<u64>(Kind::PeerDisk, bytes).is_ok();
                let identity = codec::decode::<Identity>(Kind::Identity, bytes).ok();
                (disk || identity.is_some()).then_some(identity)
            },
            |_, identity| {
                if let Some(identity) = identity {
                    assert_round_trips(Kind::Identity, &identity);
                }
            },
        );
}

#[test]
fn fuzzed_contents_of_snapshots_are_rejected_or_read_completely() {
    let framed =
        |record: Vec<u8>| [u32::try_from(record.len()).expect("it is small").to_le_bytes().to_vec(), record].concat();
    let read = |content: &[u8]| {
        let files = SnapshotFiles::open(Arc::new(MemoryDisk::new()), Path::new("/snapshots")).expect("it is empty");
        let mut writer = files.begin(300, &codec::encode(Kind::SnapshotHead, &head())).expect("memory takes all");
        writer.write(content).expect("memory takes all");
        snapshot::read_state(&files, &writer.finish().expect("memory takes all"), None).ok().map(|(_, bytes)| bytes)
    };
    Target::new(FOLDER, "contents_of_snapshots")
        .sample(State::new(0).snapshot().records().flat_map(framed).collect::<Vec<u8>>())
        // The memory bounds allow for copying the content to an in-memory disk and for allocating one whole chunk.
        .takes(8)
        .beside(1 << 20)
        .dense(|elements| vec![0xff; elements])
        .dense(|elements| vec![0; elements])
        .run(read, |content, bytes| assert_eq!(bytes, content.len() as u64));
}
