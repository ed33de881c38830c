//! A bounded exhaustive model: every interleaving of two leaders, two foragers, one node and two attempts.
//!
//! The state machine, the leader's decisions and the lease arithmetic are the product's code. Foragers and the leader's
//! handling of their messages are modeled here, with references to the sources of the rules.
//!
//! Only the leader of the newest term appends to the log, and an election keeps or loses the entries in flight. A
//! deposed leader need not notice: it keeps applying committed entries, granting leases and dispatching. Messages to
//! foragers can be late, lost, duplicated and reordered. A forager can contact any leader at any time, stay silent for
//! any length of time, and restart.
//!
//! Where one choice is always the worst case, the model explores only that choice. A message is sent as early as
//! possible and can arrive at any later time. A heartbeat is answered as soon as it is sent, because its lease counts
//! from then.
//!
//! Not modeled: deadlines, backoff, timeouts, rejects, drains, reboots, ranges, and the suspect state, which does not
//! affect attempts that must not overlap.

mod action;
mod check;
mod clocks;
mod dispatch;
mod forager;
mod leader;
mod messages;
mod model_command;
mod properties;
mod receive;
mod rules;
mod scope;
mod state_cache;
mod switches;
mod transition;
mod view;
mod waits;
mod world;

use antfarm_model::EffectClass;
use antfarm_scheduler::Policy;
use anyhow::bail;
use stateright::{Model, Property as Checked};

use crate::checkers::Violation;

use action::Action;
use properties::Property;
use rules::Rules;
use scope::Scope;
use state_cache::{StateCache, StateNo};
use switches::SWITCHES;
use transition::Transition;
use world::World;

/// The effect classes and scopes that are explored exhaustively by default.
const RUNS: [(EffectClass, Scope); 6] = [
    (EffectClass::Guarded, Scope::TWO_LEADERS),
    (EffectClass::Guarded, Scope::PIPELINE),
    (EffectClass::Irrevocable, Scope::TWO_LEADERS),
    (EffectClass::Irrevocable, Scope::PIPELINE),
    (EffectClass::Guarded, Scope::SILENCE),
    (EffectClass::Guarded, Scope::GRACE),
];

/// The model for one effect class, scope and set of enabled rules.
struct ClusterModel {
    effects: EffectClass,
    scope: Scope,
    rules: Rules,
    policy: Policy,
    state_cache: StateCache,
    first: StateNo,
    actions: Vec<Action>,
}

impl ClusterModel {
    fn new(effects: EffectClass, scope: Scope, rules: Rules) -> Self {
        let (state_cache, first) = StateCache::new(effects, scope);
        let policy = clocks::policy(rules.drift_allowance);
        Self { effects, scope, rules, policy, state_cache, first, actions: Action::all(&scope) }
    }

    fn is_irrevocable(&self) -> bool {
        self.effects == EffectClass::Irrevocable
    }
}

impl Model for ClusterModel {
    type State = World;
    type Action = Action;

    fn init_states(&self) -> Vec<World> {
        vec![World::first(self.first)]
    }

    fn actions(&self, world: &World, actions: &mut Vec<Action>) {
        if !Transition::is_over(self, world) {
            actions.extend(self.actions.iter().filter(|action| action.is_possible(world)));
        }
    }

    fn next_state(&self, world: &World, action: Action) -> Option<World> {
        let mut transition = Transition { model: self, world: world.clone() };
        transition.take(action);
        transition.normalize();
        (transition.world != *world).then_some(transition.world)
    }

    fn properties(&self) -> Vec<Checked<Self>> {
        properties::all(self)
    }
}

/// Returns the first violation with all rules enabled. There is none unless the shared product code has a bug.
pub(crate) fn violations() -> Vec<Violation> {
    let broken = RUNS.into_iter().find_map(|(effects, scope)| check::broken(effects, scope));
    let violation = |(property, counterexample): (Property, check::ActionPath)| {
        Violation::new(property.name(), format!("\n{counterexample}"))
    };
    broken.map(violation).into_iter().collect()
}

/// Explores every state with all rules, then finds the violations that disabling each rule causes.
/// `is_deep` adds the largest scopes.
pub(crate) fn model(is_deep: bool) -> anyhow::Result<()> {
    let deep = [EffectClass::Guarded, EffectClass::Irrevocable].map(|effects| (effects, Scope::DEEP));
    let deep = deep.into_iter().chain(Scope::DEEP_WAITS.map(|scope| (EffectClass::Guarded, scope)));
    for (effects, scope) in RUNS.into_iter().chain(deep.filter(|_| is_deep)) {
        print!("{}", check::exhaust(effects, scope)?);
    }
    for switch in &SWITCHES {
        for property in switch.breaks {
            let Some(counterexample) = check::shortest(switch.effects, switch.scope, switch.rules, *property)? else {
                bail!("without {} nothing breaks {}: the model lacks coverage", switch.without, property.name())
            };
            print!(
                "without {}: {} is violated in {} steps\n{counterexample}",
                switch.without,
                property.name(),
                counterexample.len()
            );
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
