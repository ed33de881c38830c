//! The outgoing connection to one peer for one purpose, and the task that maintains it.
//!
//! Responses arrive in request order. If a caller gives up, the connection stays open and the late response is dropped.
//! A connection that makes no progress is reopened.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use antfarm_planted::{Bug, planted};
use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep_until, timeout};

use crate::codec::{self, Kind};
use crate::health::Check;
use crate::raft_id::RaftId;
use crate::record::invalid;
use crate::transport::frame::{encode_frame, write_rest};
use crate::transport::hello::{self, Connection, HandshakeError, Refusal};
use crate::transport::peers::{CallError, Context};
use crate::transport::wire::{Purpose, Request, Response};

/// The capacity of a connection's queue of unsent requests.
pub(super) const MAX_QUEUED: usize = 16;

/// The maximum number of requests in flight. Further requests wait in the queue.
const MAX_IN_FLIGHT: usize = 64;

/// The timeout of a connection attempt, not counting measured latency.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// A connection with neither a response nor a progress report for this long is closed.
const STALLED_AFTER: Duration = Duration::from_secs(3);

/// The time added to the stall timeout for each byte sent, assuming 2 Mbit/s. It applies until the peer reports
/// progress, which Antfarm 0.1.0 never does.
const TIME_PER_BYTE: Duration = Duration::from_micros(4);

/// After a failed connection attempt, calls fail at once for this long, plus jitter. The backoff doubles with each
/// failure, up to `MAX_BACKOFF`.
const MIN_BACKOFF: Duration = Duration::from_millis(10);
const MAX_BACKOFF: Duration = Duration::from_millis(160);

/// The backoff after a refused handshake, which a quick retry would not fix.
const BACKOFF_REFUSED: Duration = Duration::from_secs(1);

/// A handle to the outgoing connection to one peer for one purpose. Cheap to clone.
#[derive(Clone)]
pub(super) struct OutboundConnection {
    calls: mpsc::Sender<Call>,
    address: Arc<str>,
}

struct Call {
    body: Vec<u8>,
    answer: oneshot::Sender<Result<Response, CallError>>,
}

impl OutboundConnection {
    /// Starts the connection's task, which connects at the first request.
    pub(super) fn open(context: Arc<Context>, member: RaftId, address: &str, purpose: Purpose) -> Self {
        let (calls, queue) = mpsc::channel(MAX_QUEUED);
        let address: Arc<str> = address.into();
        let tasks = context.tasks.clone();
        let backoff = Backoff::default();
        tasks.spawn(
            ConnectionTask { context, member, address: address.clone(), purpose, queue, backoff, has_warned: false }
                .run(),
        );
        Self { calls, address }
    }

    pub(super) fn address(&self) -> &str {
        &self.address
    }

    /// The number of queued calls.
    pub(super) fn queued(&self) -> usize {
        self.calls.max_capacity() - self.calls.capacity()
    }

    /// Sends a request and waits for its response. The caller sets the timeout.
    pub(super) async fn call(&self, request: &Request) -> Result<Response, CallError> {
        let permit = self.calls.reserve().await.map_err(|_| CallError::Broken)?;
        let (answer, wait) = oneshot::channel();
        permit.send(Call { body: codec::encode(Kind::Request, request), answer });
        wait.await.unwrap_or(Err(CallError::Broken))
    }
}

struct ConnectionTask {
    context: Arc<Context>,
    member: RaftId,
    address: Arc<str>,
    purpose: Purpose,
    queue: mpsc::Receiver<Call>,
    backoff: Backoff,
    /// Whether a failed request was logged since the last response.
    has_warned: bool,
}

/// A request that was sent, or is being sent.
struct InFlight {
    bytes: u32,
    answer: oneshot::Sender<Result<Response, CallError>>,
}

