//! The event loop that starts, drives and ends leaderships.
//!
//! A replica failure, such as a failed fsync, ends the leadership. The process exits soon afterwards, but this task may
//! run first, so it checks for a failure before it handles an event and before it sends anything.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{Epoch, ForagerNo, Name};
use antfarm_protocol::session::ToQueen;
use antfarm_protocol::{Heartbeat, HeartbeatAck, HistoryRead};
use antfarm_replication::health::Check;
use antfarm_replication::{ConfirmedLeadership as Confirmation, Leadership as Hint, NotLeading};
use antfarm_scheduler::{Capability, Refusal};
use tokio::sync::{Notify, mpsc, oneshot, watch};
use tokio::time::MissedTickBehavior;

use super::connections::Connections;
use super::context::Context;
use super::leadership::{Leadership, LeadershipLoss};
use super::proposals::Settled;
use super::results::Report;
use super::{convert, large_arguments, welcome};
use crate::proposal_queue::{ProposeFailure, Request};
use crate::sessions::{ForagerHistory, ForagerLog, MAX_QUEUED_EVENTS, SessionEvent, SessionId};
use crate::shared::Shared;

/// Maximum number of requests, and of session events, that one iteration handles before it proposes and dispatches.
const MAX_PER_ITERATION: usize = 1_024;

/// Delay before a failed quorum read is retried.
const QUORUM_READ_RETRY: Duration = Duration::from_millis(5);

/// The channels that the leader task reads.
pub(crate) struct Inputs {
    pub(crate) requests: mpsc::Receiver<Request>,
    pub(crate) session_events: mpsc::Receiver<SessionEvent>,
    /// The task ends when this becomes true or its sender is dropped.
    pub(crate) stop: watch::Receiver<bool>,
    /// The liveness checks that wait for the end of an iteration.
    pub(crate) probes: Arc<Notify>,
}

/// Runs the leader task until it is stopped.
pub(crate) async fn run(shared: Shared, mut inputs: Inputs) {
    let mut hint = shared.replica.leadership();
    let mut members = shared.replica.members();
    let mut tick = tokio::time::interval(shared.config.scheduler.tick.to_std());
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (quorum_reads, mut quorum_read) = mpsc::channel(1);
    let mut task = Task {
        shared,
        connections: Connections::default(),
        leadership: None,
        last_epoch: None,
        hint: Hint::Following { leader: None },
        reading_quorum: false,
        quorum_reads,
        logged_revocations: BTreeSet::new(),
    };
    let mut events = Vec::new();
    loop {
        let flush_due_in = task.leadership.as_ref().and_then(Leadership::flush_due_in);
        let current = *hint.borrow_and_update();
        task.follow_hint(current);
        let wakeup = tokio::select! {
            biased;
            _ = inputs.stop.wait_for(|stop| *stop) => break,
            _ = hint.changed() => Wakeup::HintChanged,
            Ok(()) = members.changed() => Wakeup::MembersChanged,
            Some(result) = quorum_read.recv() => Wakeup::QuorumRead(result),
            _ = tick.tick() => Wakeup::Tick,
            settled = next_settled(task.leadership.as_mut()) => settled.map_or(Wakeup::FlushDue, Wakeup::Settled),
            () = tokio::time::sleep(flush_due_in.unwrap_or_default()), if flush_due_in.is_some() => Wakeup::FlushDue,
            _ = inputs.session_events.recv_many(&mut events, MAX_PER_ITERATION) => Wakeup::SessionEvents,
            Some(request) = inputs.requests.recv(), if task.accepts_requests() => Wakeup::Request(request),
        };
        // Starting a leadership waits for other members, and has its own time limits.
        task.shared.replica.health().record(Check::LeaderTask, !matches!(wakeup, Wakeup::QuorumRead(_)));
        task.shared.faults.leader_task_released().await;
        task.step_down_if_failed();
        match wakeup {
            Wakeup::HintChanged | Wakeup::FlushDue => {}
            Wakeup::MembersChanged => task.announce_members(),
            Wakeup::QuorumRead(result) => task.on_quorum_read(result).await,
            Wakeup::Tick => task.tick(&mut inputs.session_events),
            Wakeup::Settled(settled) => task.on_settled(settled),
            Wakeup::SessionEvents => events.drain(..).for_each(|event| task.on_session_event(event)),
            Wakeup::Request(request) => task.on_request(request),
        }
        task.drain_requests(&mut inputs.requests);
        task.check_clocks();
        task.flush().await;
        task.shared.replica.health().pass(Check::LeaderTask);
        inputs.probes.notify_waiters();
    }
    task.step_down();
}

