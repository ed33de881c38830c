//! Reconciles each forager with the state, by sending the assignments and cancellations that it is missing.
//!
//! Dispatch is level-triggered, so a lost message, a new leader or a restarted forager needs no special case.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{Elapsed, Epoch, ForagerNo, LogIndex, Order};
use antfarm_protocol::session::Assignment;
use antfarm_protocol::{AttemptRef, Cancel, CancelReason, Hello};
use antfarm_scheduler::{
    AttemptId, AttemptOutcome, Capability, Command, FailureKind, Forager, InFlight, ItemKeys, State,
};

use super::assignment::AssignmentBuilder;
use super::connections::{Connection, Connections};
use super::context::Context;
use super::convert;
use super::large_arguments::{Delivery, LargeArguments};
use super::proposals::{Item, Origin, Proposals};
use super::renderer::Renderer;
use super::sessions::ActiveSessions;

/// Pause after a dispatch that used up its rendering budget, so that entries can be applied and messages handled.
const RESUME_AFTER: Duration = Duration::from_millis(1);

/// Interval between checks whether a transfer of large arguments has ended.
const TRANSFER_POLL: Duration = Duration::from_millis(10);

#[derive(Default)]
pub(super) struct Dispatcher {
    /// For each forager with an active session, the attempts that it reported or was sent.
    tracked: BTreeMap<ForagerNo, BTreeMap<AttemptId, TrackedAttempt>>,
    /// Changes up to this index have been dispatched.
    dispatched: LogIndex,
    /// Foragers that the next dispatch compares even if their attempts did not change.
    recheck: Vec<ForagerNo>,
    /// The forager at which the last dispatch used up its rendering budget. The next dispatch starts after that
    /// forager.
    exhausted_at: Option<ForagerNo>,
    large_arguments: LargeArguments,
    pub(super) renderer: Renderer,
    item_keys: ItemKeys,
    /// Whether an assignment of the last dispatch still waits for its large arguments, its idempotency key or room.
    awaits_transfer: bool,
}

impl Dispatcher {
    /// Starts tracking the attempts listed in a forager's hello. Unstarted attempts are left out, because the forager
    /// starts them only after this leader has sent them again.
    pub(super) fn attach(&mut self, forager: ForagerNo, hello: &Hello, now: Elapsed) {
        let running =
            hello.running.iter().map(|attempt| (convert::attempt_id(*attempt), TrackedAttempt::acknowledged(now)));
        let ended = hello.ended.iter().map(|attempt| (convert::attempt_id(*attempt), TrackedAttempt::ended(now)));
        self.tracked.insert(forager, running.chain(ended).collect());
        self.recheck.push(forager);
    }

    pub(super) fn detach(&mut self, forager: ForagerNo) {
        self.tracked.remove(&forager);
    }

    pub(super) fn acknowledged(&mut self, forager: ForagerNo, attempt: AttemptId) {
        if let Some(tracked) = self.tracked_mut(forager, attempt) {
            tracked.acknowledged = true;
        }
    }

    /// Records all of a forager's transfers, each with whether it is an upload. An assignment is not resent while its
    /// download is listed. An untracked attempt stays untracked, because it starts only after this leader has sent it.
    pub(super) fn transferring(&mut self, forager: ForagerNo, transfers: impl Iterator<Item = (AttemptId, bool)>) {
        let Some(attempts) = self.tracked.get_mut(&forager) else { return };
        for tracked in attempts.values_mut() {
            tracked.downloading = false;
        }
        for (id, is_upload) in transfers {
            if let Some(tracked) = attempts.get_mut(&id) {
                tracked.downloading = !is_upload;
                tracked.acknowledged |= is_upload;
            }
        }
    }

    pub(super) fn ended(&mut self, forager: ForagerNo, attempt: AttemptId) {
        if let Some(tracked) = self.tracked_mut(forager, attempt) {
            tracked.ended = true;
        }
    }

    /// Whether the forager still runs attempts that the state has closed, as happens when a lost forager reconnects.
    pub(super) fn runs_closed_attempts(&self, state: &State, forager: ForagerNo) -> bool {
        self.tracked
            .get(&forager)
            .into_iter()
            .flatten()
            .any(|(id, tracked)| !tracked.ended && state.holder(id).is_none())
    }

