//! Admission control: refuses submissions and holds graphs before any queen runs out of memory or disk.
//!
//! Every queen measures its resources (`sampler.rs`) and reports them to the others. All queens store the same state,
//! so the leader checks the size of its own copy against each report (`accounting.rs`). The scheduler's [`Room`]
//! decides which graphs may use the memory that is left. Large temporary values take room in `budget.rs`, and
//! `buffers.rs` sizes the queues and caches. Before anything is refused or held, old failed graphs give way (`release.rs`).

mod accounting;
mod budget;
mod buffers;
mod release;
pub(crate) mod sampler;
mod shortage;
pub(crate) mod watermarks;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_api::views::Resources;
use antfarm_env::Env;
use antfarm_model::{GraphNo, Limits, LogIndex, MemberId};
use antfarm_replication::Replica;
use antfarm_scheduler::{GraphPhase, GraphRecord, Growth, Room, State};
use tokio::time::sleep;

pub(crate) use self::accounting::LargeGraph;
use self::accounting::{Accounting, Count, Measurement};
use self::budget::Pool;
pub(crate) use self::budget::{Allotment, Share};
pub(crate) use self::buffers::Buffer;
pub(crate) use self::shortage::{DISK_REMEDY, MEMORY_REMEDY, Shortage};
use self::watermarks::{Demand, attempt_bytes};

/// The graphs are counted again when the log bytes and work units since the last count exceed the limit divided by
/// this. Either unit adds at most about 32 bytes to the state, so a count is wrong by less than 1 % of the limit.
const COUNTS_PER_LIMIT: u64 = 4_096;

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
    operations: Pool,
    responses: Pool,
}

/// Capacity reserved for a submission. Dropping it releases the reservation.
pub(crate) struct Reservation {
    capacity: Capacity,
    demand: Demand,
}

/// A state that, with the reservations of its attempts, exceeds every member's limit.
#[derive(Clone, Copy)]
pub(crate) struct Overflow {
    pub(crate) index: LogIndex,
    room: Room,
    /// The part of the state that no graph owns.
    pub(crate) unowned_bytes: u64,
    /// The part that retention will free.
    ended_bytes: u64,
}

impl Overflow {
    /// The room against which a graph is judged. A graph's need is extrapolated, and can be far too high while the graph
    /// is small. Such a graph waits if retention, or the end of other graphs' attempts, will make room for it.
    pub(crate) fn room_for(self, graph: &LargeGraph) -> Room {
        let Self { room, ended_bytes, .. } = self;
        let others = ended_bytes.saturating_sub(if graph.has_ended { graph.bytes } else { 0 });
        if graph.bytes > room.limit / 2 {
            room
        } else {
            Room { used: room.used.saturating_sub(others), attempts: 0, ..room }
        }
    }
}

impl Capacity {
    /// The sampler measures `memory_bytes` again from time to time.
    pub(crate) fn new(env: Env, replica: Replica, memory_bytes: Option<u64>) -> Self {
        let accounting = Arc::new(Mutex::new(Accounting { memory_bytes, ..Accounting::default() }));
        Self { env, replica, accounting, operations: Pool::new(), responses: Pool::new() }
    }

    /// The memory for submitting large documents and bundles, for backups, and for graphs read from the archive.
    pub(crate) fn operations(&self) -> Share {
        self.operations.of_size(watermarks::operation_bytes(self.memory_bytes()))
    }

    /// The memory for responses until they are sent. It is separate, so that slow clients cannot delay a backup.
    pub(crate) fn responses(&self) -> Share {
        self.responses.of_size(watermarks::response_bytes(self.memory_bytes()))
    }

    /// Reserves room for a submission on all members. Waits briefly if old failed graphs must first give way.
    pub(crate) async fn admit(&self, demand: Demand) -> Result<Reservation, Shortage> {
        let asked_at = self.env.monotonic();
        loop {
            match self.admit_to(0, demand).await {
                Err(_) if self.release_for(0, demand) && self.may_wait(asked_at) => sleep(release::POLL).await,
                result => return result,
            }
        }
    }

