//! Tracks the open sessions with queens, their outgoing messages, and which session is the leader's.

mod connectors;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{Epoch, MemberId, Name, ProtocolLevel};
use antfarm_protocol::session::{AttemptEnd, ToQueen};
use antfarm_protocol::{Goodbye, MemberAddress, Welcome};
use antfarm_storage::QueueLength;
use tokio::sync::mpsc;

use crate::cluster_identity::ClusterIdentity;
use crate::config::QueenAddress;
use crate::session::{Context, Event, OUTGOING_MESSAGES, Outgoing, SessionNo};

use connectors::Connectors;

/// How many unanswered heartbeats a session tracks. Acknowledgements of older heartbeats are ignored.
const MAX_PENDING_HEARTBEATS: usize = 64;

/// How long sessions may take to send their queued messages at shutdown.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// All open sessions, and the tasks that reconnect them.
pub(super) struct Sessions {
    connectors: Connectors,
    open: BTreeMap<SessionNo, Session>,
    leader: Option<SessionNo>,
}

struct Session {
    address: QueenAddress,
    cluster: ClusterIdentity,
    outgoing: Outgoing,
    outbox: Vec<ToQueen>,
    /// Whether the queen has sent anything. A leader's welcome comes later, once it has registered the forager.
    has_answered: bool,
    /// The queen's id, known after its welcome.
    member: Option<MemberId>,
    /// The send time of the oldest hello that no leader has answered, on the boot-time clock.
    hello_sent_at: Option<Duration>,
    /// The epoch in which the forager last sent a hello and its unconfirmed reports on this session.
    state_sent_in: Option<Epoch>,
    sequence: u64,
    /// The sequence number and send time of each unanswered heartbeat, on the boot-time clock.
    pending_heartbeats: VecDeque<(u64, Duration)>,
}

impl Sessions {
    /// Starts connecting to each configured queen.
    pub(super) fn connect(context: Context, queens: Vec<QueenAddress>) -> Self {
        Self { connectors: Connectors::new(Arc::new(context), queens), open: BTreeMap::new(), leader: None }
    }

    /// Makes later handshakes report that this forager refuses the cluster with this unique id.
    pub(super) fn report_refusal(&self, uid: Name) {
        self.connectors.context().refused.send_replace(Some(uid));
    }

    pub(super) fn insert(
        &mut self,
        session: SessionNo,
        address: QueenAddress,
        cluster: ClusterIdentity,
        outgoing: Outgoing,
    ) {
        let new = Session {
            address,
            cluster,
            outgoing,
            outbox: Vec::new(),
            has_answered: false,
            member: None,
            hello_sent_at: None,
            state_sent_in: None,
            sequence: 0,
            pending_heartbeats: VecDeque::new(),
        };
        self.open.insert(session, new);
    }

    /// Drops a session. Its connection task reconnects later.
    pub(super) fn remove(&mut self, session: SessionNo) {
        let closed = self.open.remove(&session).inspect(|closed| self.connectors.closed(&closed.address));
        if let Some(member) = closed.and_then(|closed| closed.member)
            && !self.open.values().any(|open| open.member == Some(member))
        {
            self.connectors.lost(member);
        }
        if self.leader == Some(session) {
            // A new leader will be elected, and it may be a queen that has restarted since the last connection attempt,
            // so retry all addresses now.
            self.leader = None;
            self.connectors.retry_now();
        }
    }

    /// Records that the queen has sent a message. Returns whether the session is still open.
    pub(super) fn record_answer(&mut self, session: SessionNo) -> bool {
        self.open.get_mut(&session).map(|session| session.has_answered = true).is_some()
    }

    pub(super) fn len(&self) -> usize {
        self.open.len()
    }

    pub(super) fn address(&self, session: SessionNo) -> Option<&QueenAddress> {
        self.open.get(&session).map(|session| &session.address)
    }

    pub(super) fn cluster(&self, session: SessionNo) -> Option<&ClusterIdentity> {
        self.open.get(&session).map(|session| &session.cluster)
    }

