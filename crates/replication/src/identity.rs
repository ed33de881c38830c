//! Records this replica's identity and its peers' disk ids, so that a member that lost its data cannot vote.
//!
//! A data directory gets a random disk id on first use, stored with the cluster name and member id. Each replica
//! records the first disk id that it sees for each member. A member that returns with another one has lost its votes
//! and acknowledged entries: it is refused, and can rejoin only under a new member id or [generation](crate::repair).

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use antfarm_env::Env;
use antfarm_model::Name;
use antfarm_planted::{Bug, planted};
use antfarm_storage::{Fact, LogEngine, OnDurable, StorageError};
use serde::{Deserialize, Serialize};

use crate::codec::{self, CodecError, Kind};
use crate::config::ReplicaConfig;
use crate::error::StartError;
use crate::log_store::durable;
use crate::membership::Removed;
use crate::raft_id::RaftId;
use crate::transport::Refusal;

/// The identity stored in a data directory.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) cluster: Name,
    pub(crate) id: RaftId,
    pub(crate) disk: u64,
}

impl Identity {
    /// Reads a data directory's identity and checks it against `config`, or creates an identity for a new directory.
    pub(crate) async fn establish(
        engine: &dyn LogEngine,
        config: &ReplicaConfig,
        env: &Env,
    ) -> Result<Self, StartError> {
        let Some(bytes) = engine.fact(Fact::Identity) else {
            if !is_empty(engine) {
                return Err(StartError::IdentityLost);
            }
            let identity =
                Self { cluster: config.cluster.clone(), id: RaftId::first(config.member), disk: env.random() };
            identity.save(engine).await?;
            return Ok(identity);
        };
        let identity: Self = codec::decode(Kind::Identity, &bytes).map_err(|error| match error {
            CodecError::UnknownVersion { .. } => StartError::Stored(error.to_string()),
            CodecError::WrongKind { .. } | CodecError::Malformed(_) => StartError::IdentityLost,
        })?;
        if identity.cluster != config.cluster {
            return Err(StartError::OtherCluster { expected: config.cluster.clone(), found: identity.cluster });
        }
        if identity.id.member() != config.member {
            return Err(StartError::OtherMember { expected: config.member, found: identity.id.member() });
        }
        Ok(identity)
    }

    pub(crate) async fn save(&self, engine: &dyn LogEngine) -> Result<(), StorageError> {
        durable(|on_durable| engine.save_fact(Fact::Identity, codec::encode(Kind::Identity, self), on_durable)).await
    }
}

/// The generation of the member that a log belongs to, for tools that inspect a replica.
#[doc(hidden)]
pub fn stored_generation(engine: &dyn LogEngine) -> u16 {
    stored_id(engine).map_or(0, RaftId::generation)
}

pub(crate) fn stored_id(engine: &dyn LogEngine) -> Option<RaftId> {
    let identity = engine.fact(Fact::Identity).and_then(|bytes| codec::decode::<Identity>(Kind::Identity, &bytes).ok());
    identity.map(|identity| identity.id)
}

/// Whether a replica has neither entries nor a vote.
pub(crate) fn is_empty(engine: &dyn LogEngine) -> bool {
    engine.bounds().last.is_none() && engine.vote().is_none() && engine.fact(Fact::Purged).is_none()
}

/// The first disk id seen for each peer.
pub(crate) struct PeerDisks {
    engine: Arc<dyn LogEngine>,
    removed: Removed,
    /// The disk ids that this process has checked and knows to be durable.
    seen: Mutex<BTreeMap<RaftId, u64>>,
}

/// The maximum number of disk ids that a process records. It far exceeds any cluster's size, and guards against a flood
/// of unknown member ids.
const MAX_RECORDED_DISKS: usize = 64;

impl PeerDisks {
    pub(crate) fn new(engine: Arc<dyn LogEngine>, removed: Removed) -> Self {
        Self { engine, removed, seen: Mutex::default() }
    }

    /// The first disk id that was seen for a member.
    pub(crate) fn recorded(&self, member: RaftId) -> Option<u64> {
        codec::decode(Kind::PeerDisk, &self.engine.fact(Fact::PeerDisk(member.0))?).ok()
    }

    /// Refuses a removed member or a changed disk id, without recording the id.
    pub(crate) fn verify(&self, member: RaftId, disk: u64) -> Result<(), Refusal> {
        if self.removed.contains(member) {
            Err(Refusal::Removed(member))
        } else if self.recorded(member).is_some_and(|recorded| recorded != disk) && !planted(Bug::EmptyQueenVotes) {
            Err(Refusal::OtherDisk(member))
        } else {
            Ok(())
        }
    }

    /// Refuses a removed member or a changed disk id. A member's first disk id is durably recorded before this returns.
    pub(crate) async fn check(&self, member: RaftId, disk: u64) -> Result<(), Refusal> {
        self.verify(member, disk)?;
        if self.seen().get(&member) == Some(&disk) {
            return Ok(());
        }
        let mut noted = Ok(());
        let written = durable(|on_durable| noted = self.record_disk(member, disk, on_durable)).await;
        written.map_err(|error| cannot_record(member, &error))?;
        noted?;
        self.seen().insert(member, disk);
        Ok(())
    }

    /// Queues a write of the member's disk id, unless a different id is already recorded.
    fn record_disk(&self, member: RaftId, disk: u64, on_durable: OnDurable) -> Result<(), Refusal> {
        let mut seen = self.seen();
        seen.retain(|member, _| !self.removed.contains(*member));
        let noted = match self.engine.fact(Fact::PeerDisk(member.0)) {
            None if seen.len() >= MAX_RECORDED_DISKS => {
                Err(cannot_record(member, &format_args!("more than {MAX_RECORDED_DISKS} members have connected")))
            }
            None => Ok(disk),
            Some(bytes) => codec::decode(Kind::PeerDisk, &bytes).map_err(|error| cannot_record(member, &error)),
        };
        match noted {
            Ok(noted) if noted == disk || planted(Bug::EmptyQueenVotes) => {
                self.engine.save_fact(Fact::PeerDisk(member.0), codec::encode(Kind::PeerDisk, &disk), on_durable);
                Ok(())
            }
            refused => {
                on_durable(Ok(()));
                refused.and(Err(Refusal::OtherDisk(member)))
            }
        }
    }

    fn seen(&self) -> MutexGuard<'_, BTreeMap<RaftId, u64>> {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Logs the cause, which the refusal that the peer receives cannot carry.
fn cannot_record(member: RaftId, cause: &dyn std::fmt::Display) -> Refusal {
    tracing::warn!(%member, %cause, "cannot record a peer's disk id; refusing its connection");
    Refusal::Busy
}