async fn next_settled(leadership: Option<&mut Leadership>) -> Option<Settled> {
    match leadership {
        Some(leadership) => leadership.next_settled().await,
        None => std::future::pending().await,
    }
}

/// Why the loop woke up.
enum Wakeup {
    HintChanged,
    MembersChanged,
    QuorumRead(Result<Confirmation, NotLeading>),
    Tick,
    Settled(Settled),
    FlushDue,
    SessionEvents,
    Request(Request),
}

struct Task {
    shared: Shared,
    connections: Connections,
    leadership: Option<Leadership>,
    /// The last epoch in which this queen may have proposed entries.
    last_epoch: Option<Epoch>,
    /// The replica's latest unconfirmed view of who leads. It only triggers a quorum read, which must succeed before
    /// this queen acts as leader.
    hint: Hint,
    reading_quorum: bool,
    quorum_reads: mpsc::Sender<Result<Confirmation, NotLeading>>,
    /// The revoked forager names that have been logged. Each is logged once, because a revoked forager keeps
    /// reconnecting.
    logged_revocations: BTreeSet<Name>,
}

impl Task {
    fn follow_hint(&mut self, hint: Hint) {
        match (self.leadership.as_ref().map(Leadership::term), hint) {
            (Some(own), Hint::Leading { term }) if own == term => {}
            (Some(_), Hint::Leading { .. } | Hint::Following { .. }) => self.step_down(),
            (None, Hint::Leading { .. }) => {}
            (None, Hint::Following { leader }) => {
                // Announce the new leader, so that a forager that is not connected to it connects at once.
                if self.hint != hint && leader.is_some() {
                    self.announce_leader();
                }
            }
        }
        self.hint = hint;
        let needs_read = match &mut self.leadership {
            Some(leadership) => leadership.start_quorum_check(),
            None => matches!(hint, Hint::Leading { .. }) && !self.shared.replica.has_failed(),
        };
        if needs_read {
            self.start_quorum_read();
        }
    }

    /// Asks a quorum whether this queen is the leader, unless such a read is already running.
    fn start_quorum_read(&mut self) {
        if std::mem::replace(&mut self.reading_quorum, true) {
            return;
        }
        let (replica, results) = (self.shared.replica.clone(), self.quorum_reads.clone());
        self.shared.env.spawn(async move {
            let result = replica.confirm_leadership().await;
            if result.is_err() {
                tokio::time::sleep(QUORUM_READ_RETRY).await;
            }
            let _ = results.send(result).await; // the task may have ended
        });
    }

    async fn on_quorum_read(&mut self, result: Result<Confirmation, NotLeading>) {
        self.reading_quorum = false;
        match (result, &mut self.leadership) {
            (Ok(confirmation), Some(leadership)) if leadership.epoch() == confirmation.epoch => {
                leadership.pass_quorum_check();
            }
            (Ok(confirmation), _) => {
                self.step_down();
                self.become_leader(confirmation).await;
            }
            (Err(error), Some(_)) => self.lose(&LeadershipLoss::Unconfirmed(error)),
            (Err(_), None) => {}
        }
    }

    async fn become_leader(&mut self, Confirmation { epoch, cause, .. }: Confirmation) {
        let led_before = self.last_epoch.replace(epoch) == Some(epoch);
        match Context::establish(&self.shared, epoch, led_before).await {
            Ok(context) => {
                tracing::info!(epoch = epoch.0, %cause, "became leader");
                self.shared.metrics.elected(cause);
                self.shared.metrics.set_leader_epoch(Some(epoch));
                self.leadership = Some(Leadership::new(context));
                self.announce_leader();
            }
            Err(error) => tracing::debug!(%error, "cannot start leading"),
        }
    }

    fn step_down_if_failed(&mut self) {
        if self.leadership.is_some() && self.shared.replica.has_failed() {
            self.lose(&LeadershipLoss::ReplicaFailed);
        }
    }

    fn lose(&mut self, loss: &LeadershipLoss) {
        tracing::warn!(cause = %loss, "lost leadership");
        self.step_down();
    }

    fn step_down(&mut self) {
        let Some(leadership) = self.leadership.take() else { return };
        leadership.end();
        self.connections.iter_mut().for_each(large_arguments::release);
        self.shared.metrics.set_leader_epoch(None);
        if self.shared.replica.has_failed() {
            self.connections.discard_unsent();
        }
        self.announce_leader();
    }

