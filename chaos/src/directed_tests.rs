//! Directed tests of single properties, in situations that random histories rarely reach.

mod announced_length;
mod damaged_journal;
mod deaf_forager;
mod environment;
mod former_leader;
mod network;
mod power_cut;
mod reconnect;

use crate::checkers::Violation;

/// A directed test. A seed determines its details.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum DirectedTest {
    /// A peer announces a frame above the size limit.
    AnnouncedLength,
    /// Foragers try to reconnect to a queen that is down.
    ComingBack,
    /// One byte of a journal is corrupted.
    DamagedJournal,
    /// A forager stops reading from its connection.
    DeafForager,
    /// A deposed leader keeps sending assignments.
    FormerLeader,
    /// A leader can send to its followers, but not hear them.
    OneWay,
    /// Long jobs run through quorum outages, dropped connections, partitions and leader changes.
    Outages,
    /// The power fails after a snapshot was acknowledged as durable.
    PowerCut,
    /// Every state-changing API route is called through a network that delivers requests late and twice.
    Requests,
    /// A follower needs the leader's snapshot, which has a flipped bit.
    DamagedSnapshot,
    /// One queen's state differs from the others'.
    Diverged,
    /// One queen of three has partial faults that never heal.
    HalfBroken,
    /// All queens have the same partial fault.
    SharedFault,
    /// Scheduled runs fail while leaders die and the receiver of notifications is down.
    Notifications,
}

impl DirectedTest {
    /// All directed tests.
    pub(crate) const ALL: [Self; 14] = [
        Self::AnnouncedLength,
        Self::ComingBack,
        Self::DamagedJournal,
        Self::DeafForager,
        Self::FormerLeader,
        Self::OneWay,
        Self::Outages,
        Self::PowerCut,
        Self::Requests,
        Self::DamagedSnapshot,
        Self::Diverged,
        Self::HalfBroken,
        Self::SharedFault,
        Self::Notifications,
    ];

    /// The test's name, as `chaos trial --layer` accepts it.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::AnnouncedLength => "announced-length",
            Self::ComingBack => "coming-back",
            Self::DamagedJournal => "damaged-journal",
            Self::DeafForager => "deaf-forager",
            Self::FormerLeader => "former-leader",
            Self::OneWay => "one-way",
            Self::Outages => "outages",
            Self::PowerCut => "power-cut",
            Self::Requests => "requests",
            Self::DamagedSnapshot => "damaged-snapshot",
            Self::Diverged => "diverged",
            Self::HalfBroken => "half-broken",
            Self::SharedFault => "shared-fault",
            Self::Notifications => "notifications",
        }
    }

    /// Runs the test with a seed.
    pub(crate) fn run(self, seed: u64) -> Result<(), Violation> {
        match self {
            Self::AnnouncedLength => announced_length::run(seed),
            Self::ComingBack => reconnect::run(seed),
            Self::DamagedJournal => damaged_journal::run(seed),
            Self::DeafForager => deaf_forager::run(seed),
            Self::FormerLeader => former_leader::run(seed),
            Self::OneWay => crate::sim::one_way::run_seed(seed),
            Self::Outages => crate::sim::outages::run_seed(seed),
            Self::PowerCut => power_cut::run(seed),
            Self::Requests => crate::sim::requests::run_seed(seed),
            Self::DamagedSnapshot => crate::sim::half_broken::run_damaged_snapshot(seed),
            Self::Diverged => crate::sim::half_broken::run_diverged(seed),
            Self::HalfBroken => crate::sim::half_broken::run_seed(seed),
            Self::SharedFault => crate::sim::half_broken::run_shared(seed),
            Self::Notifications => crate::sim::notifications::run_seed(seed),
        }
    }
}