    pub(super) fn running_at(&self, forager: ForagerNo) -> Vec<AttemptId> {
        let tracked = self.tracked.get(&forager).into_iter().flatten();
        tracked.filter(|(_, tracked)| tracked.acknowledged && !tracked.ended).map(|(id, _)| *id).collect()
    }

    /// Stops tracking attempts whose results are confirmed.
    pub(super) fn forget(&mut self, forager: ForagerNo, attempts: &[AttemptRef]) {
        let Some(tracked) = self.tracked.get_mut(&forager) else { return };
        for attempt in attempts {
            tracked.remove(&convert::attempt_id(*attempt));
        }
    }

    /// Makes the next dispatch repeat the assignments and cancellations that got no reply within `assign_timeout`. Also
    /// frees the cached idempotency keys of finished `for_each` lists.
    pub(super) fn schedule_resends(&mut self, context: &Context) {
        let now = context.clock.now().elapsed;
        let timeout = context.shared.config.scheduler.assign_timeout;
        if !self.item_keys.is_empty() {
            context.read(|state| self.item_keys.release_finished(state));
        }
        for (forager, attempts) in &mut self.tracked {
            let before = attempts.len();
            attempts.retain(|_, tracked| tracked.has_reply() || tracked.sent_at.plus(timeout) > now);
            let mut resend = attempts.len() < before;
            for tracked in attempts.values_mut().filter(|tracked| !tracked.ended) {
                resend |= tracked.cancelled_at.take_if(|at| at.plus(timeout) <= now).is_some();
            }
            if resend {
                self.recheck.push(*forager);
            }
        }
    }

    /// Time until the next dispatch, if the last one may have left assignments unsent.
    pub(super) fn resumes_in(&self) -> Option<Duration> {
        let is_spent = self.exhausted_at.is_some() || self.item_keys.is_spent();
        is_spent.then_some(RESUME_AFTER).or(self.awaits_transfer.then_some(TRANSFER_POLL))
    }

    /// Queues assignments and cancellations for every forager whose attempts changed. Returns the attempts assigned.
    pub(super) fn dispatch(
        &mut self,
        context: &Context,
        sessions: &ActiveSessions,
        in_flight: &InFlight,
        connections: &mut Connections,
        proposals: &mut Proposals,
    ) -> Vec<AttemptId> {
        let (now, epoch) = (context.clock.now(), context.epoch);
        let recheck = std::mem::take(&mut self.recheck);
        self.large_arguments.release_idle(connections, now.elapsed);
        self.large_arguments.memory_bytes = context.shared.capacity.memory_bytes();
        self.awaits_transfer = false;
        self.item_keys.renew_budget();
        context.read(|state| {
            let builder = AssignmentBuilder::new(state, context, now.wall);
            let (large, item_keys) = (&mut self.large_arguments, &mut self.item_keys);
            let mut pass = DispatchPass {
                state,
                now: now.elapsed,
                epoch,
                builder,
                large,
                renderer: &mut self.renderer,
                item_keys,
                proposals,
                assigned: Vec::new(),
            };
            let foragers: BTreeMap<ForagerNo, &Forager> = state
                .foragers_changed_since(self.dispatched)
                .chain(recheck.iter().filter_map(|forager| state.forager(*forager)))
                .map(|forager| (forager.no, forager))
                .collect();
            let first = self.exhausted_at.take().map_or(ForagerNo(0), |last| ForagerNo(last.0 + 1));
            for (&no, forager) in foragers.range(first..).chain(foragers.range(..first)) {
                let (Some(session), Some(tracked)) = (sessions.of(no), self.tracked.get_mut(&no)) else { continue };
                let Some(connection) = connections.get_mut(session.id) else { continue };
                if in_flight.touches_forager(no) {
                    self.recheck.push(no); // a pending proposal may replace this forager or declare it lost
                } else if session.incarnation == forager.incarnation {
                    let waits = pass.send_open(forager, tracked, connection);
                    pass.cancel_unknown(forager, tracked, connection);
                    if pass.builder.is_budget_exhausted() {
                        self.exhausted_at.get_or_insert(no);
                        self.recheck.push(no);
                    } else if waits {
                        self.awaits_transfer = true;
                        self.recheck.push(no);
                    }
                }
            }
            self.dispatched = state.applied().index;
            pass.renderer.advance(&context.shared.env, state, now.elapsed);
            pass.assigned
        })
    }

