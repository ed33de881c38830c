//! A question of a member that wants to join: who is at this address, and does it take this member?

use std::io;
use std::time::Duration;

use tokio::time::timeout;

use crate::transport::hello::{ANYBODY, HandshakeError, Refusal};
use crate::transport::peers::Context;
use crate::transport::probe::call_once;
use crate::transport::wire::{Request, Response};

/// How long an answer may take.
const WITHIN: Duration = Duration::from_secs(3);

/// What was found at an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Door {
    /// A member of this cluster, which takes connections of this one.
    Open,
    /// A queen that does not want this one, as it is now.
    Shut(Refusal),
    /// Nobody, or nobody of this kind; a moment later it may be different.
    Nobody(String),
}

/// Connects to whoever is at an address.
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
