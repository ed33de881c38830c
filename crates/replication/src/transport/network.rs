//! Implements openraft's network traits on the connections to the peers.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use antfarm_planted::{Bug, planted};
use antfarm_storage::SnapshotFiles;
use futures_util::future::BoxFuture;
use futures_util::stream::{BoxStream, Stream, StreamExt};
use openraft::errors::{ErrorSource, NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable};
use openraft::network::{RPCOption, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse, VoteRequest,
    VoteResponse,
};
use openraft::{OptionalSend, RPCTypes, RaftNetworkFactory, RaftNetworkV2, StorageError};

use crate::blocking::{SlowDrop, may_block};
use crate::compaction::Compaction;
use crate::member::RaftMember;
use crate::raft_id::RaftId;
use crate::record::RepairsV3;
use crate::snapshot::{self, RaftSnapshot, SnapshotContent, SnapshotHead};
use crate::transport::append::{Appender, TRANSFER_TIMEOUT};
use crate::transport::commit_delay::merge_empty;
use crate::transport::convert;
use crate::transport::gate::Gate;
use crate::transport::peers::{CallError, Context, Peers};
use crate::transport::wire::{Purpose, Request, Response, SnapshotEndV1};
use crate::types::{Types, Vote};

/// The timeout of vote requests and leadership transfers. The election timer does not wait for this timeout.
const CONTROL_TIMEOUT: Duration = Duration::from_secs(3);

/// Creates openraft's network clients, one for each peer and purpose.
pub(crate) struct NetworkFactory {
    pub(crate) context: Arc<Context>,
    pub(crate) peers: Arc<Peers>,
    pub(crate) files: SnapshotFiles,
    pub(crate) compaction: Compaction,
    pub(crate) gate: Gate,
}

/// The client through which openraft calls one peer.
pub(crate) struct Network {
    context: Arc<Context>,
    peers: Arc<Peers>,
    files: SnapshotFiles,
    compaction: Compaction,
    target: RaftId,
    address: String,
    gate: Gate,
    appender: Appender,
}

impl NetworkFactory {
    fn client(&self, target: u64, member: &RaftMember, purpose: Purpose) -> Network {
        let (context, peers, gate) = (self.context.clone(), self.peers.clone(), self.gate.reopened());
        let (target, address) = (RaftId(target), member.raft.clone());
        let appender = Appender {
            context: context.clone(),
            peers: peers.clone(),
            gate: gate.clone(),
            target,
            address: address.clone(),
            purpose,
            missing_from: u64::MAX,
        };
        Network {
            context,
            peers,
            files: self.files.clone(),
            compaction: self.compaction.clone(),
            target,
            address,
            gate,
            appender,
        }
    }
}

impl RaftNetworkFactory<Types> for NetworkFactory {
    type Network = Network;

    async fn new_client(&mut self, target: u64, node: &RaftMember) -> Network {
        self.client(target, node, Purpose::Append)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &RaftMember) -> Network {
        self.client(target, node, Purpose::Heartbeat)
    }

    async fn new_snapshot_client(&mut self, target: u64, node: &RaftMember) -> Network {
        self.client(target, node, Purpose::Snapshot)
    }
}

impl Network {
    /// Sends a request on the control connection.
    async fn call_control(&self, request: &Request, action: RPCTypes) -> Result<Response, RPCError<Types>> {
        let within = CONTROL_TIMEOUT.max(self.context.timing.election_min);
        let answer = self.peers.call(self.target, &self.address, Purpose::Control, request, within).await;
        answer.map_err(|error| self.error(&error, action, within))
    }

