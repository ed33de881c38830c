//! The connections to all peers: one per member and purpose, opened on first use.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_env::{Env, Net};
use antfarm_planted::{Bug, planted};
use antfarm_storage::QueueLength;
use tokio::sync::watch;

use crate::health::Health;
use crate::identity::{Identity, PeerDisks};
use crate::levels::Levels;
use crate::lineage::Lineage;
use crate::member::RaftMember;
use crate::membership::Removed;
use crate::metrics::Role;
use crate::raft_id::RaftId;
use crate::regressions::Regressions;
use crate::repair::Admission;
use crate::tasks::Tasks;
use crate::timing::Timing;
use crate::transport::hello::Refusal;
use crate::transport::leader_contact::LeaderContact;
use crate::transport::links::Links;
use crate::transport::outbound::{self, OutboundConnection};
use crate::transport::wire::{ContactV3, Purpose, Request, Response};

/// The state that all of a replica's connections share.
pub(crate) struct Context {
    pub(crate) env: Env,
    pub(crate) net: Net,
    pub(crate) identity: Identity,
    pub(crate) disks: PeerDisks,
    pub(crate) removed: Removed,
    pub(crate) tasks: Tasks,
    pub(crate) refusals: Refusals,
    pub(crate) leader_contact: LeaderContact,
    pub(crate) links: Links,
    pub(crate) timing: Timing,
    pub(crate) levels: Levels,
    pub(crate) lineage: Lineage,
    pub(crate) regressions: Regressions,
    pub(crate) admission: Admission,
    pub(crate) health: Health,
    pub(crate) role: watch::Sender<Role>,
}

impl Context {
    pub(crate) fn contact(&self, member: RaftId) -> ContactV3 {
        let silent_ms = u64::try_from(self.timing.silent_for(member).as_millis()).unwrap_or(u64::MAX);
        ContactV3 { silent_ms, disk: self.disks.recorded(member) }
    }
}

/// The last peer that permanently refused this member, and the reason.
pub(crate) type Refusals = watch::Sender<Option<(RaftId, Refusal)>>;

/// Why a request got no response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum CallError {
    #[error("member {member} at {address} cannot be reached: {reason}")]
    Unreachable { member: RaftId, address: String, reason: String },
    #[error("the connection to the peer broke")]
    Broken,
    #[error("the peer did not respond in time")]
    Timeout,
    #[error("the peer failed to handle the request")]
    Failed,
    #[error("this member no longer leads")]
    Deposed,
}

/// A replica's outgoing connections to its peers.
pub(crate) struct Peers {
    context: Arc<Context>,
    connections: Mutex<BTreeMap<(RaftId, Purpose), OutboundConnection>>,
    members: watch::Receiver<BTreeMap<RaftId, RaftMember>>,
}

impl Peers {
    pub(crate) fn new(context: Arc<Context>, members: watch::Receiver<BTreeMap<RaftId, RaftMember>>) -> Self {
        Self { context, connections: Mutex::default(), members }
    }

    /// Sends a request and waits for the response. The timeout is `within` plus the round trips to open a new
    /// connection.
    pub(crate) async fn call(
        &self,
        member: RaftId,
        address: &str,
        purpose: Purpose,
        request: &Request,
        within: Duration,
    ) -> Result<Response, CallError> {
        let connection = self.connection(member, address, purpose);
        let within = within.saturating_add(3 * self.context.timing.round_trip(member));
        let within = if planted(Bug::NoDeadline) { Duration::MAX } else { within };
        match tokio::time::timeout(within, connection.call(request)).await {
            Ok(Ok(Response::Failed)) => Err(CallError::Failed),
            Ok(answer) => answer,
            Err(_) => Err(CallError::Timeout),
        }
    }

    /// Pings a member. A reply updates [`Timing::seen_at`].
    pub(crate) async fn ping(&self, member: RaftId, within: Duration) {
        let Some(address) = self.members.borrow().get(&member).map(|at| at.raft.clone()) else { return };
        let _ =
            tokio::time::timeout(within, self.call(member, &address, Purpose::Control, &Request::ProcessStart, within))
                .await;
    }

    /// The longest queue of calls to any peer.
    pub(crate) fn longest_queue(&self) -> QueueLength {
        let connections = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        let length = connections.values().map(OutboundConnection::queued).max().unwrap_or(0);
        QueueLength { name: "calls to a peer", length, limit: outbound::MAX_QUEUED }
    }

    fn connection(&self, member: RaftId, address: &str, purpose: Purpose) -> OutboundConnection {
        // A caller that began before the member moved has its old address.
        let current = self.members.borrow().get(&member).filter(|at| at.raft != address).map(|at| at.raft.clone());
        let address = current.as_deref().unwrap_or(address);
        let mut connections = self.connections.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(connection) = connections.get(&(member, purpose))
            && connection.address() == address
        {
            return connection.clone();
        }
        connections.retain(|(member, _), _| !self.context.removed.contains(*member));
        // This replaces any connection to an old address. The old connection closes when its last caller finishes.
        let connection = OutboundConnection::open(self.context.clone(), member, address, purpose);
        connections.insert((member, purpose), connection.clone());
        connection
    }
}
