//! The metrics that are read from the queen's components at each scrape.

use antfarm_api::AlarmName;
use antfarm_api::views::Redundancy;
use antfarm_model::{CostClass, GraphNo};
use antfarm_replication::ReplicaStatus;
use antfarm_scheduler::{ForagerState, InstanceState, Pending, RestorePause, State};
use antfarm_storage::LogEngine;
use antfarm_tls::Expiry;

use super::page::Page;
use crate::capacity::watermarks::{Demand, attempt_bytes, headroom};
use crate::shared::Shared;

pub(super) fn add(page: &mut Page, shared: &Shared, status: &ReplicaStatus) {
    log(page, shared.log.as_ref());
    replication(page, status);
    shared.replica.read(|state| work(page, state));
    shared.replica.read(|state| restore(page, state));
    let now = shared.env.monotonic();
    let ages = CostClass::ALL.into_iter().zip(shared.alarms.ready_since());
    let ages = ages.map(|(class, since)| (class.as_str(), now.saturating_sub(since.unwrap_or(now))));
    page.gauges(
        "antfarm_oldest_ready_node_age_seconds",
        "Time that the oldest ready instance has waited.",
        "class",
        ages,
    );
    alarms(page, shared);
    redundancy(page, &shared.redundancy());
    resources(page, shared);
    if let Some(tls) = &shared.tls {
        let Expiry { own, ca, forager } = tls.expiry();
        let all = [("own", own), ("ca", ca)].into_iter().chain(forager.map(|(_, validity)| ("forager", validity)));
        let times = all.map(|(label, validity)| (label, u64::try_from(validity.not_after).unwrap_or(0)));
        let help = "Unix time at which a certificate expires. Of the connected foragers, the one that expires first.";
        page.gauges("antfarm_certificate_expiry_seconds", help, "certificate", times);
    }
}

fn log(page: &mut Page, log: &dyn LogEngine) {
    page.gauge("antfarm_log_bytes", "Size of the entries in the Raft log, in bytes.", log.log_bytes());
    let syncs = log.sync_times();
    page.histogram("antfarm_fsync_seconds", "Duration of Raft log fsyncs.", &syncs);
    page.counter("antfarm_fsync_bytes_total", "Raft log bytes synced to disk.", syncs.bytes);
}

fn replication(page: &mut Page, status: &ReplicaStatus) {
    page.gauge("antfarm_commit_index", "Highest log index known to be committed.", status.commit_index.0);
    page.gauge("antfarm_applied_index", "Highest log index applied to the state.", status.applied_index.0);
    let entries = status.last_index.0.saturating_sub(status.purged_index.0);
    page.gauge("antfarm_log_entries", "Number of entries in the Raft log.", entries);
    page.summary("antfarm_snapshot_seconds", "Time spent writing snapshots.", status.snapshots);
    let help = "Time spent applying entries or copying the state for a snapshot. Both block further entries.";
    page.summary("antfarm_apply_seconds", help, status.stalls);
    let help = "Longest apply or state copy since this queen started.";
    page.gauge("antfarm_apply_longest_seconds", help, status.stalls.longest);
    if status.leader == Some(status.member) {
        let followers = status.members.iter().filter(|(id, _)| **id != status.member);
        let lags = followers.map(|(id, member)| {
            (id.0.to_string(), status.last_index.0.saturating_sub(member.matched_index.unwrap_or_default().0))
        });
        let help = "Entries of the leader's log that a member has not acknowledged. Only on the leader.";
        page.gauges("antfarm_replication_lag_entries", help, "member", lags);
    }
}

/// Adds the gauges for a restored cluster. Takes time linear in the graphs from before the latest restore.
fn restore(page: &mut Page, state: &State) {
    let (mut paused, mut undecided) = (0_u64, 0_u64);
    for graph in state.graphs_before(GraphNo(state.restore_base().unwrap_or(0))) {
        paused += u64::from(graph.restore_pause() == Some(RestorePause::ByRestore));
        undecided += u64::from(graph.counts().of(InstanceState::NeedsDecision));
    }
    page.gauge("antfarm_restore_paused_graphs", "Graphs that a restore paused and nobody has resumed.", paused);
    let help = "Instances of graphs from before the latest restore that need a decision.";
    page.gauge("antfarm_restore_undecided_instances", help, undecided);
}

