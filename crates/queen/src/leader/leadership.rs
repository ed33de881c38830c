//! One period of leadership, which repeatedly makes scheduling decisions, proposes them and dispatches the results.

use std::time::Duration;

use antfarm_model::{Epoch, ForagerNo, Incarnation};
use antfarm_protocol::{ForagerStore, Goodbye, Heartbeat, Hello, InputsRead, Refused, Transfers};
use antfarm_replication::{NotLeading, ProposeError};
use antfarm_scheduler::{AccessCommand, Command, Entry, Outcome, Refusal, Settings};

use super::clock_sync::ClockSync;
use super::connections::{Connection, Connections};
use super::context::Context;
use super::evaluator::Evaluator;
use super::foragers::Foragers;
use super::planner::Planner;
use super::proposals::{Item, Origin, Proposals, Settled, fail_all};
use super::quorum_check::QuorumCheck;
use super::results::Report;
use super::schedules::Schedules;
use super::worker::Worker;
use crate::proposal_queue::{ProposeFailure, Request};
use crate::sessions::SessionId;

/// With this many items waiting to be proposed, the leader stops taking client requests.
const MAX_QUEUED: usize = 8_192;

/// A leader steps down once its machine has been suspended for longer than this.
const MAX_SUSPENSION: Duration = Duration::from_millis(500);

/// The state of one period as leader. Built when a quorum confirms this queen, and dropped when it steps down.
pub(super) struct Leadership {
    context: Context,
    quorum_check: QuorumCheck,
    planner: Planner,
    proposals: Proposals,
    foragers: Foragers,
    _clock_sync: ClockSync,
    schedules: Schedules,
    evaluator: Evaluator,
    _outgrown: Worker,
    _notifier: Option<Worker>,
}

/// Why a leadership must end.
#[derive(Debug, thiserror::Error)]
pub(super) enum LeadershipLoss {
    #[error("proposal failed: {0}")]
    Proposal(ProposeError),
    #[error("quorum read failed: {0}")]
    Unconfirmed(NotLeading),
    #[error("an entry was refused because its epoch does not match its Raft term")]
    StaleEpoch,
    #[error("the machine was suspended; another leader may have been elected")]
    Suspended,
    #[error("the replica has failed")]
    ReplicaFailed,
}

impl Leadership {
    pub(super) fn new(context: Context) -> Self {
        Self {
            quorum_check: QuorumCheck::default(),
            planner: Planner::new(),
            proposals: Proposals::default(),
            foragers: Foragers::new(context.clone()),
            _clock_sync: ClockSync::start(&context.shared, context.clock.clone()),
            schedules: Schedules::start(context.clone()),
            evaluator: Evaluator::start(context.clone()),
            _outgrown: Worker::start(&context, |context, _| super::outgrown::run(context)),
            _notifier: super::notifier::start(&context),
            context,
        }
    }

    /// Ends the leadership and fails every request that still waits.
    pub(super) fn end(self) {
        self.proposals.abandon();
        self.foragers.end();
    }

    pub(super) fn epoch(&self) -> Epoch {
        self.context.epoch
    }

    pub(super) fn term(&self) -> u64 {
        self.context.term()
    }

    pub(super) fn session_of(&self, forager: ForagerNo) -> Option<SessionId> {
        self.foragers.sessions().of(forager).map(|session| session.id)
    }

    pub(super) fn incarnation_of(&self, id: SessionId) -> Option<Incarnation> {
        self.foragers.sessions().by_id(id).map(|session| session.incarnation)
    }

    /// Time until [`flush`](Self::flush) must run to propose reported starts, continue a dispatch, or assign
    /// rate-limited work.
    pub(super) fn flush_due_in(&self) -> Option<Duration> {
        self.foragers.flush_due_in().into_iter().chain(self.planner.permit_due_in(&self.context)).min()
    }

    /// Starts a quorum check if one has been requested. Returns true if the caller must now run a quorum read.
    pub(super) fn start_quorum_check(&mut self) -> bool {
        self.quorum_check.start()
    }

