//! The handshake: both ends prove that they belong to one cluster before any request is read.
//!
//! ```text
//! dialer ── Hello ─────────▶ acceptor
//!        ◀─ Introduction ──            its lineage, and its verdict on the dialer's member id and disk
//!        ── Lineage ───────▶           requests follow without another round trip
//! ```
//!
//! Lineages are compared first: the member ids, disks and removals of another cluster must not be recorded or trusted.
//! A 0.1.0 peer refuses protocol version 2 and is dialed again with version 1, which has no lineage.

use std::io;
use std::time::Duration;

use antfarm_env::{Identity, Net, Peer, Stream};
use antfarm_model::{MemberId, Name};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{ReadHalf, WriteHalf};

use crate::blocking::may_compute;
use crate::codec::{self, Kind};
use crate::identity;
use crate::lineage::LineageV2;
use crate::raft_id::RaftId;
use crate::record::invalid;
use crate::transport::frame::{FrameReader, MAX_FRAME_BYTES, write_frame};
use crate::transport::inquiry::DescriptionV3;
use crate::transport::peers::Context;
use crate::transport::wire::{Purpose, Request, Response};

const MAGIC: [u8; 8] = *b"ANTFQUEN";

/// The protocol version of Antfarm 0.1.0.
pub(super) const PROTOCOL: u16 = 1;

/// The protocol version of an ordinary handshake.
const NEWEST_PROTOCOL: u16 = 2;

/// The protocol version of a hello that starts an [inquiry](super::inquiry) instead of a handshake.
const INQUIRY_PROTOCOL: u16 = 3;

/// The protocol version of a connection for [health checks](super::health). Its handshake is that of version 2.
pub(super) const HEALTH_PROTOCOL: u16 = 4;

/// The frame size limit during the handshake. No valid handshake message is longer.
const MAX_BYTES: usize = 4 << 10;

/// The timeout of a handshake.
pub(super) const TIMEOUT: Duration = Duration::from_secs(2);

/// The target member id that matches any member.
pub(super) const ANY_MEMBER: RaftId = RaftId(0);

/// The read and write halves of a peer connection.
pub(super) struct Connection {
    pub(super) reader: FrameReader<ReadHalf<Stream>>,
    pub(super) writer: WriteHalf<Stream>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct HelloV1 {
    magic: [u8; 8],
    protocol: u16,
    cluster: Name,
    from: RaftId,
    to: RaftId,
    disk: u64,
    purpose: Purpose,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum WelcomeV1 {
    Welcome {
        member: RaftId,
        disk: u64,
    },
    Refused(Refusal),
    /// The response to a hello in protocol version 2.
    Introduction {
        member: RaftId,
        disk: u64,
        lineage: LineageV2,
        refusal: Option<Refusal>,
    },
    /// The response to an inquiry.
    Description(DescriptionV3),
}

/// Why one end of a handshake refuses the other.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Refusal {
    #[error("it belongs to cluster {theirs}, this one to {ours}")]
    OtherCluster { ours: Name, theirs: Name },
    #[error("this address belongs to member {ours}, not member {asked}")]
    OtherMember { ours: RaftId, asked: RaftId },
    #[error("member {0} came back with another disk; remove it and add it under a new member id")]
    OtherDisk(RaftId),
    #[error("it uses protocol version {theirs}, this one {ours}")]
    OtherProtocol { ours: u16, theirs: u16 },
    #[error("it has no data and awaits admission, or cannot record a disk identity now")]
    Busy,
    #[error("member {0} was removed from the cluster, and its id is never used again")]
    Removed(RaftId),
    /// The peer's log belongs to another cluster. This refusal is never sent, because each end detects it itself.
    #[error("it holds the log of another cluster with the same name")]
    ForeignLog,
}

impl Refusal {
    /// Whether the refusal is permanent, because the refused replica was removed, lost its data or belongs to another
    /// cluster.
    pub(super) fn is_final(&self) -> bool {
        match self {
            Self::OtherCluster { .. } | Self::OtherDisk(_) | Self::Removed(_) | Self::ForeignLog => true,
            Self::OtherMember { .. } | Self::OtherProtocol { .. } | Self::Busy => false,
        }
    }
}

/// Why a handshake failed.
#[derive(Debug, thiserror::Error)]
pub(super) enum HandshakeError {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error("the peer refused the connection: {0}")]
    RefusedByPeer(Refusal),
    #[error("refused the peer's connection: {0}")]
    Refused(Refusal),
}