    /// Drops each session whose queen belongs to a cluster other than `bound`, the cluster that the forager has joined.
    pub(super) fn remove_foreign(&mut self, bound: &ClusterIdentity) {
        let foreign = self.open.iter().filter(|(_, session)| !bound.admits(&session.cluster));
        for session in foreign.map(|(no, _)| *no).collect::<Vec<_>>() {
            self.remove(session);
        }
    }

    /// The leader's session: the one that most recently delivered a message of the highest epoch.
    pub(super) fn leader(&self) -> Option<SessionNo> {
        self.leader
    }

    pub(super) fn leader_address(&self) -> Option<&QueenAddress> {
        self.address(self.leader?)
    }

    pub(super) fn leader_level(&self) -> Option<ProtocolLevel> {
        Some(self.open.get(&self.leader?)?.outgoing.level)
    }

    pub(super) fn follow(&mut self, session: SessionNo) {
        self.leader = Some(session);
    }

    pub(super) fn unfollow(&mut self, session: SessionNo) {
        if self.leader == Some(session) {
            self.leader = None;
        }
    }

    pub(super) fn record_hello(&mut self, session: SessionNo, boot_time: Duration) {
        if let Some(session) = self.open.get_mut(&session) {
            session.hello_sent_at.get_or_insert(boot_time);
        }
    }

    pub(super) fn record_state_sent(&mut self, session: SessionNo, epoch: Epoch) {
        if let Some(session) = self.open.get_mut(&session) {
            session.state_sent_in = Some(epoch);
        }
    }

    pub(super) fn has_sent_state(&self, session: SessionNo, epoch: Epoch) -> bool {
        self.open.get(&session).is_none_or(|session| session.state_sent_in == Some(epoch))
    }

    /// Records the queen's id. If two addresses reach the same queen, the older session is kept.
    pub(super) fn welcomed(&mut self, session: SessionNo, welcome: &Welcome) {
        let member = welcome.member;
        let is_duplicate = self.open.iter().any(|(other, open)| *other < session && open.member == Some(member));
        let Some(welcomed) = self.open.get_mut(&session) else { return };
        welcomed.member = Some(member);
        self.connectors.context().routes().learn(&welcomed.address, welcome);
        if is_duplicate {
            self.connectors.add_alias(welcomed.address.clone(), member);
        } else {
            self.connectors.reached(&welcomed.address, member);
        }
    }

    /// Reconnects at once if there is no session with the announced leader. That queen may have restarted just before
    /// its election, while the forager is still backing off.
    pub(super) fn reconnect_to(&self, leader: MemberId) {
        if !self.open.values().any(|session| session.member == Some(leader)) {
            self.connectors.retry_now();
        }
    }

    /// Records that a leader answered a hello. Returns the send time of the oldest unanswered hello, which is when the
    /// granted lease starts.
    pub(super) fn hello_answered(&mut self, session: SessionNo) -> Option<Duration> {
        self.open.get_mut(&session)?.hello_sent_at.take()
    }

    pub(super) fn learn_members(&mut self, members: &[MemberAddress], by_leader: bool) {
        self.connectors.learn(members, by_leader);
    }

    /// The sessions that get heartbeats. From a queen's first message on, only they reveal a dead connection.
    pub(super) fn answered_sessions(&self) -> Vec<SessionNo> {
        self.open.iter().filter(|(_, session)| session.has_answered).map(|(no, _)| *no).collect()
    }

    /// Records that a heartbeat is being sent, and returns its sequence number.
    pub(super) fn next_heartbeat(&mut self, session: SessionNo, boot_time: Duration) -> u64 {
        let Some(session) = self.open.get_mut(&session) else { return 0 };
        session.sequence += 1;
        session.pending_heartbeats.push_back((session.sequence, boot_time));
        if session.pending_heartbeats.len() > MAX_PENDING_HEARTBEATS {
            session.pending_heartbeats.pop_front();
        }
        session.sequence
    }

