//! The leader's side of the forager protocol: routes each message to the components that it affects.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{Elapsed, ForagerNo, Incarnation};
use antfarm_protocol::session::{AttemptEnd, Ending};
use antfarm_protocol::{
    AttemptRef, Cancel, CancelReason, ClusterLimits, Confirmed, ForagerStore, Goodbye, Heartbeat, HeartbeatAck, Hello,
    InputsRead, MAX_ATTEMPTS, Recall, Transfer, Welcome,
};
use antfarm_scheduler::{
    AccessEvent, AttemptOutcome, Command, Event, Forager, InFlight, LeaseCommand, Liveness, Refusal, RejectReason,
    Reply, recalls,
};

use super::assign_latency::AssignLatency;
use super::connections::{Connection, Connections};
use super::context::Context;
use super::details::DetailRecorder;
use super::dispatch::Dispatcher;
use super::files::Files;
use super::lease::Leases;
use super::liveness::LivenessTracker;
use super::outages::Outages;
use super::outbox::Outbox;
use super::proposals::{Item, Origin, Proposals};
use super::registration::{Admission, Registrations, admit};
use super::results::{self, Confirm, Report, ResultTracker};
use super::sessions::{ActiveSessions, Session};
use super::task_files::InputLists;
use super::{convert, identity, welcome};
use crate::sessions::SessionId;

/// The leader's in-memory state about its foragers, which is not replicated.
pub(super) struct Foragers {
    context: Context,
    registrations: Registrations,
    sessions: ActiveSessions,
    liveness: LivenessTracker,
    leases: Leases,
    details: DetailRecorder,
    files: Files,
    input_lists: InputLists,
    outages: Outages,
    results: ResultTracker,
    dispatcher: Dispatcher,
    assign_latency: AssignLatency,
    outbox: Outbox,
}

impl Foragers {
    pub(super) fn new(context: Context) -> Self {
        Self {
            registrations: Registrations::default(),
            sessions: ActiveSessions::default(),
            liveness: LivenessTracker::new(&context),
            leases: Leases::new(context.clone()),
            details: DetailRecorder::default(),
            files: Files::new(context.clone()),
            input_lists: InputLists::default(),
            outages: Outages::default(),
            results: ResultTracker::default(),
            dispatcher: Dispatcher::default(),
            assign_latency: AssignLatency::default(),
            outbox: Outbox::default(),
            context,
        }
    }

    pub(super) fn end(self) {
        LivenessTracker::unpublish(&self.context);
    }

    pub(super) fn sessions(&self) -> &ActiveSessions {
        &self.sessions
    }

    pub(super) fn running_at(&self, forager: ForagerNo) -> Vec<antfarm_scheduler::AttemptId> {
        self.dispatcher.running_at(forager)
    }

    pub(super) fn liveness(&self) -> &Liveness {
        self.liveness.current()
    }

    /// Handles a hello. Returns whether the forager resumed its incarnation, and so can take work at once.
    pub(super) fn on_hello(&mut self, connection: &mut Connection, hello: Hello, proposals: &mut Proposals) -> bool {
        let most = u32::try_from(Command::MAX_RESULT_BYTES).unwrap_or(u32::MAX);
        let result_bytes = self.context.settings.limits.result_bytes.min(most);
        connection.queue(ClusterLimits { epoch: self.context.epoch, result_bytes });
        match admit(&self.context, &self.sessions, connection.id(), &hello) {
            Admission::Resume(session) => {
                self.activate_session(session, &hello);
                return true;
            }
            Admission::Register => self.registrations.start(&self.context, connection.id(), hello, proposals),
            Admission::Refuse(refused) => connection.queue(refused),
        }
        false
    }