/// Why a connection ended.
#[derive(Debug, thiserror::Error)]
enum Closed {
    #[error("the peer closed the connection ({0}); check its log")]
    ByPeer(io::Error),
    #[error("invalid frame: {0}")]
    Invalid(io::Error),
    #[error("no progress for {0:?}")]
    Stalled(Duration),
}

impl From<io::Error> for Closed {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::InvalidData { Self::Invalid(error) } else { Self::ByPeer(error) }
    }
}

/// When the next attempt to connect may be made.
#[derive(Default)]
struct Backoff {
    until: Option<(Instant, String)>,
    failures: u32,
    /// When bytes last arrived from the peer, as of the failed attempt. Any later bytes show that the peer is back, so
    /// they end the backoff, which would otherwise delay a vote request.
    seen_at: Option<Duration>,
}

impl ConnectionTask {
    /// Connects on demand and sends the queued requests, until the last `OutboundConnection` handle is dropped.
    async fn run(mut self) {
        while let Some(call) = self.queue.recv().await {
            if call.answer.is_closed() {
                continue;
            }
            match self.connect().await {
                Ok(connection) => self.serve(connection, call).await,
                Err(reason) => {
                    let (member, address) = (self.member, self.address.to_string());
                    let _ = call.answer.send(Err(CallError::Unreachable { member, address, reason }));
                }
            }
        }
    }

    async fn connect(&mut self) -> Result<Connection, String> {
        if let Some((until, reason)) = &self.backoff.until
            && Instant::now() < *until
            && self.context.timing.seen_at(self.member) == self.backoff.seen_at
        {
            return Err(reason.clone());
        }
        let timing = &self.context.timing;
        // Allow for two disk syncs: in their first handshake, each peer stores the other's disk id.
        let within = CONNECT_TIMEOUT + 4 * timing.round_trip(self.member) + 2 * timing.latency().sync;
        let error = match timeout(within, self.attempt()).await {
            Ok(Ok(connection)) => {
                if self.backoff.failures > 0 {
                    tracing::info!(member = %self.member, address = %self.address, "connected to a peer");
                }
                self.backoff = Backoff::default();
                return Ok(connection);
            }
            Ok(Err(error)) => error,
            Err(_) => HandshakeError::Io(io::ErrorKind::TimedOut.into()),
        };
        let reason = error.to_string();
        let wait = self.on_failure(error);
        self.backoff.seen_at = self.context.timing.seen_at(self.member);
        self.backoff.until = Some((Instant::now() + wait + self.context.env.jitter(wait), reason.clone()));
        Err(reason)
    }

    async fn attempt(&self) -> Result<Connection, HandshakeError> {
        let connected = hello::connect(&self.context, &self.address, self.member, self.purpose, hello::PROTOCOL).await;
        if matches!(connected, Err(HandshakeError::RefusedByPeer(Refusal::Busy))) {
            self.context.timing.record_empty(self.member);
        }
        connected
    }

    /// Returns the backoff after a failed connection attempt. Logs only the first failure of a series.
    fn on_failure(&mut self, error: HandshakeError) -> Duration {
        let first = self.backoff.failures == 0;
        self.backoff.failures = self.backoff.failures.saturating_add(1);
        if first {
            tracing::warn!(member = %self.member, address = %self.address, %error, "no connection to a peer");
        }
        match error {
            HandshakeError::Io(_) | HandshakeError::RefusedByPeer(Refusal::Busy) => {
                let doubled = MIN_BACKOFF * 2_u32.saturating_pow(self.backoff.failures - 1).min(1 << 10);
                doubled.min(MAX_BACKOFF)
            }
            HandshakeError::Refused(_) => BACKOFF_REFUSED,
            HandshakeError::RefusedByPeer(refusal) => {
                if refusal.is_final() {
                    self.context.refusals.send_replace(Some((self.member, refusal)));
                }
                BACKOFF_REFUSED
            }
        }
    }