    /// Records an acknowledgement, and returns when its heartbeat was sent.
    pub(super) fn heartbeat_answered(&mut self, session: SessionNo, sequence: u64) -> Option<Duration> {
        let pending_heartbeats = &mut self.open.get_mut(&session)?.pending_heartbeats;
        while pending_heartbeats.front().is_some_and(|(earlier, _)| *earlier < sequence) {
            pending_heartbeats.pop_front();
        }
        pending_heartbeats.pop_front_if(|(sent, _)| *sent == sequence).map(|(_, at)| at)
    }

    /// Queues a message, to be sent at the end of the iteration.
    pub(super) fn send(&mut self, session: SessionNo, message: impl Into<ToQueen>) {
        if let Some(session) = self.open.get_mut(&session) {
            session.outbox.push(message.into());
        }
    }

    /// Sends a message on a session immediately. The message is dropped if the session has closed or its
    /// queue is full.
    pub(super) fn reply(&self, session: SessionNo, message: impl Into<ToQueen>) {
        if let Some(session) = self.open.get(&session) {
            let _ = session.outgoing.droppable.try_send(message.into()); // if this fails, the queen's request times out
        }
    }

    /// Sends a message to the leader immediately. Returns false if there is no leader, or its queue is full.
    pub(super) fn try_send_to_leader(&self, message: impl Into<ToQueen>) -> bool {
        let leader = self.leader.and_then(|leader| self.open.get(&leader));
        leader.is_some_and(|leader| leader.outgoing.droppable.try_send(message.into()).is_ok())
    }

    /// Queues an attempt's final report for the leader. If there is no leader, the report is sent after the hello to
    /// the next leader.
    pub(super) fn report_to_leader(&mut self, report: &AttemptEnd) {
        if let Some(leader) = self.leader {
            self.send(leader, report.clone());
        }
    }

    /// Queues a message for the leader, ahead of the other messages of this iteration.
    pub(super) fn send_to_leader_first(&mut self, message: impl Into<ToQueen>) {
        if let Some(leader) = self.leader.and_then(|leader| self.open.get_mut(&leader)) {
            leader.outbox.insert(0, message.into());
        }
    }

    /// The number of queued messages, if all of them are results.
    pub(super) fn queued_results(&self) -> Option<usize> {
        let mut queued = self.open.values().flat_map(|session| &session.outbox);
        queued.try_fold(0, |count, queued| {
            matches!(queued, ToQueen::Ended(end) if end.ending.is_result()).then_some(count + 1)
        })
    }

    /// Passes queued messages to the connection tasks. Drops a session whose queue is full or whose task has ended;
    /// the next session resends the hello and the reports.
    pub(super) fn flush(&mut self) {
        let mut failed = Vec::new();
        for (no, session) in &mut self.open {
            let is_behind =
                session.outbox.drain(..).any(|message| session.outgoing.messages.try_send(message).is_err());
            if is_behind || session.outgoing.messages.is_closed() {
                failed.push(*no);
            }
        }
        for session in failed {
            self.remove(session);
        }
    }

    /// The longest send queue of any session.
    pub(super) fn longest_queue(&self) -> QueueLength {
        let waiting =
            |session: &Session| session.outgoing.messages.max_capacity() - session.outgoing.messages.capacity();
        let length = self.open.values().map(waiting).max().unwrap_or(0);
        QueueLength { name: "messages to a queen", length, limit: OUTGOING_MESSAGES }
    }

    /// Sets the goodbye message that every session sends last.
    pub(super) fn set_goodbye(&self, goodbye: Goodbye) {
        self.connectors.context().goodbye.get_or_init(|| goodbye);
    }

    /// Sends the queued messages, then closes all sessions.
    pub(super) async fn close(mut self, events: &mut mpsc::Receiver<Event>) {
        self.flush();
        let mut open: Vec<SessionNo> = std::mem::take(&mut self.open).into_keys().collect();
        let all_closed = async {
            while !open.is_empty() {
                match events.recv().await {
                    Some(Event::Closed { session }) => open.retain(|other| *other != session),
                    Some(Event::Opened { .. } | Event::Received { .. }) => {}
                    None => break,
                }
            }
        };
        // An unresponsive queen does not delay the shutdown.
        let _ = tokio::time::timeout(CLOSE_TIMEOUT, all_closed).await;
    }
}
