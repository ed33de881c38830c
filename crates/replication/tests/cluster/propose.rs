//! Tests of how proposals are ordered and refused.

use std::sync::Arc;

use antfarm_model::{Epoch, LogIndex};
use antfarm_replication::ProposeError;

use crate::harness::{Cluster, entry, propose};

#[tokio::test(start_paused = true)]
async fn a_proposal_with_the_wrong_epoch_is_refused_and_nothing_is_appended() {
    let cluster = Cluster::running(3).await;
    let (leader, leadership) = cluster.leader().await;
    let replica = &cluster.replicas[&leader];
    let before = cluster.commit().await;
    for epoch in [Epoch(leadership.epoch.0 - 1), Epoch(leadership.epoch.0 + 1), Epoch(0)] {
        let refused = propose(replica, epoch).await.await;
        assert_eq!(refused, Err(ProposeError::NotLeading { leader: None }));
    }
    let generation = replica.propose(&entry(Epoch(leadership.epoch.0 | 1 << 48))).await;
    assert!(matches!(generation, Err(ProposeError::NotLeading { .. })), "it is of another generation");
    assert_eq!(cluster.commit().await, LogIndex(before.0 + 1));
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_follower_refuses_proposals_and_names_the_leader() {
    let cluster = Cluster::running(3).await;
    let index = cluster.commit().await;
    cluster.assert_converges(index).await;
    let (leader, leadership) = cluster.leader().await;
    for (_, follower) in cluster.replicas.iter().filter(|(id, _)| **id != leader) {
        let refused = propose(follower, leadership.epoch).await.await;
        assert_eq!(refused, Err(ProposeError::NotLeading { leader: Some(antfarm_model::MemberId(leader)) }));
    }
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn pipelined_proposals_commit_in_order_with_the_same_outcomes_on_all_replicas() {
    let cluster = Cluster::running(3).await;
    let (leader, leadership) = cluster.leader().await;
    cluster.assert_converges(leadership.index).await;
    let mut readers: Vec<_> = cluster.replicas.values().map(antfarm_replication::Replica::outcomes).collect();
    let mut pending = Vec::new();
    for _ in 0..500 {
        pending.push(propose(&cluster.replicas[&leader], leadership.epoch).await);
    }
    let mut outcomes = Vec::new();
    for proposal in pending {
        outcomes.push(proposal.await.expect("it commits"));
    }
    let indexes: Vec<u64> = outcomes.iter().map(|outcome| outcome.position.index.0).collect();
    let expected: Vec<u64> = (indexes[0]..).take(500).collect();
    assert_eq!(indexes, expected);
    for reader in &mut readers {
        for outcome in &outcomes {
            assert_eq!(reader.next().await.as_deref(), Ok(Arc::as_ref(outcome)));
        }
    }
    cluster.shutdown().await;
}
