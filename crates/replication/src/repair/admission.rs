//! Keeps an empty replica out of Raft until it is certain that no other disk has voted under its id.

use std::time::Duration;

use antfarm_env::Net;
use antfarm_planted::{Bug, planted};
use antfarm_storage::LogEngine;
use futures_util::future::{BoxFuture, join_all};
use tokio::sync::watch;
use tokio::time::sleep;

use crate::config::ReplicaConfig;
use crate::core::RaftCore;
use crate::error::Failure;
use crate::identity::{Identity, is_empty};
use crate::levels::INITIAL_LEVEL;
use crate::raft_id::RaftId;
use crate::transport::{DescriptionV3, Refusal, SenderV3, inquire, inquire_as};

/// Interval between two rounds of inquiries, plus jitter.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Two successive rounds of [`majority_would_repair`] must agree. The pause between them exceeds the time for which a
/// leader still counts a member that has just stopped towards its quorum.
const SURVEY_ROUNDS: u32 = 4;
const SURVEY_PAUSE: Duration = Duration::from_secs(2);

/// Why an empty replica takes no part in its cluster yet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Waiting {
    /// No queen with data responds, and not all initial members are known to be empty.
    #[error(
        "no queen with data responds. Start the others: a new cluster needs all its initial members. If a majority has \
         lost its data, run `antfarm cluster recover` on a survivor"
    )]
    ForPeers,
    /// The cluster does not know this member id.
    #[error("it is not a member yet; `antfarm cluster add` adds it")]
    ToBeAdded,
    /// The queens with data have no leader.
    #[error(
        "the queens with data have no leader, and a repair needs a majority of the voters. Start the others; if their \
         data is lost too, run `antfarm cluster recover` on a survivor"
    )]
    ForQuorum,
    /// Another process responds under this member id.
    #[error("another queen is running under its member id; stop this copy, or give it a new id")]
    ForSilence,
    /// A member has self-repair off, or the cluster is below level 3.
    #[error("a repair needs `repair.enabled = true` on all queens, and feature level 3 (`antfarm cluster upgrade`)")]
    ForPermission,
    /// The member id has no further generation.
    #[error("its member id is above 4294967295 or was repaired 65535 times; replace it under a new id")]
    ForNewId,
    /// The leader has yet to act.
    #[error(
        "its repair has not started. Repairs run one at a time and `repair.interval` apart; also check its Raft address \
         in `antfarm cluster status`"
    )]
    ForLeader,
    /// The replica has stored a new generation, and must be started again.
    #[error("it has received a new Raft identity, and must be started again")]
    ForRestart,
}

/// Whether this replica may take part in Raft.
pub(crate) struct Admission {
    waiting: watch::Sender<Option<Waiting>>,
    /// The Raft id that a leader has given this disk.
    granted: watch::Sender<Option<RaftId>>,
}

impl Admission {
    pub(crate) fn new(is_needed: bool) -> Self {
        Self { waiting: watch::Sender::new(is_needed.then_some(Waiting::ForPeers)), granted: watch::Sender::default() }
    }

    pub(crate) fn waiting(&self) -> Option<Waiting> {
        *self.waiting.borrow()
    }

    pub(crate) fn is_pending(&self) -> bool {
        self.waiting().is_some()
    }

    pub(crate) fn grant(&self, id: RaftId) {
        self.granted.send_replace(Some(id));
    }
}

/// Whether another disk may have held `id`. Only the disks that bootstrap a cluster store its initial level, and a
/// later generation is given to one disk.
pub(crate) fn needs_admission(id: RaftId, engine: &dyn LogEngine) -> bool {
    !planted(Bug::EmptyQueenVotes) && id.generation() == 0 && is_empty(engine) && engine.fact(INITIAL_LEVEL).is_none()
}

/// Returns once the replica may use its Raft id. If it gets another one, it stores that and fails, because a running
/// openraft instance cannot change its id.
pub(crate) async fn await_admission(core: &RaftCore) -> Result<(), Failure> {
    let admission = &core.context.admission;
    if !admission.is_pending() {
        return Ok(());
    }
    let mut granted = admission.granted.subscribe();
    let id = tokio::select! {
        biased;
        Some(id) = async { *granted.wait_for(Option::is_some).await.ok()? } => id,
        polled = poll_peers(core) => polled.map(|()| core.id())?,
    };
    if id == core.id() {
        admission.waiting.send_replace(None);
        return Ok(());
    }
    let identity = Identity { id, ..core.context.identity.clone() };
    identity.save(core.engine.as_ref()).await.map_err(|error| Failure::Storage(error.to_string()))?;
    tracing::info!(generation = id.generation(), "the leader has given this queen a new Raft identity; restarting");
    admission.waiting.send_replace(Some(Waiting::ForRestart));
    Err(Failure::Refused { member: id.member(), reason: Waiting::ForRestart.to_string() })
}

