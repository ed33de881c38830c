//! Decides whether two replicas with the same cluster name have logs of the same origin (lineage).
//!
//! If both have a unique cluster id, the ids decide. A restored replica that has no id yet matches only replicas from
//! the same restore. Otherwise the replicas compare the members that their logs name, and the random disk ids that they
//! have seen for those members. No comparison needs stored data that Antfarm 0.1.0 cannot read.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use antfarm_scheduler::ClusterUid;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::identity::{Identity, PeerDisks};
use crate::raft_id::RaftId;

/// The maximum number of members that a handshake lists, so that the message stays within the frame size limit.
const MAX_DESCRIBED_MEMBERS: usize = 128;

/// The origin of this replica's log. Clones share this copy, so a handshake never waits for the state lock.
#[derive(Clone, Default)]
pub(crate) struct Lineage {
    applied_uid: watch::Sender<Option<ClusterUid>>,
    known: Arc<Mutex<Known>>,
}

#[derive(Default)]
struct Known {
    /// The unique cluster id from the applied state, or else the id of the first cluster that began to replicate to
    /// this replica.
    uid: Option<[u64; 2]>,
    /// A hash that identifies the latest restore. An empty replica adopts the hash of the first cluster that replicates
    /// to it.
    seed: Option<[u64; 2]>,
    /// Current and former members. Empty if there is no log.
    members: BTreeSet<RaftId>,
    /// The last member that sent entries.
    source: Option<RaftId>,
}

/// The origin of a replica's log, as sent in the handshake.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LineageV2 {
    uid: Option<[u64; 2]>,
    /// The disk id of each member, if the sender has seen it. Empty if the sender has no log.
    disks: Vec<(RaftId, Option<u64>)>,
    seed: Option<[u64; 2]>,
}

impl Lineage {
    pub(crate) fn set_uid(&self, uid: Option<ClusterUid>) {
        if self.applied_uid.send_if_modified(|known| std::mem::replace(known, uid) != uid) {
            self.known().uid = uid.map(|uid| uid.bits);
        }
    }

    pub(crate) fn set_seed(&self, seed: Option<[u64; 2]>) {
        let mut known = self.known();
        known.seed = seed.or(known.seed);
    }

    pub(crate) fn is_restored(&self) -> bool {
        self.known().seed.is_some()
    }

    pub(crate) fn applied_uid(&self) -> watch::Receiver<Option<ClusterUid>> {
        self.applied_uid.subscribe()
    }

    pub(crate) fn has_uid(&self) -> bool {
        let known = self.known();
        known.uid.or(known.seed).is_some()
    }

    pub(crate) fn add_members(&self, members: impl IntoIterator<Item = RaftId>) {
        self.known().members.extend(members);
    }

    pub(crate) fn set_source(&self, member: RaftId) {
        self.known().source = Some(member);
    }

    /// Binds an empty replica to the sender's cluster, so that two clusters cannot write to one log. Returns false if
    /// the replica is already bound to another cluster.
    pub(crate) fn adopt(&self, sender: &LineageV2) -> bool {
        let mut known = self.known();
        let agree = [known.uid.zip(sender.uid), known.seed.zip(sender.seed)].iter().flatten().all(|(a, b)| a == b);
        if agree && known.members.is_empty() {
            known.uid = known.uid.or(sender.uid);
            known.seed = known.seed.or(sender.seed);
        }
        agree
    }

