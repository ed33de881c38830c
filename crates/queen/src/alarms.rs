//! Named alarms: conditions that need an operator's attention.
//!
//! On every queen, `monitor.rs` collects observations of the queen itself, of the other members (`peers.rs`) and of the
//! waiting work (`work.rs`). `rules.rs` and `store.rs` turn the observations into alarms. Queens exchange their alarms
//! over HTTP, so every queen reports all alarms even while Raft cannot commit.

mod archive;
mod backup;
mod health;
mod lost_data;
mod monitor;
mod peers;
mod rules;
mod store;
#[cfg(test)]
mod tests;
mod work;

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_api::views::Alarm;
use antfarm_model::{CostClass, MemberId};

pub(crate) use self::lost_data::NEEDS_ACCEPTANCE;
use self::peers::Peer;
use self::work::WorkScan;
use crate::shared::Shared;

/// The current alarms, as one queen knows them.
#[derive(Default)]
pub(crate) struct Alarms(Mutex<AlarmState>);

#[derive(Default)]
struct AlarmState {
    own: Vec<Alarm>,
    all: Vec<Alarm>,
    peers: BTreeMap<MemberId, Peer>,
    work: WorkScan,
    /// When a forager last reported that it refuses this cluster.
    refused_at: Option<Duration>,
    ready_since: [Option<Duration>; CostClass::ALL.len()],
}

/// Keeps the alarms up to date. Never returns.
pub(crate) async fn run(shared: Shared) {
    tokio::join!(monitor::run(&shared), peers::run(&shared), work::run(&shared));
}

impl Alarms {
    /// The alarms that this queen has raised.
    pub(crate) fn own(&self) -> Vec<Alarm> {
        self.alarm_state().own.clone()
    }

    /// The alarms of this queen and of all members that it reaches.
    pub(crate) fn all(&self) -> Vec<Alarm> {
        self.alarm_state().all.clone()
    }

    /// This queen's own `commit_stalled` alarm, if it is raised.
    pub(crate) fn stall(&self) -> Option<Alarm> {
        self.alarm_state().own.iter().find(|alarm| alarm.name() == AlarmName::CommitStalled).cloned()
    }

    /// Whether any member has raised `refused_by_foragers`.
    fn is_refused(&self) -> bool {
        self.alarm_state().all.iter().any(|alarm| alarm.name() == AlarmName::RefusedByForagers)
    }

    pub(crate) fn record_refusal(&self, now: Duration) {
        self.alarm_state().refused_at = Some(now);
    }

    /// Another member's version and its lag in entries, if it responded to the last poll.
    pub(crate) fn version_and_lag(&self, id: MemberId) -> Option<(String, u64)> {
        let alarm_state = self.alarm_state();
        let peer = alarm_state.peers.get(&id).filter(|peer| peer.silent_for.is_zero())?;
        Some((peer.report.as_ref()?.status.version.clone(), peer.lag_entries))
    }

    /// How many committed entries this queen had not applied, as of the latest polls of its peers.
    pub(crate) fn own_lag(&self) -> u64 {
        let alarm_state = self.alarm_state();
        alarm_state
            .peers
            .values()
            .filter(|peer| peer.silent_for.is_zero())
            .map(|peer| peer.own_lag_entries)
            .max()
            .unwrap_or(0)
    }

    /// How far the median of the members' clocks is ahead of this queen's. Zero unless there are at least three.
    pub(crate) fn median_skew_ms(&self) -> i64 {
        let alarm_state = self.alarm_state();
        let reports = alarm_state.peers.values().filter_map(|peer| peer.report.as_ref());
        let mut skews: Vec<i64> = reports.map(|report| report.skew_ms).chain([0]).collect();
        skews.sort_unstable();
        if skews.len() < 3 { 0 } else { skews[skews.len() / 2] }
    }

    /// For each cost class, the monotonic time at which its oldest ready instance began to wait.
    pub(crate) fn ready_since(&self) -> [Option<Duration>; CostClass::ALL.len()] {
        self.alarm_state().ready_since
    }

    /// Replaces this queen's alarms, merges in those of its peers, and logs the changes.
    fn publish(&self, own: Vec<Alarm>) {
        let mut alarm_state = self.alarm_state();
        let reports = alarm_state.peers.values().filter_map(|peer| peer.report.as_ref());
        let mut all: Vec<_> = own.iter().chain(reports.flat_map(|report| &report.status.alarms)).cloned().collect();
        all.sort_by(|a, b| (key(a), !a.critical).cmp(&(key(b), !b.critical)));
        all.dedup_by(|a, b| key(a) == key(b));
        alarm_state.own = own;
        let before = std::mem::replace(&mut alarm_state.all, all.clone());
        drop(alarm_state);
        for alarm @ Alarm { name, member, critical, message } in &all {
            if !before.iter().any(|old| key(old) == key(alarm) && old.critical == *critical) {
                tracing::warn!(name, member, critical, "alarm raised: {message}");
            }
        }
        for old in before.iter().filter(|old| !all.iter().any(|alarm| key(alarm) == key(old))) {
            tracing::info!(name = old.name, member = old.member, "alarm cleared");
        }
    }

    fn alarm_state(&self) -> MutexGuard<'_, AlarmState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn key(alarm: &Alarm) -> (&str, Option<u64>) {
    (&alarm.name, alarm.member)
}