/// Connects to member `to`, or to [`ANY_MEMBER`], with protocol version `min_protocol` or later. The caller sets the
/// timeout.
pub(super) async fn connect(
    context: &Context,
    address: &str,
    to: RaftId,
    purpose: Purpose,
    min_protocol: u16,
) -> Result<Connection, HandshakeError> {
    // If the cluster has a unique id, all its members have run a release later than 0.1.0. An unknown peer that runs
    // 0.1.0 is then either joining or from another cluster.
    Dial { context, address, to, purpose, distrust_legacy_peer: context.lineage.has_uid() }.connect(min_protocol).await
}

/// Completes a handshake with a queen that is about to be added.
pub(super) async fn inspect(context: &Context, address: &str) -> Result<(), HandshakeError> {
    let dial = Dial { context, address, to: ANY_MEMBER, purpose: Purpose::Probe, distrust_legacy_peer: true };
    dial.connect(PROTOCOL).await.map(drop)
}

/// Sends a hello to any queen at `address` and returns its response, without completing the handshake.
pub(super) async fn request_welcome(net: &Net, own: &identity::Identity, address: &str) -> io::Result<WelcomeV1> {
    Ok(send_hello(net, own, address, (ANY_MEMBER, Purpose::Probe), NEWEST_PROTOCOL).await?.1)
}

/// Sends an inquiry to member `to` in any generation, or to [`ANY_MEMBER`].
pub(super) async fn send_inquiry(
    net: &Net,
    own: &identity::Identity,
    address: &str,
    to: RaftId,
) -> io::Result<(Connection, WelcomeV1)> {
    send_hello(net, own, address, (to, Purpose::Probe), INQUIRY_PROTOCOL).await
}

async fn send_hello(
    net: &Net,
    own: &identity::Identity,
    address: &str,
    (to, purpose): (RaftId, Purpose),
    protocol: u16,
) -> io::Result<(Connection, WelcomeV1)> {
    let mut connection = Connection::new(may_compute(net.connect(address)).await?);
    let (cluster, from, disk) = (own.cluster.clone(), own.id, own.disk);
    connection.send(Kind::Hello, &HelloV1 { magic: MAGIC, protocol, cluster, from, to, disk, purpose }).await?;
    let welcome = connection.receive(Kind::Welcome).await?;
    Ok((connection, welcome))
}

struct Dial<'a> {
    context: &'a Context,
    address: &'a str,
    to: RaftId,
    purpose: Purpose,
    /// Whether to refuse a peer that runs Antfarm 0.1.0 as foreign, unless the peer is empty or its disk id is already
    /// recorded.
    distrust_legacy_peer: bool,
}

impl Dial<'_> {
    async fn connect(&self, min_protocol: u16) -> Result<Connection, HandshakeError> {
        let (mut connection, mut welcome) = self.send_hello(min_protocol.max(NEWEST_PROTOCOL)).await?;
        if min_protocol == PROTOCOL
            && matches!(welcome, WelcomeV1::Refused(Refusal::OtherProtocol { ours: PROTOCOL, .. }))
        {
            (connection, welcome) = self.send_hello(PROTOCOL).await?;
        }
        let (member, disk) = self.check_welcome(welcome, &mut connection).await?;
        if self.to != ANY_MEMBER && member != self.to {
            return Err(HandshakeError::Refused(Refusal::OtherMember { ours: member, asked: self.to }));
        }
        self.context.disks.check(member, disk).await.map_err(HandshakeError::Refused)?;
        connection.reader.set_max_bytes(MAX_FRAME_BYTES);
        Ok(connection)
    }

    async fn send_hello(&self, protocol: u16) -> io::Result<(Connection, WelcomeV1)> {
        let Self { context: Context { net, identity, .. }, address, to, purpose, .. } = *self;
        send_hello(net, identity, address, (to, purpose), protocol).await
    }

    /// Validates the peer's response to the hello, completes the handshake, and returns the peer's member id and disk
    /// id.
    async fn check_welcome(
        &self,
        welcome: WelcomeV1,
        connection: &mut Connection,
    ) -> Result<(RaftId, u64), HandshakeError> {
        let Context { identity, disks, lineage, .. } = self.context;
        let foreign = Err(HandshakeError::Refused(Refusal::ForeignLog));
        match welcome {
            WelcomeV1::Refused(Refusal::OtherDisk(_) | Refusal::Removed(_)) if self.distrust_legacy_peer => foreign,
            WelcomeV1::Refused(refusal) => Err(HandshakeError::RefusedByPeer(refusal)),
            WelcomeV1::Description(_) => Err(io::Error::from(io::ErrorKind::InvalidData).into()),
            WelcomeV1::Welcome { member, disk } => {
                if self.distrust_legacy_peer
                    && disks.recorded(member) != Some(disk)
                    && connection.peer_has_log().await?
                {
                    return foreign;
                }
                Ok((member, disk))
            }
            WelcomeV1::Introduction { member, disk, lineage: theirs, refusal } => {
                let ours = lineage.describe(identity, disks, member);
                let is_foreign = ours.is_foreign_to(&theirs, [identity.id, member]);
                if !is_foreign && refusal.is_none() {
                    // Verify before sending our lineage, so that an empty peer that we refuse does not bind itself to
                    // this cluster.
                    disks.verify(member, disk).map_err(HandshakeError::Refused)?;
                }
                connection.send(Kind::Lineage, &ours).await?;
                // A cluster from an earlier restore of the same backup looks like ours until we have a unique id. Its
                // removals must not stop this replica.
                if is_foreign || (ours.awaits_activation() && matches!(refusal, Some(Refusal::Removed(_)))) {
                    return foreign;
                }
                refusal.map_or(Ok((member, disk)), |refusal| Err(HandshakeError::RefusedByPeer(refusal)))
            }
        }
    }
}

