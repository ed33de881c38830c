//! Sends a leader's heartbeats and batches to one follower, and waits for as long as the connection makes progress.

use std::sync::Arc;
use std::time::Duration;

use antfarm_planted::{Bug, planted};
use bytes::Bytes;
use tokio::time::{sleep, timeout};

use crate::raft_id::RaftId;
use crate::transport::gate::Gate;
use crate::transport::peers::{CallError, Context, Peers};
use crate::transport::wire::{AppendResponseV1, AppendV1, Purpose, Request, Response};
use crate::types::{LogId, Vote};

/// The timeout of a request whose connection keeps making progress: enough to send the largest entry at 40 KB/s.
pub(super) const TRANSFER_TIMEOUT: Duration = Duration::from_mins(30);

/// A batch up to this size is sent without first probing whether the follower has it, because the probe would cost
/// more.
const MIN_PROBED_BYTES: usize = 16 << 10;

/// Sends one stream of `AppendEntries` requests to one follower.
pub(super) struct Appender {
    pub(super) context: Arc<Context>,
    pub(super) peers: Arc<Peers>,
    pub(super) gate: Gate,
    pub(super) target: RaftId,
    pub(super) address: String,
    pub(super) purpose: Purpose,
    /// The lowest index that the follower was found to lack.
    pub(super) missing_from: u64,
}

impl Appender {
    /// Sends an append request whose last entry is `last`.
    ///
    /// openraft takes the response as proof that the follower accepted this leader after the call began. Leases and
    /// reads depend on that, so the response must never come from a cache or from an earlier request.
    pub(super) async fn send(&mut self, append: AppendV1, last: Option<LogId>) -> Result<Response, CallError> {
        // openraft lets the requests of a closed stream finish. A former leader would therefore go on sending its
        // queued batch and repeating its heartbeat, which resets the follower's election timer.
        let (term, mut role) = (Vote::from(append.vote).leader_id.term, self.context.role.subscribe());
        tokio::select! {
            biased;
            _ = role.wait_for(|role| role.term() > term) => Err(CallError::Deposed),
            response = self.send_if_missing(append, last) => response,
        }
    }

    async fn send_if_missing(&mut self, append: AppendV1, last: Option<LogId>) -> Result<Response, CallError> {
        if last.is_some() {
            self.context.health.entries_released().await;
        }
        // Without this probe, a new leader would search for the end of the follower's log by sending full batches, most
        // of which the follower already has. To avoid that, first send an empty request that checks whether the
        // follower has `last`, and send the batch only if it does not.
        if let Some(last) = last
            && last.leader_id.term < Vote::from(append.vote).leader_id.term
            && last.index < self.missing_from
            && append.entries.iter().map(Bytes::len).sum::<usize>() > MIN_PROBED_BYTES
        {
            let empty = AppendV1 { previous: Some(last.into()), first_index: 0, entries: Vec::new(), ..append };
            let response = self.call(&Request::Append(empty)).await?;
            if response != Response::Append(AppendResponseV1::Conflict) {
                return Ok(response);
            }
            self.missing_from = last.index;
        }
        self.call(&Request::Append(append)).await
    }

    async fn call(&self, request: &Request) -> Result<Response, CallError> {
        let timing = &self.context.timing;
        // Send keepalives while waiting for the response. For a heartbeat, resend the heartbeat: openraft sends only
        // one at a time, so the interval would otherwise depend on the round trip. For a batch, send pings, so that a
        // host that has lost the connection replies with a reset.
        let (keepalive, interval, gives_up) = if self.purpose == Purpose::Heartbeat {
            (request, timing.heartbeat, planted(Bug::HeartbeatDeadline))
        } else {
            (&Request::ProcessStart, timing.election_max, planted(Bug::BatchDeadline))
        };
        tokio::select! {
            biased;
            response = self.call_once(request) => response,
            () = sleep(interval), if gives_up => Err(CallError::Timeout),
            never = self.repeat(keepalive, interval), if !planted(Bug::NoDeadline) => match never {},
        }
    }

    async fn repeat(&self, request: &Request, interval: Duration) -> ! {
        sleep(interval).await;
        loop {
            let next = sleep(interval);
            if !self.gate.is_closed(self.target) {
                let _ = timeout(interval, self.call_once(request)).await; // only the first response is used
            }
            next.await;
        }
    }

    async fn call_once(&self, request: &Request) -> Result<Response, CallError> {
        self.peers.call(self.target, &self.address, self.purpose, request, TRANSFER_TIMEOUT).await
    }
}

#[cfg(test)]
mod tests {
    use antfarm_env::{Net, Peer};
    use tokio::sync::{mpsc, watch};

    use super::*;
    use crate::transport::hello::{self, Accepted};
    use crate::transport::outbound::tests::{ToPeer, context};

    #[tokio::test(start_paused = true)]
    async fn a_leader_repeats_an_unanswered_heartbeat_only_until_it_sees_a_higher_term() {
        let (streams, mut accepted) = mpsc::unbounded_channel();
        let net = Net::new(ToPeer(streams));
        let (own, peer, vote) = (context(1, net.clone()), context(2, net), Vote::new_committed(7, 1));
        own.role.send_modify(|role| role.vote = Some(vote));
        let mut appender = Appender {
            context: own.clone(),
            peers: Arc::new(Peers::new(own.clone(), watch::Sender::default().subscribe())),
            gate: Gate::new(own.clone(), watch::Sender::new(false).subscribe()),
            target: RaftId(2),
            address: "peer".to_owned(),
            purpose: Purpose::Heartbeat,
            missing_from: 0,
        };
        let follower = async {
            let stream = accepted.recv().await.expect("it connects");
            let received = hello::receive(stream, &Peer::plaintext(String::new()), &peer).await;
            let Ok(Accepted::Peer(_, _, mut connection)) = received else { panic!("the handshake failed") };
            connection.reader.next().await.expect("the heartbeat");
            connection.reader.next().await.expect("its repetition");
            own.role.send_modify(|role| role.vote = Some(Vote::new(8, 3)));
            assert!(timeout(3 * own.timing.heartbeat, connection.reader.next()).await.is_err(), "it still sends");
        };
        let heartbeat =
            AppendV1 { vote: vote.into(), previous: None, committed: None, first_index: 0, entries: Vec::new() };
        let (response, ()) = tokio::join!(appender.send(heartbeat, None), follower);
        assert_eq!(response, Err(CallError::Deposed));
    }
}
