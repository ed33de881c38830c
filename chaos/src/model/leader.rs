//! Models elections and how leaders propose, commit and apply entries. Decisions come from the product's [`decide()`].

use std::collections::BTreeMap;

use antfarm_model::{Elapsed, WallTime};
use antfarm_scheduler::{Budget, Command, Contact, InFlight, LeaseCommand, Liveness, Now, decide};

use super::clocks::FAST;
use super::model_command::{ModelCommand, forager_no, process_number};
use super::properties::Property;
use super::state_cache::CachedState;
use super::transition::Transition;
use super::view::Attempt;
use super::world::{ATTEMPTS, AttemptStatus, FORAGERS, Leader, MAX_OPENED, Role};

/// The fixed current time on a leader's clock. It is large enough that subtracting any elapsed time cannot underflow.
pub(super) const NOW: u64 = 1_000;

impl Leader {
    /// Whether the queen acts as a leader, even if it has been deposed.
    pub(super) fn leads(&self) -> bool {
        matches!(self.role, Role::Current | Role::Deposed)
    }

    pub(super) fn has_uncommitted(&self, model_command: &ModelCommand) -> bool {
        self.uncommitted.iter().flatten().any(|other| other == model_command)
    }

    /// The proposals that this process tracks as in flight. Proposals from before a restart are excluded.
    pub(super) fn in_flight(&self, cached: &CachedState) -> InFlight {
        let mut in_flight = InFlight::default();
        for (number, model_commands) in self.uncommitted.iter().enumerate().skip(self.entries_before_restart) {
            let commands: Vec<Command> =
                model_commands.iter().map(|model_command| model_command.command(cached)).collect();
            in_flight.add(number as u64, &cached.state, &commands);
        }
        in_flight
    }

    pub(super) fn liveness(&self, cached: &CachedState) -> Liveness {
        let ago = |ticks: u8| Elapsed(NOW - FAST * u64::from(ticks));
        let contact = |forager: usize| {
            let heard_at = ago(self.contacts[forager]?);
            let incarnation = cached.forager(forager).incarnation;
            Some((forager_no(forager), Contact { incarnation, heard_at, broken_at: None, draining: false }))
        };
        Liveness { since: ago(self.since), contacts: (0..FORAGERS).filter_map(contact).collect::<BTreeMap<_, _>>() }
    }
}

