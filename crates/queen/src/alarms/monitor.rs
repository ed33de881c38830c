//! Collects the observations for the alarm rules. Never waits for the state's lock, the disk or the network.

use std::collections::VecDeque;
use std::time::Duration;

use antfarm_model::LogIndex;
use antfarm_replication::ReplicaStatus;
use antfarm_storage::SyncTimes;
use antfarm_tls::Tls;

use super::rules::{self, Observations};
use crate::settings;
use crate::shared::Shared;

/// The sampling interval. Durations are counted in ticks, not read from a clock, so a pause of this process raises no
/// alarm.
const TICK: Duration = Duration::from_millis(250);

/// The number of ticks over which fsync times are averaged.
const SYNC_WINDOW: usize = 40;

/// If a cluster has had a leader but no replicated settings for this long, it is assumed to be at feature level 1.
const REPLICATION_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
struct Monitor {
    observed: Observations,
    applied: LogIndex,
    syncs: VecDeque<SyncTimes>,
    /// How long the cluster has had a leader but no replicated settings.
    unreplicated_for: Duration,
}

pub(super) async fn run(shared: &Shared) {
    let mut monitor = Monitor::default();
    monitor.observed.member = shared.config.id.0;
    loop {
        let status = shared.replica.status();
        monitor.observe_members(shared, &status);
        monitor.observe_progress(shared, &status);
        monitor.observe_resources(shared);
        monitor.observe_certificates(shared);
        monitor.observe_settings(shared, &status);
        monitor.observed.store.observe(&shared.store);
        monitor.observed.archive.observe(&shared.store);
        monitor.observed.lost_data.observe(shared, &status);
        monitor.observed.health.observe(shared, &status);
        monitor.observed.notify_problems = shared.notifier.problems();
        shared.alarms.publish(rules::evaluate(&monitor.observed));
        tokio::time::sleep(TICK).await;
    }
}

impl Monitor {
    fn observe_members(&mut self, shared: &Shared, status: &ReplicaStatus) {
        let observed = &mut self.observed;
        (observed.peers, observed.work) = {
            let alarm_state = shared.alarms.alarm_state();
            (alarm_state.peers.clone(), alarm_state.work.clone())
        };
        observed.regressed = shared.replica.log_regressions().iter().map(|one| (one.member, one.repaired)).collect();
        let before = std::mem::take(&mut observed.raft_silent_for);
        if status.leader == Some(status.member) {
            for (id, member) in status.members.iter().filter(|(id, _)| **id != status.member) {
                let counted = before.get(id).map_or(TICK, |silent| *silent + TICK);
                observed.raft_silent_for.insert(*id, member.heard.map_or(counted, |ago| ago.min(counted)));
            }
        }
    }

    fn observe_progress(&mut self, shared: &Shared, status: &ReplicaStatus) {
        let observed = &mut self.observed;
        observed.expected_delay = shared.config.raft.election_timeout_max.to_std() + shared.replica.latency().commit();
        // Use the leader's report too: only the leader knows of unreplicated entries and whether a quorum responds.
        let report = status.leader.and_then(|leader| observed.peers.get(&leader)?.report.as_ref());
        let theirs = report.map(|report| &report.status).filter(|theirs| theirs.term == status.term);
        let last = status.last_index.max(status.commit_index).0.max(theirs.map_or(0, |theirs| theirs.last_log_index));
        let applied = *shared.replica.applied().borrow();
        let has_advanced = std::mem::replace(&mut self.applied, applied) != applied;
        observed.pending_entries = last.saturating_sub(applied.0);
        tick_while(&mut observed.pending_for, observed.pending_entries > 0 && !has_advanced);
        let has_leader = match status.leader {
            Some(leader) if leader == status.member => shared.is_confirmed_leader() && shared.metrics.is_leading(),
            Some(leader) => {
                shared.is_receiving_commits() && theirs.is_none_or(|theirs| theirs.leader == Some(leader.0))
            }
            None => false,
        };
        let takes_part = status.members.contains_key(&status.member) && !shared.replica.health().is_barred();
        tick_while(&mut observed.leaderless_for, !has_leader && takes_part);
    }

    fn observe_resources(&mut self, shared: &Shared) {
        let (observed, latest) = (&mut self.observed, shared.log.sync_times());
        let oldest = self.syncs.back().copied().unwrap_or(latest);
        self.syncs.push_front(latest);
        self.syncs.truncate(SYNC_WINDOW);
        let [now, then] = [latest, oldest].map(|times| times.counts.iter().sum::<u64>());
        observed.syncs = u32::try_from(now - then).unwrap_or(u32::MAX);
        observed.sync_time = latest.total.saturating_sub(oldest.total);
        observed.disk_stalled_for = shared.replica.disk_stalled_for().min(observed.disk_stalled_for + TICK);
        observed.resources = shared.capacity.resources(shared.config.id);
        observed.state_bytes = shared.capacity.state_bytes();
        observed.largest_graph = shared.capacity.large_graphs().pop().map(|graph| (graph.bytes, graph.id));
    }

    fn observe_certificates(&mut self, shared: &Shared) {
        let Some(expiry) = shared.tls.as_ref().map(Tls::expiry) else { return };
        let (observed, id) = (&mut self.observed, shared.config.id);
        observed.now = (shared.env.wall_ms() / 1_000).cast_signed();
        observed.certificates = vec![
            (format!("the CA certificate of queen {id}"), expiry.ca),
            (format!("the certificate of queen {id}"), expiry.own),
        ];
        observed
            .certificates
            .extend(expiry.forager.map(|(name, validity)| (format!("the certificate of forager {name}"), validity)));
    }

    fn observe_settings(&mut self, shared: &Shared, status: &ReplicaStatus) {
        let (own, peers) = (shared.settings.configured(), &self.observed.peers);
        let file_of = |id| {
            if id == status.member { Some(&own) } else { Some(&peers.get(&id)?.report.as_ref()?.status.settings) }
        };
        let voters = status.members.iter().filter(|(_, member)| member.voter);
        shared.settings.observe_voters(voters.map(|(id, _)| file_of(*id)));
        // Until the settings are replicated, those in the leader's file apply, so compare this queen's file with the
        // leader's.
        self.observed.setting_differences = match status.leader.and_then(file_of) {
            Some(leaders) if !shared.settings.is_replicated() => settings::differences(&own, leaders),
            Some(_) | None => shared.settings.differences(),
        };
        tick_while(&mut self.unreplicated_for, status.leader.is_some() && !shared.settings.is_replicated());
        let is_level_1 = self.unreplicated_for >= REPLICATION_TIMEOUT;
        self.observed.inactive_settings = if is_level_1 { shared.settings.needing_replication() } else { Vec::new() };
    }
}

/// Adds a tick to `duration` while a condition holds, and resets it otherwise.
pub(super) fn tick_while(duration: &mut Duration, holds: bool) {
    *duration = if holds { *duration + TICK } else { Duration::ZERO };
}
