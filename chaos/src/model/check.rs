//! Runs the model checker, either over all states or to the shortest counterexample of a property.

use std::collections::BTreeSet;
use std::fmt;
use std::time::{Duration, Instant};

use antfarm_model::EffectClass;
use anyhow::{bail, ensure};
use stateright::{Checker, Expectation, HasDiscoveries, Model as _};

use super::ClusterModel;
use super::action::Action;
use super::properties::{self, Property};
use super::rules::Rules;
use super::scope::Scope;

/// A sequence of actions from the initial state.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct ActionPath(Vec<Action>);

impl ActionPath {
    /// The number of steps.
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }
}

impl fmt::Display for ActionPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, action) in self.0.iter().enumerate() {
            writeln!(f, "  {:>3}. {action}", number + 1)?;
        }
        Ok(())
    }
}

/// The statistics of an exhaustive run.
pub(super) struct Run {
    scope: Scope,
    effects: EffectClass,
    states: usize,
    unique: usize,
    depth: usize,
    cached: usize,
    took: Duration,
    always: Vec<&'static str>,
    sometimes: Vec<&'static str>,
}

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { scope, effects, states, unique, depth, cached, took, always, sometimes } = self;
        let seconds = took.as_secs_f64();
        writeln!(f, "{}, {}: every state visited", effects.as_str(), scope.name)?;
        writeln!(
            f,
            "  {states} states, {unique} unique, depth {depth}, {cached} of the state machine, {seconds:.1} s"
        )?;
        always.iter().try_for_each(|name| writeln!(f, "  always: {name}"))?;
        sometimes.iter().try_for_each(|name| writeln!(f, "  reached: {name}"))
    }
}

/// Visits every state with all rules enabled. Fails on a violation, or if a required state is unreachable.
pub(super) fn exhaust(effects: EffectClass, scope: Scope) -> anyhow::Result<Run> {
    let began = Instant::now();
    let model = ClusterModel::new(effects, scope, Rules::ALL);
    let checker = model.checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    let found: BTreeSet<&str> = checker.discoveries().into_keys().collect();
    let (mut always, mut sometimes) = (Vec::new(), Vec::new());
    for property in properties::all(checker.model()) {
        match (property.expectation, found.contains(property.name)) {
            (Expectation::Always, false) => always.push(property.name),
            (Expectation::Sometimes, true) => sometimes.push(property.name),
            (Expectation::Always | Expectation::Eventually, _) => {
                let counterexample = checker.discovery(property.name).map(|path| ActionPath(path.into_actions()));
                bail!(
                    "{} is violated:\n{}",
                    property.name,
                    counterexample.map_or_default(|counterexample| counterexample.to_string())
                );
            }
            (Expectation::Sometimes, false) => {
                bail!("never reached: {}; the model lacks coverage", property.name)
            }
        }
    }
    Ok(Run {
        scope,
        effects,
        states: checker.state_count(),
        unique: checker.unique_state_count(),
        depth: checker.max_depth(),
        cached: checker.model().state_cache.len(),
        took: began.elapsed(),
        always,
        sometimes,
    })
}

/// Finds a property that is violated with all rules enabled, and its counterexample.
pub(super) fn broken(effects: EffectClass, scope: Scope) -> Option<(Property, ActionPath)> {
    let model = ClusterModel::new(effects, scope, Rules::ALL);
    let checker = model.checker().finish_when(HasDiscoveries::AnyFailures).spawn_bfs().join();
    Property::ALL.into_iter().find_map(|property| {
        let path = checker.discovery(property.name())?;
        Some((property, ActionPath(path.into_actions())))
    })
}

/// The shortest counterexample of a property under `rules`, if there is one.
pub(super) fn shortest(
    effects: EffectClass,
    scope: Scope,
    rules: Rules,
    property: Property,
) -> anyhow::Result<Option<ActionPath>> {
    // The search keeps the last counterexample that it finds before stopping, which can be one step too long.
    let mut best = find(effects, scope, rules, property, usize::MAX);
    while let Some(found) = &best {
        ensure!(found.len() > 0, "{} does not hold at the beginning", property.name());
        let Some(shorter) = find(effects, scope, rules, property, found.len() - 1) else { break };
        best = Some(shorter);
    }
    Ok(best)
}

fn find(effects: EffectClass, scope: Scope, rules: Rules, property: Property, max_steps: usize) -> Option<ActionPath> {
    let model = ClusterModel::new(effects, scope, rules);
    let names = BTreeSet::from([property.name()]);
    let checker = model
        .checker()
        .finish_when(HasDiscoveries::AnyOf(names))
        .target_max_depth(max_steps.saturating_add(2)) // the depth counts states, not steps, and is exclusive
        .spawn_bfs()
        .join();
    checker.discovery(property.name()).map(|path| ActionPath(path.into_actions()))
}
