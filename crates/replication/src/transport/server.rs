//! Accepts peer connections, and handles the requests on each connection in order.

use std::collections::BTreeMap;
use std::io;
use std::pin::pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use antfarm_env::{Handshake, Listener, Stream};
use antfarm_model::FeatureLevel;
use antfarm_storage::SnapshotFiles;
use bytes::Bytes;
use openraft::Raft;
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult};
use tokio::io::WriteHalf;
use tokio::sync::{Semaphore, mpsc, oneshot, watch};
use tokio::time::{Instant, sleep, timeout};

use crate::blocking::may_compute;
use crate::codec::{self, Kind};
use crate::drafts::Drafting;
use crate::election::Voter;
use crate::failover::{Campaigns, take_over};
use crate::raft_id::RaftId;
use crate::record::RepairsV3;
use crate::repair::Describer;
use crate::state_machine::StateMachine;
use crate::transport::convert;
use crate::transport::frame::write_frame;
use crate::transport::hello::{self, Accepted, Connection, HandshakeError, Refusal};
use crate::transport::incoming::Incoming;
use crate::transport::inquiry;
use crate::transport::peers::Context;
use crate::transport::wire::{FailureReportV1, ProcessStartV1, Purpose, Request, Response, StatusV1};
use crate::types::Types;

/// The maximum number of connections that have not completed their handshake.
const MAX_HANDSHAKES: usize = 32;

/// The connection is closed if writing a response takes longer than this.
const WRITE_TIMEOUT: Duration = Duration::from_secs(3);

/// Interval between progress reports while a request arrives or is processed. The reports keep the sender from
/// resending the request.
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);

/// A connection for probes is closed after this long without a request, because no newer one replaces it.
const PROBE_IDLE_TIMEOUT: Duration = Duration::from_secs(15);

/// The pause after a failed accept, for example when file descriptors have run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// Handles the requests that peers send.
pub(crate) struct Handler {
    pub(crate) context: Arc<Context>,
    pub(crate) raft: Raft<Types, StateMachine>,
    pub(crate) files: SnapshotFiles,
    /// The ids in this replica's `initial_members`. Empty if it joins an existing cluster.
    pub(crate) initial_members: Vec<u64>,
    pub(crate) process_start: ProcessStartV1,
    /// Passes peers' reports of a failed leader to the failover task.
    pub(crate) failure_reports: mpsc::Sender<(RaftId, FailureReportV1)>,
    pub(crate) campaigns: Campaigns,
    pub(crate) drafting: Drafting,
    pub(crate) describer: Describer,
    pub(crate) voter: Arc<Voter>,
    /// Whether the disk has stalled. During a stall, no heartbeat is acknowledged.
    pub(crate) disk_stalled: watch::Receiver<bool>,
    /// One shutdown handle per peer and purpose. A new connection replaces the handle, which closes the old connection.
    pub(crate) connections: Mutex<BTreeMap<(RaftId, Purpose), oneshot::Sender<()>>>,
}

/// How a connection ended.
#[derive(PartialEq, Eq)]
enum ClosedBy {
    /// The peer or the network closed the connection.
    Peer,
    /// This replica closed the connection.
    ThisSide,
}

async fn reply(writer: &mut WriteHalf<Stream>, response: &Response) -> Result<(), ClosedBy> {
    let body = codec::encode(Kind::Response, response);
    match timeout(WRITE_TIMEOUT, write_frame(writer, &body)).await {
        Ok(Ok(())) => Ok(()),
        Ok(Err(_)) => Err(ClosedBy::Peer),
        Err(_) => Err(ClosedBy::ThisSide),
    }
}

/// Accepts connections until the task is cancelled.
pub(crate) async fn serve(mut listener: Box<dyn Listener>, handler: Arc<Handler>) {
    let handshakes = Arc::new(Semaphore::new(MAX_HANDSHAKES));
    loop {
        let Ok(permit) = handshakes.clone().acquire_owned().await else { return };
        match listener.accept_peer().await {
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection from a peer");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
            Ok(handshake) => {
                let handler = handler.clone();
                handler.context.tasks.clone().spawn(async move {
                    let accept_peer = handler.clone().accept_peer(handshake).await;
                    drop(permit);
                    if let Some((member, purpose, connection)) = accept_peer {
                        handler.serve_peer(member, purpose, connection).await;
                    }
                });
            }
        }
    }
}

impl Handler {
    async fn accept_peer(self: Arc<Self>, handshake: Handshake) -> Option<(RaftId, Purpose, Connection)> {
        let (stream, peer) = may_compute(handshake).await.ok()?;
        match timeout(
            hello::TIMEOUT + self.context.timing.latency().commit(),
            hello::receive(stream, &peer, &self.context),
        )
        .await
        {
            Ok(Ok(Accepted::Peer(member, purpose, connection))) => Some((member, purpose, connection)),
            Ok(Ok(Accepted::Inquiry(from, connection))) => {
                let _ = inquiry::answer(&self.context, self.describer.describe(from), connection).await; // the sender repeats it
                None
            }
            Ok(Err(HandshakeError::Refused(Refusal::Busy))) | Err(_) => None,
            Ok(Err(error)) => {
                tracing::warn!(from = peer.address, %error, "a connection to the peer port was refused");
                None
            }
        }
    }

