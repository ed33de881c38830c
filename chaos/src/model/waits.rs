//! Models the waits that continue across a leader change: for a silent forager's lease, and for a disconnect grace.
//!
//! To keep the states finite, every silence mark stores the time `NOW`, and every loss stores zero. The world counts
//! the ticks since then, and the product's `decide` is called with the stored time plus those ticks. No time is lost in
//! an election, which is the worst case.

use antfarm_model::{Elapsed, Span, WallTime};
use antfarm_scheduler::{Budget, Command, InFlight, LeaseCommand, Liveness, Now, Policy, decide, mark_silent};

use super::clocks::{FAST, LONG_AGO};
use super::cores::Core;
use super::leader::NOW;
use super::order::{Order, forager_no};
use super::transition::Transition;
use super::world::{FORAGERS, Role};

impl Transition<'_> {
    /// The first leader marks a forager as silent, however short the silence has been.
    pub(super) fn mark(&mut self) {
        let leader = &self.world.leaders[0];
        let core = self.model.cores.core(leader.applied);
        let (now, policy) =
            (Now { wall: WallTime(0), elapsed: Elapsed(NOW) }, Policy { heartbeat: Span(0), ..self.model.policy });
        let marks =
            mark_silent(&core.state, &leader.in_flight(&core), now, &leader.liveness(&core), &policy, |_| false);
        if let Some(Command::Lease(LeaseCommand::MarkSilent { forager, since, .. })) = marks.first()
            && self.can_propose(0)
        {
            let forager = forager.0 as usize;
            self.world.waited[forager] = u8::try_from((NOW - since.0) / FAST).expect("ages are few ticks");
            self.propose(0, vec![Order::Mark { forager, incarnation: core.view.incarnations[forager] }]);
        }
    }

    /// The `Lose` and `ExpireGrace` commands that are due for foragers whose wait counts from a stored time.
    pub(super) fn ended_waits(&self, core: &Core, in_flight: &InFlight, liveness: &Liveness) -> Vec<Command> {
        let verdict = |number| {
            let no = forager_no(number);
            let inherited = core.state.silent_since(no).filter(|_| !liveness.contacts.contains_key(&no));
            let since = inherited.or(core.state.in_grace_since(no))?;
            let ticks = if self.model.rules.grace_wait { self.world.waited[number] } else { LONG_AGO };
            let now = Now { wall: WallTime(0), elapsed: since.plus(Span(FAST * u64::from(ticks))) };
            decide(&core.state, in_flight, now, liveness, &self.model.policy, Budget::default()).into_iter().find(|command| {
                matches!(command, Command::Lose { forager, .. } | Command::Lease(LeaseCommand::ExpireGrace { forager, .. })
                    if *forager == no)
            })
        };
        (0..FORAGERS).filter_map(verdict).collect()
    }

    /// Resets the tick counters that no later step reads, so that equivalent states compare equal.
    pub(super) fn forget_waits(&mut self) {
        let state = &self.model.cores.core(self.world.committed).state;
        for number in 0..FORAGERS {
            let starts_wait = |order: &Order| {
                matches!(order, Order::Mark { forager, .. } if *forager == number)
                    || matches!(order, Order::Lose { forager, .. } if *forager == number && self.model.scope.grace > 0)
            };
            let leader = &self.world.leaders[0];
            let is_proposed = leader.role == Role::Held && leader.uncommitted.iter().flatten().any(starts_wait);
            if !is_proposed
                && state.silent_since(forager_no(number)).or(state.in_grace_since(forager_no(number))).is_none()
            {
                self.world.waited[number] = 0;
            }
        }
    }
}