    pub(super) fn pass_quorum_check(&mut self) {
        self.quorum_check.pass();
    }

    pub(super) fn accepts_requests(&self) -> bool {
        self.proposals.queued() < MAX_QUEUED
    }

    pub(super) fn on_request(&mut self, mut request: Request) {
        // Feature level 1 cannot record which token made a change, so drop the `Author` command at that level.
        request.commands.retain(|command| {
            !matches!(command, Command::Access(AccessCommand::Author(_)))
                || self.context.read(|state| state.permits(command).is_ok())
        });
        // A command above the cluster's feature level must not reach the log, because older members would halt on it.
        // Commands that follow a `RaiseFeatureLevel` are checked only by `apply`: older members would halt on the
        // `RaiseFeatureLevel` before reaching them.
        let mut before_raise =
            request.commands.iter().take_while(|it| !matches!(it, Command::RaiseFeatureLevel { .. }));
        let permitted = self.context.read(|state| before_raise.try_for_each(|command| state.permits(command)));
        if let Err(refusal) = permitted {
            let _ = request.reply_to.send(Ok(vec![Err(refusal); request.commands.len()])); // the client may be gone
            return;
        }
        self.proposals.queue(Item { commands: request.commands, origin: Origin::Client(request.reply_to) });
    }

    pub(super) fn on_session_closed(&mut self, id: SessionId) {
        self.foragers.on_session_closed(id);
    }

    /// Handles a change of a forager's prefetch offer or profile.
    pub(super) fn on_details(&mut self, id: SessionId) {
        self.foragers.on_details(id);
    }

    pub(super) fn on_goodbye(&mut self, id: SessionId, goodbye: Goodbye) {
        self.foragers.on_goodbye(id, goodbye, &mut self.proposals);
    }

    pub(super) fn on_longest_lease(&mut self, connection: &mut Connection) {
        super::previous_lease::propose(&self.context, connection, &mut self.proposals);
    }

    /// The attempts that a connected forager runs, including those that the state does not know.
    pub(super) fn running_at(&self, forager: ForagerNo) -> Vec<antfarm_scheduler::AttemptId> {
        self.foragers.running_at(forager)
    }

    pub(super) fn on_hello(&mut self, connection: &mut Connection, hello: Hello) {
        if hello.epoch_seen > self.epoch() {
            return self.on_higher_epoch(connection);
        }
        self.on_longest_lease(connection);
        if self.foragers.on_hello(connection, hello, &mut self.proposals) {
            self.planner.request_decision();
        }
    }

    pub(super) fn on_heartbeat(&mut self, connection: &mut Connection, heartbeat: &Heartbeat) {
        if heartbeat.epoch_seen > self.epoch() {
            self.on_higher_epoch(connection);
        } else if self.foragers.on_heartbeat(connection, heartbeat, self.planner.in_flight()) {
            self.planner.request_sweep();
        }
    }

    pub(super) fn on_report(&mut self, id: SessionId, report: Report) {
        self.foragers.on_report(id, report, &mut self.proposals);
    }

    pub(super) fn on_store(&mut self, id: SessionId, store: &ForagerStore) {
        self.foragers.on_store(id, store);
    }

    pub(super) fn on_inputs_read(&mut self, connection: &mut Connection, read: InputsRead) {
        self.foragers.on_inputs_read(connection, read);
    }

    pub(super) fn on_transfers(&mut self, id: SessionId, Transfers { transfers }: Transfers) {
        self.foragers.on_transfers(id, transfers, &mut self.proposals);
    }

    /// Handles a forager that reports a higher epoch. One broken forager must not depose a leader, so a quorum read
    /// decides whether to step down.
    fn on_higher_epoch(&mut self, connection: &mut Connection) {
        let epoch = self.epoch();
        self.context.shared.metrics.stale_message("higher_epoch");
        self.foragers.on_session_closed(connection.id());
        tracing::warn!(epoch = epoch.0, "forager reported a higher epoch; confirming leadership with a quorum");
        let reason = format!("this forager has seen a higher epoch than the leader's epoch {epoch}").into();
        connection.queue(Refused { reason, retry: true });
        self.quorum_check.require();
    }

