//! Restores a cluster's redundancy without an operator, after a queen has lost its disk or died.
//!
//! ```text
//! lost disk:   empty replica waits ─▶ replace 3 by learner 3.1 ─▶ admit the disk as 3.1 ─▶ promote 3.1
//! dead voter:  choose spare 4 for 3 ─▶ remove 3 ─▶ promote 4
//! ```
//!
//! `admission.rs` is the empty replica's side. On the leader, `repairer.rs` collects findings, and `plan.rs` derives the
//! next step from them. The configuration records a repair's progress, so any leader can continue it.

mod admission;
mod describer;
mod events;
mod plan;
mod redundancy;
mod repairer;

use std::time::Duration;

pub(crate) use admission::{Admission, await_admission, needs_admission};
pub use admission::{Waiting, majority_would_repair};
pub(crate) use describer::Describer;
pub(crate) use events::events;
pub use redundancy::{MemberRole, Redundancy};
pub(crate) use repairer::{REPAIRED, Repairer, stored_repair};

/// The settings for self-repair and spares. Those of the leader apply.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RepairConfig {
    /// Whether a member that has lost its disk is replaced. That member needs the setting too.
    pub enabled: bool,
    /// The minimum time between the starts of two repairs.
    pub interval: Duration,
    /// How long a voter must be silent before a spare takes its place.
    pub spare_after: Duration,
}

impl Default for RepairConfig {
    fn default() -> Self {
        Self { enabled: false, interval: Duration::from_secs(5), spare_after: Duration::from_mins(10) }
    }
}