/// An incoming connection, with its sender.
pub(super) enum Accepted {
    /// The handshake is complete, and requests follow.
    Peer(RaftId, Purpose, Connection),
    /// The sender awaits the response to an inquiry.
    Inquiry(RaftId, Connection),
}

/// Performs the handshake on an accepted stream. The caller sets the timeout.
pub(super) async fn receive(stream: Stream, peer: &Peer, context: &Context) -> Result<Accepted, HandshakeError> {
    let Context { identity, disks, lineage, .. } = context;
    let (member, disk) = (identity.id, identity.disk);
    let certified = certified_member(peer)?;
    let mut connection = Connection::new(stream);
    let hello: HelloV1 = connection.receive(Kind::Hello).await?;
    if let Some(certified) = certified.filter(|certified| *certified != hello.from.member()) {
        return Err(denied(format!(
            "it claims to be queen {}, but has the certificate of queen {certified}",
            hello.from
        )));
    }
    if hello.magic != MAGIC {
        return Err(io::Error::from(io::ErrorKind::InvalidData).into());
    }
    if let Err(refusal) = check_hello(&hello, context) {
        connection.send(Kind::Welcome, &WelcomeV1::Refused(refusal.clone())).await?;
        return Err(HandshakeError::Refused(refusal));
    }
    if hello.protocol == INQUIRY_PROTOCOL {
        return Ok(Accepted::Inquiry(hello.from, connection));
    }
    let refusal = check_identities(&hello, context).err();
    if hello.protocol == PROTOCOL {
        let welcome = refusal.clone().map_or(WelcomeV1::Welcome { member, disk }, WelcomeV1::Refused);
        connection.send(Kind::Welcome, &welcome).await?;
    } else {
        let ours = lineage.describe(identity, disks, hello.from);
        let introduction = WelcomeV1::Introduction { member, disk, lineage: ours.clone(), refusal: refusal.clone() };
        connection.send(Kind::Welcome, &introduction).await?;
        let theirs = connection.receive(Kind::Lineage).await?;
        let may_replicate = refusal.is_none() && hello.purpose != Purpose::Probe;
        if ours.is_foreign_to(&theirs, [member, hello.from]) || (may_replicate && !lineage.adopt(&theirs)) {
            return Err(HandshakeError::Refused(Refusal::ForeignLog));
        }
    }
    if let Some(refusal) = refusal {
        return Err(HandshakeError::Refused(refusal));
    }
    disks.check(hello.from, hello.disk).await.map_err(HandshakeError::Refused)?;
    connection.reader.set_max_bytes(MAX_FRAME_BYTES);
    Ok(Accepted::Peer(hello.from, hello.purpose, connection))
}

/// The member id in a TLS peer's certificate. The listener, not this function, decides whether to admit plaintext
/// peers.
fn certified_member(peer: &Peer) -> Result<Option<MemberId>, HandshakeError> {
    match &peer.identity {
        Some(Identity::Queen(id)) => Ok(Some(MemberId(*id))),
        Some(forager @ Identity::Forager(_)) => {
            Err(denied(format!("its certificate belongs to {forager}, not to a queen")))
        }
        None if peer.encrypted => Err(denied("it presented no certificate with an antfarm:// name".to_owned())),
        None => Ok(None),
    }
}

fn denied(cause: String) -> HandshakeError {
    io::Error::new(io::ErrorKind::PermissionDenied, cause).into()
}

