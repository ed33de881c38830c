//! Admission control: refuses submissions and suspends assignments before any queen runs out of memory or disk.
//!
//! Every queen measures its resources (`sampler.rs`) and reports them to the others. All queens store the same state,
//! so the leader checks the size of its own copy against each report (`watermarks.rs`). Measurements are always
//! slightly stale, so the leader adds the entries applied since then and the submissions in progress.

pub(crate) mod sampler;
pub(crate) mod watermarks;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_api::views::Resources;
use antfarm_env::Env;
use antfarm_model::{GraphNo, LogIndex, MemberId};
use antfarm_replication::Replica;

use self::watermarks::{Demand, Pressure, disk_pressure, format_size, headroom, memory_pressure};

/// Advice for an operator when memory is short.
pub(crate) const MEMORY_REMEDY: &str = "delete graphs with `antfarm graph delete`, or raise limits.state_bytes";

/// Advice for an operator when disk space is short.
pub(crate) const DISK_REMEDY: &str = "free space on that disk, or delete graphs with `antfarm graph delete`";

/// The `pause_factor` passed to `measure` when the state's size is rechecked before a submission is refused.
const REFUSAL_PAUSE_FACTOR: u32 = 4;

/// Upper bound on the pause between measurements. The pause is a multiple of a measurement's duration, which waiting
/// for the CPU or for `apply` can inflate.
const MAX_PAUSE: Duration = Duration::from_secs(2);

/// Tracks the memory and disk of all members, and admits submissions. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Capacity {
    env: Env,
    replica: Replica,
    accounting: Arc<Mutex<Accounting>>,
}

#[derive(Default)]
struct Accounting {
    measured: Measurement,
    memory_bytes: Option<u64>,
    /// Each member's latest resource report, with this replica's `applied_bytes` at the time of the request.
    members: BTreeMap<MemberId, (Resources, u64)>,
    /// The capacity reserved for submissions in progress.
    reserved: Demand,
    /// Running total of the memory that completed submissions needed beyond the size of their log entries.
    expanded_bytes: u64,
    /// The graphs whose next child was recently refused.
    held: BTreeMap<GraphNo, Shortage>,
}

/// One measurement of the state's size.
#[derive(Debug, Clone, Copy, Default)]
struct Measurement {
    state_bytes: u64,
    index: LogIndex,
    /// The sum of `applied_bytes` and `expanded_bytes` at the time of the measurement.
    growth_bytes: u64,
    started_at: Duration,
    took: Duration,
}

/// A shortage of memory or disk space on one member.
#[derive(Debug, Clone, Copy, thiserror::Error)]
pub(crate) enum Shortage {
    #[error("the state needs {}, and limits.state_bytes is {} on queen {member}", format_size(*.needed), format_size(*.limit))]
    Memory { member: MemberId, needed: u64, limit: u64 },
    #[error(
        "queen {member} has {} of disk left besides room for a snapshot, and storage.min_free is {}",
        format_size(*.left),
        format_size(*.min_free)
    )]
    Disk { member: MemberId, left: u64, min_free: u64 },
}

/// Capacity reserved for a submission. Dropping it releases the reservation.
pub(crate) struct Reservation {
    capacity: Capacity,
    demand: Demand,
}

impl Capacity {
    pub(crate) fn new(env: Env, replica: Replica) -> Self {
        Self { env, replica, accounting: Arc::default() }
    }

    /// Reserves room for a submission on all members.
    pub(crate) async fn admit(&self, demand: Demand) -> Result<Reservation, Shortage> {
        if let Ok(reservation) = self.reserve(demand) {
            return Ok(reservation);
        }
        // The estimate errs on the high side and ignores deletions, so measure again before refusing.
        self.measure(REFUSAL_PAUSE_FACTOR).await;
        self.reserve(demand)
    }

    fn reserve(&self, demand: Demand) -> Result<Reservation, Shortage> {
        let mut accounting = self.accounting();
        let reserved = accounting.reserved.plus(demand);
        if let Some(shortage) = accounting.shortage(Pressure::RefuseSubmissions, reserved, self.applied_bytes()) {
            return Err(shortage);
        }
        accounting.reserved = reserved;
        Ok(Reservation { capacity: self.clone(), demand })
    }

    /// The shortage that currently suspends all assignments, if any.
    pub(crate) fn blocking_shortage(&self) -> Option<Shortage> {
        self.accounting().shortage(Pressure::HoldAssignments, Demand::default(), self.applied_bytes())
    }

    /// Records why a graph cannot start its next child.
    pub(crate) fn hold(&self, graph: GraphNo, shortage: Shortage) {
        self.accounting().held.insert(graph, shortage);
    }

