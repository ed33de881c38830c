//! Requests about feature levels, which peers that run Antfarm 0.1.0 do not understand.
//!
//! Each request uses its own connection with protocol version 2. An older peer refuses that handshake and names its
//! version, which distinguishes it from an unreachable peer.

use std::time::Duration;

use antfarm_model::FeatureLevel;
use tokio::time::timeout;

use crate::raft_id::RaftId;
use crate::transport::hello::{HandshakeError, Refusal};
use crate::transport::inquiry::{DescriptionV3, inquire};
use crate::transport::peers::Context;
use crate::transport::probe::call_once;
use crate::transport::wire::{Request, Response};

/// The timeout for connecting, the handshake and the response.
const TIMEOUT: Duration = Duration::from_secs(3);

/// Sends a feature level request and returns the highest level that the member supports, or `None` if the member does
/// not respond.
pub(crate) async fn request_level(
    context: &Context,
    member: RaftId,
    address: &str,
    request: &Request,
) -> Option<FeatureLevel> {
    match timeout(TIMEOUT, call_once(context, member, address, request)).await.ok()? {
        Ok(Response::SupportedLevel(level)) => Some(FeatureLevel(level)),
        Err(HandshakeError::RefusedByPeer(Refusal::OtherProtocol { ours: 1, .. })) => Some(FeatureLevel::V1),
        // An empty member must not block the upgrade that its repair needs.
        Err(HandshakeError::RefusedByPeer(Refusal::Busy)) if *request == Request::SupportedLevel => {
            let DescriptionV3::Empty { max_level, .. } = inquire(context, Some(member), address).await?.ok()? else {
                return None;
            };
            Some(FeatureLevel(max_level))
        }
        Ok(_) | Err(_) => None,
    }
}