    /// Detects a suspended machine or a stalled task. Must be called in every iteration of the task's loop.
    pub(super) fn check_clocks(&mut self) -> Result<(), LeadershipLoss> {
        if self.context.clock.suspended() > MAX_SUSPENSION {
            return Err(LeadershipLoss::Suspended);
        }
        self.foragers.extend_deadlines_after_stall();
        Ok(())
    }

    /// If `settings` equal the settings that this leader is using, queues a proposal to replicate them and returns
    /// true. This happens just after an upgrade to the feature level that replicates settings, when the leader's
    /// settings are in use but not yet stored.
    ///
    /// Returns false and queues nothing if `settings` differ from the settings in use. Those are fixed for each
    /// `Leadership`, so the caller must step down and start a new one to change them.
    pub(super) fn try_store(&mut self, settings: Settings) -> bool {
        let is_in_use = settings == self.context.settings;
        if is_in_use {
            self.proposals
                .queue(Item { commands: vec![Command::Configure(Box::new(settings))], origin: Origin::Internal });
        }
        is_in_use
    }

    /// Runs the checks that depend only on time.
    pub(super) fn tick(&mut self) {
        self.planner.request_sweep();
        // A partitioned leader never receives a message that deposes it, so it must detect the lost quorum itself.
        if self.context.shared.replica.has_lost_quorum() {
            self.quorum_check.require();
        }
        self.foragers.tick();
    }

    /// Waits until a proposal is applied or fails. Cancel safe.
    /// Returns `None` instead if rendered arguments are ready for a [`flush`](Self::flush).
    pub(super) async fn next_settled(&mut self) -> Option<Settled> {
        tokio::select! {
            biased;
            () = self.foragers.rendered() => None,
            settled = self.proposals.next_settled() => Some(settled),
        }
    }

    pub(super) fn on_settled(
        &mut self,
        Settled { number, items, proposed_at, result }: Settled,
    ) -> Result<(), LeadershipLoss> {
        self.planner.settle(number);
        self.planner.request_decision();
        match result {
            Ok(outcome) if matches!(outcome.answers.first(), Some(Err(Refusal::StaleEpoch { .. }))) => {
                fail_all(items, ProposeFailure::NotLeading);
                Err(LeadershipLoss::StaleEpoch)
            }
            Ok(outcome) => {
                self.on_applied(items, proposed_at, &outcome);
                Ok(())
            }
            // Raft rejected the entry, for example after an election timeout without a quorum, but no other leader is
            // known. Retry instead of stepping down, which would make every forager send a new hello and restart all
            // heartbeat deadlines.
            Err(ProposeError::NotLeading { leader: None }) => {
                self.proposals.requeue(items);
                self.quorum_check.require();
                Ok(())
            }
            Err(error @ ProposeError::OutcomeUnknown) => {
                fail_all(items, ProposeFailure::OutcomeUnknown);
                Err(LeadershipLoss::Proposal(error))
            }
            Err(error @ (ProposeError::NotLeading { .. } | ProposeError::TooLarge { .. } | ProposeError::Stopped)) => {
                fail_all(items, ProposeFailure::NotLeading);
                Err(LeadershipLoss::Proposal(error))
            }
        }
    }

