//! Estimates the use of memory and disk between two measurements, and compares it with the members' reports.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_api::views::Resources;
use antfarm_model::{GraphNo, LogIndex, MemberId, Name};
use antfarm_scheduler::{GraphPhase, Room, Snapshot};

use super::Shortage;
use super::release::Released;
use super::watermarks::{Demand, Pressure, attempts_on_disk, disk_pressure, headroom};

#[derive(Default)]
pub(super) struct Accounting {
    pub(super) measured: Measurement,
    pub(super) counted: Count,
    pub(super) memory_bytes: Option<u64>,
    /// Each member's latest resource report, with this replica's `applied_bytes` at the time of the request.
    pub(super) members: BTreeMap<MemberId, (Resources, u64)>,
    /// The capacity reserved for submissions in progress.
    pub(super) reserved: Demand,
    /// Running total of the memory that completed submissions had reserved.
    pub(super) admitted_bytes: u64,
    /// The open attempts at the leader's last decision.
    pub(super) attempts: u64,
    pub(super) attempt_bytes: u64,
    /// The demand of each graph's next child, if that child was refused.
    pub(super) refused_children: BTreeMap<GraphNo, Demand>,
    pub(super) released: Released,
}

/// One measurement of the state's size.
#[derive(Debug, Clone, Default)]
pub(super) struct Measurement {
    pub(super) index: LogIndex,
    pub(super) state_bytes: u64,
    pub(super) graph_bytes: u64,
    /// The graphs that are not small, the largest last. Empty unless the state is nearly full.
    pub(super) large: Vec<LargeGraph>,
    /// The part of the state that retention will free. Zero unless the state is nearly full.
    pub(super) ended_bytes: u64,
    /// `Accounting::admitted_bytes` and the lowest limit at the start of the measurement.
    pub(super) inputs: (u64, Option<u64>),
    pub(super) started_at: Duration,
    pub(super) took: Duration,
}

/// A graph as it was measured.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LargeGraph {
    pub(crate) bytes: u64,
    pub(crate) id: Name,
    /// Whether its outcome is decided, so that it counts in `ended_bytes`. Its handlers may still run.
    pub(crate) has_ended: bool,
}

/// The size of the graphs alone, which is cheap enough to count in the leader's loop.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Count {
    pub(super) index: LogIndex,
    pub(super) graph_bytes: u64,
    /// The log bytes and work units that had been applied.
    pub(super) activity: u64,
}

impl Measurement {
    pub(super) fn of(state: &Snapshot, index_bytes: usize, limit: Option<u64>) -> Self {
        let (state_bytes, graph_bytes) = ((state.bytes() + index_bytes) as u64, state.graph_bytes() as u64);
        let (mut large, mut ended_bytes) = (Vec::new(), 0);
        if let Some(limit) = limit.filter(|limit| state_bytes > limit - limit / 4) {
            for graph in state.graphs() {
                let is_stopped = graph.finished_at.is_some() || matches!(graph.phase, GraphPhase::Stopped(_));
                let (bytes, has_ended) = (graph.bytes() as u64, is_stopped || graph.is_ending());
                ended_bytes += if has_ended { bytes } else { 0 };
                if bytes > Room::small_bytes(limit) {
                    large.push(LargeGraph { bytes, id: graph.shape().graph().id.clone(), has_ended });
                }
            }
            large.sort_unstable();
        }
        Self { index: state.position().index, state_bytes, graph_bytes, large, ended_bytes, ..Self::default() }
    }
}

impl Accounting {
    /// Each member's `limits.state_bytes`.
    pub(super) fn limits(&self) -> impl Iterator<Item = (u64, MemberId)> {
        self.members.iter().filter_map(|(member, (resources, _))| Some((resources.state_limit_bytes?, *member)))
    }