    /// Forgets the shortages of all other graphs.
    pub(crate) fn retain_held(&self, graphs: &BTreeSet<GraphNo>) {
        self.accounting().held.retain(|graph, _| graphs.contains(graph));
    }

    /// Why a graph could not start its next child at the last try.
    pub(crate) fn held_for(&self, graph: GraphNo) -> Option<Shortage> {
        self.accounting().held.get(&graph).copied()
    }

    /// Whether this queen has the memory to parse a graph document.
    pub(crate) fn can_parse(&self, document: &[u8]) -> bool {
        self.memory_bytes().is_none_or(|memory| watermarks::can_parse(document, memory))
    }

    /// The memory that this process may use.
    pub(crate) fn memory_bytes(&self) -> Option<u64> {
        self.accounting().memory_bytes
    }

    /// The size of the state at the last measurement.
    pub(crate) fn state_bytes(&self) -> u64 {
        self.accounting().measured.state_bytes
    }

    /// A member's most recently reported resources.
    pub(crate) fn resources(&self, member: MemberId) -> Resources {
        self.accounting().members.get(&member).map(|(resources, _)| *resources).unwrap_or_default()
    }

    /// Records a member's resource report. `applied_bytes` must have been read before the report was requested.
    pub(crate) fn report(&self, member: MemberId, resources: Resources, applied_bytes: u64) {
        self.accounting().members.insert(member, (resources, applied_bytes));
    }

    /// Drops the report of a member that is unreachable or was removed, so that it cannot block the cluster.
    pub(crate) fn remove_report(&self, member: MemberId) {
        self.accounting().members.remove(&member);
    }

    pub(crate) fn applied_bytes(&self) -> u64 {
        self.replica.compaction().usage().applied_bytes
    }

    /// Measures the state's size, unless the state is unchanged or the last measurement is too recent. The minimum
    /// interval is the last measurement's duration times `pause_factor`, capped at `MAX_PAUSE`.
    async fn measure(&self, pause_factor: u32) {
        let started_at = self.env.monotonic();
        let (last, growth_bytes) = {
            let accounting = self.accounting();
            (accounting.measured, accounting.expanded_bytes + self.applied_bytes())
        };
        let is_current = (last.index, last.growth_bytes) == (*self.replica.applied().borrow(), growth_bytes);
        if is_current || started_at < last.started_at + (last.took * pause_factor).min(MAX_PAUSE) {
            return;
        }
        let replica = self.replica.clone();
        let measure = move || {
            let (state, index_bytes) = replica.read(|state| (state.snapshot(), state.index_bytes()));
            (state.position().index, (state.bytes() + index_bytes) as u64)
        };
        let (index, state_bytes) = self.env.blocking(measure).await;
        let took = self.env.monotonic().saturating_sub(started_at);
        let mut accounting = self.accounting();
        if index >= accounting.measured.index {
            accounting.measured = Measurement { state_bytes, index, growth_bytes, started_at, took };
        }
    }

    fn accounting(&self) -> MutexGuard<'_, Accounting> {
        self.accounting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Accounting {
    /// Finds the first member whose memory or disk pressure would reach `level` if `extra` were added.
    fn shortage(&self, level: Pressure, extra: Demand, applied_bytes: u64) -> Option<Shortage> {
        let growth = (applied_bytes + self.expanded_bytes).saturating_sub(self.measured.growth_bytes);
        let state_bytes = self.measured.state_bytes + growth + extra.state_bytes;
        self.members.iter().find_map(|(&member, (resources, applied_then))| {
            let log_bytes = applied_bytes.saturating_sub(*applied_then) + extra.log_bytes;
            let demand = Demand { state_bytes, log_bytes };
            if memory_pressure(resources, demand) >= level {
                Some(Shortage::Memory { member, needed: state_bytes, limit: resources.state_limit_bytes? })
            } else if disk_pressure(resources, demand) >= level {
                Some(Shortage::Disk { member, left: headroom(resources, demand)?, min_free: resources.min_free_bytes })
            } else {
                None
            }
        })
    }
}

impl Shortage {
    pub(crate) fn remedy(self) -> &'static str {
        match self {
            Self::Memory { .. } => MEMORY_REMEDY,
            Self::Disk { .. } => DISK_REMEDY,
        }
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let (mut accounting, Demand { state_bytes, log_bytes }) = (self.capacity.accounting(), self.demand);
        accounting.reserved.state_bytes -= state_bytes;
        accounting.reserved.log_bytes -= log_bytes;
        accounting.expanded_bytes += state_bytes.saturating_sub(log_bytes);
    }
}