    fn tracked_mut(&mut self, forager: ForagerNo, attempt: AttemptId) -> Option<&mut TrackedAttempt> {
        self.tracked.get_mut(&forager)?.get_mut(&attempt)
    }
}

/// The delivery state of one attempt.
#[derive(Debug, Clone, Copy)]
struct TrackedAttempt {
    sent_at: Elapsed,
    /// The forager reported that it runs the attempt.
    acknowledged: bool,
    /// The forager's latest list of transfers has a download for the attempt.
    downloading: bool,
    /// The forager reported a result.
    ended: bool,
    /// When the latest cancellation was sent.
    cancelled_at: Option<Elapsed>,
}

impl TrackedAttempt {
    fn sent(now: Elapsed) -> Self {
        Self { sent_at: now, acknowledged: false, downloading: false, ended: false, cancelled_at: None }
    }

    fn acknowledged(now: Elapsed) -> Self {
        Self { acknowledged: true, ..Self::sent(now) }
    }

    fn ended(now: Elapsed) -> Self {
        Self { ended: true, ..Self::acknowledged(now) }
    }

    fn has_reply(&self) -> bool {
        self.acknowledged || self.downloading || self.ended
    }

    fn is_cancellable(&self) -> bool {
        !self.ended && self.cancelled_at.is_none()
    }
}

/// The working state of one dispatch, which reads one version of the replicated state.
struct DispatchPass<'a> {
    state: &'a State,
    now: Elapsed,
    epoch: Epoch,
    builder: AssignmentBuilder<'a>,
    large: &'a mut LargeArguments,
    renderer: &'a mut Renderer,
    item_keys: &'a mut ItemKeys,
    proposals: &'a mut Proposals,
    assigned: Vec<AttemptId>,
}

