//! Models how a forager handles messages from leaders, and what happens when it restarts.

use super::model_command::Ended;
use super::properties::Property;
use super::transition::Transition;
use super::world::{ATTEMPTS, AttemptStatus, FORAGERS, MAX_RESTARTS};

impl Transition<'_> {
    /// Records the epoch of a message from `leader`, and returns whether the forager accepts the message. The forager
    /// rejects an epoch below the highest that it has seen.
    fn accepts_from(&mut self, forager: usize, leader: usize) -> bool {
        let epoch = Self::epoch(leader);
        let own = &mut self.world.foragers[forager];
        let is_fresh = epoch >= own.seen || !self.model.rules.fencing;
        own.seen = own.seen.max(epoch);
        is_fresh
    }

    /// Like `accepts_from`, and the message must also be addressed to the forager's current incarnation.
    fn is_addressed(&mut self, forager: usize, leader: usize, incarnation: u8) -> bool {
        self.accepts_from(forager, leader) && self.world.foragers[forager].incarnation() == Some(incarnation)
    }

    /// Handles `task.assign`. A duplicate does not start the attempt again.
    pub(super) fn on_assign(&mut self, leader: usize, attempt: usize) {
        let Some(incarnation) = self.world.messages[leader].assigns[attempt] else { return };
        let forager = self.world.owners[attempt];
        if !self.is_addressed(forager, leader, incarnation) {
            return;
        }
        let epoch = Self::epoch(leader);
        match self.world.foragers[forager].attempts[attempt] {
            AttemptStatus::Unknown | AttemptStatus::Unstarted { .. } if self.needs_lease(forager) => {
                self.world.foragers[forager].attempts[attempt] = AttemptStatus::Unstarted { epoch, incarnation };
            }
            AttemptStatus::Unknown | AttemptStatus::Unstarted { .. } => self.start(forager, attempt, epoch),
            AttemptStatus::Running | AttemptStatus::Ended(_) | AttemptStatus::Confirmed => {}
        }
    }

    /// Handles `task.cancel`. If the cancellation arrives before the assignment, the attempt never starts.
    pub(super) fn on_cancel(&mut self, leader: usize, attempt: usize) {
        let Some(incarnation) = self.world.messages[leader].cancels[attempt] else { return };
        let forager = self.world.owners[attempt];
        if !self.is_addressed(forager, leader, incarnation) {
            return;
        }
        let status = &mut self.world.foragers[forager].attempts[attempt];
        match *status {
            AttemptStatus::Unknown | AttemptStatus::Unstarted { .. } => {
                *status = AttemptStatus::Ended(Ended::Cancelled { started: false });
            }
            AttemptStatus::Running => *status = AttemptStatus::Ended(Ended::Cancelled { started: true }),
            AttemptStatus::Ended(_) | AttemptStatus::Confirmed => {}
        }
    }

    /// Handles `task.confirmed`, which lets the forager discard the attempt's result.
    pub(super) fn on_confirmed(&mut self, leader: usize, attempt: usize) {
        if !self.world.messages[leader].confirmed[attempt] {
            return;
        }
        let forager = self.world.owners[attempt];
        if !self.accepts_from(forager, leader) {
            return;
        }
        let status = &mut self.world.foragers[forager].attempts[attempt];
        if let AttemptStatus::Ended(ended) = *status {
            *status = AttemptStatus::Confirmed;
            let view = &self.model.state_cache.get(self.world.committed).view;
            let is_awaited = view.undecided == Some(attempt) && ended == Ended::Succeeded;
            if view.is_open_at(attempt, forager) || is_awaited {
                self.break_property(Property::ResultsSurvive);
            }
        }
    }

    /// Handles a lease grant, and starts the attempts that were waiting for a lease.
    pub(super) fn on_lease(&mut self, leader: usize, forager: usize, left: u8) {
        if !self.accepts_from(forager, leader) {
            return;
        }
        let own = &mut self.world.foragers[forager];
        own.lease = own.lease.max(left);
        own.lease_and_grace = own.lease + self.model.scope.grace;
        self.start_waiting_attempts(forager);
    }

    /// Starts the attempts that were waiting for a lease, if they were assigned in the newest known epoch.
    fn start_waiting_attempts(&mut self, forager: usize) {
        for attempt in 0..ATTEMPTS {
            let own = &self.world.foragers[forager];
            if let AttemptStatus::Unstarted { epoch, incarnation } = own.attempts[attempt]
                && epoch == own.seen
                && (own.incarnation() == Some(incarnation) || !self.model.rules.incarnation_check)
                && !self.needs_lease(forager)
            {
                self.start(forager, attempt, epoch);
            }
        }
    }

    /// Handles `queen.welcome`, which is valid only in the session of the process that sent the hello.
    pub(super) fn on_welcome(&mut self, leader: usize, forager: usize) {
        let Some(welcome) = self.world.messages[leader].welcomes[forager] else { return };
        if welcome.process != self.world.foragers[forager].process || !self.accepts_from(forager, leader) {
            return;
        }
        let own = &mut self.world.foragers[forager];
        if own.incarnation() < Some(welcome.incarnation) {
            (own.is_registered, own.journal) = (true, welcome.incarnation);
        }
    }

    fn needs_lease(&self, forager: usize) -> bool {
        self.model.rules.lease && self.world.foragers[forager].lease == 0
    }

    /// Starts an attempt that was assigned in `epoch`, and records any property that the start violates.
    fn start(&mut self, forager: usize, attempt: usize, epoch: u8) {
        let all_running =
            |number: usize| self.world.foragers[number].attempts_where(|status| status == AttemptStatus::Running);
        if (0..FORAGERS).any(|number| all_running(number) != 0) {
            self.break_property(Property::OneLiveAttempt);
        }
        if epoch < self.world.foragers[forager].seen {
            self.break_property(Property::Fencing);
        }
        if self.world.started & (1 << attempt) != 0 {
            self.break_property(Property::SingleStart);
        }
        let decisions = self.model.state_cache.get(self.world.committed).view.decisions;
        let starts = self.world.started.count_ones() as usize;
        if self.model.is_irrevocable() && starts > decisions {
            self.break_property(Property::Irrevocable);
        }
        self.world.started |= 1 << attempt;
        self.world.foragers[forager].attempts[attempt] = AttemptStatus::Running;
    }

    /// Completes a running program successfully.
    pub(super) fn finish(&mut self, forager: usize, attempt: usize) {
        let status = &mut self.world.foragers[forager].attempts[attempt];
        if *status == AttemptStatus::Running {
            *status = AttemptStatus::Ended(Ended::Succeeded);
        }
    }

    /// Restarts a forager with the same data directory. Its attempts keep running if the keeper survives, and are
    /// interrupted otherwise.
    pub(super) fn restart(&mut self, forager: usize, with_keeper: bool) {
        if self.world.restarts == MAX_RESTARTS || !self.world.owners.contains(&forager) {
            return;
        }
        self.world.restarts += 1;
        let has_journal = self.model.rules.journal;
        let own = &mut self.world.foragers[forager];
        own.process += 1;
        own.is_registered = false;
        if !with_keeper {
            (own.lease, own.lease_and_grace) = (0, 0);
        }
        for status in &mut own.attempts {
            *status = match *status {
                _ if !has_journal => AttemptStatus::Unknown,
                AttemptStatus::Running if !with_keeper => AttemptStatus::Ended(Ended::Interrupted),
                kept @ (AttemptStatus::Running | AttemptStatus::Ended(_)) => kept,
                AttemptStatus::Unknown | AttemptStatus::Unstarted { .. } | AttemptStatus::Confirmed => {
                    AttemptStatus::Unknown
                }
            };
        }
    }
}