    /// Serves a connection until it breaks or its peer opens another connection for the same purpose.
    async fn serve_peer(&self, member: RaftId, purpose: Purpose, connection: Connection) {
        let (replace, mut replaced) = oneshot::channel();
        let link = match purpose {
            Purpose::Probe => None,
            Purpose::Control | Purpose::Heartbeat | Purpose::Append | Purpose::Snapshot => {
                self.connections.lock().unwrap_or_else(PoisonError::into_inner).insert((member, purpose), replace);
                Some(self.context.links.open(member))
            }
        };
        if self.serve_requests(member, purpose, connection, &mut replaced).await == Err(ClosedBy::Peer)
            && let Some(link) = link
        {
            link.broke();
        }
    }

    async fn serve_requests(
        &self,
        member: RaftId,
        purpose: Purpose,
        mut connection: Connection,
        replaced: &mut oneshot::Receiver<()>,
    ) -> Result<!, ClosedBy> {
        let mut incoming = None;
        loop {
            let frame = tokio::select! {
                biased;
                Ok(()) | Err(_) = &mut *replaced => return Err(ClosedBy::ThisSide),
                frame = self.receive(member, purpose, &mut connection) => frame?,
                () = async { sleep(PROBE_IDLE_TIMEOUT).await }, if purpose == Purpose::Probe => return Err(ClosedBy::ThisSide),
            };
            if self.context.removed.contains(member) {
                return Err(ClosedBy::ThisSide); // the peer's next handshake is refused with the reason
            }
            let request = match codec::decode(Kind::Request, &frame) {
                Ok(request) => request,
                Err(error) => {
                    tracing::warn!(%member, %error, "cannot decode a request from a peer");
                    return Err(ClosedBy::ThisSide);
                }
            };
            let installs = matches!(request, Request::SnapshotEnd(_));
            let mut answer = pin!(self.answer(member, purpose, request, &mut incoming));
            let answer = loop {
                tokio::select! {
                    biased;
                    answer = &mut answer => break answer,
                    () = sleep(PROGRESS_INTERVAL), if installs || (purpose != Purpose::Probe && !*self.disk_stalled.borrow()) => {
                        reply(&mut connection.writer, &Response::Progress).await?;
                    }
                }
            };
            let response = answer.unwrap_or_else(|error| {
                tracing::warn!(%member, %error, "a request from a peer failed");
                Response::Failed
            });
            reply(&mut connection.writer, &response).await?;
        }
    }

    /// Reads the next frame, and sends progress reports while the frame arrives slowly.
    async fn receive(&self, member: RaftId, purpose: Purpose, connection: &mut Connection) -> Result<Bytes, ClosedBy> {
        let mut reported_at = None;
        loop {
            let frame = connection.reader.advance().await.map_err(|error| {
                if error.kind() != io::ErrorKind::InvalidData {
                    return ClosedBy::Peer;
                }
                tracing::warn!(%member, ?purpose, %error, "refused a frame from a peer");
                ClosedBy::ThisSide
            })?;
            self.context.timing.record_seen(member);
            if let Some(frame) = frame {
                return Ok(frame);
            }
            if matches!(purpose, Purpose::Append | Purpose::Snapshot) {
                self.context.leader_contact.record_bytes(member);
                if reported_at.get_or_insert_with(Instant::now).elapsed() >= PROGRESS_INTERVAL {
                    reported_at = Some(Instant::now());
                    reply(&mut connection.writer, &Response::Progress).await?;
                }
            }
        }
    }

    /// Passes an `AppendEntries` request to openraft, which responds once the request's last entry is durable.
    ///
    /// openraft holds back all responses while it installs a snapshot, so a heartbeat is acknowledged as soon as
    /// openraft has accepted it. This is safe because the acknowledgement makes no claim about the log. It claims only
    /// that this member had granted no later vote when the request arrived, and the vote in memory, which is never
    /// older than the vote on disk, is enough to check that.
    async fn append(&self, purpose: Purpose, request: AppendEntriesRequest<Types>) -> io::Result<AppendResult<Types>> {
        let (vote, previous) = (request.vote, request.prev_log_id);
        let is_heartbeat = purpose == Purpose::Heartbeat && request.entries.is_empty();
        // Use `external_request`, because `with_raft_state` would log an error whenever openraft responds first and
        // this future is dropped.
        let is_accepted = async {
            let (sender, receiver) = oneshot::channel();
            let check = self.raft.external_request(move |state| {
                let has_previous = previous.is_none_or(|id| state.log_ids.get(id.index) == Some(id));
                let _ = sender.send(*state.vote_ref() == vote && has_previous);
            });
            check.await.is_ok() && receiver.await == Ok(true)
        };
        // The branches are polled in order, so openraft handles the request before it runs the `is_accepted` check.
        let response = tokio::select! {
            biased;
            response = self.raft.append_entries(request) => response.map_err(io::Error::other)?,
            true = is_accepted, if is_heartbeat => Ok(previous),
        };
        // A member that cannot write must not count towards its leader's quorum.
        if is_heartbeat && response.is_ok() {
            self.disk_stalled.clone().wait_for(|is_stalled| !is_stalled).await.map_err(io::Error::other)?;
        }
        Ok(response)
    }