/// Polls the configured peers until their responses show that this replica needs no leader's admission.
async fn poll_peers(core: &RaftCore) -> Result<(), Failure> {
    let (context, addresses) = (&core.context, core.config.peer_addresses());
    let mut logged = Vec::new();
    loop {
        let responses = join_all(addresses.iter().map(|address| inquire(context, None, address))).await;
        for (address, response) in addresses.iter().zip(&responses) {
            match response {
                Some(Ok(DescriptionV3::Member { sender: SenderV3::Removed, .. })) => return Err(Failure::Removed),
                Some(Err(refusal @ Refusal::OtherCluster { .. })) => {
                    return Err(Failure::NotTaken { address: address.clone(), reason: refusal.to_string() });
                }
                Some(_) | None => {}
            }
        }
        let Some(waiting) = reason_to_wait(&responses, core.config.join.is_empty()) else { return Ok(()) };
        context.admission.waiting.send_replace(Some(waiting));
        if !logged.contains(&waiting) {
            logged.push(waiting);
            tracing::info!("this queen has no data: {waiting}");
        }
        sleep(POLL_INTERVAL + context.env.jitter(POLL_INTERVAL)).await;
    }
}

/// Whether the other members have a leader without this one, which is not running, and would repair it if it started
/// empty. Takes a few seconds.
pub fn majority_would_repair<'a>(net: &'a Net, config: &'a ReplicaConfig) -> BoxFuture<'a, bool> {
    Box::pin(async move {
        let own = Identity { cluster: config.cluster.clone(), id: RaftId::first(config.member), disk: 0 };
        let (addresses, mut agreed_before) = (config.peer_addresses(), false);
        for _ in 0..SURVEY_ROUNDS {
            let responses = join_all(addresses.iter().map(|address| inquire_as(net, &own, None, address))).await;
            let agrees = reason_to_wait(&responses, false) == Some(Waiting::ForLeader);
            if std::mem::replace(&mut agreed_before, agrees) && agrees {
                return true;
            }
            sleep(SURVEY_PAUSE.max(config.election_timeout_max * 2)).await;
        }
        false
    })
}

/// Evaluates one round of inquiries. `None` if the cluster is new, newly restored, or too old to admit anyone.
fn reason_to_wait(responses: &[Option<Result<DescriptionV3, Refusal>>], is_initial: bool) -> Option<Waiting> {
    let (mut empty, mut is_restored, mut has_old_release) = (0, false, false);
    let (mut senders, mut any_leader, mut allowing) = (Vec::new(), false, 0);
    for response in responses.iter().flatten() {
        match *response {
            Ok(DescriptionV3::Empty { .. }) => empty += 1,
            Ok(DescriptionV3::Restored) => is_restored = true,
            Ok(DescriptionV3::Starting) => {}
            Ok(DescriptionV3::Member { has_leader, allows_repairs, sender }) => {
                senders.push(sender);
                any_leader |= has_leader;
                allowing += usize::from(allows_repairs);
            }
            Err(ref refusal) => has_old_release |= matches!(refusal, Refusal::OtherProtocol { .. }),
        }
    }
    if has_old_release && allowing == 0 {
        return None; // the disk ids in the handshake still keep a wiped member out
    }
    if senders.is_empty() {
        let is_new = is_initial && (is_restored || empty == responses.len());
        return (!is_new).then_some(Waiting::ForPeers);
    }
    let reasons = [
        (senders.contains(&SenderV3::Alive), Waiting::ForSilence),
        (!any_leader, Waiting::ForQuorum),
        (senders.iter().all(|sender| *sender == SenderV3::Unknown), Waiting::ToBeAdded),
        (senders.contains(&SenderV3::Exhausted), Waiting::ForNewId),
        (allowing < senders.len(), Waiting::ForPermission),
    ];
    reasons.into_iter().find_map(|(applies, reason)| applies.then_some(reason)).or(Some(Waiting::ForLeader))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_empty_replica_admits_itself_only_to_a_new_or_restored_cluster_or_an_old_release() {
        let (empty, restored) =
            (Some(Ok(DescriptionV3::Empty { disk: 1, max_level: 3 })), Some(Ok(DescriptionV3::Restored)));
        let member =
            Some(Ok(DescriptionV3::Member { has_leader: false, allows_repairs: true, sender: SenderV3::Silent }));
        let old = Some(Err(Refusal::OtherProtocol { ours: 2, theirs: 3 }));
        for (one, other, is_initial, expected) in [
            (&empty, &empty, true, None),
            (&empty, &empty, false, Some(Waiting::ForPeers)),
            (&empty, &None, true, Some(Waiting::ForPeers)),
            (&empty, &member, true, Some(Waiting::ForQuorum)),
            (&empty, &Some(Ok(DescriptionV3::Starting)), true, Some(Waiting::ForPeers)),
            (&restored, &Some(Ok(DescriptionV3::Starting)), true, None),
            (&restored, &None, true, None),
            (&restored, &member, true, Some(Waiting::ForQuorum)),
            (&old, &None, false, None),
            (&old, &member, true, Some(Waiting::ForQuorum)),
        ] {
            assert_eq!(reason_to_wait(&[one.clone(), other.clone()], is_initial), expected, "{one:?}, {other:?}");
        }
    }
}