    fn tick(&mut self, events: &mut mpsc::Receiver<SessionEvent>) {
        // Handle queued heartbeats first, so that the tick does not treat them as missed.
        for _ in 0..MAX_QUEUED_EVENTS {
            let Ok(event) = events.try_recv() else { break };
            self.on_session_event(event);
        }
        if let Some(leadership) = &mut self.leadership {
            leadership.tick();
        }
        self.follow_settings();
        if self.shared.replica.read(|state| !state.revoked_foragers().is_empty()) {
            let mut sessions = self.shared.sessions.presence.names();
            self.shared.replica.read(|state| sessions.retain(|(_, name)| state.is_forager_revoked(name.as_str())));
            for (id, name) in sessions {
                self.close_revoked(id, name);
            }
        }
    }

    /// Sends a refusal to a revoked forager, and closes its session.
    fn close_revoked(&mut self, id: SessionId, name: Name) {
        let Some(connection) = self.connections.get_mut(id) else { return };
        if self.logged_revocations.insert(name.clone()) {
            tracing::warn!(forager = %name, "forager is revoked; closing its sessions");
        }
        connection.queue(convert::refused(&Refusal::ForagerRevoked(name)));
        self.send();
        self.close(id);
    }

    /// Replicates changed settings. Settings are fixed during a leadership, so to apply new ones the leader steps down
    /// and starts another leadership in the same epoch.
    fn follow_settings(&mut self) {
        let settings = &self.shared.settings;
        let pending = self.shared.replica.read(|state| {
            settings.refresh(state);
            settings.pending(state.feature_level())
        });
        if let (Some(pending), Some(leadership)) = (pending, &mut self.leadership)
            && !leadership.try_store(pending)
        {
            self.step_down();
        }
    }

    fn on_settled(&mut self, settled: Settled) {
        if let Some(leadership) = &mut self.leadership
            && let Err(loss) = leadership.on_settled(settled)
        {
            self.lose(&loss);
        }
    }

    fn check_clocks(&mut self) {
        let Some(Err(loss)) = self.leadership.as_mut().map(Leadership::check_clocks) else { return };
        tracing::error!(cause = %loss, "stepping down");
        let replica = self.shared.replica.clone();
        self.shared.env.spawn(async move {
            if let Err(error) = replica.transfer(None).await {
                tracing::warn!(%error, "leadership transfer failed");
            }
        });
        self.step_down();
    }

    /// Whether the leader can take more requests. While it cannot, they stay in the bounded proposal queue.
    fn accepts_requests(&self) -> bool {
        self.leadership.as_ref().is_none_or(Leadership::accepts_requests)
    }

    /// Handles queued client requests. Called in every iteration, so that a flood of forager reports cannot starve
    /// clients.
    fn drain_requests(&mut self, requests: &mut mpsc::Receiver<Request>) {
        for _ in 0..MAX_PER_ITERATION {
            if !self.accepts_requests() {
                return;
            }
            let Ok(request) = requests.try_recv() else { return };
            self.on_request(request);
        }
    }

    fn on_request(&mut self, request: Request) {
        match &mut self.leadership {
            Some(leadership) => leadership.on_request(request),
            None => {
                let _ = request.reply_to.send(Err(ProposeFailure::NotLeading)); // the client may be gone
            }
        }
    }

    fn on_session_event(&mut self, event: SessionEvent) {
        match event {
            SessionEvent::Opened(id, sender, level) => self.connections.open(id, sender, level),
            SessionEvent::Closed(id) => self.close(id),
            SessionEvent::Received(id, messages, _permit) => {
                for message in messages {
                    self.on_message(id, message);
                }
            }
            SessionEvent::LogRequested(forager, attempt, offset, reply_to) => {
                let id = self.leadership.as_ref().and_then(|leadership| leadership.session_of(forager));
                if let Some(connection) = id.and_then(|id| self.connections.get_mut(id)) {
                    connection.request_log(convert::attempt_ref(attempt), offset, reply_to);
                }
            }
            SessionEvent::Identified(id, end, is_same) => self.on_report(id, Report::Identified { end: *end, is_same }),
            SessionEvent::HistoryRequested(forager, read, reply_to) => self.request_history(forager, read, reply_to),
        }
    }

    /// Requests a forager's attempt history. Drops `reply_to` if the forager is not connected.
    fn request_history(&mut self, forager: ForagerNo, read: HistoryRead, reply_to: oneshot::Sender<ForagerHistory>) {
        let Some(leadership) = &self.leadership else { return };
        let Some(connection) = leadership.session_of(forager).and_then(|id| self.connections.get_mut(id)) else {
            return;
        };
        if connection.supports(Capability::RestoreReports) {
            connection.request_history(read, reply_to);
        } else {
            let _ = reply_to.send(ForagerHistory::OnlyRunning(leadership.running_at(forager))); // the client may be gone
        }
    }

    fn close(&mut self, id: SessionId) {
        self.connections.close(id);
        if let Some(leadership) = &mut self.leadership {
            leadership.on_session_closed(id);
        }
    }

