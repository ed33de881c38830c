//! Lets a joining replica check whether the queen at an address accepts it.

use std::io;
use std::time::Duration;

use tokio::time::timeout;

use crate::transport::hello::{ANYBODY, HandshakeError, Refusal};
use crate::transport::peers::Context;
use crate::transport::probe::call_once;
use crate::transport::wire::{Request, Response};

/// The timeout for connecting, the handshake and the response.
const WITHIN: Duration = Duration::from_secs(3);

/// The result of contacting a `join` address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Door {
    /// A member of this cluster accepted the connection.
    Open,
    /// A queen refused this replica permanently.
    Shut(Refusal),
    /// No usable response, for this reason. A retry may succeed.
    Nobody(String),
}

/// Connects to any queen at `address` and requests its status.
pub(crate) async fn knock(context: &Context, address: &str) -> Door {
    match timeout(WITHIN, ask(context, address)).await {
        Ok(Ok(())) => Door::Open,
        Ok(Err(HandshakeError::RefusedByPeer(refusal))) if refusal.is_final() => Door::Shut(refusal),
        Ok(Err(error)) => Door::Nobody(error.to_string()),
        Err(_) => Door::Nobody("no response".to_owned()),
    }
}

async fn ask(context: &Context, address: &str) -> Result<(), HandshakeError> {
    let response = call_once(context, ANYBODY, address, &Request::Status).await?;
    if matches!(response, Response::Status(_)) {
        Ok(())
    } else {
        Err(io::Error::from(io::ErrorKind::InvalidData).into())
    }
}