    fn on_applied(&mut self, items: Vec<Item>, proposed_at: Duration, outcome: &Outcome) {
        let now = self.context.clock.monotonic();
        self.context.shared.metrics.commit_latency(now.saturating_sub(proposed_at));
        self.foragers.on_events(&outcome.events, now);
        self.evaluator.on_applied();
        self.schedules.on_applied(items.iter().flat_map(|item| &item.commands), &outcome.events);
        if items.iter().flat_map(|item| &item.commands).any(|command| matches!(command, Command::Files(_))) {
            self.foragers.follow_marker();
        }
        let mut answers = outcome.answers.iter();
        for item in items {
            let own: Vec<_> = answers.by_ref().take(item.commands.len()).cloned().collect();
            match item.origin {
                Origin::Internal | Origin::Planner => {}
                Origin::Client(reply_to) => {
                    let _ = reply_to.send(Ok(own)); // the client may be gone
                }
                Origin::Results(forager, attempts) => self.foragers.on_results_applied(forager, &attempts),
                Origin::ForagerStore(session) => self.foragers.on_store_applied(session, own.iter().all(Result::is_ok)),
                Origin::Registration(id) => {
                    self.foragers.on_registration_applied(id, own.into_iter().next(), &mut self.proposals);
                }
            }
        }
    }

    /// Proposes queued commands and new decisions until the pipeline is full, then dispatches the applied state.
    pub(super) async fn flush(&mut self, connections: &mut Connections) -> Result<(), LeadershipLoss> {
        // Queue the start reports that are due, even during a quorum check. Otherwise they would stay overdue and wake
        // the task in a busy loop.
        self.foragers.queue_due_reports(&mut self.proposals);
        self.planner.check_rates(&self.context);
        if self.quorum_check.is_pending() {
            return Ok(());
        }
        self.foragers.record_details(connections, &mut self.proposals);
        while self.proposals.has_room() {
            self.foragers.take_renewals();
            let number = self.proposals.next_number();
            let mut items = self.proposals.take(self.context.settings.limits.entry_bytes as usize / 2);
            self.planner.plan(&self.context, self.foragers.liveness(), self.foragers.sessions(), number, &mut items);
            if items.is_empty() && !self.needs_clock_entry() {
                break;
            }
            self.propose(number, items).await?;
        }
        debug_assert!(self.planner.in_flight().len() <= self.proposals.pending(), "only proposals are in flight");
        self.foragers.dispatch(connections, self.planner.in_flight(), &mut self.proposals);
        Ok(())
    }

    /// Whether an empty entry is needed to update the state's clocks: a timer or the backlog is due or wall time was
    /// set back, and no other proposal is queued or pending.
    fn needs_clock_entry(&self) -> bool {
        let now = self.context.clock.now();
        let room = self.planner.in_flight().room;
        self.proposals.is_idle()
            && self.context.read(|state| {
                state.is_due_besides_backlog(now.wall, now.elapsed)
                    || room.map_or(state.has_backlog(), |room| room.allows_backlog(state))
                    || state.needs_rewind(now.wall)
            })
    }

    async fn propose(&mut self, number: u64, items: Vec<Item>) -> Result<(), LeadershipLoss> {
        let Context { shared, epoch, clock, .. } = &self.context;
        let now = clock.now();
        // These commands go last, because answers are matched to items by position.
        let added = self.context.read(|state| {
            let backlog = self.planner.in_flight().room.map_or_default(|room| room.backlog_commands(state));
            backlog.into_iter().chain(state.needs_rewind(now.wall).then_some(Command::RewindWall))
        });
        let commands = items.iter().flat_map(|item| item.commands.iter().cloned()).chain(added).collect();
        let entry = Entry { epoch: *epoch, wall: now.wall, elapsed: now.elapsed, commands };
        match shared.replica.propose(&entry).await {
            Ok(pending) => {
                self.foragers.send_uncommitted(&entry.commands, self.planner.in_flight());
                self.proposals.track(number, items, clock.monotonic(), pending);
            }
            Err(error) => {
                self.planner.settle(number);
                fail_all(items, ProposeFailure::NotLeading);
                if !matches!(error, ProposeError::TooLarge { .. }) {
                    return Err(LeadershipLoss::Proposal(error));
                }
                tracing::error!(%error, "entry too large; dropping its commands");
            }
        }
        // The replica may have failed while this task was waiting.
        if shared.replica.has_failed() { Err(LeadershipLoss::ReplicaFailed) } else { Ok(()) }
    }
}
