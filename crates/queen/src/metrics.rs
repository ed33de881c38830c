//! What this queen counts, and how it is shown to Prometheus.
//!
//! Counters rise while this queen leads, so that the sum over all queens counts each thing once. Gauges are read from
//! the state when somebody asks.

mod family;
mod histogram;
pub(crate) mod label;
mod text;

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_model::{CostClass, Epoch};
use antfarm_replication::{ElectionCause, ReplicaStatus};
use antfarm_scheduler::{Ending, ForagerState, InstanceState, RejectReason, State};
use antfarm_storage::LogEngine;

use family::Family;
use histogram::Histogram;
use text::Page;

use crate::capacity::watermarks::{Demand, headroom};
use crate::shared::Shared;

/// Nobody ever leads in this epoch: it is that of a queen before any election.
const NOT_LEADING: Epoch = Epoch(0);

/// A cheap handle to the counters of one queen.
#[derive(Debug, Clone, Default)]
pub(crate) struct Metrics(Arc<Counters>);

#[derive(Debug, Default)]
struct Counters {
    /// The epoch in which this queen is leader, or 0.
    leader_epoch: AtomicU64,
    leader_changes: AtomicU64,
    elections: Family,
    assignments: Family,
    results: Family,
    rejects: Family,
    reissues: Family,
    stale_messages: Family,
    assign_latency: Histogram,
    commit_latency: Histogram,
}

impl Metrics {
    /// Another member leads than before, or this one again in another term.
    pub(crate) fn leader_changed(&self) {
        self.0.leader_changes.fetch_add(1, Ordering::Relaxed);
    }

    /// This queen was elected, for this reason.
    pub(crate) fn elected(&self, cause: ElectionCause) {
        self.0.elections.add(cause.as_str(), 1);
    }

    /// Records that this queen became leader or stepped down.
    pub(crate) fn set_leader_epoch(&self, epoch: Option<Epoch>) {
        self.0.leader_epoch.store(epoch.unwrap_or(NOT_LEADING).0, Ordering::Relaxed);
    }

    /// Whether this queen is leader in `epoch`. Its replica may have voted for another before the leader task notices.
    fn leads(&self, epoch: Epoch) -> bool {
        epoch != NOT_LEADING && self.0.leader_epoch.load(Ordering::Relaxed) == epoch.0
    }

    /// Whether the leader task is running a leadership.
    pub(crate) fn is_leading(&self) -> bool {
        self.0.leader_epoch.load(Ordering::Relaxed) != NOT_LEADING.0
    }

    /// The number of attempts that this queen has assigned.
    pub(crate) fn assignments(&self) -> u64 {
        self.0.assignments.values().values().sum()
    }

    /// Attempts were opened.
    pub(crate) fn assigned(&self, class: CostClass, number: u64) {
        self.0.assignments.add(class.as_str(), number);
    }

    /// Instances have come to an end, or to `needs_decision`.
    pub(crate) fn ended(&self, state: InstanceState, number: u64) {
        self.0.results.add(state.as_str(), number);
    }

    /// A forager would not run attempts.
    pub(crate) fn rejected(&self, reason: RejectReason, number: u64) {
        self.0.rejects.add(label::reject(reason), number);
    }

    /// An instance got another attempt after this one.
    pub(crate) fn reissued_after(&self, ending: Ending) {
        self.0.reissues.add(label::ending(ending), 1);
    }

    /// An instance got another attempt beside the one of a forager that is not heard.
    pub(crate) fn reissued_beside(&self) {
        self.0.reissues.add("suspect", 1);
    }

    /// A message of a former leadership, incarnation or attempt was ignored; `kind` is its `type`.
    pub(crate) fn stale_message(&self, kind: &'static str) {
        self.0.stale_messages.add(kind, 1);
    }

    /// An assignment was sent, so long after its instance had become ready.
    pub(crate) fn assign_latency(&self, latency: Duration) {
        self.0.assign_latency.observe(latency);
    }

    /// An entry was applied, so long after it was proposed.
    pub(crate) fn commit_latency(&self, latency: Duration) {
        self.0.commit_latency.observe(latency);
    }

    /// Everything in Prometheus' text format.
    pub(crate) fn render(&self, shared: &Shared, state_bytes: usize) -> String {
        let (replica, log) = (&shared.replica, shared.log.as_ref());
        let status = replica.status();
        let counters = &self.0;
        let mut page = Page::default();
        page.counter("antfarm_leader_changes_total", "Times this queen became leader.");
        page.value(&[], counters.leader_changes.load(Ordering::Relaxed));
        page.family("antfarm_elections_total", "Elections that this queen won.", "cause", &counters.elections);
        page.family("antfarm_assignments_total", "Attempts assigned to foragers.", "class", &counters.assignments);
        page.family("antfarm_results_total", "Instances that finished.", "outcome", &counters.results);
        page.family("antfarm_rejects_total", "Attempts rejected by foragers.", "reason", &counters.rejects);
        page.family("antfarm_reissues_total", "Instances reissued as a new attempt.", "cause", &counters.reissues);
        page.family(
            "antfarm_stale_messages_total",
            "Stale forager messages ignored.",
            "type",
            &counters.stale_messages,
        );
        page.histogram(
            "antfarm_assign_latency_seconds",
            "Time from an instance becoming ready to its assignment being sent.",
            &counters.assign_latency,
        );
        page.histogram(
            "antfarm_commit_latency_seconds",
            "Time from proposing a log entry to applying it.",
            &counters.commit_latency,
        );
        page.gauge("antfarm_is_leader", "1 if a quorum confirmed this queen as leader, otherwise 0.");
        page.value(&[], u64::from(self.leads(replica.read(|state| state.epoch(status.term)))));
        log_metrics(&mut page, log);
        replication_gauges(&mut page, &status);
        page.gauge("antfarm_state_bytes", "Memory used by the replicated state, in bytes.");
        page.value(&[], state_bytes);
        replica.read(|state| state_gauges(&mut page, state, &status));
        health_gauges(&mut page, shared);
        page.finish()
    }
}