    /// Describes the origin of this replica's log for a handshake. The listed members include `peer`, because the entry
    /// that added it may not be applied yet.
    pub(crate) fn describe(&self, own: &Identity, disks: &PeerDisks, peer: RaftId) -> LineageV2 {
        let known = self.known();
        let mut members: BTreeSet<RaftId> = known.members.iter().copied().take(MAX_DESCRIBED_MEMBERS).collect();
        if !members.is_empty() {
            members.extend([peer, own.id].into_iter().chain(known.source));
        }
        let disk = |member| if member == own.id { Some(own.disk) } else { disks.recorded(member) };
        LineageV2 {
            uid: known.uid,
            disks: members.into_iter().map(|member| (member, disk(member))).collect(),
            seed: known.seed,
        }
    }

    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl LineageV2 {
    /// Whether the replica is empty, or its unique cluster id differs from `uid`.
    pub(crate) fn holds_no_log_of(&self, uid: Option<[u64; 2]>) -> bool {
        self.disks.is_empty() || self.uid.zip(uid).is_some_and(|(theirs, ours)| theirs != ours)
    }

    /// Whether the replica was restored, and does not know its cluster's new unique id yet.
    pub(crate) fn awaits_activation(&self) -> bool {
        self.seed.is_some() && self.uid.is_none()
    }

    /// Whether the replica has no log and is not bound to a cluster yet.
    fn is_blank(&self) -> bool {
        self.disks.is_empty() && self.uid.or(self.seed).is_none()
    }

    /// Whether the two replicas belong to different clusters. Symmetric, so both ends of a handshake agree.
    pub(crate) fn is_foreign_to(&self, other: &Self, ends: [RaftId; 2]) -> bool {
        if let (Some(ours), Some(theirs)) = (self.uid, other.uid) {
            return ours != theirs;
        }
        if self.is_blank() || other.is_blank() {
            return false;
        }
        if self.seed.or(other.seed).is_some() {
            return self.seed != other.seed;
        }
        if self.disks.is_empty() || other.disks.is_empty() {
            return false;
        }
        let theirs: BTreeMap<RaftId, Option<u64>> = other.disks.iter().copied().collect();
        let (mut share_third_member, mut disks_differ, mut known_ends) = (false, false, 0);
        for (member, ours) in &self.disks {
            let Some(theirs) = theirs.get(member) else { continue };
            match ours.zip(*theirs) {
                Some((ours, theirs)) if ours == theirs && ends.contains(member) => known_ends += 1,
                Some((ours, theirs)) if ours == theirs => return false,
                Some(_) => disks_differ = true,
                None => {}
            }
            share_third_member |= !ends.contains(member);
        }
        // Two replicas of one cluster have recorded each other's disk ids, or share a third member that passed the log
        // between them. A record on only one side is not enough, because Antfarm 0.1.0 records the disk id of every
        // queen that connects.
        known_ends < ends.len() && (disks_differ || !share_third_member)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a lineage. Zero stands for an unknown cluster id or disk id.
    fn lineage(uid: u64, disks: &[(u64, u64)]) -> LineageV2 {
        let disks = disks.iter().map(|(member, disk)| (RaftId(*member), (*disk > 0).then_some(*disk))).collect();
        LineageV2 { uid: (uid > 0).then_some([uid; 2]), disks, seed: None }
    }

    #[test]
    fn a_replica_of_another_cluster_is_detected_by_its_cluster_uid_or_by_disk_ids_if_it_has_no_uid() {
        let ours = lineage(7, &[(1, 11), (2, 12), (3, 0), (4, 0)]);
        for (case, theirs, is_foreign) in [
            ("the same id", lineage(7, &[(4, 14)]), false),
            ("another id on the same disks", lineage(8, &[(1, 11), (4, 14)]), true),
            ("no log", lineage(0, &[]), false),
            ("one common disk", lineage(0, &[(1, 91), (2, 12), (4, 14)]), false),
            ("common members that only one side met", lineage(0, &[(1, 0), (3, 13), (4, 14)]), false),
            ("the same member ids on other disks", lineage(0, &[(1, 91), (2, 92), (4, 94)]), true),
            ("a disk that only they recorded", lineage(0, &[(1, 11), (4, 94)]), true),
            ("a cluster of its own", lineage(0, &[(4, 94)]), true),
            ("other members", lineage(0, &[(4, 94), (5, 95), (6, 96)]), true),
        ] {
            let ends = [RaftId(1), RaftId(4)];
            assert_eq!(
                (ours.is_foreign_to(&theirs, ends), theirs.is_foreign_to(&ours, ends)),
                (is_foreign, is_foreign),
                "{case}"
            );
        }
    }

    #[test]
    fn a_restored_replica_without_a_cluster_uid_refuses_peers_whose_data_is_not_from_the_same_restore() {
        let restored = |uid, seed| LineageV2 { seed: Some([seed; 2]), ..lineage(uid, &[(1, 11), (2, 0), (3, 0)]) };
        let others = [restored(0, 5), restored(7, 5), lineage(0, &[]), restored(0, 6), lineage(7, &[(1, 11), (3, 0)])];
        let ends = [RaftId(1), RaftId(2)];
        assert_eq!(others.map(|other| restored(0, 5).is_foreign_to(&other, ends)), [false, false, false, true, true]);
        assert!(restored(7, 5).is_foreign_to(&restored(8, 5), ends), "one backup was restored twice");
    }

    #[test]
    fn an_empty_replica_adopts_the_first_cluster_uid_that_it_sees_and_refuses_any_other() {
        let empty = Lineage::default();
        assert_eq!([7, 8, 7].map(|uid| empty.adopt(&lineage(uid, &[]))), [true, false, true]);
    }

    #[test]
    fn the_log_origin_sent_in_a_handshake_matches_the_golden_bytes() {
        let bytes = crate::codec::encode(crate::codec::Kind::Lineage, &lineage(7, &[(1, 11), (2, 0)]));
        assert_eq!(bytes, [20, 1, 0, 1, 7, 7, 2, 1, 1, 11, 2, 0, 0]);
    }
}
