//! The test layers that look for planted bugs. Each runs one seed and returns the violations.

use crate::checkers::Violation;
use crate::core;
use crate::crash_states::{self, PlantedStore};
use crate::directed_tests::DirectedTest;
use crate::model;
use crate::sim;

/// A test layer that can find violations.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Layer {
    /// The pure scheduler over an abstract log.
    Core,
    /// The whole cluster in one process.
    Sim,
    /// `Sim` on slow links and disks.
    SlowSim,
    /// The model checker, which visits every interleaving within its bounds and ignores the seed.
    Model,
    /// Recovery of a store from its crash states.
    Crash(PlantedStore),
    /// A directed test of one property.
    Directed(DirectedTest),
}

impl Layer {
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Core => "core",
            Self::Sim => "sim",
            Self::SlowSim => "sim-slow",
            Self::Model => "model",
            Self::Crash(PlantedStore::Snapshots) => "crash-snapshots",
            Self::Crash(PlantedStore::Journal) => "crash-journal",
            Self::Directed(test) => test.name(),
        }
    }

    /// Parses the name of a layer.
    pub(super) fn named(name: &str) -> Result<Self, String> {
        let crash = [PlantedStore::Snapshots, PlantedStore::Journal].map(Self::Crash);
        let all = [Self::Core, Self::Sim, Self::SlowSim, Self::Model]
            .into_iter()
            .chain(crash)
            .chain(DirectedTest::ALL.map(Self::Directed));
        all.into_iter().find(|layer| layer.name() == name).ok_or_else(|| format!("there is no layer {name}"))
    }

    /// Runs one seed and returns the violations.
    pub(super) fn run(self, seed: u64) -> anyhow::Result<Vec<Violation>> {
        let first = |checked: Result<(), Violation>| Ok(checked.err().into_iter().collect());
        match self {
            Self::Core => first(core::run(seed).map(|_| ())),
            Self::Sim => sim::check(seed),
            Self::SlowSim => sim::check_slow(seed),
            Self::Model => Ok(model::violations()),
            Self::Crash(store) => crash_states::violations(store, seed),
            Self::Directed(test) => first(test.run(seed)),
        }
    }
}
