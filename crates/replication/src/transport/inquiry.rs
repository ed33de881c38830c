//! Inquiries: the only messages that a replica exchanges while it awaits [admission](crate::repair).
//!
//! ```text
//! dialer ── Hello (protocol 3) ──▶ acceptor
//!        ◀─ Description ─────────
//!        ── Admission ───────────▶            only from a leader to an empty replica
//! ```
//!
//! An inquiry records no disk id, and does not count as contact with a member.

use std::io;
use std::time::Duration;

use antfarm_env::Net;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use crate::codec::Kind;
use crate::identity::Identity;
use crate::raft_id::RaftId;
use crate::transport::hello::{self, ANY_MEMBER, Connection, Refusal, WelcomeV1};
use crate::transport::peers::Context;

/// The time limit of a whole inquiry.
const TIMEOUT: Duration = Duration::from_secs(3);

/// A replica's response to an inquiry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DescriptionV3 {
    /// It has no log and no vote.
    Empty { disk: u64, max_level: u16 },
    /// It was restored, and its cluster has not had a leader yet.
    Restored,
    /// It belongs to a cluster.
    Member { has_leader: bool, allows_repairs: bool, sender: SenderV3 },
    /// It has voted or was admitted, but has no configuration yet.
    Starting,
}

/// What a member knows about the member id of an inquiry's sender.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SenderV3 {
    Unknown,
    Removed,
    /// Another process responds under that id.
    Alive,
    Silent,
    /// The id has no further generation.
    Exhausted,
}

/// Asks the queen at `address` to describe itself. `None` if it does not respond.
pub(crate) async fn inquire(
    context: &Context,
    member: Option<RaftId>,
    address: &str,
) -> Option<Result<DescriptionV3, Refusal>> {
    inquire_as(&context.net, &context.identity, member, address).await
}

/// [`inquire`] without a running replica.
pub(crate) async fn inquire_as(
    net: &Net,
    own: &Identity,
    member: Option<RaftId>,
    address: &str,
) -> Option<Result<DescriptionV3, Refusal>> {
    match timeout(TIMEOUT, hello::send_inquiry(net, own, address, member.unwrap_or(ANY_MEMBER))).await.ok()?.ok()?.1 {
        WelcomeV1::Description(description) => Some(Ok(description)),
        WelcomeV1::Refused(refusal) => Some(Err(refusal)),
        WelcomeV1::Welcome { .. } | WelcomeV1::Introduction { .. } => None,
    }
}

/// Gives the Raft id `id` to the queen at `address`, if it has the empty disk `disk`.
pub(crate) async fn admit(context: &Context, id: RaftId, disk: u64, address: &str) -> io::Result<()> {
    let exchange = async {
        let (mut connection, welcome) = hello::send_inquiry(&context.net, &context.identity, address, id).await?;
        if matches!(welcome, WelcomeV1::Description(DescriptionV3::Empty { disk: found, .. }) if found == disk) {
            connection.send(Kind::Admission, &id).await?;
            // Wait until the peer closes the connection, because closing it here could discard the message.
            let _ = connection.reader.next().await;
        }
        Ok(())
    };
    timeout(TIMEOUT, exchange).await?
}

/// Responds to an inquiry, and passes on an admission if one follows.
pub(super) async fn answer(
    context: &Context,
    description: DescriptionV3,
    mut connection: Connection,
) -> io::Result<()> {
    let exchange = async {
        connection.send(Kind::Welcome, &WelcomeV1::Description(description)).await?;
        let id: RaftId = connection.receive(Kind::Admission).await?;
        if id.member() == context.identity.id.member() {
            context.admission.grant(id);
        }
        Ok(())
    };
    timeout(TIMEOUT, exchange).await?
}
