//! The size and storage settings of a run's cluster.

use std::fmt;

use crate::crash_states::Engine;
use crate::random::Random;

/// The size and storage settings of the cluster that a run starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Setup {
    pub(super) queens: u16,
    pub(super) engine: Engine,
    /// Whether queens take snapshots and purge their logs every few seconds.
    pub(super) snapshots_often: bool,
}

impl Setup {
    pub(super) const DEFAULT: Self = Self { queens: 3, engine: Engine::Segments, snapshots_often: false };

    pub(super) fn draw(seed: u64) -> Self {
        let mut random = Random::new(!seed); // invert the seed, to be independent of the run's own draws
        Self {
            queens: if random.percent(50) { 3 } else { 5 },
            engine: if random.percent(50) { Engine::Segments } else { Engine::Sled },
            snapshots_often: random.percent(50),
        }
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} queens on {}", self.queens, self.engine.name())
    }
}
