//! Checks, before a queen is added, that it does not hold another cluster's data.

use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::timeout;

use crate::transport::hello::{self, HandshakeError, Refusal};
use crate::transport::peers::Context;

/// The timeout for connecting and the handshake. A slower queen is checked later, when replication reaches it.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The queen at an address belongs to another cluster.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "the queen at {address} belongs to another cluster ({cause}); check the address, or start that queen with an empty \
     data directory, this cluster's `cluster_id`, and `join` in place of `initial_members`"
)]
pub struct ForeignQueen {
    address: String,
    cause: String,
}

pub(crate) fn check_not_foreign<'a>(context: &'a Context, address: &'a str) -> BoxFuture<'a, Result<(), ForeignQueen>> {
    Box::pin(async move {
        let cause = match timeout(TIMEOUT, hello::inspect(context, address)).await {
            Ok(Err(HandshakeError::RefusedByPeer(Refusal::OtherCluster { ours, .. }))) => format!("it is named {ours}"),
            Ok(Err(HandshakeError::Refused(Refusal::ForeignLog))) => {
                "it has the same name but a foreign log".to_owned()
            }
            Ok(_) | Err(_) => return Ok(()),
        };
        Err(ForeignQueen { address: address.to_owned(), cause })
    })
}
