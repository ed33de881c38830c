//! Polls the other members for their status.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_api::views::Checkpoint;
use antfarm_model::MemberId;
use tokio::time::sleep;

use super::rules::UNREACHABLE_AFTER;
use crate::peers::Report;
use crate::shared::Shared;

const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(3);

/// The results of polling another member.
#[derive(Debug, Clone, Default)]
pub(super) struct Peer {
    /// The peer's last response. Cleared after `UNREACHABLE_AFTER` without a response.
    pub(super) report: Option<Report>,
    /// The time spent on failed polls since the peer's last response.
    pub(super) silent_for: Duration,
    /// The log index of the latest common checkpoint, if the peer's digest differs from this queen's there.
    pub(super) differs_at: Option<u64>,
    /// The number of entries that were committed on this queen before the last poll but not applied on the peer.
    pub(super) lag_entries: u64,
    /// The number of entries that were committed on the peer but not applied on this queen.
    pub(super) own_lag_entries: u64,
}

/// Polls each member independently, so that an unresponsive one does not delay the others.
pub(super) async fn run(shared: &Shared) {
    tokio::join!(forget_removed(shared), shared.for_each_peer(|id, address| poll(shared, id, address)));
}

async fn forget_removed(shared: &Shared) {
    let mut changes = shared.replica.members();
    while changes.changed().await.is_ok() {
        let members = changes.borrow_and_update().clone();
        shared.alarms.alarm_state().peers.retain(|id, _| {
            if !members.contains_key(id) {
                shared.capacity.remove_report(*id);
            }
            members.contains_key(id)
        });
    }
}

async fn poll(shared: &Shared, id: MemberId, address: String) {
    // When the member last responded. If it responds again after a gap, this queen merges in the member's history of
    // leaders, drills and throughput, to get any records that it missed.
    let mut responded_at: Option<Duration> = None;
    loop {
        let (began, applied_bytes) = (shared.env.monotonic(), shared.capacity.applied_bytes());
        let committed = shared.replica.status().commit_index.0;
        let report = shared.request_report(id, &address, TIMEOUT).await;
        // Cap the duration, so that a pause of this process does not make the peer look unreachable.
        let took = shared.env.monotonic().saturating_sub(began).min(TIMEOUT);
        let mut peer = shared.alarms.alarm_state().peers.get(&id).cloned().unwrap_or_default();
        let now = shared.env.monotonic();
        let has_reconnected =
            report.is_some() && responded_at.replace(now).is_none_or(|at| now.saturating_sub(at) > 2 * INTERVAL);
        if let Some(report) = report {
            peer.lag_entries = committed.saturating_sub(report.status.applied_index);
            peer.own_lag_entries = report.status.commit_index.saturating_sub(shared.replica.status().applied_index.0);
            shared.capacity.report(id, report.status.resources, applied_bytes);
            // Different versions may compute different digests of the same state.
            if report.status.version == env!("CARGO_PKG_VERSION") {
                peer.compare(&shared.checkpoints(), &report.status.checkpoints);
            }
            (peer.report, peer.silent_for) = (Some(report), Duration::ZERO);
        } else {
            peer.silent_for += took.max(INTERVAL);
            if peer.silent_for >= UNREACHABLE_AFTER {
                peer.report = None;
                shared.capacity.remove_report(id);
            }
        }
        shared.alarms.alarm_state().peers.insert(id, peer);
        if has_reconnected && let Some(history) = shared.request_history(&address, TIMEOUT).await {
            shared.history.merge(history);
        }
        sleep(INTERVAL.saturating_sub(took)).await;
    }
}

impl Peer {
    /// Compares the digests at the latest common checkpoint. If there is none, keeps the previous result.
    fn compare(&mut self, ours: &[Checkpoint], theirs: &[Checkpoint]) {
        let theirs: BTreeMap<_, _> = theirs.iter().map(|checkpoint| (checkpoint.index, &checkpoint.digest)).collect();
        if let Some(latest) = ours.iter().rfind(|ours| theirs.contains_key(&ours.index)) {
            self.differs_at = (*theirs[&latest.index] != latest.digest).then_some(latest.index);
        }
    }
}