    pub(super) fn state_bytes(&self) -> u64 {
        let Self { measured, counted, .. } = self;
        let graphs = if counted.index > measured.index { counted.graph_bytes } else { measured.graph_bytes };
        // Both estimates of the growth include the new graphs.
        measured.state_bytes + graphs.saturating_sub(measured.graph_bytes).max(self.admitted_bytes - measured.inputs.0)
    }

    pub(super) fn room(&self) -> Option<Room> {
        self.room_at(self.state_bytes())
    }

    /// The room that would be left if the state had this size.
    pub(super) fn room_at(&self, state_bytes: u64) -> Option<Room> {
        let (limit, used) = (self.limits().min()?.0, state_bytes + self.reserved.state_bytes);
        Some(Room { limit, used, attempt_bytes: self.attempt_bytes, attempts: self.attempts })
    }

    /// Describes the lack of room for `bytes` more.
    pub(super) fn memory_shortage(&self, bytes: u64) -> Option<Shortage> {
        let (room, (limit, member)) = self.room().zip(self.limits().min())?;
        Some(if room.used + bytes > limit {
            Shortage::Memory { member, needed: room.used + bytes, limit }
        } else {
            Shortage::MemoryForResults { member, attempts: room.attempts, needed: room.committed() + bytes, limit }
        })
    }

    /// Why `demand` cannot be added to a graph of `size` bytes.
    pub(super) fn refusal(&self, demand: Demand, size: u64, applied_bytes: u64) -> Option<Shortage> {
        self.refusal_at(self.state_bytes(), demand, size, applied_bytes)
    }

    /// The refusal if the state had `state_bytes`.
    pub(super) fn refusal_at(
        &self,
        state_bytes: u64,
        demand: Demand,
        size: u64,
        applied_bytes: u64,
    ) -> Option<Shortage> {
        let (bytes, large) = (demand.state_bytes, self.measured.large.iter().map(|graph| graph.bytes));
        if self.room_at(state_bytes).is_some_and(|room| !room.admits(bytes, size + bytes, large)) {
            return self.memory_shortage(bytes);
        }
        self.disk_shortage(
            Pressure::RefuseSubmissions,
            self.reserved.plus(demand).plus(Demand { state_bytes, log_bytes: 0 }),
            applied_bytes,
        )
    }

    /// How many more attempts the members' disks allow, besides those that are open or `proposed`.
    pub(super) fn assignable(&self, proposed: u64, applied_bytes: u64) -> Result<u64, Shortage> {
        let state = Demand { state_bytes: self.state_bytes(), log_bytes: 0 };
        self.disk_shortage(Pressure::HoldAssignments, state, applied_bytes).map_or(Ok(()), Err)?;
        let most = self.disks(state, applied_bytes).filter_map(|(member, resources, demand)| {
            Some((attempts_on_disk(headroom(resources, demand)?, self.attempt_bytes), member))
        });
        let Some((attempts, member)) = most.min() else { return Ok(u64::MAX) };
        let left = attempts.saturating_sub(self.attempts + proposed);
        if left > 0 { Ok(left) } else { Err(Shortage::DiskForResults { member, attempts }) }
    }

    /// Finds the first member whose disk pressure would reach `level` with `total`, which includes the state.
    fn disk_shortage(&self, level: Pressure, total: Demand, applied_bytes: u64) -> Option<Shortage> {
        let mut disks = self.disks(total, applied_bytes);
        let (member, resources, demand) =
            disks.find(|(_, resources, demand)| disk_pressure(resources, *demand) >= level)?;
        Some(Shortage::Disk { member, left: headroom(resources, demand)?, min_free: resources.min_free_bytes })
    }

    /// Each member's report, with the demand on its disk: `total` and the log since the report.
    fn disks(&self, total: Demand, applied_bytes: u64) -> impl Iterator<Item = (MemberId, &Resources, Demand)> {
        self.members.iter().map(move |(member, (resources, then))| {
            (*member, resources, total.plus(Demand { state_bytes: 0, log_bytes: applied_bytes.saturating_sub(*then) }))
        })
    }
}
