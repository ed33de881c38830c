//! Tests of elections, terms and leadership transfers.

use antfarm_model::MemberId;
use antfarm_replication::{Leadership, NotLeading, ProposeError, TransferError};

use crate::harness::{Cluster, TEST_TIMEOUT, address, eventually, propose};

#[tokio::test(start_paused = true)]
async fn three_replicas_elect_one_leader_and_reach_the_same_state() {
    let cluster = Cluster::running(3).await;
    let mut last = cluster.commit().await;
    for _ in 0..20 {
        last = cluster.commit().await;
    }
    cluster.assert_converges(last).await;
    let (leader, _) = cluster.leader().await;
    for (id, replica) in &cluster.replicas {
        let status = replica.status();
        assert_eq!(status.members.len(), 3);
        assert!(status.members.values().all(|member| member.voter));
        assert_eq!(*id == leader, matches!(*replica.leadership().borrow(), Leadership::Leading { .. }));
    }
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_single_voter_leads_in_a_higher_term_after_each_restart() {
    let mut cluster = Cluster::running(1).await;
    let (_, first) = cluster.leader().await;
    let mut epochs = vec![first.epoch];
    for _ in 0..3 {
        cluster.crash(1).await;
        cluster.start(1).await.expect("the member starts again");
        epochs.push(cluster.leader().await.1.epoch);
    }
    assert!(epochs.is_sorted_by(|before, after| before < after), "{epochs:?}");
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn in_a_cluster_of_three_a_quickly_restarted_leader_never_resumes_its_old_term() {
    let mut cluster = Cluster::running(3).await;
    let (leader, before) = cluster.leader().await;
    cluster.crash(leader).await;
    cluster.start(leader).await.expect("the member starts again");
    let (_, after) = cluster.leader().await;
    assert!(after.epoch > before.epoch, "{before:?} {after:?}");
    cluster.assert_converges(cluster.commit().await).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_that_can_send_but_not_receive_is_replaced() {
    let cluster = Cluster::running(3).await;
    let committed = cluster.commit().await;
    let (old, leadership) = cluster.leader().await;
    for other in (1..=3).filter(|id| *id != old) {
        cluster.switch.mute(&address(other), &address(old));
    }
    let unacknowledged = propose(&cluster.replicas[&old], leadership.epoch).await;

    let (new, successor) = cluster.leader_among(|id| id != old).await;
    assert!(successor.epoch > leadership.epoch);
    assert!(successor.index > committed);
    let pending = propose(&cluster.replicas[&new], successor.epoch).await;
    let index = pending.await.expect("the new leader commits").position.index;
    assert_eq!(
        cluster.replicas[&old].confirm_leadership().await,
        Err(NotLeading::NoQuorum),
        "the old one can confirm nothing"
    );

    cluster.switch.heal();
    cluster.assert_converges(index).await;
    let unacknowledged = unacknowledged.await;
    assert!(
        !matches!(unacknowledged, Err(ProposeError::NotLeading { .. })),
        "it was appended, and is in the log or not"
    );
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn an_isolated_follower_does_not_raise_the_term() {
    let cluster = Cluster::running(3).await;
    let (leader, leadership) = cluster.leader().await;
    let isolated = (1..=3).find(|id| *id != leader).expect("there are others");
    for other in (1..=3).filter(|id| *id != isolated) {
        cluster.switch.cut(&address(isolated), &address(other));
        cluster.switch.cut(&address(other), &address(isolated));
    }
    eventually("the isolated follower asks for votes", async || {
        (cluster.switch.blocked_attempts(&address(isolated)) >= 4).then_some(())
    })
    .await;
    let last = cluster.commit().await;
    cluster.switch.heal();
    cluster.assert_converges(last).await;
    assert_eq!(cluster.leader().await.1.epoch, leadership.epoch, "nobody was deposed");
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_leadership_transfer_elects_the_target_in_a_higher_term() {
    let cluster = Cluster::running(3).await;
    let (old, before) = cluster.leader().await;
    let to = cluster.replicas[&old].transfer(None).await.expect("somebody takes over");
    assert_ne!(to.0, old);
    let (new, after) = cluster.leader().await;
    assert_eq!(new, to.0);
    assert!(after.epoch > before.epoch);
    let refused = cluster.replicas[&old].transfer(None).await;
    assert_eq!(refused, Err(TransferError::NotLeader { leader: Some(to) }));
    assert_eq!(cluster.replicas[&new].transfer(Some(MemberId(9))).await, Err(TransferError::NoSuchVoter));
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn leadership_cannot_be_confirmed_without_a_quorum() {
    let mut cluster = Cluster::running(3).await;
    let (leader, leadership) = cluster.leader().await;
    for other in (1..=3).filter(|id| *id != leader) {
        cluster.crash(other).await;
    }
    let replica = &cluster.replicas[&leader];
    assert_eq!(replica.confirm_leadership().await, Err(NotLeading::NoQuorum));
    let pending = propose(replica, leadership.epoch).await;
    cluster.start((1..=3).find(|id| *id != leader).expect("there are others")).await.expect("a member comes back");
    let (_, again) = cluster.leader().await;
    assert!(tokio::time::timeout(TEST_TIMEOUT, pending).await.is_ok(), "the proposal has ended, one way or the other");
    cluster.assert_converges(again.index).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_leadership_transfer_never_goes_to_a_dead_follower() {
    for position in 0..2 {
        let mut cluster = Cluster::running(3).await;
        cluster.assert_converges(cluster.commit().await).await;
        let (leader, leadership) = cluster.leader().await;
        let mut followers: Vec<_> = (1..=3).filter(|id| *id != leader).map(MemberId).collect();
        let dead = followers.remove(position);
        cluster.crash(dead.0).await;
        assert_eq!(cluster.replicas[&leader].transfer(None).await, Ok(followers[0]));

        let (leader, next) = cluster.leader().await;
        assert_eq!(next.epoch.0, leadership.epoch.0 + 1);
        assert_eq!(cluster.replicas[&leader].transfer(Some(dead)).await, Err(TransferError::NotTaken(dead)));
        propose(&cluster.replicas[&leader], next.epoch).await.await.expect("it still leads");
        cluster.shutdown().await;
    }
}
