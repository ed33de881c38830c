//! The size, settings and workload of a run's cluster.

use std::fmt;

use super::capability::Capability;
use crate::crash_states::Engine;
use crate::history::{FaultKind, Workload};
use crate::random::Random;

/// The size, settings and workload of the cluster that a run starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Setup {
    pub(super) queens: u16,
    pub(super) engine: Engine,
    /// Whether queens take snapshots and purge their logs every few seconds.
    pub(super) snapshots_often: bool,
    pub(super) workload: Workload,
    /// Whether queens repair themselves. They then set damaged data aside, instead of refusing to start.
    pub(super) repairs: bool,
}

impl Setup {
    pub(super) const DEFAULT: Self = Self {
        queens: 3,
        engine: Engine::Segments,
        snapshots_often: false,
        workload: Workload::Workflows,
        repairs: false,
    };

    pub(super) fn draw(seed: u64) -> Self {
        let mut random = Random::new(!seed); // invert the seed, to be independent of the run's own draws
        let mut workloads = vec![Workload::Workflows, Workload::Flows, Workload::Resources, Workload::Queue];
        workloads.extend(Capability::S3Server.check().is_ok().then_some(Workload::Files));
        Self {
            queens: if random.percent(50) { 3 } else { 5 },
            engine: if random.percent(50) { Engine::Segments } else { Engine::Sled },
            snapshots_often: random.percent(50),
            repairs: random.percent(50),
            workload: workloads[random.pick(workloads.len()).unwrap_or(0)],
        }
    }

    /// Whether this cluster can have a kind of fault, and reacts as the fault expects.
    pub(super) fn allows(self, kind: FaultKind) -> bool {
        let needs_repairs = [FaultKind::LostDisk, FaultKind::DeadVoter].contains(&kind);
        let suits_repairs = if self.repairs { kind != FaultKind::Damage } else { !needs_repairs };
        suits_repairs && (kind != FaultKind::StoreOutage || self.workload == Workload::Files)
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} queens on {}", self.queens, self.engine.name())
    }
}