impl Transition<'_> {
    /// Elects the second queen, which starts to lead after applying all entries up to the first entry of its term.
    pub(super) fn elect(&mut self, kept: usize) {
        let [former, successor] = &mut self.world.leaders;
        if successor.role != Role::NotElected || kept > former.uncommitted.len() {
            return;
        }
        (former.role, former.kept) = (Role::Deposed, kept);
        let entries: Vec<_> = former.uncommitted.iter().take(kept).cloned().collect();
        for model_commands in entries {
            self.apply(0, &model_commands);
        }
        self.apply(1, &[]); // the new term's empty entry
        let successor = &mut self.world.leaders[1];
        (successor.role, successor.applied, successor.since) = (Role::Current, self.world.committed, 0);
        successor.contacts = [None; FORAGERS];
    }

    /// Applies a committed entry, and checks S7.
    fn apply(&mut self, leader: usize, model_commands: &[ModelCommand]) {
        let before = self.model.state_cache.get(self.world.committed);
        self.world.committed =
            self.model.state_cache.apply(self.world.committed, Self::epoch(leader).into(), model_commands);
        let after = self.model.state_cache.get(self.world.committed);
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
        if leader.role != Role::Current || leader.uncommitted.is_empty() {
            return;
        }
        let model_commands = leader.uncommitted.remove(0);
        let is_known = leader.entries_before_restart == 0;
        leader.entries_before_restart = leader.entries_before_restart.saturating_sub(1);
        self.apply(number, &model_commands);
        self.advance_to_committed(number);
        if is_known {
            self.settle(number, &model_commands);
        }
    }

    /// Whether the log accepts another entry from this leader.
    pub(super) fn can_propose(&self, number: usize) -> bool {
        let leader = &self.world.leaders[number];
        leader.role == Role::Current && leader.uncommitted.len() < self.model.scope.uncommitted
    }

    /// Appends an entry to the log.
    pub(super) fn propose(&mut self, number: usize, model_commands: Vec<ModelCommand>) {
        self.world.leaders[number].uncommitted.push(model_commands);
        if number > 0 {
            // The second leader commits at once, because the model already explores uncommitted entries with the first
            // leader.
            self.commit(number);
        }
    }

    /// Advances a leader to the committed state, and drops its sessions with replaced or lost incarnations.
    fn advance_to_committed(&mut self, number: usize) {
        let leader = &mut self.world.leaders[number];
        let before = self.model.state_cache.get(leader.applied);
        let after = self.model.state_cache.get(self.world.committed);
        leader.applied = self.world.committed;
        for forager in 0..FORAGERS {
            let is_same = before.view.incarnations[forager] == after.view.incarnations[forager];
            if !is_same || after.view.lost[forager] {
                leader.contacts[forager] = None;
            }
        }
    }

    /// Sends the confirmations and welcomes that follow once a leader has applied its own entry.
    fn settle(&mut self, number: usize, model_commands: &[ModelCommand]) {
        let cached = self.model.state_cache.get(self.world.leaders[number].applied);
        for model_command in model_commands {
            match *model_command {
                ModelCommand::End { attempt, .. } => self.world.messages[number].confirmed[attempt] = true,
                ModelCommand::Register { forager, process, unstarted, running, .. } => {
                    let record = cached.forager(forager);
                    if record.is_process(Some(process_number(forager, process))) && !record.lost {
                        self.adopt(number, forager, process, (unstarted, running));
                    }
                }
                ModelCommand::Assign { .. }
                | ModelCommand::Lose { .. }
                | ModelCommand::Retry { .. }
                | ModelCommand::Mark { .. }
                | ModelCommand::Trust { .. }
                | ModelCommand::ExpireGrace { .. } => {}
            }
        }
    }

    /// Runs the product's `decide` on the leader's state, and proposes the result.
    pub(super) fn decide(&mut self, number: usize) {
        if !self.can_propose(number) {
            return;
        }
        let leader = &self.world.leaders[number];
        let cached = self.model.state_cache.get(leader.applied);
        let now = Now { wall: WallTime(0), elapsed: Elapsed(NOW) };
        let (in_flight, liveness) = (leader.in_flight(&cached), leader.liveness(&cached));
        let mut commands = decide(&cached.state, &in_flight, now, &liveness, &self.model.policy, Budget::default());
        commands.retain(|command| !matches!(command, Command::Lease(_)));
        commands.extend(self.ended_waits(&cached, &in_flight, &liveness));
        let model_commands: Vec<ModelCommand> =
            commands.iter().filter_map(|command| self.translate_command(command, &cached)).collect();
        if !model_commands.is_empty() {
            self.propose(number, model_commands);
        }
    }

    /// Converts a command to the model's ids. Returns `None` for an assignment beyond the model's bound on attempts.
    fn translate_command(&mut self, command: &Command, cached: &CachedState) -> Option<ModelCommand> {
        let number = |no: antfarm_model::ForagerNo| no.0 as usize;
        if let Command::Lose { forager, .. } = command {
            let forager = number(*forager);
            if self.model.scope.grace > 0 {
                self.world.waited[forager] = 0;
            }
            return Some(ModelCommand::Lose { forager, incarnation: cached.view.incarnations[forager] });
        }
        if let Command::Trust { forager, .. } = command {
            let forager = number(*forager);
            return Some(ModelCommand::Trust { forager, incarnation: cached.view.incarnations[forager] });
        }
        if let Command::Lease(LeaseCommand::ExpireGrace { forager, up_to, .. }) = *command {
            let forager = number(forager);
            return Some(ModelCommand::ExpireGrace { forager, incarnation: cached.view.incarnations[forager], up_to });
        }
        let Command::Assign { forager, .. } = command else {
            panic!("the model's leaders have no reason for {command:?}")
        };
        let committed = self.model.state_cache.get(self.world.committed);
        if committed.view.opened() >= MAX_OPENED || self.world.owners.len() >= ATTEMPTS {
            return None;
        }
        let (forager, attempt) = (number(*forager), self.world.owners.len());
        self.world.owners.push(forager);
        Some(ModelCommand::Assign { forager, incarnation: cached.view.incarnations[forager], attempt })
    }

    /// Proposes an operator's decision to retry the node, provided that its program has stopped.
    pub(super) fn retry(&mut self) {
        let number = usize::from(self.world.leaders[1].role == Role::Current);
        let cached = self.model.state_cache.get(self.world.leaders[number].applied);
        let Some(attempt) = cached.view.undecided else { return };
        let is_proven = matches!(cached.view.attempts[attempt], Some(Attempt::Closed(ending)) if ending.is_proven());
        let runs = self.world.foragers[self.world.owners[attempt]].attempts[attempt] == AttemptStatus::Running;
        let model_command = ModelCommand::Retry { attempt, assume_ended: !is_proven };
        if runs || !self.can_propose(number) || self.world.leaders[number].has_uncommitted(&model_command) {
            return;
        }
        self.propose(number, vec![model_command]);
    }

    /// Applies the committed entries on the deposed leader, which still considers itself the leader.
    pub(super) fn catch_up(&mut self) {
        if self.world.leaders[0].role != Role::Deposed {
            return;
        }
        self.advance_to_committed(0);
        let kept = std::mem::take(&mut self.world.leaders[0].kept);
        for model_commands in self.world.leaders[0].uncommitted.drain(..kept).collect::<Vec<_>>() {
            self.settle(0, &model_commands);
        }
    }

    /// Restarts the first queen as the leader of its old term. The queen keeps its log and loses its volatile state.
    pub(super) fn resume(&mut self) {
        let leader = &mut self.world.leaders[0];
        if self.model.rules.one_process_per_term || leader.role != Role::Current || leader.restart_count > 0 {
            return;
        }
        leader.restart_count += 1;
        leader.entries_before_restart = leader.uncommitted.len();
        leader.since = 0;
        leader.contacts = [None; FORAGERS];
    }
}