    /// Reserves room in a graph of `size` bytes, for a caller that tries again instead of waiting.
    pub(crate) async fn admit_now(&self, size: u64, demand: Demand) -> Result<Reservation, Shortage> {
        let result = self.admit_to(size, demand).await;
        if result.is_err() {
            self.release_for(size, demand);
        }
        result
    }

    /// Reserves room for a graph's next child. After a refusal, [`Self::holds_child`] tells when to try again.
    pub(crate) async fn admit_child(&self, graph: GraphNo, size: u64, demand: Demand) -> Option<Reservation> {
        let reservation = self.admit_now(size, demand).await.ok();
        let refused = &mut self.accounting().refused_children;
        refused.remove(&graph);
        refused.extend(reservation.is_none().then_some((graph, demand)));
        reservation
    }

    async fn admit_to(&self, size: u64, demand: Demand) -> Result<Reservation, Shortage> {
        if let Ok(reservation) = self.reserve(size, demand) {
            return Ok(reservation);
        }
        // The estimate errs on the high side and ignores deletions, so measure again before refusing.
        self.measure(REFUSAL_PAUSE_FACTOR).await;
        self.reserve(size, demand)
    }

    fn reserve(&self, size: u64, demand: Demand) -> Result<Reservation, Shortage> {
        let mut accounting = self.accounting();
        accounting.refusal(demand, size, self.applied_bytes()).map_or(Ok(()), Err)?;
        accounting.reserved = accounting.reserved.plus(demand);
        Ok(Reservation { capacity: self.clone(), demand })
    }

    /// Brings the estimate up to date with `state`, and returns the room for the leader's next decision.
    pub(crate) fn observe(&self, state: &State, limits: &Limits) -> Option<Room> {
        let activity = self.applied_bytes() + state.total_work();
        let mut accounting = self.accounting();
        (accounting.attempts, accounting.attempt_bytes) = (state.open_count() as u64, attempt_bytes(limits));
        if activity.abs_diff(accounting.counted.activity) > accounting.limits().min()?.0 / COUNTS_PER_LIMIT {
            accounting.counted =
                Count { index: state.applied().index, graph_bytes: state.graph_bytes() as u64, activity };
        }
        accounting.room()
    }

    /// How many more attempts the disks allow, besides those that are open or `proposed`.
    pub(crate) fn assignable(&self, proposed: u64) -> Result<u64, Shortage> {
        self.accounting().assignable(proposed, self.applied_bytes())
    }

    /// The shortage that keeps a graph from growing in this way, if any.
    pub(crate) fn holds(&self, state: &State, graph: &GraphRecord, growth: Growth) -> Option<Shortage> {
        let room = self.accounting().room();
        if room.is_some_and(|room| room.holds(state, graph, growth)) {
            return self.accounting().memory_shortage(0);
        }
        self.assignable(0).err().filter(|_| growth == Growth::Attempt)
    }

    /// Why the child that was last refused for this graph would be refused again. A hopeless one is not held, so that
    /// it fails.
    pub(crate) fn holds_child(&self, graph: &GraphRecord) -> Option<Shortage> {
        let demand = *self.accounting().refused_children.get(&graph.no)?;
        let size = Some(graph.bytes() as u64).filter(|size| self.never_fits(size + demand.state_bytes).is_none())?;
        self.accounting().refusal(demand, size, self.applied_bytes())
    }

    /// Forgets the refused children of graphs that no longer run.
    pub(crate) fn forget_stopped(&self, state: &State) {
        let runs = |no| state.graph(no).is_some_and(|graph| graph.phase == GraphPhase::Running);
        self.accounting().refused_children.retain(|no, _| runs(*no));
    }

    /// The highest limit of any member. Only this one makes work fail, so that one small queen merely holds it.
    fn highest_limit(&self) -> Option<u64> {
        self.accounting().limits().max().map(|(limit, _)| limit)
    }

    /// The reason why a graph of this size must fail instead of waiting, if it must.
    pub(crate) fn never_fits(&self, bytes: u64) -> Option<String> {
        let limit = self.highest_limit().filter(|limit| bytes > *limit)?;
        let [bytes, limit] = [bytes, limit].map(watermarks::format_size);
        Some(format!(
            "this graph alone needs {bytes}, and limits.state_bytes is {limit}; make it smaller, or raise the setting"
        ))
    }