fn health_gauges(page: &mut Page, shared: &Shared) {
    let alarms = shared.alarms.all();
    page.gauge("antfarm_alarm", "1 while the alarm is raised for the cluster or any member, otherwise 0.");
    for name in AlarmName::ALL {
        page.value(&[("name", name.as_str())], u8::from(alarms.iter().any(|alarm| alarm.name() == *name)));
    }
    page.gauge("antfarm_critical_alarms", "Number of critical alarms.");
    page.value(&[], alarms.iter().filter(|alarm| alarm.critical).count());
    let resources = shared.capacity.resources(shared.config.id);
    if let Some(bytes) = resources.state_limit_bytes {
        page.gauge("antfarm_state_limit_bytes", "State size above which submissions are refused.");
        page.value(&[], bytes);
    }
    if let Some(bytes) = headroom(&resources, Demand { state_bytes: shared.capacity.state_bytes(), log_bytes: 0 }) {
        page.gauge("antfarm_disk_headroom_bytes", "Free disk space that is not needed for snapshots.");
        page.value(&[], bytes);
    }
}

fn log_metrics(page: &mut Page, log: &dyn LogEngine) {
    page.gauge("antfarm_log_bytes", "Size of the entries in the Raft log, in bytes.");
    page.value(&[], log.log_bytes());
    let syncs = log.sync_times();
    page.sync_times("antfarm_fsync_seconds", "Duration of Raft log fsyncs.", &syncs);
    page.counter("antfarm_fsync_bytes_total", "Raft log bytes synced to disk.");
    page.value(&[], syncs.bytes);
}

fn replication_gauges(page: &mut Page, status: &ReplicaStatus) {
    page.gauge("antfarm_commit_index", "Highest log index known to be committed.");
    page.value(&[], status.commit_index.0);
    page.gauge("antfarm_applied_index", "Highest log index applied to the state.");
    page.value(&[], status.applied_index.0);
    page.gauge("antfarm_log_entries", "Number of entries in the Raft log.");
    page.value(&[], status.last_index.0.saturating_sub(status.purged_index.0));
    page.summary("antfarm_snapshot_seconds", "Time spent writing snapshots.", status.snapshots);
    let meaning = "Time spent applying entries or copying the state for a snapshot. Both block further entries.";
    page.summary("antfarm_apply_seconds", meaning, status.stalls);
    page.gauge("antfarm_apply_longest_seconds", "Longest apply or state copy since this queen started.");
    page.value(&[], status.stalls.longest.as_secs_f64());
}

/// O(foragers).
fn state_gauges(page: &mut Page, state: &State, status: &ReplicaStatus) {
    page.gauge("antfarm_epoch", "Epoch of this queen's current Raft term.");
    page.value(&[], state.epoch(status.term).0);
    page.gauge("antfarm_graphs", "Stored graphs, including finished ones.");
    page.value(&[], state.graph_count() as u64);
    page.gauge("antfarm_ready_nodes", "Instances ready to be assigned.");
    for class in CostClass::ALL {
        page.value(&[("class", class.as_str())], state.ready_count(class));
    }
    let (mut open, mut slots, mut taken) = ([0_u64; CostClass::ALL.len()], 0_u64, 0_u64);
    let states = [
        ForagerState::Ready,
        ForagerState::Draining,
        ForagerState::Suspect,
        ForagerState::Lost,
        ForagerState::Quarantined,
        ForagerState::Stopped,
    ];
    let mut foragers = states.map(|_| 0_u64);
    for forager in state.foragers() {
        for (sum, attempts) in open.iter_mut().zip(&forager.open) {
            *sum += attempts.len() as u64;
        }
        if let Some(position) = states.iter().position(|listed| *listed == state.forager_state(forager)) {
            foragers[position] += 1;
        }
        if !forager.lost {
            slots += u64::from(forager.slots);
            taken += u64::from(forager.open_count());
        }
    }
    page.gauge("antfarm_open_attempts", "Attempts that are assigned or running.");
    for (class, number) in CostClass::ALL.iter().zip(open) {
        page.value(&[("class", class.as_str())], number);
    }
    page.gauge("antfarm_foragers", "Registered foragers.");
    for (state, number) in states.iter().zip(foragers) {
        page.value(&[("state", state.as_str())], number);
    }
    page.gauge("antfarm_slots", "Slots of the foragers that are not lost.");
    page.value(&[("state", "taken")], taken);
    page.value(&[("state", "free")], slots.saturating_sub(taken));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_office_of_another_epoch_is_not_shown_as_leading() {
        let metrics = Metrics::default();
        assert!(!metrics.leads(Epoch(0)), "it waits for the others, or to be added");
        assert!(!metrics.leads(Epoch(8)));
        metrics.set_leader_epoch(Some(Epoch(8)));
        assert!(metrics.leads(Epoch(8)));
        assert!(!metrics.leads(Epoch(9)), "it has voted since, and has not heard of it");
        metrics.set_leader_epoch(None);
        assert!(!metrics.leads(Epoch(8)));
    }
}
