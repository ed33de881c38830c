//! Models the waits that continue across a leader change: for a silent forager's lease, and for a disconnect grace.
//!
//! To keep the state space finite, every `MarkSilent` command stores the time `NOW`, and every loss stores zero. The
//! model counts the ticks since then, and calls the product's `decide` with the stored time plus those ticks. An
//! election does not lengthen a wait, which is the worst case.

use antfarm_model::{Elapsed, Span, WallTime};
use antfarm_scheduler::{Budget, Command, InFlight, LeaseCommand, Liveness, Now, Policy, decide, mark_silent};

use super::clocks::{FAST, LONG_AGO};
use super::leader::NOW;
use super::model_command::{ModelCommand, forager_no};
use super::state_cache::CachedState;
use super::transition::Transition;
use super::world::{FORAGERS, Role};

impl Transition<'_> {
    /// Makes the first leader propose to mark a forager as silent, however short the silence has been.
    pub(super) fn mark(&mut self) {
        let leader = &self.world.leaders[0];
        let cached = self.model.state_cache.get(leader.applied);
        let (now, policy) =
            (Now { wall: WallTime(0), elapsed: Elapsed(NOW) }, Policy { heartbeat: Span(0), ..self.model.policy });
        let marks =
            mark_silent(&cached.state, &leader.in_flight(&cached), now, &leader.liveness(&cached), &policy, |_| false);
        if let Some(Command::Lease(LeaseCommand::MarkSilent { forager, since, .. })) = marks.first()
            && self.can_propose(0)
        {
            let forager = forager.0 as usize;
            self.world.waited[forager] = u8::try_from((NOW - since.0) / FAST).expect("ages are few ticks");
            self.propose(0, vec![ModelCommand::Mark { forager, incarnation: cached.view.incarnations[forager] }]);
        }
    }

    /// The `Lose` and `ExpireGrace` commands that are now due. Considers only foragers that are marked silent or are in
    /// their disconnect grace.
    pub(super) fn ended_waits(&self, cached: &CachedState, in_flight: &InFlight, liveness: &Liveness) -> Vec<Command> {
        let verdict = |number| {
            let no = forager_no(number);
            let inherited = cached.state.silent_since(no).filter(|_| !liveness.contacts.contains_key(&no));
            let since = inherited.or(cached.state.in_grace_since(no))?;
            let ticks = if self.model.rules.grace_wait { self.world.waited[number] } else { LONG_AGO };
            let now = Now { wall: WallTime(0), elapsed: since.plus(Span(FAST * u64::from(ticks))) };
            let commands = decide(&cached.state, in_flight, now, liveness, &self.model.policy, Budget::default());
            commands.into_iter().find(|command| {
                matches!(command, Command::Lose { forager, .. } | Command::Lease(LeaseCommand::ExpireGrace { forager, .. })
                    if *forager == no)
            })
        };
        (0..FORAGERS).filter_map(verdict).collect()
    }

    /// Resets the tick counters that no later step reads, so that equivalent states compare equal.
    pub(super) fn clear_unused_waits(&mut self) {
        let state = &self.model.state_cache.get(self.world.committed).state;
        for number in 0..FORAGERS {
            let has_grace = self.model.scope.grace > 0;
            let starts_wait = |command: &ModelCommand| {
                matches!(command, ModelCommand::Mark { forager, .. } if *forager == number)
                    || matches!(command, ModelCommand::Lose { forager, .. } if *forager == number && has_grace)
            };
            let leader = &self.world.leaders[0];
            let is_proposed = leader.role == Role::Current && leader.uncommitted.iter().flatten().any(starts_wait);
            if !is_proposed
                && state.silent_since(forager_no(number)).or(state.in_grace_since(forager_no(number))).is_none()
            {
                self.world.waited[number] = 0;
            }
        }
    }
}