    /// The last measurement, if the state and its reservations exceed every member's limit.
    pub(crate) fn overflow(&self) -> Option<Overflow> {
        let limit = self.highest_limit()?;
        let accounting = self.accounting();
        let Measurement { index, state_bytes: used, graph_bytes, ended_bytes, .. } = accounting.measured;
        let room = Room { limit, used, attempt_bytes: accounting.attempt_bytes, attempts: accounting.attempts };
        room.is_short().then_some(Overflow { index, room, unowned_bytes: used - graph_bytes, ended_bytes })
    }

    /// The graphs that are not small, the largest last, if the state is nearly full.
    pub(crate) fn large_graphs(&self) -> Vec<LargeGraph> {
        self.accounting().measured.large.clone()
    }

    /// Advice for an operator. If memory is short, it names the graph that takes most.
    pub(crate) fn remedy(&self, shortage: Shortage) -> String {
        match (shortage, self.accounting().measured.large.last()) {
            (Shortage::Memory { .. }, Some(LargeGraph { id, bytes, .. })) => {
                format!("{}; the largest graph is {id}, with {}", shortage.remedy(), watermarks::format_size(*bytes))
            }
            _ => shortage.remedy().to_owned(),
        }
    }

    /// The memory that parsing a graph document takes, or `None` if this queen cannot afford it.
    pub(crate) fn parse_bytes(&self, document: &[u8]) -> Option<u64> {
        watermarks::parse_bytes(document, self.memory_bytes())
    }

    /// The memory that this process may use, besides that of its log engine.
    pub(crate) fn memory_bytes(&self) -> Option<u64> {
        self.accounting().memory_bytes
    }

    /// The size of the state at the last measurement.
    pub(crate) fn state_bytes(&self) -> u64 {
        self.accounting().measured.state_bytes
    }

    /// A member's most recently reported resources.
    pub(crate) fn resources(&self, member: MemberId) -> Resources {
        self.accounting().members.get(&member).map_or_default(|(resources, _)| *resources)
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
        let inputs = {
            let accounting = self.accounting();
            let last = &accounting.measured;
            let inputs = (accounting.admitted_bytes, accounting.limits().min().map(|(limit, _)| limit));
            let is_current = (last.index, last.inputs) == (*self.replica.applied().borrow(), inputs);
            if is_current || started_at < last.started_at + (last.took * pause_factor).min(MAX_PAUSE) {
                return;
            }
            inputs
        };
        let replica = self.replica.clone();
        let measure = move || {
            let (state, index_bytes) = replica.read(|state| (state.snapshot(), state.index_bytes()));
            Measurement::of(&state, index_bytes, inputs.1)
        };
        let sizes = self.env.blocking(measure).await;
        let took = self.env.monotonic().saturating_sub(started_at);
        let mut accounting = self.accounting();
        if sizes.index >= accounting.measured.index {
            accounting.measured = Measurement { inputs, started_at, took, ..sizes };
        }
    }

    fn accounting(&self) -> MutexGuard<'_, Accounting> {
        self.accounting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        let (mut accounting, Demand { state_bytes, log_bytes }) = (self.capacity.accounting(), self.demand);
        accounting.reserved.state_bytes -= state_bytes;
        accounting.reserved.log_bytes -= log_bytes;
        accounting.admitted_bytes += state_bytes;
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::Name;

    use super::*;

    #[test]
    fn only_a_graph_below_half_the_limit_waits_for_the_retention_of_other_graphs() {
        let room = Room { limit: 100, used: 120, attempt_bytes: 0, attempts: 0 };
        let overflow = Overflow { index: LogIndex(1), room, unowned_bytes: 0, ended_bytes: 45 };
        let used = |(bytes, has_ended)| {
            overflow.room_for(&LargeGraph { bytes, id: Name::new("g").expect("it is valid"), has_ended }).used
        };
        assert_eq!([(40, false), (40, true), (60, false)].map(used), [75, 115, 120]);
    }
}
