//! Reads and writes the data of a replica that is not running, for restores, recoveries and address changes.
//!
//! Each operation writes to an empty [`Store`] and leaves its source unchanged. The caller then swaps the two stores.

mod readdress;
mod stored;

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use antfarm_env::Env;
use antfarm_model::{FeatureLevel, LogIndex, MemberId, Name, Span};
use antfarm_scheduler::{RestorePlan, State};
use antfarm_storage::{Fact, LogEngine, SnapshotFiles, StorageError};
use futures_util::future::BoxFuture;
use sha2::{Digest, Sha256};

use crate::bad_entry::BadEntry;
use crate::identity::Identity;
use crate::log_store::durable;
use crate::member::{Member, RaftMember};
use crate::raft_id::RaftId;
use crate::record::{encode_log_id, encode_vote};
use crate::snapshot;
use crate::types::{Membership, SnapshotMeta, StoredMembership, Vote, log_id};

pub use crate::transport::PeerState;
pub use stored::Stored;

/// The log and the snapshots of one replica.
#[derive(Clone)]
pub struct Store {
    engine: Arc<dyn LogEngine>,
    files: SnapshotFiles,
}

/// The cluster that a restore creates. All fields but `member` must be equal on all its queens.
#[derive(Debug, Clone)]
pub struct NewCluster {
    /// The cluster name.
    pub name: Name,
    /// The member whose data is written.
    pub member: MemberId,
    /// All voters, including `member`.
    pub voters: BTreeMap<MemberId, Member>,
    /// All epochs of the new cluster are above this value. See [`RestorePlan::fence_above`].
    pub fence_above: u64,
}

/// Why an offline operation failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum OfflineError {
    /// The source store has no identity, or no log.
    #[error("the directory holds no cluster's data")]
    Empty,
    /// The destination store is not empty.
    #[error("the destination already holds data")]
    NotEmpty,
    /// The member to be written is not among the voters.
    #[error("member {0} is not one of the new cluster's voters")]
    NotAVoter(MemberId),
    /// The storage failed, or is damaged.
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// A snapshot or an entry cannot be read or written.
    #[error(transparent)]
    Data(#[from] io::Error),
    /// An entry cannot be applied.
    #[doc(hidden)]
    #[error(transparent)]
    BadEntry(#[from] BadEntry),
    /// The entries that were to be left out begin before this index.
    #[doc(hidden)]
    #[error("the entries before index {0} are in the snapshot and cannot be left out; try another queen, or a backup")]
    InSnapshot(LogIndex),
}

impl Store {
    /// Wraps a stopped replica's log and snapshots. Nothing else may use them while the store exists.
    pub fn new(engine: Arc<dyn LogEngine>, files: SnapshotFiles) -> Self {
        Self { engine, files }
    }

    /// Makes this empty store a member of a new cluster that continues from `state`, and returns the state that was
    /// written.
    ///
    /// Queens that restore the same state into the same [`NewCluster`] form one cluster. Its other voters may start
    /// empty.
    ///
    /// Assumes that the previous cluster granted leases of up to `lease`, which must be equal on all queens.
    #[doc(hidden)]
    pub fn restore_assuming<'a>(
        &'a self,
        state: State,
        cluster: &'a NewCluster,
        lease: Span,
        env: &'a Env,
    ) -> BoxFuture<'a, Result<State, OfflineError>> {
        Box::pin(async move {
            self.check_empty()?;
            if !cluster.voters.contains_key(&cluster.member) {
                return Err(OfflineError::NotAVoter(cluster.member));
            }
            let plan = RestorePlan { seed: seed(&state, cluster, lease), fence_above: cluster.fence_above };
            let state = state.into_restored_assuming(plan, lease);
            let last = log_id(state.applied().term, state.applied().index.0);
            let members: BTreeMap<u64, RaftMember> = cluster.voters.iter().map(|(id, at)| (id.0, at.into())).collect();
            let membership =
                Membership::new(vec![members.keys().copied().collect()], members).expect("every voter is a member");
            let meta = SnapshotMeta {
                last_log_id: Some(last),
                last_membership: StoredMembership::new(Some(last), membership),
            };
            snapshot::write(&self.files, &meta, &state.snapshot(), |_| {})?;

            let identity =
                Identity { cluster: cluster.name.clone(), id: RaftId::first(cluster.member), disk: env.random() };
            self.save_fact(Fact::Purged, encode_log_id(last)).await?;
            durable(|done| self.engine.purge_to(last.index, done)).await?;
            self.save_fact(Fact::Committed, encode_log_id(last)).await?;
            // Vote for the unused id 0, so that no member campaigns or leads in this term.
            durable(|done| self.engine.save_vote(encode_vote(&Vote::new(last.leader_id.term, 0)), done)).await?;
            // Write the identity last: a replica refuses a log without an identity, so an incomplete restore cannot
            // start.
            identity.save(self.engine.as_ref()).await?;
            Ok(state)
        })
    }

    fn check_empty(&self) -> Result<(), OfflineError> {
        let is_used = self.engine.fact(Fact::Identity).is_some()
            || self.engine.bounds().next() > 0
            || self.files.latest()?.is_some();
        if is_used { Err(OfflineError::NotEmpty) } else { Ok(()) }
    }

    async fn save_fact(&self, fact: Fact, value: Vec<u8>) -> Result<(), StorageError> {
        durable(|done| self.engine.save_fact(fact, value, done)).await
    }
}

/// A hash of all inputs of the restored snapshot, so that queens with different snapshots refuse each other.
fn seed(state: &State, cluster: &NewCluster, lease: Span) -> [u64; 2] {
    let rules = (FeatureLevel::V3.0, lease.0);
    let inputs = (state.snapshot().digest(), &cluster.name, &cluster.voters, cluster.fence_above, rules);
    let hash = Sha256::digest(antfarm_binary::encode(&inputs));
    let (words, _) = hash.as_chunks::<8>();
    [u64::from_le_bytes(words[0]), u64::from_le_bytes(words[1])]
}

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Store").field("files", &self.files).finish_non_exhaustive()
    }
}