/// Adds the gauges for the scheduler's work. Takes time linear in the number of foragers.
fn work(page: &mut Page, state: &State) {
    page.gauge("antfarm_graphs", "Stored graphs, including finished ones.", state.graph_count());
    page.gauge("antfarm_failed_graphs", "Stored graphs that failed or expired.", state.failed_graph_count());
    let approvals = state.pending_count(Pending::Approval, None);
    page.gauge("antfarm_pending_approvals", "Approvals that wait for an answer.", approvals);
    let requests = state.request_counts();
    let requests = [("position", requests.positioned), ("caller", requests.keyed)];
    page.gauges("antfarm_remembered_requests", "Requests whose answer is remembered, by kind of key.", "key", requests);
    let ready = CostClass::ALL.map(|class| (class.as_str(), state.ready_count(class)));
    page.gauges("antfarm_ready_nodes", "Instances ready to be assigned.", "class", ready);
    let mut open = CostClass::ALL.map(|class| (class.as_str(), 0));
    let mut foragers = [
        ForagerState::Ready,
        ForagerState::Draining,
        ForagerState::Suspect,
        ForagerState::Lost,
        ForagerState::Quarantined,
        ForagerState::Stopped,
    ]
    .map(|state| (state.as_str(), 0_u64));
    let (mut slots, mut taken) = (0_u64, 0_u64);
    for forager in state.foragers() {
        for ((_, sum), attempts) in open.iter_mut().zip(&forager.open) {
            *sum += attempts.len();
        }
        let shown = state.forager_state(forager).as_str();
        if let Some((_, count)) = foragers.iter_mut().find(|(listed, _)| *listed == shown) {
            *count += 1;
        }
        if !forager.lost {
            slots += u64::from(forager.slots);
            taken += u64::from(forager.open_count());
        }
    }
    page.gauges("antfarm_open_attempts", "Attempts that are assigned or running.", "class", open);
    page.gauges("antfarm_foragers", "Registered foragers.", "state", foragers);
    let penalties = state.foragers().filter(|it| !it.lost).map(|it| &it.standing);
    let count: usize = penalties.map(|it| it.quarantined_tools().count() + it.quarantined_commands().count()).sum();
    page.gauge("antfarm_tool_quarantines", "Quarantined tools and commands, summed over the foragers.", count);
    let slots = [("taken", taken), ("free", slots.saturating_sub(taken))];
    page.gauges("antfarm_slots", "Slots of the foragers that are not lost.", "state", slots);
}

fn redundancy(page: &mut Page, redundancy: &Redundancy) {
    let help = "Voters that may still fail at once. Also 0 without a majority.";
    page.gauge("antfarm_failure_tolerance", help, redundancy.failure_tolerance.unwrap_or(0));
    page.gauge("antfarm_spare_queens", "Spare queens that respond.", redundancy.spares);
    let generations = redundancy.members.iter().map(|member| (member.id.to_string(), u64::from(member.generation)));
    page.gauges("antfarm_member_generation", "How often a member has replaced its disk.", "member", generations);
}

fn alarms(page: &mut Page, shared: &Shared) {
    let alarms = shared.alarms.all();
    let by_name = |only_critical: bool| {
        let alarms = &alarms;
        AlarmName::ALL.iter().map(move |name| {
            let is_raised = alarms.iter().any(|alarm| alarm.name() == *name && (alarm.critical || !only_critical));
            (name.as_str(), u64::from(is_raised))
        })
    };
    let help = "1 while the alarm is raised for the cluster or any member, otherwise 0.";
    page.gauges("antfarm_alarm", help, "name", by_name(false));
    page.gauges("antfarm_alarm_critical", "1 while the alarm is critical, otherwise 0.", "name", by_name(true));
    let critical = alarms.iter().filter(|alarm| alarm.critical).count();
    page.gauge("antfarm_critical_alarms", "Number of critical alarms.", critical);
}

fn resources(page: &mut Page, shared: &Shared) {
    let resources = shared.capacity.resources(shared.config.id);
    if let Some(bytes) = resources.state_limit_bytes {
        page.gauge("antfarm_state_limit_bytes", "State size above which submissions are refused.", bytes);
    }
    let attempts = shared.replica.read(antfarm_scheduler::State::open_count) as u64;
    let reserved = attempts * attempt_bytes(&shared.settings.current().limits);
    page.gauge("antfarm_state_reserved_bytes", "Memory reserved for the results of open attempts.", reserved);
    let help = "How long a failed or expired graph is kept while there is room.";
    page.gauge("antfarm_failed_retention_seconds", help, shared.settings.failed_retention().to_std());
    let help = "Failed graphs whose retention this queen ended early, to make room.";
    page.counter("antfarm_failed_graphs_released_total", help, shared.capacity.released_count());
    let working = shared.capacity.operations().taken_bytes() + shared.capacity.responses().taken_bytes();
    page.gauge("antfarm_working_reserved_bytes", "Memory reserved for large operations and responses.", working);
    if let Some(bytes) = resources.disk_free_bytes {
        page.gauge("antfarm_disk_free_bytes", "Free space on the data directory's file system.", bytes);
    }
    if let Some(bytes) = headroom(&resources, Demand { state_bytes: shared.capacity.state_bytes(), log_bytes: 0 }) {
        page.gauge("antfarm_disk_headroom_bytes", "Free disk space that is not needed for snapshots.", bytes);
    }
}
