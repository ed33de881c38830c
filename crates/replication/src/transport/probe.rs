//! Probes a leader's address, to find out whether its process is dead, restarted or alive.

use std::io;
use std::time::Duration;

use tokio::time::timeout;

use crate::raft_id::RaftId;
use crate::transport::hello::{self, HandshakeError};
use crate::transport::peers::{Context, Peers};
use crate::transport::wire::{Purpose, Request, Response};

/// The timeout of the first probe, before measured round trips are added.
const TIMEOUT: Duration = Duration::from_millis(100);

/// The result of probing the address of a term's leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProbeResult {
    /// The address refuses connections, or resets them.
    Refused,
    /// The member's process has restarted, so it can no longer be the leader of the probed term.
    Restarted,
    /// The member responds, and may still lead.
    Alive,
    /// The connection closed or timed out without a result. Another probe may be conclusive.
    Inconclusive,
    /// The probe failed with an error that does not show whether the process is running. Another probe would not help.
    Unknown,
}

/// Probes whether a member that led in `term` is still running. The timeout grows with `attempt`, which counts from 1.
pub(crate) async fn probe(
    context: &Context,
    peers: &Peers,
    member: RaftId,
    address: &str,
    term: u64,
    attempt: u32,
) -> ProbeResult {
    // One round trip each for TCP, TLS, the hello and the request.
    let within = TIMEOUT * attempt + 4 * context.timing.round_trip(member);
    let ask = async {
        // A member that has reconnected needs no handshake, which would delay its first commit as a new leader.
        if attempt == 1
            && context.links.link_state(member).is_open
            && let Ok(Response::ProcessStart(start)) =
                peers.call(member, address, Purpose::Control, &Request::ProcessStart, within).await
        {
            return Ok(start.started_after_term);
        }
        request_start_term(context, member, address).await
    };
    match timeout(within, ask).await {
        Ok(Ok(started_after)) if started_after >= term => ProbeResult::Restarted,
        Ok(Ok(_)) => ProbeResult::Alive,
        Ok(Err(HandshakeError::Io(error))) => classify(error.kind()),
        Ok(Err(HandshakeError::RefusedByPeer(_) | HandshakeError::Refused(_))) => ProbeResult::Unknown,
        Err(_) => ProbeResult::Inconclusive,
    }
}

/// Whether `member` responds at `address`. `member` may be this replica.
pub(crate) async fn is_at(context: &Context, member: RaftId, address: &str) -> bool {
    let request = async {
        if member == context.identity.id {
            let welcome = hello::request_welcome(&context.net, &context.identity, address).await;
            return matches!(welcome, Ok(hello::WelcomeV1::Introduction { disk, .. }) if disk == context.identity.disk);
        }
        call_once(context, member, address, &Request::ProcessStart).await.is_ok()
    };
    timeout(hello::TIMEOUT, request).await.unwrap_or(false)
}

/// Classifies a connection error. Only a refusal or a reset shows that no process is listening.
fn classify(kind: io::ErrorKind) -> ProbeResult {
    if matches!(kind, io::ErrorKind::ConnectionRefused | io::ErrorKind::ConnectionReset) {
        ProbeResult::Refused
    } else if matches!(kind, io::ErrorKind::UnexpectedEof | io::ErrorKind::BrokenPipe) {
        ProbeResult::Inconclusive
    } else {
        ProbeResult::Unknown
    }
}

/// Requests the term of the vote that the member's process started with.
async fn request_start_term(context: &Context, member: RaftId, address: &str) -> Result<u64, HandshakeError> {
    let Response::ProcessStart(process_start) = call_once(context, member, address, &Request::ProcessStart).await?
    else {
        return Err(io::Error::from(io::ErrorKind::InvalidData).into());
    };
    Ok(process_start.started_after_term)
}

/// Sends one request over a new connection. The caller sets the timeout.
pub(super) async fn call_once(
    context: &Context,
    member: RaftId,
    address: &str,
    request: &Request,
) -> Result<Response, HandshakeError> {
    let mut connection = hello::connect(context, address, member, Purpose::Probe, request.protocol()).await?;
    Ok(connection.call(request).await?)
}