    fn error(&self, error: &CallError, action: RPCTypes, within: Duration) -> RPCError<Types> {
        match error {
            CallError::Unreachable { .. } | CallError::Failed | CallError::Deposed => {
                RPCError::Unreachable(Unreachable::new(error))
            }
            CallError::Broken => RPCError::Network(NetworkError::new(error)),
            CallError::Timeout => {
                let (id, target) = (self.context.identity.id.0, self.target.0);
                RPCError::Timeout(Timeout { action, id, target, timeout: within })
            }
        }
    }

    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: RaftSnapshot,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        let SnapshotContent::File(file) = snapshot.snapshot else {
            return Err(storage_error(io::Error::other("a snapshot that is still arriving cannot be sent")));
        };
        let (meta, reader) =
            may_block(|| snapshot::open(&self.files, &file)).map_err(|error| self.unreadable(&error))?;
        let mut reader = SlowDrop::new(reader);
        let begin = match RepairsV3::of(meta.last_membership.membership()) {
            None => Request::SnapshotBegin(SnapshotHead::from(&meta)),
            Some(repairs) => Request::SnapshotBeginV3(SnapshotHead::from(&meta), repairs),
        };
        self.snapshot_step(begin).await?;
        let sending = self.compaction.sending();
        let (mut bytes, mut crc) = (0, 0);
        while let Some(chunk) =
            may_block(|| reader.get_mut().next_chunk()).map_err(|error| self.unreadable(&io::Error::other(error)))?
        {
            bytes += chunk.len() as u64;
            crc = crc32c::crc32c_append(crc, &chunk);
            self.snapshot_step(Request::SnapshotChunk(chunk)).await?;
        }
        let end = SnapshotEndV1 { vote: vote.into(), bytes, crc };
        let answer = self.snapshot_step(Request::SnapshotEnd(end)).await?;
        let Response::Installed { vote } = answer else { return Err(unexpected().into()) };
        sending.installed();
        Ok(SnapshotResponse::new(vote.into()))
    }

    /// A storage error would stop this replica, although the state in its memory is intact. The scrub writes a new
    /// snapshot instead, and openraft repeats the transfer.
    fn unreadable(&self, error: &io::Error) -> StreamingError<Types> {
        self.compaction.suspect_snapshot();
        RPCError::Unreachable(Unreachable::new(error)).into()
    }

    async fn snapshot_step(&self, request: Request) -> Result<Response, StreamingError<Types>> {
        // Snapshot chunks reset the follower's election timer as heartbeats do, so a leader without a quorum must pause
        // the chunks too.
        self.gate.wait_until_open(self.target).await;
        let answer = self.peers.call(self.target, &self.address, Purpose::Snapshot, &request, TRANSFER_TIMEOUT).await;
        answer.map_err(|error| self.error(&error, RPCTypes::InstallSnapshot, TRANSFER_TIMEOUT).into())
    }
}

impl RaftNetworkV2<Types> for Network {
    type SnapshotData = SnapshotContent;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<Types>,
        _option: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        if self.gate.is_closed(self.target) {
            let silent = Unreachable::from_string("quorum lost or disk stalled: this leader has stopped sending");
            return Err(RPCError::Unreachable(silent));
        }
        let append = convert::append_to_wire(&rpc);
        let last = rpc.entries.last().map(|entry| entry.log_id);
        let sent = self.context.regressions.sending(self.target, &rpc);
        match self.appender.send(append, last).await {
            Ok(Response::Append(answer)) => {
                let answer = convert::append_response_from_wire(&rpc, answer).ok_or_else(unexpected)?;
                sent.on_response(&answer);
                Ok(answer)
            }
            Ok(_) => Err(unexpected()),
            Err(error) => Err(self.error(&error, RPCTypes::AppendEntries, TRANSFER_TIMEOUT)),
        }
    }

    fn stream_append<S>(
        &mut self,
        requests: S,
        option: RPCOption,
    ) -> BoxFuture<'_, Result<BoxStream<'_, Result<AppendResult<Types>, RPCError<Types>>>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        stream_append_sequential(self, merge_empty(requests).boxed(), option)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let response = self.call_control(&Request::Vote(convert::vote_to_wire(&rpc)), RPCTypes::Vote).await?;
        let Response::Vote(answer) = response else { return Err(unexpected()) };
        if planted(Bug::OfficeResumed) && Vote::from(answer.vote).leader_id == rpc.vote.leader_id {
            return Ok(VoteResponse::new(rpc.vote, None, true));
        }
        if answer.granted {
            self.context.timing.record_following(self.target);
        }
        Ok(convert::vote_response_from_wire(answer))
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<Types>,
        _option: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        let response = self.call_control(&Request::PreVote(convert::vote_to_wire(&rpc)), RPCTypes::Vote).await?;
        let Response::Vote(answer) = response else { return Err(unexpected()) };
        Ok(convert::vote_response_from_wire(answer))
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: RaftSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        tokio::select! {
            biased;
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = self.send_snapshot(vote, snapshot) => sent,
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<Types>,
        _option: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let request = Request::Transfer(convert::transfer_to_wire(&rpc));
        let response = self.call_control(&request, RPCTypes::TransferLeader).await?;
        let Response::Transfer(answer) = response else { return Err(unexpected()) };
        Ok(convert::transfer_response_from_wire(answer))
    }
}

/// The error for a response of the wrong type, which suggests an incompatible peer.
fn unexpected() -> RPCError<Types> {
    RPCError::Unreachable(Unreachable::from_string("the peer's response does not match the request"))
}

#[expect(clippy::needless_pass_by_value, reason = "it is given to map_err")]
fn storage_error(error: io::Error) -> StreamingError<Types> {
    StreamingError::StorageError(StorageError::read_snapshot(None, ErrorSource::from_error(&error)))
}
