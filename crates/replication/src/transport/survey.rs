//! Finds out whether a member of this cluster runs at an address, without a running replica.

use std::time::Duration;

use antfarm_env::Net;
use tokio::time::timeout;

use crate::identity::Identity;
use crate::transport::hello::{self, Refusal, WelcomeV1};

/// The timeout for connecting, and separately for the handshake.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The result of contacting a member's Raft address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerState {
    /// A member of this cluster responds.
    Running,
    /// The address accepts connections, but the handshake failed with this error. The peer may still be a member.
    Unverified(String),
    /// The responding queen is empty or belongs to another cluster.
    Replaced,
    /// No TCP connection can be opened; holds the error message.
    Unreachable(String),
}

/// Checks whether a member of this cluster runs at `address`. The peer stores nothing, because the handshake is not
/// completed.
pub(crate) async fn survey(tcp: &Net, peers: &Net, own: &Identity, uid: Option<[u64; 2]>, address: &str) -> PeerState {
    match timeout(TIMEOUT, tcp.connect(address)).await {
        Ok(Ok(_)) => {}
        Ok(Err(error)) => return PeerState::Unreachable(error.to_string()),
        Err(_) => return PeerState::Unreachable("timed out".to_owned()),
    }
    match timeout(TIMEOUT, hello::request_welcome(peers, own, address)).await {
        Ok(Ok(WelcomeV1::Refused(Refusal::OtherCluster { .. }))) => PeerState::Replaced,
        Ok(Ok(WelcomeV1::Introduction { lineage, .. })) if lineage.holds_no_log_of(uid) => PeerState::Replaced,
        Ok(Ok(_)) => PeerState::Running,
        Ok(Err(error)) => PeerState::Unverified(error.to_string()),
        Err(_) => PeerState::Unverified("no response to the handshake".to_owned()),
    }
}
