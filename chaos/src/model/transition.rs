//! One step of the model: applies an action, then normalizes the state so that equivalent states compare equal.

use super::ClusterModel;
use super::action::Action;
use super::clocks::{LONG_AGO, SLOW};
use super::model_command::Ended;
use super::properties::Property;
use super::view::Attempt;
use super::world::{ATTEMPTS, AttemptStatus, FORAGERS, LEADERS, Role, World};

/// A model state while an action is being applied to it.
pub(super) struct Transition<'a> {
    pub(super) model: &'a ClusterModel,
    pub(super) world: World,
}

impl Transition<'_> {
    /// Performs an action if its preconditions hold.
    pub(super) fn take(&mut self, action: Action) {
        match action {
            Action::Tick => self.tick(),
            Action::Elect { kept } => self.elect(kept),
            Action::Commit { leader } => self.commit(leader),
            Action::Decide { leader } => self.decide(leader),
            Action::CatchUp => self.catch_up(),
            Action::Resume => self.resume(),
            Action::Hello { forager, leader } => {
                self.on_hello(leader, forager);
                self.on_heartbeat(leader, forager);
            }
            Action::Report { forager, leader, attempt } => self.on_report(leader, forager, attempt),
            Action::ReceiveAssign { leader, attempt } => self.on_assign(leader, attempt),
            Action::ReceiveCancel { leader, attempt } => self.on_cancel(leader, attempt),
            Action::ReceiveConfirmed { leader, attempt } => self.on_confirmed(leader, attempt),
            Action::ReceiveWelcome { leader, forager } => self.on_welcome(leader, forager),
            Action::Finish { forager, attempt } => self.finish(forager, attempt),
            Action::Restart { forager, with_keeper } => self.restart(forager, with_keeper),
            Action::Retry => self.retry(),
            Action::Mark => self.mark(),
        }
    }

    /// Records a violation of a property.
    pub(super) fn break_property(&mut self, property: Property) {
        self.world.broken |= property.bit();
    }

    /// Advances time by one tick. Guarded attempts are killed when their lease and disconnect grace have expired.
    fn tick(&mut self) {
        for forager in &mut self.world.foragers {
            forager.lease = forager.lease.saturating_sub(SLOW);
            forager.lease_and_grace = forager.lease_and_grace.saturating_sub(SLOW);
            if forager.lease_and_grace == 0 && self.model.rules.lease && !self.model.is_irrevocable() {
                for status in forager.attempts.iter_mut().filter(|status| **status == AttemptStatus::Running) {
                    *status = AttemptStatus::Ended(Ended::Interrupted);
                }
            }
        }
        self.world.waited = self.world.waited.map(|ticks| (ticks + 1).min(LONG_AGO));
        for leader in &mut self.world.leaders {
            leader.since = (leader.since + 1).min(LONG_AGO);
            leader.contacts.iter_mut().flatten().for_each(|ticks| *ticks += 1);
        }
    }

    /// Sends the leaders' due messages, and clears the parts of the state that cannot affect later steps.
    pub(super) fn normalize(&mut self) {
        self.clear_fenced_leader();
        self.confirm_closed_attempts();
        self.clear_unused_waits();
        for leader in 0..LEADERS {
            self.dispatch(leader);
            self.normalize_ages(leader);
            self.drop_ineffective_messages(leader);
        }
    }

    /// Clears a deposed leader's state once every forager has seen the higher epoch, because all foragers then ignore
    /// that leader.
    fn clear_fenced_leader(&mut self) {
        let all_saw_new_epoch = self.world.foragers.iter().all(|forager| forager.seen == 2);
        let [former, successor] = &mut self.world.leaders;
        if all_saw_new_epoch && former.role == Role::Deposed && self.model.rules.fencing {
            former.role = Role::Fenced;
            former.applied = 0;
            former.uncommitted.clear();
            (former.kept, former.entries_before_restart, former.restart_count, former.since) = (0, 0, 0, 0);
            former.contacts = [None; FORAGERS];
        }
        if successor.role == Role::NotElected {
            successor.since = 0;
            successor.contacts = [None; FORAGERS];
        }
    }

    /// Treats the result of a closed attempt as confirmed, because a leader would discard that result anyway.
    fn confirm_closed_attempts(&mut self) {
        let committed = self.model.state_cache.get(self.world.committed);
        for forager in &mut self.world.foragers {
            for (attempt, status) in forager.attempts.iter_mut().enumerate() {
                let is_closed = matches!(committed.view.attempts[attempt], Some(Attempt::Closed(_)));
                if is_closed && matches!(status, AttemptStatus::Ended(_)) && committed.view.undecided != Some(attempt) {
                    *status = AttemptStatus::Confirmed;
                }
            }
        }
    }

    /// Whether no further step can affect a property: the instance is final, and no attempt is running, can start or
    /// has an unconfirmed result.
    pub(super) fn is_over(model: &ClusterModel, world: &World) -> bool {
        let is_done = |status: &AttemptStatus| matches!(status, AttemptStatus::Unknown | AttemptStatus::Confirmed);
        model.state_cache.get(world.committed).view.instance.is_final()
            && world.foragers.iter().flat_map(|forager| &forager.attempts).all(is_done)
            && world.messages.iter().all(|sent| sent.assigns == [None; ATTEMPTS])
    }

    fn normalize_ages(&mut self, number: usize) {
        let is_deposed = self.world.leaders[number].role == Role::Deposed;
        let leader = &mut self.world.leaders[number];
        if is_deposed {
            leader.since = 0; // a deposed leader cannot declare a forager lost
        }
        let since = leader.since;
        leader.contacts.iter_mut().flatten().for_each(|ticks| *ticks = (*ticks).min(since));
    }

    fn drop_ineffective_messages(&mut self, leader: usize) {
        let epoch = Self::epoch(leader);
        let World { foragers, messages, owners, .. } = &mut self.world;
        let sent = &mut messages[leader];
        let is_stale = |forager: usize| foragers[forager].seen > epoch && self.model.rules.fencing;
        let has_older_epoch = |forager: usize| foragers[forager].seen < epoch;
        for attempt in 0..ATTEMPTS {
            let Some(owner) = owners.get(attempt).copied() else { continue };
            let forager = &foragers[owner];
            let status = forager.attempts[attempt];
            let for_former = |incarnation: u8| forager.journal > incarnation;
            let is_over = matches!(status, AttemptStatus::Ended(_) | AttemptStatus::Confirmed);
            if !has_older_epoch(owner) {
                let is_idle = is_over || status == AttemptStatus::Running;
                sent.assigns[attempt].take_if(|to| is_stale(owner) || for_former(*to) || is_idle);
                sent.cancels[attempt].take_if(|to| is_stale(owner) || for_former(*to) || is_over);
                sent.confirmed[attempt] &= !is_stale(owner) && matches!(status, AttemptStatus::Ended(_));
            }
        }
        for (number, forager) in foragers.iter().enumerate() {
            sent.welcomes[number].take_if(|welcome| {
                let is_known = forager.incarnation() >= Some(welcome.incarnation);
                forager.process != welcome.process || is_stale(number) || (!has_older_epoch(number) && is_known)
            });
        }
    }

    /// The epoch of a leader.
    pub(super) fn epoch(leader: usize) -> u8 {
        if leader == 0 { 1 } else { 2 }
    }
}