    async fn answer(
        &self,
        member: RaftId,
        purpose: Purpose,
        request: Request,
        incoming: &mut Option<Incoming>,
    ) -> io::Result<Response> {
        let raft = &self.raft;
        Ok(match request {
            _ if request.needs_disk() && self.context.health.has_lost_files() => Response::Failed,
            Request::Health(report) => {
                self.context.health.receive(member.member(), *report);
                Response::Health(self.context.health.own_report())
            }
            Request::Padding(_) => Response::Ack,
            Request::Append(request) => {
                let request = convert::append_from_wire(&request)?;
                if purpose == Purpose::Heartbeat {
                    self.context.timing.record_heartbeat(request.vote.leader_id.term);
                } else {
                    // Record the leader as a known member now, because the entry that added it may arrive late.
                    self.context.lineage.set_source(member);
                }
                let answer = self.append(purpose, request).await?;
                if !matches!(answer, Err(AppendError::HigherVote(_))) {
                    self.context.leader_contact.record(member);
                }
                Response::Append(convert::append_response_to_wire(&answer))
            }
            Request::Vote(request) => {
                let (is_transfer, request) = (request.leadership_transfer, convert::vote_from_wire(request));
                let (term, candidate) = (request.vote.leader_id.term, request.vote.leader_id.voted_for);
                let answer = self.voter.vote(request, is_transfer).await.map_err(io::Error::other)?;
                if answer.vote_granted {
                    tracing::debug!(term, candidate, "vote granted");
                }
                Response::Vote(convert::vote_response_to_wire(&answer))
            }
            Request::PreVote(request) => {
                let answer = self.voter.pre_vote(convert::vote_from_wire(request)).await.map_err(io::Error::other)?;
                Response::Vote(convert::vote_response_to_wire(&answer))
            }
            Request::Transfer(request) => {
                let request = convert::transfer_from_wire(request);
                if *request.to_node_id() == self.context.identity.id.0 {
                    self.campaigns.on_transfer(request.from_leader());
                }
                let answer = take_over(&self.context, raft, request).await.map_err(io::Error::other)?;
                Response::Transfer(convert::transfer_response_to_wire(&answer))
            }
            Request::Status => Response::Status(self.status().await?),
            Request::SupportedLevel => Response::SupportedLevel(self.context.levels.supported.0),
            Request::InitialLevel(level) => {
                if !self.status().await?.initialised {
                    self.context.levels.set_initial(FeatureLevel(level)).await.map_err(io::Error::other)?;
                }
                Response::SupportedLevel(self.context.levels.supported.0)
            }
            Request::ProcessStart => Response::ProcessStart(self.process_start),
            Request::LeaderFailed(report) => {
                // A full queue drops the report, which is harmless: peers repeat it.
                let _ = self.failure_reports.try_send((member, report));
                Response::Ack
            }
            Request::HasDraft(query) => Response::HasDraft(self.drafting.has_draft(query)),
            Request::SnapshotBegin(head) => {
                *incoming = Some(Incoming::begin(&self.files, head.into_meta(RepairsV3::default())?)?);
                Response::Ack
            }
            Request::SnapshotBeginV3(head, repairs) => {
                *incoming = Some(Incoming::begin(&self.files, head.into_meta(repairs)?)?);
                Response::Ack
            }
            Request::Contact(other) => Response::Contact(self.context.contact(other)),
            Request::SnapshotChunk(content) => {
                let mut snapshot = incoming.take().ok_or(io::ErrorKind::InvalidInput)?;
                let written = self.context.env.blocking(move || snapshot.chunk(&content).map(|()| snapshot));
                *incoming = Some(written.await?);
                Response::Ack
            }
            Request::SnapshotEnd(end) => {
                let snapshot = incoming.take().ok_or(io::ErrorKind::InvalidInput)?.end(end)?;
                let installed =
                    raft.install_full_snapshot(end.vote.into(), snapshot).await.map_err(io::Error::other)?;
                Response::Installed { vote: installed.vote.into() }
            }
        })
    }

    async fn status(&self) -> io::Result<StatusV1> {
        Ok(StatusV1 {
            initialised: self.raft.is_initialized().await.map_err(io::Error::other)?,
            initial_members: self.initial_members.clone(),
            wall_ms: self.context.env.wall_ms(),
        })
    }
}