    pub(super) fn on_registration_applied(
        &mut self,
        id: SessionId,
        answer: Option<Result<Reply, Refusal>>,
        proposals: &mut Proposals,
    ) {
        let pending = self.registrations.remove(id);
        match answer {
            Some(Ok(Reply::Registered { forager, incarnation })) => {
                // The previous incarnation is superseded even if the session that registered has closed.
                if self.sessions.of(forager).is_some_and(|session| session.incarnation != incarnation) {
                    self.detach(forager);
                }
                // A duplicate registration from a closed connection must not mark the live session as disconnected.
                if self.sessions.of(forager).is_none() {
                    self.liveness.registered(forager, incarnation, self.now());
                }
                let Some((hello, early_reports)) = pending else { return };
                self.activate_session(Session { id, forager, incarnation }, &hello);
                for report in early_reports {
                    self.on_report(id, report, proposals);
                }
            }
            Some(Err(refusal)) if pending.is_some() => self.outbox.push(id, convert::refused(&refusal)),
            Some(
                Err(_)
                | Ok(
                    Reply::Done
                    | Reply::Submitted { .. }
                    | Reply::Decided { .. }
                    | Reply::Retried { .. }
                    | Reply::SchedulePut { .. }
                    | Reply::Triggered { .. }
                    | Reply::Backfilled { .. }
                    | Reply::BatchSubmitted { .. },
                ),
            )
            | None => {}
        }
    }

    /// Activates a registered forager's session. Its running attempts continue. The next dispatch cancels attempts that
    /// are not in the state, and sends attempts that the forager lacks.
    fn activate_session(&mut self, session: Session, hello: &Hello) {
        let Session { id, forager, incarnation } = session;
        if self.sessions.by_id(id) != Some(session) {
            self.detach(forager);
            if let Some(previous) = self.sessions.by_id(id) {
                self.detach(previous.forager);
            }
            self.sessions.insert(session);
            self.details.check_later(forager);
            self.files.attach(forager);
            self.outages.connected(&self.context, forager, hello.incarnation.is_some());
        }
        let now = self.now();
        self.dispatcher.attach(forager, hello, now);
        self.liveness.connected(session, hello.draining, now);
        self.outbox.push(id, self.welcome(Some(incarnation)));
        self.context.read(|state| {
            let open = |attempt| state.forager(forager)?.attempt(&convert::attempt_id(attempt));
            for &attempt in &hello.running {
                if open(attempt).is_some_and(|open| open.started_at.is_none()) {
                    self.results.record_start(&self.context.clock, forager, convert::attempt_id(attempt));
                }
            }
            // Closed attempts must be cancelled before the forager gets a lease under which it could start them.
            for &attempt in hello.unstarted.iter().filter(|attempt| open(**attempt).is_none()) {
                let (epoch, reason) = (self.context.epoch, CancelReason::Unknown);
                self.outbox.push(id, Cancel { epoch, incarnation, attempt, reason });
            }
        });
    }

    /// Deactivates a forager's session. The connection stays open, and its next heartbeat is answered with a welcome.
    fn detach(&mut self, forager: ForagerNo) {
        if let Some(session) = self.sessions.of(forager) {
            self.context.shared.sessions.renewals.revoke(session.id);
        }
        self.sessions.remove(forager);
        self.outages.disconnected(forager);
        self.dispatcher.detach(forager);
        self.files.detach(forager);
    }

    pub(super) fn on_session_closed(&mut self, id: SessionId) {
        self.registrations.remove(id);
        if let Some(Session { forager, .. }) = self.sessions.by_id(id) {
            self.detach(forager);
            self.liveness.disconnected(forager, self.now());
        }
    }

    /// Handles a heartbeat that the session's own task could not answer. Returns whether the state marks the forager as
    /// silent, in which case it gets no lease until the planner clears that mark.
    pub(super) fn on_heartbeat(
        &mut self,
        connection: &mut Connection,
        heartbeat: &Heartbeat,
        in_flight: &InFlight,
    ) -> bool {
        let (epoch, sequence) = (Some(self.context.epoch), heartbeat.sequence);
        let no_lease = HeartbeatAck { epoch, incarnation: None, sequence, lease_ms: None };
        let Some(session) = self.sessions.by_id(connection.id()) else {
            connection.queue(no_lease);
            if self.registrations.pending(connection.id()).is_none() {
                connection.queue(self.welcome(None));
            }
            return false;
        };
        self.liveness.seen(session.forager, self.now());
        connection.queue(self.leases.grant(session, heartbeat, in_flight).unwrap_or(no_lease));
        self.context.read(|state| state.silent_since(session.forager).is_some())
    }

