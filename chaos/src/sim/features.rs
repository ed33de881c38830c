//! The optional workloads and conditions (features) that each seed draws independently, and how often each pair
//! occurred in the same run.

use std::collections::BTreeMap;
use std::fmt;

use crate::random::Random;

/// An optional workload or condition of a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Feature {
    Workflows,
    Schedules,
    Limits,
    Prefetch,
    AutoPrefetch,
    Tokens,
    Drills,
    Upgrade,
    SmallBudget,
    VariedSettings,
    HangingDisk,
    OldCopy,
    ForeignCluster,
    WrongClocks,
    LateResubmission,
    Restore,
    Recovery,
    Files,
    LostDisks,
    Spares,
    Flows,
    Resources,
    HalfBroken,
    Revisions,
}

/// Each feature, with the percentage of seeds that draw it. Append new features, so that existing seeds keep their
/// draws.
const SHARES: &[(Feature, u64)] = &[
    (Feature::Workflows, 50),
    (Feature::Schedules, 50),
    (Feature::Limits, 25),
    (Feature::Prefetch, 30),
    (Feature::AutoPrefetch, 12),
    (Feature::Tokens, 25),
    (Feature::Drills, 25),
    (Feature::Upgrade, 50),
    (Feature::SmallBudget, 33),
    (Feature::VariedSettings, 33),
    (Feature::HangingDisk, 25),
    (Feature::OldCopy, 25),
    (Feature::ForeignCluster, 25),
    (Feature::WrongClocks, 25),
    (Feature::LateResubmission, 25),
    (Feature::Restore, 20),
    (Feature::Recovery, 10),
    (Feature::Files, 40),
    (Feature::LostDisks, 30),
    (Feature::Spares, 15),
    (Feature::Flows, 40),
    (Feature::Resources, 30),
    (Feature::HalfBroken, 40),
    (Feature::Revisions, 40),
];

/// A set of features.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Features(u32);

impl Features {
    pub(super) fn draw(seed: u64) -> Self {
        let mut random = Random::new(seed ^ 0xfea7_0e35);
        Self::default().with(SHARES.iter().filter(|(_, share)| random.percent(*share)).map(|(feature, _)| *feature))
    }

    pub(super) fn has(self, feature: Feature) -> bool {
        self.0 & (1 << feature as u32) != 0
    }

    pub(super) fn with(self, features: impl IntoIterator<Item = Feature>) -> Self {
        Self(features.into_iter().fold(self.0, |bits, feature| bits | (1 << feature as u32)))
    }

    pub(super) fn without(self, features: impl IntoIterator<Item = Feature>) -> Self {
        Self(self.0 & !Self::default().with(features).0)
    }

    pub(super) fn iter(self) -> impl Iterator<Item = Feature> {
        all().filter(move |feature| self.has(*feature))
    }
}

fn all() -> impl Iterator<Item = Feature> {
    SHARES.iter().map(|(feature, _)| *feature)
}

/// All pairs of features, including each feature paired with itself.
fn pairs() -> impl Iterator<Item = (Feature, Feature)> {
    all().flat_map(|one| all().filter(move |other| *other <= one).map(move |other| (one, other)))
}

/// For each pair of features, the number of runs in which both took effect.
#[derive(Debug, Default)]
pub(super) struct Pairs(BTreeMap<(Feature, Feature), u64>);

impl Pairs {
    pub(super) fn of(used: Features) -> Self {
        Self(pairs().filter(|(one, other)| used.has(*one) && used.has(*other)).map(|pair| (pair, 1)).collect())
    }

    pub(super) fn add(&mut self, other: &Self) {
        for (pair, runs) in &other.0 {
            *self.0.entry(*pair).or_default() += runs;
        }
    }

    /// The pairs that never took effect in the same run.
    pub(super) fn missing(&self) -> Vec<(Feature, Feature)> {
        pairs().filter(|pair| pair.0 != pair.1 && !self.0.contains_key(pair)).collect()
    }
}

/// Prints a triangular table of pair counts. The diagonal counts the runs with each single feature.
impl fmt::Display for Pairs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "runs in which two features met ({} pairs never did):\n{:20}", self.missing().len(), "")?;
        (1..=SHARES.len()).try_for_each(|column| write!(f, "{column:>5}"))?;
        for (row, one) in (1..).zip(all()) {
            write!(f, "\n{row:>2} {:17}", format!("{one:?}"))?;
            all().take(row).try_for_each(|other| write!(f, "{:>5}", self.0.get(&(one, other)).unwrap_or(&0)))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_pair_of_features_is_drawn_as_often_as_their_individual_probabilities_predict() {
        let mut drawn = Pairs::default();
        (0..10_000).for_each(|seed| drawn.add(&Pairs::of(Features::draw(seed))));
        for (position, (one, share)) in SHARES.iter().enumerate() {
            for (other, other_share) in &SHARES[..position] {
                let (runs, expected) = (drawn.0[&(*one, *other)], share * other_share);
                assert!(runs.abs_diff(expected) < 4 * expected.isqrt(), "{one:?} met {other:?} in {runs} seeds");
            }
        }
    }

    #[test]
    fn two_features_that_never_share_a_run_are_reported_as_a_missing_pair() {
        let everything = Features::default().with(all());
        let mut met = Pairs::of(everything.without([Feature::Workflows]));
        met.add(&Pairs::of(everything.without([Feature::Schedules])));
        assert_eq!(met.missing(), [(Feature::Schedules, Feature::Workflows)]);
        met.add(&Pairs::of(everything));
        assert_eq!(met.missing(), []);
    }
}
