//! Models how leaders handle hellos, heartbeats and results from foragers.

use super::clocks::grant;
use super::messages::Welcome;
use super::order::{AttemptSet, Order, forager_no, process_number};
use super::transition::Transition;
use super::world::{ATTEMPTS, Held, Role};

impl Transition<'_> {
    /// Handles a hello: adopts the current incarnation, or registers a new one (queen: `leader/registration.rs`).
    pub(super) fn on_hello(&mut self, number: usize, forager: usize) {
        let leader = &self.world.leaders[number];
        let hello = &self.world.foragers[forager];
        if !leader.leads() || hello.seen > Self::epoch(number) {
            return;
        }
        let core = self.model.cores.core(leader.applied);
        let record = core.forager(forager);
        let process = Some(process_number(forager, hello.process));
        let speaks_for = hello.incarnation().is_some_and(|own| own == core.view.incarnations[forager]);
        let holds =
            (hello.those(|held| matches!(held, Held::Unstarted { .. })), hello.those(|held| held == Held::Running));
        if !record.lost && (speaks_for || record.is_process(process)) {
            let process = hello.process;
            self.adopt(number, forager, process, holds);
        } else if record.may_be_followed_by(process, Some(core.incarnation(forager, hello.journal))) {
            self.register(number, forager, holds);
        }
    }

    fn register(&mut self, number: usize, forager: usize, (held, running): (AttemptSet, AttemptSet)) {
        let hello = &self.world.foragers[forager];
        let order = Order::Register { forager, process: hello.process, journal: hello.journal, held, running };
        let is_its = |other: &Order| matches!(other, Order::Register { forager: other, .. } if *other == forager);
        let is_under_way = self.world.leaders[number].uncommitted.iter().flatten().any(is_its);
        let committed = self.model.cores.core(self.world.committed);
        let registrations: u8 = committed.view.incarnations.iter().sum();
        // To limit the state space, a forager that never got an attempt does not register again.
        let is_of_use = self.world.owners.contains(&forager) && registrations < self.model.scope.registrations;
        if is_of_use && !is_under_way && self.can_propose(number) {
            self.propose(number, vec![order]);
        }
    }

    /// Accepts a forager's session. Its open attempts continue, and those that the state does not expect are cancelled.
    pub(super) fn adopt(
        &mut self,
        number: usize,
        forager: usize,
        process: u8,
        (held, running): (AttemptSet, AttemptSet),
    ) {
        let leader = &mut self.world.leaders[number];
        let core = self.model.cores.core(leader.applied);
        let incarnation = core.view.incarnations[forager];
        leader.contacts[forager] = Some(0);
        let sent = &mut self.world.post[number];
        if self.world.foragers[forager].incarnation() != Some(incarnation) {
            sent.welcomes[forager] = Some(Welcome { process, incarnation });
        }
        for attempt in (0..ATTEMPTS).filter(|attempt| (held | running) & (1 << attempt) != 0) {
            let is_awaited = running & (1 << attempt) != 0 && core.view.undecided == Some(attempt);
            if !core.view.is_open_at(attempt, forager) && !is_awaited {
                sent.cancels[attempt] = Some(incarnation);
            }
        }
        self.sends(number);
    }

    /// Whether a leader accepts heartbeats and results from the forager's current process.
    fn accepts_reports(&self, number: usize, forager: usize) -> bool {
        let leader = &self.world.leaders[number];
        let core = self.model.cores.core(leader.applied);
        let own = &self.world.foragers[forager];
        leader.leads()
            && leader.contacts[forager].is_some()
            && own.incarnation() == Some(core.view.incarnations[forager])
            && own.seen <= Self::epoch(number)
    }

    /// Handles a heartbeat without delay, because a later response would grant a shorter lease. The lease counts from
    /// the send time.
    pub(super) fn on_heartbeat(&mut self, number: usize, forager: usize) {
        if !self.accepts_reports(number, forager) {
            return;
        }
        self.world.leaders[number].contacts[forager] = Some(0);
        let core = self.model.cores.core(self.world.leaders[number].applied);
        let is_marked = self.model.rules.silence && core.state.silent_since(forager_no(forager)).is_some();
        if self.is_withheld(number, forager, &core) || is_marked {
            return;
        }
        // A deposed leader's last quorum acknowledgement came before its successor's term began.
        let is_lost = self.world.leaders[number].role == Role::Lost;
        let ticks = if is_lost && self.model.rules.bounded_grants { self.world.leaders[1].since } else { 0 };
        if let Some(left) = grant(self.model.policy.lease(), ticks) {
            self.sends(number);
            self.on_lease(number, forager, left);
        }
    }

    /// Proposes a result if the state expects it, and otherwise only confirms it (queen: `leader/results.rs`).
    pub(super) fn on_report(&mut self, number: usize, forager: usize, attempt: usize) {
        if !self.accepts_reports(number, forager) {
            return;
        }
        let core = self.model.cores.core(self.world.leaders[number].applied);
        let is_open = core.view.is_open_at(attempt, forager);
        let order = match self.world.foragers[forager].attempts[attempt] {
            Held::Ended(ended) if is_open || core.view.undecided == Some(attempt) => {
                Some(Order::End { forager, attempt, ended })
            }
            Held::Ended(_) => {
                self.world.post[number].confirmed[attempt] = true;
                None
            }
            Held::Unknown | Held::Unstarted { .. } | Held::Running | Held::Confirmed => None,
        };
        let leader = &self.world.leaders[number];
        if let Some(order) = order.filter(|order| self.can_propose(number) && !leader.has_uncommitted(order)) {
            self.propose(number, vec![order]);
        }
    }
}
