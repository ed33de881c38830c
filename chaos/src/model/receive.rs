//! Models how leaders handle hellos, heartbeats and results from foragers.

use super::clocks::grant;
use super::messages::Welcome;
use super::model_command::{AttemptSet, ModelCommand, forager_no, process_number};
use super::transition::Transition;
use super::world::{ATTEMPTS, AttemptStatus, Role};

impl Transition<'_> {
    /// Handles a hello: accepts the session of the current incarnation, or registers a new incarnation. This models the
    /// queen's `leader/registration.rs`.
    pub(super) fn on_hello(&mut self, number: usize, forager: usize) {
        let leader = &self.world.leaders[number];
        let hello = &self.world.foragers[forager];
        if !leader.leads() || hello.seen > Self::epoch(number) {
            return;
        }
        let cached = self.model.state_cache.get(leader.applied);
        let record = cached.forager(forager);
        let process = Some(process_number(forager, hello.process));
        let is_current = hello.incarnation().is_some_and(|own| own == cached.view.incarnations[forager]);
        let holds = (
            hello.attempts_where(|status| matches!(status, AttemptStatus::Unstarted { .. })),
            hello.attempts_where(|status| status == AttemptStatus::Running),
        );
        if !record.lost && (is_current || record.is_process(process)) {
            let process = hello.process;
            self.adopt(number, forager, process, holds);
        } else if record.may_be_followed_by(process, Some(cached.incarnation(forager, hello.journal))) {
            self.register(number, forager, holds);
        }
    }

    fn register(&mut self, number: usize, forager: usize, (unstarted, running): (AttemptSet, AttemptSet)) {
        let hello = &self.world.foragers[forager];
        let model_command =
            ModelCommand::Register { forager, process: hello.process, journal: hello.journal, unstarted, running };
        let is_same_forager =
            |other: &ModelCommand| matches!(other, ModelCommand::Register { forager: other, .. } if *other == forager);
        let is_in_flight = self.world.leaders[number].uncommitted.iter().flatten().any(is_same_forager);
        let committed = self.model.state_cache.get(self.world.committed);
        let registrations: u8 = committed.view.incarnations.iter().sum();
        // To limit the state space, a forager that never got an attempt does not register again.
        let is_useful = self.world.owners.contains(&forager) && registrations < self.model.scope.registrations;
        if is_useful && !is_in_flight && self.can_propose(number) {
            self.propose(number, vec![model_command]);
        }
    }

    /// Accepts a forager's session. The forager's open attempts continue, and any other attempts that it lists are
    /// cancelled.
    pub(super) fn adopt(
        &mut self,
        number: usize,
        forager: usize,
        process: u8,
        (unstarted, running): (AttemptSet, AttemptSet),
    ) {
        let leader = &mut self.world.leaders[number];
        let cached = self.model.state_cache.get(leader.applied);
        let incarnation = cached.view.incarnations[forager];
        leader.contacts[forager] = Some(0);
        let sent = &mut self.world.messages[number];
        if self.world.foragers[forager].incarnation() != Some(incarnation) {
            sent.welcomes[forager] = Some(Welcome { process, incarnation });
        }
        for attempt in (0..ATTEMPTS).filter(|attempt| (unstarted | running) & (1 << attempt) != 0) {
            let is_awaited = running & (1 << attempt) != 0 && cached.view.undecided == Some(attempt);
            if !cached.view.is_open_at(attempt, forager) && !is_awaited {
                sent.cancels[attempt] = Some(incarnation);
            }
        }
        self.sends(number);
    }

    /// Whether a leader accepts heartbeats and results from the forager's current process.
    fn accepts_reports(&self, number: usize, forager: usize) -> bool {
        let leader = &self.world.leaders[number];
        let cached = self.model.state_cache.get(leader.applied);
        let own = &self.world.foragers[forager];
        leader.leads()
            && leader.contacts[forager].is_some()
            && own.incarnation() == Some(cached.view.incarnations[forager])
            && own.seen <= Self::epoch(number)
    }

    /// Handles a heartbeat without delay, which is the worst case: the lease counts from the heartbeat's send time, so
    /// a later response would leave less of it.
    pub(super) fn on_heartbeat(&mut self, number: usize, forager: usize) {
        if !self.accepts_reports(number, forager) {
            return;
        }
        self.world.leaders[number].contacts[forager] = Some(0);
        let cached = self.model.state_cache.get(self.world.leaders[number].applied);
        let is_marked = self.model.rules.silence && cached.state.silent_since(forager_no(forager)).is_some();
        if self.is_withheld(number, forager, &cached) || is_marked {
            return;
        }
        // A deposed leader's last quorum acknowledgement came before its successor's term began.
        let is_deposed = self.world.leaders[number].role == Role::Deposed;
        let ticks = if is_deposed && self.model.rules.bounded_grants { self.world.leaders[1].since } else { 0 };
        if let Some(left) = grant(self.model.policy.lease(), ticks) {
            self.sends(number);
            self.on_lease(number, forager, left);
        }
    }

    /// Proposes a reported result if its attempt is open or needs a decision, and otherwise only confirms the result.
    /// This models the queen's `leader/results.rs`.
    pub(super) fn on_report(&mut self, number: usize, forager: usize, attempt: usize) {
        if !self.accepts_reports(number, forager) {
            return;
        }
        let cached = self.model.state_cache.get(self.world.leaders[number].applied);
        let is_open = cached.view.is_open_at(attempt, forager);
        let model_command = match self.world.foragers[forager].attempts[attempt] {
            AttemptStatus::Ended(ended) if is_open || cached.view.undecided == Some(attempt) => {
                Some(ModelCommand::End { forager, attempt, ended })
            }
            AttemptStatus::Ended(_) => {
                self.world.messages[number].confirmed[attempt] = true;
                None
            }
            AttemptStatus::Unknown
            | AttemptStatus::Unstarted { .. }
            | AttemptStatus::Running
            | AttemptStatus::Confirmed => None,
        };
        let leader = &self.world.leaders[number];
        if let Some(model_command) =
            model_command.filter(|model_command| self.can_propose(number) && !leader.has_uncommitted(model_command))
        {
            self.propose(number, vec![model_command]);
        }
    }
}
