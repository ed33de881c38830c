//! Converts openraft's metrics to this crate's types.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use antfarm_model::{LogIndex, MemberId};
use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use openraft::{Instant, RaftMetrics, ServerState};

use crate::durations::Timed;
use crate::error::Failure;
use crate::member::RaftMember;
use crate::raft_id::RaftId;
use crate::status::{Leadership, MemberStatus, ReplicaStatus};
use crate::types::{LogId, StoredMembership, Types, Vote};

type Receiver = WatchReceiverOf<Types, RaftMetrics<Types>>;

/// The latest metrics of a replica. They can be stale, so use them only as hints.
#[derive(Clone)]
pub(crate) struct Metrics {
    member: RaftId,
    receiver: Receiver,
    /// The highest commit index reported so far.
    commit_index: Arc<AtomicU64>,
}

/// A member's part in the cluster. Tasks wait for it to change, because openraft's server metrics also change with each
/// message from the leader.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Role {
    pub(crate) vote: Option<Vote>,
    state: ServerState,
    /// The entries of the effective and the committed configuration.
    configurations: [Option<LogId>; 2],
}

impl Role {
    pub(crate) fn term(&self) -> u64 {
        self.vote.map_or(0, |vote| vote.leader_id.term)
    }
}

impl Metrics {
    pub(crate) fn new(member: RaftId, receiver: Receiver) -> Self {
        Self { member, receiver, commit_index: Arc::default() }
    }

    /// A receiver that is notified when the metrics change.
    pub(crate) fn receiver(&self) -> Receiver {
        self.receiver.clone()
    }

    fn read<T>(&self, f: impl FnOnce(&RaftMetrics<Types>) -> T) -> T {
        f(&self.receiver.borrow_watched())
    }

    pub(crate) fn role(&self) -> Role {
        self.read(|metrics| Role {
            vote: Some(metrics.vote),
            state: metrics.state,
            configurations: [*metrics.membership_config.log_id(), *metrics.committed_membership_config.log_id()],
        })
    }

    pub(crate) fn leadership(&self) -> Leadership {
        self.read(|metrics| {
            if metrics.state == ServerState::Leader {
                Leadership::Leading { term: metrics.current_term }
            } else {
                Leadership::Following { leader: leader(metrics) }
            }
        })
    }

    pub(crate) fn failure(&self) -> Option<Failure> {
        self.read(|metrics| match &metrics.running_state {
            Ok(()) => None,
            Err(Fatal::StorageError(error)) => Some(Failure::Storage(error.to_string())),
            Err(Fatal::Panicked | Fatal::Stopped) => Some(Failure::Panicked),
        })
    }

    pub(crate) fn quorum_acked(&self) -> Option<Duration> {
        self.read(quorum_acked)
    }

    /// The voters of the effective configuration.
    pub(crate) fn voters(&self) -> BTreeMap<RaftId, RaftMember> {
        self.read(|metrics| {
            let membership = metrics.membership_config.membership();
            let voters = membership.voter_ids().filter_map(|id| Some((RaftId(id), membership.get_node(&id)?.clone())));
            voters.collect()
        })
    }

    /// Updates `known` to the current members, and returns whether it changed.
    pub(crate) fn update_members(&self, known: &mut BTreeMap<RaftId, RaftMember>) -> bool {
        self.read(|metrics| {
            let members = || metrics.membership_config.nodes().map(|(id, member)| (RaftId(*id), member));
            let has_changed = !members().eq(known.iter().map(|(id, member)| (*id, member)));
            if has_changed {
                *known = members().map(|(id, member)| (id, member.clone())).collect();
            }
            has_changed
        })
    }

    /// The effective configuration.
    pub(crate) fn configuration(&self) -> Arc<StoredMembership> {
        self.read(|metrics| metrics.membership_config.clone())
    }

    /// The last entry that a member has acknowledged. Only the leader knows this.
    pub(crate) fn matched(&self, member: RaftId) -> Option<LogIndex> {
        self.read(|metrics| matched(metrics, member))
    }

