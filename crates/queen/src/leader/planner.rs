//! Adds the scheduler's decisions to each proposal.

use std::cell::LazyCell;
use std::time::Duration;

use antfarm_model::{Elapsed, Span};
use antfarm_scheduler::{
    Budget, Command, Forager, Foreseen, InFlight, Liveness, Now, State, decide, foresee, mark_silent,
};

use super::context::Context;
use super::lease::revoke_for;
use super::postponed_losses::PostponedLosses;
use super::proposals::{Item, Origin};
use super::sessions::ActiveSessions;

/// While work waits for a rate limit, the leader commits an empty entry to advance the state's clock only if that clock
/// is at least this far behind.
const MIN_UNCOMMITTED_RATE_WAIT: Span = Span::from_secs(1);

pub(super) struct Planner {
    /// The expected effects of unapplied proposals, which `decide` takes into account so that it decides nothing twice.
    in_flight: InFlight,
    /// Whether an input of `decide` has changed since it last ran.
    dirty: bool,
    /// Whether the next decision also looks for suspect and lost foragers.
    sweep: bool,
    /// When a rate limit next allows an assignment.
    permit_at: Option<Elapsed>,
    losses: PostponedLosses,
}

impl Planner {
    pub(super) fn new() -> Self {
        Self {
            in_flight: InFlight::default(),
            dirty: true,
            sweep: true,
            permit_at: None,
            losses: PostponedLosses::default(),
        }
    }

    pub(super) fn in_flight(&self) -> &InFlight {
        &self.in_flight
    }

    pub(super) fn request_decision(&mut self) {
        self.dirty = true;
    }

    pub(super) fn request_sweep(&mut self) {
        self.dirty = true;
        self.sweep = true;
    }

    /// Time until [`check_rates`](Self::check_rates) must run.
    pub(super) fn permit_due_in(&self, context: &Context) -> Option<Duration> {
        self.permit_at.map(|at| at.since(context.clock.now().elapsed).to_std())
    }

    /// Requests a decision once a rate limit allows the next assignment.
    pub(super) fn check_rates(&mut self, context: &Context) {
        self.dirty |= self.permit_at.take_if(|at| *at <= context.clock.now().elapsed).is_some();
    }

    /// Appends the scheduler's decisions to the items of proposal `number`, and tracks all items as in flight until
    /// `settle` is called.
    pub(super) fn plan(
        &mut self,
        context: &Context,
        liveness: &Liveness,
        sessions: &ActiveSessions,
        number: u64,
        items: &mut Vec<Item>,
    ) {
        // Track the queued items before deciding, so that a slot that one of them frees can be reused in the same
        // entry.
        for item in &mut *items {
            item.commands.retain(|command| revoke_for(context, sessions, command));
            self.add_in_flight(context, number, item);
        }
        if let Some(mut decided) = self.decide(context, liveness) {
            decided.commands.retain(|command| revoke_for(context, sessions, command));
            self.add_in_flight(context, number, &decided);
            items.push(decided);
        }
        let early_assignments = self.assign_early(context, liveness, number, items);
        items.extend(early_assignments);
    }

    /// Stops tracking a proposal as in flight, after it was applied or has failed.
    pub(super) fn settle(&mut self, number: u64) {
        self.in_flight.settle(number);
    }

    fn add_in_flight(&mut self, context: &Context, number: u64, item: &Item) {
        context.read(|state| self.in_flight.add(number, state, &item.commands));
    }

    /// Updates the room for further attempts. Returns how many the next decision may open at most.
    fn observe(&mut self, context: &Context, state: &State) -> usize {
        let (capacity, most) = (&context.shared.capacity, Budget::default().instances);
        self.in_flight.room = capacity.observe(state, &context.settings.limits);
        let on_disk = capacity.assignable(self.in_flight.assigned_count()).unwrap_or(0);
        usize::try_from(on_disk).unwrap_or(most).min(most)
    }

    fn decide(&mut self, context: &Context, liveness: &Liveness) -> Option<Item> {
        if !std::mem::take(&mut self.dirty) {
            return None;
        }
        let sweep = std::mem::take(&mut self.sweep);
        let (now, policy) = (context.clock.now(), context.settings.policy);
        context.read(|state| {
            // Every tick requests a decision, so assignments resume when a shortage ends.
            let budget = Budget { instances: self.observe(context, state), sweep };
            if sweep {
                context.shared.capacity.keep_margin(state, now.elapsed);
            }
            self.in_flight.released = context.shared.capacity.released();
            self.permit_at = state.next_permit_after(now.elapsed);
            let mut commands = decide(state, &self.in_flight, now, liveness, &policy, budget);
            if !budget.sweep {
                return decision(commands);
            }
            let since = context.clock.monotonic().saturating_sub(policy.heartbeat.to_std() * 3 / 2);
            let present = LazyCell::new(|| context.shared.sessions.presence.seen_since(since));
            let is_connected = |forager: &Forager| present.contains(&(forager.name.clone(), forager.process));
            // A predecessor's silence mark can have run out before a live forager has registered with this leader.
            let is_new = now.elapsed.since(liveness.since) < policy.heartbeat;
            let may_be_at_fault = LazyCell::new(|| context.shared.replica.health().assessment().may_be_at_fault);
            let may_be_alive = |no| *may_be_at_fault || (is_new && state.forager(no).is_some_and(is_connected));
            self.losses.filter(&mut commands, now.elapsed, policy.lease_ttl, may_be_alive);
            commands.extend(mark_silent(state, &self.in_flight, now, liveness, &policy, is_connected));
            (!commands.is_empty() || must_commit_clock(context, state, now))
                .then_some(Item { commands, origin: Origin::Planner })
        })
    }

    /// Assigns, in the same entry, the instances that `items` will make ready. This saves one commit per dependency
    /// level.
    fn assign_early(&mut self, context: &Context, liveness: &Liveness, number: u64, items: &[Item]) -> Option<Item> {
        if items.is_empty() {
            return None;
        }
        let commands: Vec<&Command> = items.iter().flat_map(|item| &item.commands).collect();
        let now = context.clock.now();
        decision(context.read(|state| {
            if self.observe(context, state) < Foreseen::MAX_INSTANCES {
                return Vec::new();
            }
            let foreseen = foresee(state, &self.in_flight, number, now, liveness, &commands);
            self.in_flight.add_foreseen(number, state, &foreseen);
            foreseen.commands
        }))
    }
}

fn decision(commands: Vec<Command>) -> Option<Item> {
    (!commands.is_empty()).then_some(Item { commands, origin: Origin::Planner })
}

/// Whether to commit an empty entry just to advance the state's clock. A new leader resumes from that clock, so any
/// uncommitted time spent waiting for a lease or rate limit must be waited again. The leader therefore commits when the
/// uncommitted time exceeds an eighth of the wait or of this leadership's duration, whichever is shorter.
fn must_commit_clock(context: &Context, state: &State, now: Now) -> bool {
    let (led_for, uncommitted) = (now.elapsed.since(context.clock.started_at()), now.elapsed.since(state.elapsed()));
    let is_overdue = |wait: Span| uncommitted.0 > led_for.min(wait).0 / 8;
    let for_rate = state.next_permit_after(state.elapsed()).map(|at| at.since(state.elapsed()));
    (is_overdue(context.settings.policy.lease_ttl) && state.awaits_lease_end())
        || (uncommitted >= MIN_UNCOMMITTED_RATE_WAIT && for_rate.is_some_and(is_overdue))
}
