//! Models dispatch. A leader sends each message as early as its state allows, because delivery can be delayed anyway.

use super::model_command::{ModelCommand, forager_no};
use super::properties::Property;
use super::state_cache::CachedState;
use super::transition::Transition;
use super::view::Attempt;
use super::world::{ATTEMPTS, FORAGERS};

impl Transition<'_> {
    /// Sends assignments and cancellations to each forager whose current incarnation has contacted this leader.
    pub(super) fn dispatch(&mut self, number: usize) {
        let leader = &self.world.leaders[number];
        if !leader.leads() {
            return;
        }
        let cached = self.model.state_cache.get(leader.applied);
        for forager in 0..FORAGERS {
            if self.world.leaders[number].contacts[forager].is_some() && !self.is_withheld(number, forager, &cached) {
                self.dispatch_to(number, forager, &cached);
            }
        }
    }

    fn dispatch_to(&mut self, number: usize, forager: usize, cached: &CachedState) {
        let incarnation = cached.view.incarnations[forager];
        for attempt in 0..ATTEMPTS {
            match cached.view.attempts[attempt] {
                Some(Attempt::Open { forager: at, is_cancelled }) if at == forager => {
                    let sent = &mut self.world.messages[number];
                    let messages = if is_cancelled { &mut sent.cancels } else { &mut sent.assigns };
                    messages[attempt] = Some(incarnation);
                }
                Some(Attempt::Open { .. } | Attempt::Closed(_)) | None => {}
            }
        }
        if !self.model.rules.commit_before_dispatch {
            self.dispatch_uncommitted(number, forager);
        }
    }

    fn dispatch_uncommitted(&mut self, number: usize, to: usize) {
        let model_commands: Vec<ModelCommand> =
            self.world.leaders[number].uncommitted.iter().flatten().copied().collect();
        for model_command in model_commands {
            if let ModelCommand::Assign { forager, incarnation, attempt } = model_command
                && forager == to
            {
                self.world.messages[number].assigns[attempt] = Some(incarnation);
                self.break_property(Property::CommitBeforeDispatch);
            }
        }
    }

    /// Call when a leader sends a message. Records a violation of S1 if the leader has restarted within its term.
    pub(super) fn sends(&mut self, number: usize) {
        if self.world.leaders[number].restart_count > 0 {
            self.break_property(Property::OneLeader);
        }
    }

    pub(super) fn is_withheld(&self, number: usize, forager: usize, cached: &CachedState) -> bool {
        self.model.rules.withholding
            && !self.world.leaders[number].uncommitted.is_empty()
            && self.world.leaders[number].in_flight(cached).touches_forager(forager_no(forager))
    }
}