impl DispatchPass<'_> {
    /// Sends the missing assignments and cancellations for the forager's open attempts. Returns whether an assignment
    /// waits for its large arguments, its idempotency key or room in the send window.
    fn send_open(
        &mut self,
        forager: &Forager,
        attempts: &mut BTreeMap<AttemptId, TrackedAttempt>,
        connection: &mut Connection,
    ) -> bool {
        let mut waits = false;
        connection.arguments.keep_reserved_if(|id| {
            !attempts.contains_key(id) && forager.attempt(id).is_some_and(|attempt| attempt.cancel.is_none())
        });
        let mut unsent = Vec::new();
        for (&id, attempt) in forager.attempts() {
            if let Some(reason) = attempt.cancel {
                let tracked = attempts.entry(id).or_insert(TrackedAttempt::acknowledged(self.now));
                if tracked.is_cancellable() {
                    connection.queue(self.cancel(forager, id, tracked, convert::cancel_reason(reason)));
                }
            } else if let Some(tracked) = attempts.get_mut(&id) {
                tracked.cancelled_at = None; // an upload withdraws a cancellation for a timeout
            } else if !self.builder.is_budget_exhausted() {
                unsent.push((id, self.state.needs_slot(id.instance.graph, id.instance.node)));
            }
        }
        if forager.prefetch > 0 || forager.open_count() > forager.slots {
            // The forager starts attempts in the order sent, so send prefetched attempts last. Otherwise they could
            // take slots that were assigned to other attempts.
            unsent.sort_by_key(|(id, needs_slot)| (!needs_slot, id.fence));
        } else if connection.window.is_behind {
            unsent.sort_by_key(|(id, _)| id.fence); // otherwise an older graph's new attempts would always come first
        }
        if connection.window.is_behind && self.state.settings().is_some_and(|settings| settings.order == Order::Fair) {
            alternate_graphs(&mut unsent);
        }
        for (id, _) in unsent {
            connection.window.is_behind = self.builder.is_budget_exhausted() || connection.window.is_full();
            if connection.window.is_behind {
                waits = true;
                break;
            }
            let Some(delivery) = self.prepare(forager, id, connection) else { continue };
            match delivery {
                Delivery::Ready(assign) => {
                    connection.window.add(&assign.task);
                    connection.queue(assign);
                    self.assigned.push(id);
                    attempts.insert(id, TrackedAttempt::sent(self.now));
                }
                Delivery::Waiting => waits = true,
                Delivery::Undeliverable(message) => {
                    let outcome = AttemptOutcome::Failed { kind: FailureKind::NotStarted, message };
                    let commands = vec![Command::End { forager: forager.no, attempts: id.into(), outcome }];
                    self.proposals.queue(Item { commands, origin: Origin::Internal });
                }
            }
        }
        waits
    }

    /// Builds an assignment, or returns `None` if there is nothing to send.
    fn prepare(&mut self, forager: &Forager, id: AttemptId, connection: &mut Connection) -> Option<Delivery> {
        let is_large = self.state.has_large_arguments(id.instance);
        if is_large && self.large.must_wait(&connection.arguments, id) {
            return Some(Delivery::Waiting);
        }
        let (graph, node) = (self.state.graph(id.instance.graph)?, id.instance.node);
        let mut item_key = None;
        if graph.has_computed_keys(node) {
            item_key = self.item_keys.key(graph, node, id.instance.index).map(Into::into);
            if item_key.is_none() {
                return Some(Delivery::Waiting);
            }
        }
        let mut args = connection.arguments.reserved_for(id).map(Ok);
        if is_large && args.is_none() {
            args = self.renderer.take(id);
            if args.is_none() {
                return Some(Delivery::Waiting);
            }
        }
        let assign = match args.transpose().and_then(|args| self.builder.build(forager.incarnation, id, args)) {
            Ok(assign) => Assignment { item_key, ..assign? },
            Err(message) => return Some(Delivery::Undeliverable(message)),
        };
        Some(match assign.unsupported_at(connection.level()) {
            // The scheduler never assigns this node to an old forager, so it was downgraded after the assignment.
            Some(why) => Delivery::Undeliverable(why.into()),
            None => self.large.prepare(connection, id, assign, self.now),
        })
    }

    /// Cancels the forager's attempts whose results the state would not accept, except irrevocable attempts from before
    /// a restore.
    fn cancel_unknown(
        &self,
        forager: &Forager,
        attempts: &mut BTreeMap<AttemptId, TrackedAttempt>,
        connection: &mut Connection,
    ) {
        for (id, tracked) in attempts {
            // If the state lacks the graph, only the forager knows whether the attempt is irrevocable. Below protocol
            // level 3 a forager does not check that before cancelling, so send it no cancellation.
            let is_spared =
                || self.state.is_previous_irrevocable(id).unwrap_or(!connection.supports(Capability::RestoreReports));
            if tracked.is_cancellable()
                && forager.attempt(id).is_none()
                && !self.state.accepts_late_result(id)
                && !is_spared()
            {
                connection.queue(self.cancel(forager, *id, tracked, CancelReason::Unknown));
            }
        }
    }

    fn cancel(&self, forager: &Forager, id: AttemptId, tracked: &mut TrackedAttempt, reason: CancelReason) -> Cancel {
        tracked.cancelled_at = Some(self.now);
        Cancel { epoch: self.epoch, incarnation: forager.incarnation, attempt: convert::attempt_ref(id), reason }
    }
}

/// Lets the graphs take turns, so that a graph with bulky arguments does not fill the send window ahead of the others.
/// Attempts that need a slot stay in front.
fn alternate_graphs(unsent: &mut [(AttemptId, bool)]) {
    let mut turns = BTreeMap::new();
    unsent.sort_by_cached_key(|(id, needs_slot)| {
        (!needs_slot, *turns.entry(id.instance.graph).and_modify(|turn| *turn += 1).or_insert(0_usize))
    });
}
