//! Models elections and how leaders propose, commit and apply entries. Decisions come from the product's [`decide()`].

use std::collections::BTreeMap;

use antfarm_model::{Elapsed, WallTime};
use antfarm_scheduler::{Budget, Command, Contact, InFlight, LeaseCommand, Liveness, Now, decide};

use super::clocks::FAST;
use super::cores::Core;
use super::order::{Order, forager_no, process_number};
use super::properties::Property;
use super::transition::Transition;
use super::view::Attempt;
use super::world::{ATTEMPTS, FORAGERS, Held, Leader, MAX_OPENED, Role};

/// The fixed current time on a leader's clock. It is large enough that every age can be subtracted from it.
pub(super) const NOW: u64 = 1_000;

impl Leader {
    /// Whether the queen acts as a leader, even if it has been deposed.
    pub(super) fn leads(&self) -> bool {
        matches!(self.role, Role::Held | Role::Lost)
    }

    pub(super) fn has_uncommitted(&self, order: &Order) -> bool {
        self.uncommitted.iter().flatten().any(|other| other == order)
    }

    /// The proposals that this process tracks as in flight, which excludes those from before a restart.
    pub(super) fn in_flight(&self, core: &Core) -> InFlight {
        let mut in_flight = InFlight::default();
        for (number, orders) in self.uncommitted.iter().enumerate().skip(self.of_former_life) {
            let commands: Vec<Command> = orders.iter().map(|order| order.command(core)).collect();
            in_flight.add(number as u64, &core.state, &commands);
        }
        in_flight
    }

    pub(super) fn liveness(&self, core: &Core) -> Liveness {
        let ago = |ticks: u8| Elapsed(NOW - FAST * u64::from(ticks));
        let contact = |forager: usize| {
            let heard_at = ago(self.contacts[forager]?);
            let incarnation = core.forager(forager).incarnation;
            Some((forager_no(forager), Contact { incarnation, heard_at, broken_at: None, draining: false }))
        };
        Liveness { since: ago(self.since), contacts: (0..FORAGERS).filter_map(contact).collect::<BTreeMap<_, _>>() }
    }
}