/// Checks a hello's protocol version, cluster name and target member.
fn check_hello(hello: &HelloV1, Context { identity, disks, lineage, levels, .. }: &Context) -> Result<(), Refusal> {
    let other_protocol = Err(Refusal::OtherProtocol { ours: NEWEST_PROTOCOL, theirs: hello.protocol });
    let newest = if levels.reports_health() { HEALTH_PROTOCOL } else { INQUIRY_PROTOCOL };
    if !(PROTOCOL..=newest).contains(&hello.protocol) {
        return other_protocol;
    }
    if hello.cluster != identity.cluster {
        return Err(Refusal::OtherCluster { ours: identity.cluster.clone(), theirs: hello.cluster.clone() });
    }
    if hello.to != ANY_MEMBER && hello.to.member() != identity.id.member() {
        return Err(Refusal::OtherMember { ours: identity.id, asked: hello.to });
    }
    // A cluster with a unique id accepts a peer that runs Antfarm 0.1.0 only if the peer's disk id is already recorded.
    if hello.protocol == PROTOCOL && lineage.has_uid() && disks.recorded(hello.from) != Some(hello.disk) {
        return other_protocol;
    }
    Ok(())
}

/// Checks that both ends hold the Raft ids that a hello names.
fn check_identities(hello: &HelloV1, Context { identity, disks, admission, .. }: &Context) -> Result<(), Refusal> {
    if admission.is_pending() {
        return Err(Refusal::Busy);
    }
    if hello.from == identity.id {
        return Err(Refusal::OtherDisk(identity.id));
    }
    // The sender comes first: an old disk must learn of its removal even if all its peers were repaired since.
    disks.verify(hello.from, hello.disk)?;
    if hello.to != ANY_MEMBER && hello.to != identity.id {
        return Err(Refusal::OtherMember { ours: identity.id, asked: hello.to });
    }
    Ok(())
}

impl Connection {
    fn new(stream: Stream) -> Self {
        let (reader, writer) = tokio::io::split(stream);
        Self { reader: FrameReader::new(reader, MAX_BYTES), writer }
    }

    pub(super) async fn send(&mut self, kind: Kind, message: &impl Serialize) -> io::Result<()> {
        write_frame(&mut self.writer, &codec::encode(kind, message)).await
    }

    pub(super) async fn receive<T: DeserializeOwned>(&mut self, kind: Kind) -> io::Result<T> {
        codec::decode(kind, &self.reader.next().await?).map_err(invalid)
    }

    /// Sends a request and reads the next response.
    pub(super) async fn call(&mut self, request: &Request) -> io::Result<Response> {
        self.send(Kind::Request, request).await?;
        self.receive(Kind::Response).await
    }

    async fn peer_has_log(&mut self) -> io::Result<bool> {
        let Response::Status(status) = self.call(&Request::Status).await? else {
            return Err(io::ErrorKind::InvalidData.into());
        };
        Ok(status.initialised)
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn hex(bytes: &[u8]) -> String {
        let hex: Vec<String> = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        hex.join(" ")
    }

    #[test]
    fn handshake_encoding_matches_the_golden_bytes() {
        let cluster = Name::new("ants").expect("it is a name");
        let hello = HelloV1 {
            magic: MAGIC,
            protocol: PROTOCOL,
            cluster,
            from: RaftId(1),
            to: RaftId(2),
            disk: 300,
            purpose: Purpose::Append,
        };
        expect!["10 01 00 41 4e 54 46 51 55 45 4e 01 04 61 6e 74 73 01 02 fb 2c 01 02"]
            .assert_eq(&hex(&codec::encode(Kind::Hello, &hello)));
        let welcome = WelcomeV1::Welcome { member: RaftId(2), disk: 7 };
        expect!["11 01 00 00 02 07"].assert_eq(&hex(&codec::encode(Kind::Welcome, &welcome)));
        let lineage = codec::decode(Kind::Lineage, &[20, 1, 0, 0, 0, 0]).expect("it is an empty lineage");
        let introduction =
            WelcomeV1::Introduction { member: RaftId(2), disk: 7, lineage, refusal: Some(Refusal::Busy) };
        expect!["11 01 00 02 02 07 00 00 00 01 04"].assert_eq(&hex(&codec::encode(Kind::Welcome, &introduction)));
        let refused = WelcomeV1::Refused(Refusal::OtherDisk(RaftId(1)));
        expect!["11 01 00 01 02 01"].assert_eq(&hex(&codec::encode(Kind::Welcome, &refused)));
        let removed = WelcomeV1::Refused(Refusal::Removed(RaftId(1)));
        expect!["11 01 00 01 05 01"].assert_eq(&hex(&codec::encode(Kind::Welcome, &removed)));
    }
}