    /// Sends calls until the connection ends. Unanswered calls then fail with `CallError::Broken`.
    async fn serve(&mut self, connection: Connection, first: Call) {
        let link = self.context.links.open(self.member);
        let mut unanswered = VecDeque::new();
        let Err(error) = self.exchange(connection, first, &mut unanswered).await else { return };
        if let Some(frame_bytes) = unanswered.iter().map(|request| request.bytes).max()
            && !std::mem::replace(&mut self.has_warned, true)
        {
            tracing::warn!(member = %self.member, purpose = ?self.purpose, frame_bytes, %error, "request to a peer failed");
        }
        if matches!(error, Closed::ByPeer(_)) {
            link.broke();
        }
    }

    /// Writes requests and reads responses concurrently, because the peer reports progress during a long write. Returns
    /// `Ok` once all handles are dropped.
    async fn exchange(
        &mut self,
        connection: Connection,
        first: Call,
        unanswered: &mut VecDeque<InFlight>,
    ) -> Result<(), Closed> {
        let Connection { mut reader, mut writer, .. } = connection;
        let (mut outgoing, mut is_writing) = (Bytes::new(), false);
        let (mut progressed_at, mut reports_progress) = (Instant::now(), false);
        let mut next = Some(first);
        loop {
            if let Some(Call { body, answer }) = next.take()
                && !answer.is_closed()
            {
                if unanswered.is_empty() {
                    progressed_at = Instant::now();
                }
                (outgoing, is_writing) = (encode_frame(&body).map_err(Closed::Invalid)?, true);
                unanswered.push_back(InFlight { bytes: u32::try_from(body.len()).unwrap_or(u32::MAX), answer });
            }
            let unreported = unanswered.front().filter(|_| !reports_progress).map_or(0, |request| request.bytes);
            let max_stall = STALLED_AFTER + TIME_PER_BYTE * unreported;
            tokio::select! {
                biased;
                written = write_rest(&mut writer, &mut outgoing), if is_writing => {
                    written?;
                    is_writing = false;
                }
                frame = reader.next() => {
                    let response = codec::decode(Kind::Response, &frame?).map_err(invalid)?;
                    (progressed_at, reports_progress) = (Instant::now(), response == Response::Progress);
                    self.record_contact(&response);
                    if !reports_progress {
                        let request = unanswered.pop_front().ok_or(io::Error::from(io::ErrorKind::InvalidData))?;
                        let _ = request.answer.send(Ok(response));
                        self.has_warned = false;
                    }
                }
                () = sleep_until(progressed_at + max_stall), if !unanswered.is_empty() && !planted(Bug::NoDeadline) => {
                    return Err(Closed::Stalled(max_stall));
                }
                call = self.queue.recv(), if !is_writing && unanswered.len() < MAX_IN_FLIGHT => match call {
                    Some(call) => next = Some(call),
                    None => return Ok(()),
                },
            }
        }
    }

    fn record_contact(&self, response: &Response) {
        self.context.timing.record_seen(self.member);
        // A member replies to a ping whichever leader it follows.
        if self.purpose != Purpose::Control && !matches!(response, Response::ProcessStart(_) | Response::Failed) {
            self.context.timing.record_following(self.member);
            if self.purpose != Purpose::Heartbeat && self.context.timing.votes_with(self.member) {
                self.context.health.pass(Check::Commit);
            }
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::future::Future;
    use std::pin::Pin;

    use antfarm_env::{Env, Listener, Net, Network, Stream, SystemEnvironment};
    use antfarm_model::Name;
    use antfarm_storage::MemoryEngine;
    use tokio::sync::watch;

    use super::*;
    use crate::identity::{Identity, PeerDisks};
    use crate::membership::Removed;
    use crate::tasks::Tasks;
    use crate::timing::Timing;
    use crate::transport::frame::write_frame;
    use crate::transport::leader_contact::LeaderContact;
    use crate::transport::links::Links;
    use crate::transport::wire::SnapshotEndV1;
    use crate::types::Vote;

    /// A network that routes every connection to one peer.
    pub(crate) struct ToPeer(pub(crate) mpsc::UnboundedSender<Stream>);

    impl Network for ToPeer {
        fn connect<'a>(&'a self, _: &'a str) -> Pin<Box<dyn Future<Output = io::Result<Stream>> + Send + 'a>> {
            let (near, far) = tokio::io::duplex(1 << 10);
            self.0.send(Box::new(far)).expect("the peer is there");
            Box::pin(async { Ok(Box::new(near) as Stream) })
        }

        fn listen<'a>(
            &'a self,
            _: &'a str,
        ) -> Pin<Box<dyn Future<Output = io::Result<Box<dyn Listener>>> + Send + 'a>> {
            Box::pin(async { Err(io::ErrorKind::Unsupported.into()) })
        }
    }