    /// Processes the lease renewals that session tasks have granted since the last call.
    pub(super) fn take_renewals(&mut self) {
        for (forager, (at, ack)) in self.context.shared.sessions.renewals.take() {
            self.liveness.seen(forager, at);
            self.outages.granted(forager, at, ack.lease_ms.unwrap_or(0));
        }
    }

    pub(super) fn on_details(&mut self, id: SessionId) {
        if let Some(session) = self.sessions.by_id(id) {
            self.details.check_later(session.forager);
        }
    }

    pub(super) fn record_details(&mut self, connections: &mut Connections, proposals: &mut Proposals) {
        self.details.record(&self.context, &self.sessions, connections, proposals);
        self.files.record_stores(&self.sessions, proposals);
    }

    /// This and the other messages about files are dropped until the forager is registered. It then repeats them.
    pub(super) fn on_store(&mut self, id: SessionId, store: &ForagerStore) {
        if let Some(Session { forager, .. }) = self.sessions.by_id(id) {
            self.files.on_store(forager, store);
        }
    }

    pub(super) fn on_inputs_read(&mut self, connection: &mut Connection, read: InputsRead) {
        if let Some(Session { forager, .. }) = self.sessions.by_id(connection.id())
            && let Some(page) = self.context.read(|state| self.input_lists.page(state, forager, read))
        {
            connection.queue(page);
        }
    }

    pub(super) fn on_transfers(&mut self, id: SessionId, transfers: Vec<Transfer>, proposals: &mut Proposals) {
        let Some(Session { forager, .. }) = self.sessions.by_id(id) else { return };
        self.dispatcher.transferring(forager, transfers.iter().map(|it| (convert::attempt_id(it.attempt), it.upload)));
        self.files.on_transfers(forager, transfers, proposals);
    }

    pub(super) fn follow_marker(&mut self) {
        self.files.follow_marker(&self.sessions);
    }

    pub(super) fn on_store_applied(&mut self, session: Session, is_accepted: bool) {
        self.files.on_store_applied(&self.sessions, session, is_accepted);
    }

    /// Records a forager's clean stop. Feature level 1 has no command for that, so the forager's lease simply expires.
    pub(super) fn on_goodbye(
        &mut self,
        id: SessionId,
        Goodbye { name, process, ended }: Goodbye,
        proposals: &mut Proposals,
    ) {
        if self.sessions.by_id(id).is_none() && self.registrations.pending(id).is_none() {
            return;
        }
        self.context.read(|state| {
            let unconfirmed =
                ended.into_iter().map(convert::attempt_id).filter(|id| state.holder(id).is_some()).collect();
            let command = Command::Lease(LeaseCommand::Leave { name, process, unconfirmed });
            if state.permits(&command).is_ok() {
                proposals.queue(Item { commands: vec![command], origin: Origin::Internal });
            }
        });
    }

    /// Handles a forager's report that attempts have started or ended.
    pub(super) fn on_report(&mut self, id: SessionId, report: Report, proposals: &mut Proposals) {
        if let Some(pending) = self.registrations.pending(id) {
            return pending.buffer(report);
        }
        let Some(session @ Session { forager, .. }) = self.sessions.by_id(id) else {
            return self.context.shared.metrics.stale_message(report.type_name());
        };
        self.liveness.seen(forager, self.now());
        match report {
            Report::Started(attempts) => {
                for attempt in attempts.into_iter().map(convert::attempt_id) {
                    self.dispatcher.acknowledged(forager, attempt);
                    self.results.record_start(&self.context.clock, forager, attempt);
                }
            }
            Report::Ended(end)
                if matches!(end.ending, Ending::Succeeded { .. })
                    && self.context.read(|state| identity::is_in_doubt(state, &convert::attempt_id(end.attempt))) =>
            {
                identity::check(&self.context, session, end);
            }
            Report::Ended(end) | Report::Identified { end, is_same: true } => self.on_end(session, end, proposals),
            // The instance stays undecided, and the review shows the attempt under its own name.
            Report::Identified { end, is_same: false } => {
                self.dispatcher.ended(forager, convert::attempt_id(end.attempt));
                self.confirm(id, &[end.attempt]);
            }
        }
    }

