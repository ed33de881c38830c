//! Lets a joining replica check whether the queen at an address accepts it.

use std::io;
use std::time::Duration;

use tokio::time::timeout;

use crate::transport::hello::{ANY_MEMBER, HandshakeError, Refusal};
use crate::transport::peers::Context;
use crate::transport::probe::call_once;
use crate::transport::wire::{Request, Response};

/// The timeout for connecting, the handshake and the response.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The result of contacting a `join` address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum JoinResponse {
    /// A member of this cluster accepted the connection.
    Accepted,
    /// A queen refused this replica permanently.
    Refused(Refusal),
    /// The queen sent no usable response; holds the error message. A retry may succeed.
    Unreachable(String),
}

/// Connects to any queen at `address` and requests its status.
pub(crate) async fn try_join(context: &Context, address: &str) -> JoinResponse {
    match timeout(TIMEOUT, request_status(context, address)).await {
        Ok(Ok(())) => JoinResponse::Accepted,
        Ok(Err(HandshakeError::RefusedByPeer(refusal))) if refusal.is_final() => JoinResponse::Refused(refusal),
        Ok(Err(error)) => JoinResponse::Unreachable(error.to_string()),
        Err(_) => JoinResponse::Unreachable("no response".to_owned()),
    }
}

async fn request_status(context: &Context, address: &str) -> Result<(), HandshakeError> {
    let response = call_once(context, ANY_MEMBER, address, &Request::Status).await?;
    if matches!(response, Response::Status(_)) {
        Ok(())
    } else {
        Err(io::Error::from(io::ErrorKind::InvalidData).into())
    }
}
