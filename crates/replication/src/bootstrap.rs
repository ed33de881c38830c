//! Makes an empty replica a cluster member, by bootstrapping a new cluster or joining an existing one.
//!
//! The initial member with the lowest id initialises the cluster once all others report that they are empty. The other
//! empty members poll their peers too: a member that lost its disk is then refused in the handshake, because the peers
//! recorded a different disk id for it, and stops.
//!
//! A joining replica has no initial members and initialises nothing. It waits until a leader adds it and sends it the
//! log. Meanwhile it polls its `join` addresses, so that it stops if the cluster refuses it permanently.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use openraft::Raft;
use openraft::errors::{InitializeError, RaftError};

use crate::error::Failure;
use crate::levels::agree_on_initial;
use crate::member::RaftMember;
use crate::raft_id::RaftId;
use crate::state_machine::StateMachine;
use crate::transport::{Context, JoinResponse, Peers, Purpose, Refusal, Request, Response, StatusV1, try_join};
use crate::types::Types;

const STATUS_TIMEOUT: Duration = Duration::from_millis(500);

/// Interval between status polls during bootstrap.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Interval between a joining replica's polls of its `join` addresses.
const JOIN_POLL_INTERVAL: Duration = Duration::from_millis(500);

pub(crate) struct Bootstrap {
    pub(crate) context: Arc<Context>,
    pub(crate) member: RaftId,
    pub(crate) initial_members: BTreeMap<RaftId, RaftMember>,
    pub(crate) peers: Arc<Peers>,
}

/// A replica that waits to be added to an existing cluster.
pub(crate) struct Joining {
    pub(crate) context: Arc<Context>,
    /// The Raft addresses in the `join` setting.
    pub(crate) addresses: Vec<String>,
}

impl Joining {
    /// Polls the `join` addresses until the replica is initialised or has stopped. Fails if the cluster refuses the
    /// replica.
    pub(crate) async fn run(self, raft: &Raft<Types, StateMachine>) -> Result<(), Failure> {
        let mut has_warned = false;
        while matches!(raft.is_initialized().await, Ok(false)) {
            let mut silent = Vec::new();
            for address in &self.addresses {
                match try_join(&self.context, address).await {
                    JoinResponse::Accepted => {}
                    JoinResponse::Refused(Refusal::Removed(_)) => return Err(Failure::Removed),
                    JoinResponse::Refused(refusal) => {
                        return Err(Failure::NotTaken { address: address.clone(), reason: refusal.to_string() });
                    }
                    JoinResponse::Unreachable(why) => silent.push(format!("{address}: {why}")),
                }
            }
            if silent.len() == self.addresses.len() && !std::mem::replace(&mut has_warned, true) {
                tracing::warn!(?silent, "none of the queens in `join` is responding yet");
            }
            tokio::time::sleep(JOIN_POLL_INTERVAL + self.context.env.jitter(JOIN_POLL_INTERVAL)).await;
        }
        Ok(())
    }
}

impl Bootstrap {
    /// Polls the other initial members until the replica is initialised or has stopped. Fails if a peer refuses the
    /// replica.
    pub(crate) async fn run(self, raft: &Raft<Types, StateMachine>) -> Result<(), Failure> {
        while matches!(raft.is_initialized().await, Ok(false)) {
            let statuses = self.request_statuses().await;
            if let Some((member, refusal)) = self.context.refusals.borrow().clone() {
                let is_removed = refusal == Refusal::Removed(self.member);
                let reason = refusal.to_string();
                return Err(if is_removed {
                    Failure::Removed
                } else {
                    Failure::Refused { member: member.member(), reason }
                });
            }
            if self.is_first()
                && self.may_bootstrap(&statuses)
                && let Some(level) = agree_on_initial(&self.context, &self.initial_members).await
            {
                tracing::info!(
                    members = self.initial_members.len(),
                    feature_level = level.0,
                    "all initial members are empty; bootstrapping the cluster"
                );
                self.initialise(raft).await;
            }
            tokio::time::sleep(POLL_INTERVAL + self.context.env.jitter(POLL_INTERVAL)).await;
        }
        Ok(())
    }

    /// Initialises a cluster of the initial members. It is not an error if the cluster is already initialised.
    async fn initialise(&self, raft: &Raft<Types, StateMachine>) {
        let members: BTreeMap<u64, RaftMember> =
            self.initial_members.iter().map(|(id, at)| (id.0, at.clone())).collect();
        match raft.initialize(members).await {
            Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => {}
            Err(error) => tracing::error!(%error, "the cluster could not be initialised"),
        }
    }

    fn is_first(&self) -> bool {
        self.initial_members.keys().next() == Some(&self.member)
    }

    async fn request_statuses(&self) -> BTreeMap<RaftId, StatusV1> {
        let others = self.initial_members.iter().filter(|(id, _)| **id != self.member);
        let requests = others.map(async |(id, member)| {
            let answer = self.peers.call(*id, &member.raft, Purpose::Control, &Request::Status, STATUS_TIMEOUT).await;
            if let Ok(Response::Status(status)) = answer { Some((*id, status)) } else { None }
        });
        futures_util::future::join_all(requests).await.into_iter().flatten().collect()
    }

    /// Whether all other members reported that they are empty and have the same initial members.
    fn may_bootstrap(&self, statuses: &BTreeMap<RaftId, StatusV1>) -> bool {
        let ours: Vec<u64> = self.initial_members.keys().map(|id| id.0).collect();
        for (id, status) in statuses {
            if status.initial_members != ours {
                tracing::error!(
                    member = %id, theirs = ?status.initial_members, ?ours,
                    "a member has different initial members; the cluster cannot bootstrap until all agree"
                );
                return false;
            }
        }
        statuses.len() + 1 == ours.len() && statuses.values().all(|status| !status.initialised)
    }
}