    fn on_end(&mut self, session @ Session { forager, .. }: Session, end: AttemptEnd, proposals: &mut Proposals) {
        let (attempt, id) = (end.attempt, convert::attempt_id(end.attempt));
        if let Some(details) = &end.details {
            self.results.record_details(&self.context, forager, id, details);
        }
        let ended = |outcome| Command::End { forager, attempts: id.into(), outcome };
        let command = match end.ending {
            Ending::Succeeded { result, masked, outputs } => {
                ended(results::succeeded(&self.context, result, masked, outputs))
            }
            Ending::Failed(failure) => ended(results::failed(&self.context, convert::failed(failure))),
            Ending::Interrupted if self.outages.explains_interruption(&self.context, forager, id) => {
                Command::Lease(LeaseCommand::Interrupt { forager, attempt: id })
            }
            Ending::Interrupted => ended(AttemptOutcome::Interrupted),
            Ending::Cancelled { started } => ended(AttemptOutcome::Cancelled { started }),
            Ending::Rejected(reason) => self.on_reject(forager, attempt, convert::reject_reason(reason)),
            Ending::Returned => Command::Return { forager, attempts: id.into() },
        };
        if matches!(command, Command::End { .. }) {
            self.liveness.resume(forager);
        }
        self.dispatcher.ended(forager, id);
        if self.results.record_result(&self.context, session, attempt, command, proposals) == Confirm::Now {
            self.confirm(session.id, &[attempt]);
        }
    }

    /// Turns a rejection into a command. A `NoSlot` rejection becomes a `Return`, which has no penalty, in four cases:
    /// closed attempts still occupy the forager's slots, the attempt's resources are not free there, the forager sets
    /// its prefetch automatically, or its open attempts exceed its slots plus its prefetch.
    fn on_reject(&mut self, forager: ForagerNo, attempt: AttemptRef, reason: RejectReason) -> Command {
        let attempts = convert::attempt_id(attempt).into();
        if reason == RejectReason::Draining {
            self.liveness.draining(forager);
        }
        if reason == RejectReason::NoSlot {
            let is_over_full = |record: &Forager| record.open_count() > record.slots.saturating_add(record.prefetch);
            let (is_occupied, is_expected) = self.context.read(|state| {
                let is_expected =
                    state.prefetches_automatically(forager) || state.forager(forager).is_some_and(is_over_full);
                let has_request = state.request_of(convert::attempt_id(attempt).instance).is_some();
                (has_request || self.dispatcher.runs_closed_attempts(state, forager), is_expected)
            });
            if is_occupied {
                self.liveness.pause(forager, self.now().plus(self.context.settings.policy.lease_ttl));
            }
            if is_occupied || is_expected {
                return Command::Return { forager, attempts };
            }
        }
        Command::Reject { forager, attempts, reason }
    }

    /// Confirms committed results, whether the state machine accepted or refused them.
    pub(super) fn on_results_applied(&mut self, forager: ForagerNo, attempts: &[AttemptRef]) {
        for (id, attempts) in self.results.settle(forager, attempts) {
            self.confirm(id, &attempts);
        }
    }

    /// Acknowledges these results, so the forager can delete them from its journal.
    fn confirm(&mut self, id: SessionId, attempts: &[AttemptRef]) {
        if let Some(session) = self.sessions.by_id(id) {
            self.dispatcher.forget(session.forager, attempts);
        }
        if let Some(upkeep) = self.files.upkeep() {
            upkeep.on_confirmed(attempts);
        }
        for attempt in attempts {
            tracing::debug!(%attempt, "result confirmed");
        }
        for attempts in attempts.chunks(MAX_ATTEMPTS) {
            self.outbox.push(id, Confirmed { epoch: self.context.epoch, attempts: attempts.to_vec() });
        }
    }