impl Transition<'_> {
    /// Elects the second queen. It starts to lead after applying all entries up to its own first one.
    pub(super) fn elect(&mut self, kept: usize) {
        let [former, successor] = &mut self.world.leaders;
        if successor.role != Role::NotElected || kept > former.uncommitted.len() {
            return;
        }
        (former.role, former.kept) = (Role::Lost, kept);
        let entries: Vec<_> = former.uncommitted.iter().take(kept).cloned().collect();
        for orders in entries {
            self.apply(0, &orders);
        }
        self.apply(1, &[]); // the new term's empty entry
        let successor = &mut self.world.leaders[1];
        (successor.role, successor.applied, successor.since) = (Role::Held, self.world.committed, 0);
        successor.contacts = [None; FORAGERS];
    }

    /// Applies a committed entry, and checks S7.
    fn apply(&mut self, leader: usize, orders: &[Order]) {
        let before = self.model.cores.core(self.world.committed);
        self.world.committed = self.model.cores.apply(self.world.committed, Self::epoch(leader).into(), orders);
        let after = self.model.cores.core(self.world.committed);
        let was_awaited = |attempt: usize| {
            matches!(before.view.attempts[attempt], Some(Attempt::Open { .. }))
                || before.view.undecided == Some(attempt)
        };
        let is_changed = before.view.accepted.is_some() && before.view.accepted != after.view.accepted;
        let is_late =
            before.view.accepted.is_none() && after.view.accepted.is_some_and(|attempt| !was_awaited(attempt));
        if is_changed || is_late {
            self.break_property(Property::OneResult);
        }
    }

    /// Commits a leader's next entry, and applies it on that leader.
    pub(super) fn commit(&mut self, number: usize) {
        let leader = &mut self.world.leaders[number];
        if leader.role != Role::Held || leader.uncommitted.is_empty() {
            return;
        }
        let orders = leader.uncommitted.remove(0);
        let is_known = leader.of_former_life == 0;
        leader.of_former_life = leader.of_former_life.saturating_sub(1);
        self.apply(number, &orders);
        self.see_applied(number);
        if is_known {
            self.settle(number, &orders);
        }
    }

    /// Whether the log accepts another entry from this leader.
    pub(super) fn can_propose(&self, number: usize) -> bool {
        let leader = &self.world.leaders[number];
        leader.role == Role::Held && leader.uncommitted.len() < self.model.scope.uncommitted
    }

    /// Appends an entry to the log.
    pub(super) fn propose(&mut self, number: usize, orders: Vec<Order>) {
        self.world.leaders[number].uncommitted.push(orders);
        if number > 0 {
            // The second leader commits at once, because the first leader already exercises entries in flight.
            self.commit(number);
        }
    }

    /// Advances a leader to the committed state, and drops its sessions with replaced or lost incarnations.
    fn see_applied(&mut self, number: usize) {
        let leader = &mut self.world.leaders[number];
        let before = self.model.cores.core(leader.applied);
        let after = self.model.cores.core(self.world.committed);
        leader.applied = self.world.committed;
        for forager in 0..FORAGERS {
            let is_same = before.view.incarnations[forager] == after.view.incarnations[forager];
            if !is_same || after.view.lost[forager] {
                leader.contacts[forager] = None;
            }
        }
    }

    /// Sends the confirmations and welcomes that follow once a leader has applied its own entry.
    fn settle(&mut self, number: usize, orders: &[Order]) {
        let core = self.model.cores.core(self.world.leaders[number].applied);
        for order in orders {
            match *order {
                Order::End { attempt, .. } => self.world.post[number].confirmed[attempt] = true,
                Order::Register { forager, process, held, running, .. } => {
                    let record = core.forager(forager);
                    if record.is_process(Some(process_number(forager, process))) && !record.lost {
                        self.adopt(number, forager, process, (held, running));
                    }
                }
                Order::Assign { .. }
                | Order::Lose { .. }
                | Order::Retry { .. }
                | Order::Mark { .. }
                | Order::Trust { .. }
                | Order::ExpireGrace { .. } => {}
            }
        }
    }

    /// Runs the product's `decide` on the leader's state, and proposes the result.
    pub(super) fn decide(&mut self, number: usize) {
        if !self.can_propose(number) {
            return;
        }
        let leader = &self.world.leaders[number];
        let core = self.model.cores.core(leader.applied);
        let now = Now { wall: WallTime(0), elapsed: Elapsed(NOW) };
        let (in_flight, liveness) = (leader.in_flight(&core), leader.liveness(&core));
        let mut commands = decide(&core.state, &in_flight, now, &liveness, &self.model.policy, Budget::default());
        commands.retain(|command| !matches!(command, Command::Lease(_)));
        commands.extend(self.ended_waits(&core, &in_flight, &liveness));
        let orders: Vec<Order> = commands.iter().filter_map(|command| self.named(command, &core)).collect();
        if !orders.is_empty() {
            self.propose(number, orders);
        }
    }

    /// Converts a command to the model's ids. Returns `None` for an assignment beyond the model's bound on attempts.
    fn named(&mut self, command: &Command, core: &Core) -> Option<Order> {
        let number = |no: antfarm_model::ForagerNo| no.0 as usize;
        if let Command::Lose { forager, .. } = command {
            let forager = number(*forager);
            if self.model.scope.grace > 0 {
                self.world.waited[forager] = 0;
            }
            return Some(Order::Lose { forager, incarnation: core.view.incarnations[forager] });
        }
        if let Command::Trust { forager, .. } = command {
            let forager = number(*forager);
            return Some(Order::Trust { forager, incarnation: core.view.incarnations[forager] });
        }
        if let Command::Lease(LeaseCommand::ExpireGrace { forager, up_to, .. }) = *command {
            let forager = number(forager);
            return Some(Order::ExpireGrace { forager, incarnation: core.view.incarnations[forager], up_to });
        }
        let Command::Assign { forager, .. } = command else {
            panic!("the model's leaders have no reason for {command:?}")
        };
        let committed = self.model.cores.core(self.world.committed);
        if committed.view.opened() >= MAX_OPENED || self.world.owners.len() >= ATTEMPTS {
            return None;
        }
        let (forager, attempt) = (number(*forager), self.world.owners.len());
        self.world.owners.push(forager);
        Some(Order::Assign { forager, incarnation: core.view.incarnations[forager], attempt })
    }

    /// An operator decides to retry the node, after checking that its program has stopped.
    pub(super) fn retry(&mut self) {
        let number = usize::from(self.world.leaders[1].role == Role::Held);
        let core = self.model.cores.core(self.world.leaders[number].applied);
        let Some(attempt) = core.view.undecided else { return };
        let is_proven = matches!(core.view.attempts[attempt], Some(Attempt::Closed(ending)) if ending.is_proven());
        let runs = self.world.foragers[self.world.owners[attempt]].attempts[attempt] == Held::Running;
        let order = Order::Retry { attempt, assume_ended: !is_proven };
        if runs || !self.can_propose(number) || self.world.leaders[number].has_uncommitted(&order) {
            return;
        }
        self.propose(number, vec![order]);
    }

    /// The deposed leader applies the committed entries without noticing that it was deposed.
    pub(super) fn catch_up(&mut self) {
        if self.world.leaders[0].role != Role::Lost {
            return;
        }
        self.see_applied(0);
        let kept = std::mem::take(&mut self.world.leaders[0].kept);
        for orders in self.world.leaders[0].uncommitted.drain(..kept).collect::<Vec<_>>() {
            self.settle(0, &orders);
        }
    }

    /// The first queen restarts and resumes its old term. It keeps the entries in its log and loses its volatile state.
    pub(super) fn resume(&mut self) {
        let leader = &mut self.world.leaders[0];
        if self.model.rules.one_life_per_term || leader.role != Role::Held || leader.life > 0 {
            return;
        }
        leader.life += 1;
        leader.of_former_life = leader.uncommitted.len();
        leader.since = 0;
        leader.contacts = [None; FORAGERS];
    }
}