    pub(crate) fn context(member: u64, net: Net) -> Arc<Context> {
        let (env, removed) = (Env::new(SystemEnvironment::current()), Removed::default());
        let cluster = Name::new("ants").expect("it is a name");
        let config = crate::ReplicaConfig::new(cluster.clone(), RaftId(member).member(), String::new(), [].into());
        Arc::new(Context {
            timing: Timing::new(env.clone(), &config, crate::SilenceLimit::Fixed, RaftId(member)),
            levels: crate::levels::Levels::new(antfarm_model::FeatureLevel::LATEST, Arc::new(MemoryEngine::new())),
            net,
            identity: Identity { cluster, id: RaftId(member), disk: member },
            disks: PeerDisks::new(Arc::new(MemoryEngine::new()), removed.clone()),
            removed,
            tasks: Tasks::new(env.clone()),
            refusals: watch::Sender::new(None),
            leader_contact: LeaderContact::new(env.clone()),
            links: Links::default(),
            lineage: crate::lineage::Lineage::default(),
            regressions: crate::regressions::Regressions::default(),
            role: watch::Sender::default(),
            admission: crate::repair::Admission::new(false),
            health: crate::health::Health::new(env.clone()),
            env,
        })
    }

    #[tokio::test(start_paused = true)]
    async fn a_request_waits_while_the_peer_reports_progress_and_fails_if_the_peer_is_silent() {
        let (streams, mut accepted) = mpsc::unbounded_channel();
        let net = Net::new(ToPeer(streams));
        let (own, peer) = (context(1, net.clone()), context(2, net));
        let outbound = OutboundConnection::open(own, RaftId(2), "peer", Purpose::Snapshot);
        let vote = Vote::new_committed(7, 1).into();
        let end = Request::SnapshotEnd(SnapshotEndV1 { vote, bytes: 0, crc: 0 });
        let mut serve = async |installing: u32| {
            let stream = accepted.recv().await.expect("it connects");
            let received = hello::receive(stream, &antfarm_env::Peer::plaintext(String::new()), &peer).await;
            let Ok(hello::Accepted::Peer(_, _, mut connection)) = received else { panic!("the handshake failed") };
            connection.reader.next().await.expect("it asks");
            for _ in 0..installing {
                tokio::time::sleep(STALLED_AFTER / 2).await;
                let body = codec::encode(Kind::Response, &Response::Progress);
                write_frame(&mut connection.writer, &body).await.expect("it listens");
            }
            if installing > 0 {
                let body = codec::encode(Kind::Response, &Response::Installed { vote });
                write_frame(&mut connection.writer, &body).await.expect("it listens");
            }
            connection.reader.next().await.expect_err("the connection ends");
        };
        let (answer, ()) = tokio::join!(outbound.call(&end), serve(0));
        assert_eq!(answer, Err(CallError::Broken));
        let second_call = async {
            let answer = outbound.call(&end).await;
            drop(outbound);
            answer
        };
        let (answer, ()) = tokio::join!(second_call, serve(20));
        assert_eq!(answer, Ok(Response::Installed { vote }));
    }
}