    /// Handles the events of an entry that was applied at monotonic time `now`.
    pub(super) fn on_events(&mut self, events: &[Event], now: Duration) {
        self.assign_latency.on_events(events, now);
        if let Some(upkeep) = self.files.upkeep() {
            upkeep.on_events(events);
        }
        for event in events {
            // Ignore a revoked forager's further reports. The leader task closes its connection at the next tick.
            if let Event::Access(AccessEvent::ForagerRevoked(name)) = event
                && let Some(session) =
                    self.context.read(|state| self.sessions.of(state.forager_named(name.as_str())?.no))
            {
                self.on_session_closed(session.id);
            }
        }
    }

    pub(super) fn flush_due_in(&self) -> Option<Duration> {
        self.results.starts_due_in(&self.context.clock).into_iter().chain(self.dispatcher.resumes_in()).min()
    }

    pub(super) async fn rendered(&mut self) {
        self.dispatcher.renderer.finished().await;
    }

    pub(super) fn queue_due_reports(&mut self, proposals: &mut Proposals) {
        self.results.queue_usages(proposals);
        self.results.queue_due_starts(&self.context.clock, proposals);
    }

    pub(super) fn extend_deadlines_after_stall(&mut self) {
        self.take_renewals();
        self.liveness.extend_deadlines_after_stall(&self.context);
    }

    pub(super) fn tick(&mut self) {
        self.take_renewals();
        self.liveness.resume_due(self.now());
        self.dispatcher.schedule_resends(&self.context);
        self.recall_prefetched();
        self.detach_lost();
        self.liveness.publish(&self.context);
    }

    /// Asks foragers to return prefetched attempts that another forager could start now.
    fn recall_prefetched(&mut self) {
        let mut by_forager: BTreeMap<ForagerNo, Vec<AttemptRef>> = BTreeMap::new();
        for (forager, attempt) in self.context.read(|state| recalls(state, self.liveness.current())) {
            by_forager.entry(forager).or_default().push(convert::attempt_ref(attempt));
        }
        for (forager, attempts) in by_forager {
            if let Some(Session { id, incarnation, .. }) = self.sessions.of(forager) {
                self.outbox.push(id, Recall { epoch: self.context.epoch, incarnation, attempts });
            }
        }
    }

    /// Detaches connected foragers that were declared lost, and prompts them to register again.
    fn detach_lost(&mut self) {
        let lost: Vec<Session> = self.context.read(|state| {
            let is_lost = |session: &Session| state.forager(session.forager).is_some_and(|record| record.lost);
            self.sessions.iter().filter(is_lost).collect()
        });
        for session in lost {
            self.detach(session.forager);
            self.outbox.push(session.id, self.welcome(None));
        }
    }

    /// Sends assignments and cancellations. Flushes the outbox first, so that a forager receives its welcome before any
    /// assignment.
    pub(super) fn dispatch(&mut self, connections: &mut Connections, in_flight: &InFlight, proposals: &mut Proposals) {
        // Send a welcome to each forager that can now get a lease. It prompts an immediate heartbeat, so the forager
        // need not wait for its next interval.
        for session in self.leases.take_eligible(&self.sessions, in_flight) {
            self.outbox.push(session.id, self.welcome(Some(session.incarnation)));
        }
        self.outbox.flush(connections);
        self.files.announce(&self.sessions, connections);
        let assigned = self.dispatcher.dispatch(&self.context, &self.sessions, in_flight, connections, proposals);
        self.assign_latency.on_sent(&self.context, &assigned);
    }

    pub(super) fn send_uncommitted(&mut self, commands: &[Command], in_flight: &InFlight) {
        super::uncommitted::send(&self.context, &self.sessions, in_flight, commands, &mut self.outbox);
    }

    fn welcome(&self, incarnation: Option<Incarnation>) -> Welcome {
        welcome::from_leader(&self.context.shared, self.context.epoch, incarnation)
    }

    fn now(&self) -> Elapsed {
        self.context.clock.now().elapsed
    }
}