    fn on_message(&mut self, id: SessionId, message: ToQueen) {
        if let ToQueen::Hello(hello) = &message
            && self.shared.replica.read(|state| state.is_forager_revoked(hello.name.as_str()))
        {
            return self.close_revoked(id, hello.name.clone());
        }
        let Some(connection) = self.connections.get_mut(id) else { return };
        match (message, &mut self.leadership) {
            (ToQueen::Hello(hello), Some(leadership)) => leadership.on_hello(connection, *hello),
            (ToQueen::Hello(_), None) => connection.queue(welcome::from_follower(&self.shared)),
            (ToQueen::Heartbeat(heartbeat), Some(leadership)) => leadership.on_heartbeat(connection, &heartbeat),
            (ToQueen::Heartbeat(Heartbeat { sequence, .. }), None) => {
                connection.queue(HeartbeatAck { epoch: None, incarnation: None, sequence, lease_ms: None });
            }
            (ToQueen::Profile(profile), leadership) => {
                connection.profile = *profile;
                if let Some(leadership) = leadership {
                    leadership.on_details(id);
                }
            }
            (ToQueen::LongestLease(lease), leadership) => {
                connection.longest_lease = Some(lease);
                if let Some(leadership) = leadership {
                    leadership.on_longest_lease(connection);
                }
            }
            (ToQueen::Prefetch(offer), Some(leadership)) => {
                connection.prefetch = Some(offer);
                leadership.on_details(id);
            }
            (ToQueen::Accept(accept), _) => self.on_report(id, Report::Started(accept.attempts)),
            (ToQueen::Ended(end), _) => self.on_report(id, Report::Ended(end)),
            (ToQueen::Log(chunk), _) => connection.on_log(chunk.request, ForagerLog::Chunk(chunk)),
            (ToQueen::LogTail(log), _) => {
                connection.on_log(log.request, ForagerLog::Tail(log.found.then_some(log.text)));
            }
            (ToQueen::History(chunk), _) => connection.on_history(chunk),
            (ToQueen::Goodbye(goodbye), Some(leadership)) => leadership.on_goodbye(id, goodbye),
            (ToQueen::Store(store), Some(leadership)) => leadership.on_store(id, &store),
            (ToQueen::ReadInputs(read), Some(leadership)) => leadership.on_inputs_read(connection, read),
            (ToQueen::Transfers(transfers), Some(leadership)) => leadership.on_transfers(id, transfers),
            // The forager repeats the first group to the next leader, and the session's own task handles the second.
            (
                ToQueen::Prefetch(_)
                | ToQueen::Goodbye(_)
                | ToQueen::Store(_)
                | ToQueen::ReadInputs(_)
                | ToQueen::Transfers(_),
                None,
            )
            | (ToQueen::ReadBundle(_) | ToQueen::Workers(_) | ToQueen::Disk(_) | ToQueen::StoreRequests(_), _) => {}
        }
    }

    /// A follower ignores a report. The forager resends it to the next leader.
    fn on_report(&mut self, id: SessionId, report: Report) {
        match &mut self.leadership {
            Some(leadership) => leadership.on_report(id, report),
            None => self.shared.metrics.stale_message(report.type_name()),
        }
    }

    fn announce_leader(&mut self) {
        let welcome = match &self.leadership {
            Some(leadership) => welcome::from_leader(&self.shared, leadership.epoch(), None),
            None => welcome::from_follower(&self.shared),
        };
        for connection in self.connections.iter_mut() {
            connection.queue(welcome.clone());
        }
        self.send();
    }

    /// Sends foragers a welcome with the new member list, so that they connect to every member. A leader skips
    /// unregistered foragers, which get the list when they register.
    fn announce_members(&mut self) {
        for connection in self.connections.iter_mut() {
            match &self.leadership {
                Some(leadership) => {
                    if let Some(incarnation) = leadership.incarnation_of(connection.id()) {
                        connection.queue(welcome::from_leader(&self.shared, leadership.epoch(), Some(incarnation)));
                    }
                }
                None => connection.queue(welcome::from_follower(&self.shared)),
            }
        }
        self.send();
    }

    async fn flush(&mut self) {
        if let Some(leadership) = &mut self.leadership
            && let Err(loss) = leadership.flush(&mut self.connections).await
        {
            self.lose(&loss);
        }
        self.send();
    }

    /// Sends the queued messages. This is the only place where the leader task sends to foragers.
    fn send(&mut self) {
        self.step_down_if_failed();
        for id in self.connections.send() {
            tracing::warn!("forager is not reading its messages; closing the session");
            self.close(id);
        }
    }
}