    /// The last entry that is both committed and in this member's log.
    pub(crate) fn applicable(&self) -> LogIndex {
        self.read(|metrics| index(metrics.local_committed))
    }

    /// The highest commit index seen so far. openraft's `cluster_committed` is non-monotonic, because a new leader's
    /// value can be lower than its predecessor's.
    fn commit_index(&self, metrics: &RaftMetrics<Types>) -> LogIndex {
        let LogIndex(current) = index(metrics.cluster_committed).max(index(metrics.local_committed));
        LogIndex(self.commit_index.fetch_max(current, Ordering::Relaxed).max(current))
    }

    pub(crate) fn status(&self) -> ReplicaStatus {
        self.read(|metrics| {
            let membership = metrics.membership_config.membership();
            let voters: Vec<u64> = membership.voter_ids().collect();
            let member = |(id, member): (&u64, &RaftMember)| {
                let status = MemberStatus {
                    member: member.addresses(),
                    voter: voters.contains(id),
                    matched_index: matched(metrics, RaftId(*id)),
                    heard: heard(metrics, *id),
                };
                (RaftId(*id).member(), status)
            };
            ReplicaStatus {
                member: self.member.member(),
                leader: leader(metrics),
                term: metrics.current_term,
                initialised: !voters.is_empty(),
                configuration_index: index(*metrics.membership_config.log_id()),
                members: membership.nodes().map(member).collect(),
                last_index: LogIndex(metrics.last_log_index.unwrap_or(0)),
                commit_index: self.commit_index(metrics),
                applied_index: index(metrics.last_applied),
                snapshot_index: index(metrics.snapshot),
                purged_index: index(metrics.purged),
                quorum_acked: quorum_acked(metrics),
                snapshots: Timed::default(),
                stalls: Timed::default(),
            }
        })
    }
}

/// The presumed leader. Returns this member only if it leads now, not if it merely won an election before restarting.
fn leader(metrics: &RaftMetrics<Types>) -> Option<MemberId> {
    let leads = metrics.state == ServerState::Leader;
    metrics.current_leader.filter(|leader| leads || *leader != metrics.id).map(|leader| RaftId(leader).member())
}

fn is_alone(metrics: &RaftMetrics<Types>) -> bool {
    metrics.membership_config.voter_ids().all(|id| id == metrics.id)
}

fn quorum_acked(metrics: &RaftMetrics<Types>) -> Option<Duration> {
    if metrics.state != ServerState::Leader {
        return None;
    }
    if is_alone(metrics) {
        return Some(Duration::ZERO);
    }
    metrics.last_quorum_acked.as_ref().map(|acked| acked.elapsed())
}

fn matched(metrics: &RaftMetrics<Types>, id: RaftId) -> Option<LogIndex> {
    let replication = metrics.replication.as_ref()?;
    replication.get(&id.0).copied().flatten().map(|matched| LogIndex(matched.index))
}

fn heard(metrics: &RaftMetrics<Types>, id: u64) -> Option<Duration> {
    let heartbeat = metrics.heartbeat.as_ref()?;
    heartbeat.get(&id)?.as_ref().map(|heard| heard.elapsed())
}

fn index(id: Option<LogId>) -> LogIndex {
    LogIndex(id.map_or(0, |id| id.index))
}

#[cfg(test)]
mod tests {
    use openraft::async_runtime::watch::WatchSender;
    use openraft::type_config::TypeConfigExt;

    use super::*;
    use crate::types::log_id;

    #[test]
    fn the_commit_index_does_not_decrease_when_a_new_leader_reports_a_lower_one() {
        let (sender, receiver) = Types::watch_channel(RaftMetrics::<Types>::new_initial(1));
        let metrics = Metrics::new(RaftId(1), receiver);
        let reported = [138, 137, 143].map(|index| {
            let cluster_committed = Some(log_id(1, index));
            assert!(sender.send(RaftMetrics { cluster_committed, ..RaftMetrics::new_initial(1) }).is_ok());
            metrics.clone().status().commit_index.0
        });
        assert_eq!(reported, [138, 138, 143]);
    }
}
