//! Scans the state for what holds up work, such as unassigned instances, pending decisions and quarantines.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use antfarm_model::{CostClass, LogIndex, Name};
use antfarm_scheduler::{Explanation, ForagerState, Growth, InstanceId, Obstacle, Pending, Reason, State, explain};

use super::backup::Overdue;
use crate::metrics::ready_age::ReadyAge;
use crate::shared::Shared;

const INTERVAL: Duration = Duration::from_secs(2);

/// Maximum number of ready queues scanned per cost class. Each costs O(foragers) while the state lock is held.
const MAX_QUEUES: usize = 32;

/// The results of the last scan. A follower has only `backup`.
#[derive(Debug, Clone, Default)]
pub(super) struct WorkScan {
    /// Ready instances that are unassigned despite free slots, each with its waiting time and the reason.
    pub(super) unassigned: BTreeMap<InstanceId, (Duration, Explanation)>,
    /// How many instances need a decision, and the first graph that has one.
    pub(super) undecided: Option<(u64, String)>,
    /// How many foragers have a quarantine, and a description of the first.
    pub(super) quarantined: Option<(usize, String)>,
    /// The foragers that report a full disk.
    pub(super) full_disks: BTreeSet<Name>,
    /// The remembered idempotency keys that callers chose.
    pub(super) keys: usize,
    pub(super) backup: Option<Overdue>,
}

pub(super) async fn run(shared: &Shared) {
    let (mut applied, mut assignments) = (LogIndex(0), 0);
    let mut ready_age = ReadyAge::default();
    loop {
        tokio::time::sleep(INTERVAL).await;
        let before = (applied, assignments);
        (applied, assignments) = (*shared.replica.applied().borrow(), shared.metrics.assignments());
        let own = shared.clone();
        // Scan on a blocking thread: the other alarms share this task, and must not wait for `apply` to release the
        // state lock.
        let work = shared.env.blocking(move || {
            if applied == before.0 {
                own.replica.checkpoints().take_while_idle();
            }
            own.replica.read(|state| ready_age.sample(state, own.env.monotonic()));
            (WorkScan { backup: Overdue::observe(&own, INTERVAL), ..scan(&own, assignments != before.1) }, ready_age)
        });
        let (work, sampled) = work.await;
        ready_age = sampled;
        let mut alarm_state = shared.alarms.alarm_state();
        (alarm_state.work, alarm_state.ready_since) = (work, ready_age.since());
    }
}

fn scan(shared: &Shared, is_assigning: bool) -> WorkScan {
    let Some((liveness, now)) = shared.published_liveness() else { return WorkScan::default() };
    let policy = shared.settings.current().policy;
    let before = shared.alarms.alarm_state().work.unassigned.clone();
    let full_disks = shared.sessions.presence.full_disks();
    shared.replica.read(|state| {
        let (quarantined, keys) = (quarantined(state), state.request_counts().keyed);
        let mut work = WorkScan { undecided: undecided(state), quarantined, full_disks, keys, ..WorkScan::default() };
        let mut foragers = state.foragers();
        if !foragers.any(|one| one.state() == ForagerState::Ready && one.open_count() < one.slots) {
            return work;
        }
        for id in CostClass::ALL.into_iter().flat_map(|class| state.ready_fronts(class).take(MAX_QUEUES)) {
            if state.graph(id.graph).is_some_and(|graph| shared.capacity.holds(state, graph, Growth::Attempt).is_some())
            {
                continue;
            }
            let explanation = explain(state, &liveness, &policy, now, id);
            if let Some(explanation) = explanation.filter(|found| !waits_for_turn(&found.reason, is_assigning)) {
                let waited = before.get(&id).map_or(Duration::ZERO, |(waited, _)| *waited + INTERVAL);
                work.unassigned.insert(id, (waited, explanation));
            }
        }
        work
    })
}

fn quarantined(state: &State) -> Option<(usize, String)> {
    let mut all = state.foragers().filter(|forager| !forager.lost).filter_map(|forager| {
        let (name, penalties) = (&forager.name, &forager.standing);
        if penalties.quarantined_until.is_some() {
            return Some(format!("{name} gets no work, because it keeps rejecting it"));
        }
        let tool = penalties.quarantined_tools().find_map(|tool| Some(state.tool_name(tool)?.to_string()));
        let command =
            penalties.quarantined_commands().next().map(|record| match state.graph(record.last_failed().graph) {
                Some(graph) => format!("a command of graph {}", graph.shape().graph().id),
                None => "one command".to_owned(),
            });
        let work = tool.or(command)?;
        Some(format!("{name} gets no work for {work}, which keeps failing there"))
    });
    all.next().map(|first| (1 + all.count(), first))
}

/// Whether an instance waits only for a busy forager or a limit, which is normal and raises no alarm. A free slot alone
/// does not indicate a problem, because even a busy forager briefly has one between two attempts.
fn waits_for_turn(reason: &Reason, is_assigning: bool) -> bool {
    matches!(
        reason,
        Reason::NoFreeSlot { .. }
            | Reason::NoFreeResources { .. }
            | Reason::InQueue { .. }
            | Reason::FairShare { .. }
            | Reason::ToolAtLimit { .. }
            | Reason::RateLimited { .. }
            | Reason::GraphAtLimit { .. }
            | Reason::ToolBlocked { .. }
            | Reason::GraphBlocked { .. }
            | Reason::PinNotMet { obstacle: Obstacle::Full, .. }
    ) || (is_assigning && *reason == Reason::AboutToBeAssigned)
}

fn undecided(state: &State) -> Option<(u64, String)> {
    let first = state.graph(state.pending(Pending::Decision, None, None).next()?.graph)?;
    Some((state.pending_count(Pending::Decision, None), first.shape().graph().id.to_string()))
}
