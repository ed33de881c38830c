//! Tests of fast failover, with leaders that are dead, silent or only partly unreachable.

use std::time::Duration;

use antfarm_model::MemberId;
use antfarm_replication::{ConfirmedLeadership, ElectionCause};
use tokio::time::Instant;

use crate::harness::{Cluster, address, eventually};

/// An election timeout longer than any test, so that the election timer never fires.
const NEVER: Duration = Duration::from_mins(2);

/// The virtual time within which a successor must be elected after the leader crashes.
const FAST_FAILOVER_TIMEOUT: Duration = Duration::from_secs(5);

/// A cluster whose election timeouts never expire during a test.
async fn cluster_without_election_timeouts(members: u64) -> Cluster {
    let mut cluster = Cluster::new(members);
    cluster.configure = |config| (config.election_timeout_min, config.election_timeout_max) = (NEVER, 2 * NEVER);
    cluster.start_all().await;
    cluster.leader().await;
    cluster
}

async fn next_leader(cluster: &Cluster, former: u64, before: ConfirmedLeadership) -> (u64, ConfirmedLeadership) {
    let found = tokio::time::timeout(FAST_FAILOVER_TIMEOUT, cluster.leader_among(|id| id != former)).await;
    let (next, after) = found.expect("another member leads at once");
    assert_eq!(after.epoch.0, before.epoch.0 + 1, "one election is enough");
    (next, after)
}

async fn a_crashed_leader_is_replaced_at_once(members: u64) {
    let mut cluster = cluster_without_election_timeouts(members).await;
    // Let the logs converge first. Members with different logs may refuse to vote for each other, and each campaigns
    // only once in a fast failover, so only the election timer could then elect a leader.
    cluster.assert_converges(cluster.commit().await).await;
    let (former, before) = cluster.leader().await;
    cluster.crash(former).await;
    let (_, after) = next_leader(&cluster, former, before).await;
    assert_eq!(after.cause, ElectionCause::Proof { former: MemberId(former) });
    let last = cluster.commit().await;
    cluster.start(former).await.expect("it comes back");
    cluster.assert_converges(last).await;
    assert_eq!(cluster.leader().await.1.epoch, after.epoch, "its return disturbs nobody");
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_crashed_leader_of_three_voters_is_replaced_before_the_election_timeout() {
    a_crashed_leader_is_replaced_at_once(3).await;
}

#[tokio::test(start_paused = true)]
async fn a_crashed_leader_of_five_voters_is_replaced_before_the_election_timeout() {
    a_crashed_leader_is_replaced_at_once(5).await;
}

#[tokio::test(start_paused = true)]
async fn a_slow_sync_of_the_first_candidates_vote_does_not_split_the_vote() {
    for members in [3, 5] {
        let mut cluster = cluster_without_election_timeouts(members).await;
        cluster.assert_converges(cluster.commit().await).await;
        let (former, before) = cluster.leader().await;
        let others = || (1..=members).filter(|id| *id != former);
        for id in others() {
            cluster.storages[&id].engine.hold(true);
            // Each member then sends its report before it receives another.
            cluster.switch.stall(&address(id), Duration::from_millis(10));
        }
        cluster.crash(former).await;
        tokio::time::sleep(Duration::from_millis(250)).await;
        others().for_each(|id| cluster.storages[&id].engine.hold(false));
        assert_eq!(Some(next_leader(&cluster, former, before).await.0), others().next());
        cluster.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_crashed_leader_triggers_a_fast_failover_even_if_it_restarts_before_it_is_probed() {
    let mut cluster = cluster_without_election_timeouts(3).await;
    let (former, before) = cluster.leader().await;
    // The switch refuses no connection, so the only proof of the crash is the restarted process's response.
    cluster.switch.wait_for_listener(&address(former));
    cluster.crash(former).await;
    cluster.start(former).await.expect("it comes back");
    let (_, after) = next_leader(&cluster, former, before).await;
    assert_eq!(after.cause, ElectionCause::Proof { former: MemberId(former) });
    cluster.assert_converges(cluster.commit().await).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn connection_resets_between_the_leader_and_one_voter_cause_no_election() {
    let cluster = Cluster::running(3).await;
    let (leader, before) = cluster.leader().await;
    let other = (1..=3).find(|id| *id != leader).expect("there are others");
    cluster.switch.reset(&address(leader), &address(other));
    eventually("the voter behind the box tries to reach the leader", async || {
        (cluster.switch.blocked_attempts(&address(other)) >= 8).then_some(())
    })
    .await;
    for _ in 0..20 {
        cluster.commit().await;
    }
    let (still, after) = cluster.leader().await;
    assert_eq!((still, after.epoch), (leader, before.epoch), "the leader is not deposed");
    cluster.switch.heal();
    cluster.assert_converges(cluster.commit().await).await;
    assert_eq!(cluster.leader().await.1.epoch, before.epoch);
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn connection_resets_between_the_leader_and_all_voters_cause_one_election() {
    let cluster = cluster_without_election_timeouts(3).await;
    let (former, before) = cluster.leader().await;
    for other in (1..=3).filter(|id| *id != former) {
        cluster.switch.reset(&address(former), &address(other));
    }
    let (next, after) = next_leader(&cluster, former, before).await;
    cluster.switch.heal();
    cluster.assert_converges(cluster.commit().await).await;
    let (leader, now) = cluster.leader().await;
    assert_eq!((leader, now.epoch), (next, after.epoch), "the former leader follows, and disturbs nobody");
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn fast_failover_elections_are_rate_limited() {
    const LONGEST: Duration = Duration::from_secs(3);
    let mut cluster = Cluster::new(5);
    cluster.configure =
        |config| (config.election_timeout_min, config.election_timeout_max) = (LONGEST * 9 / 10, LONGEST);
    cluster.start_all().await;
    let (first, before) = cluster.leader().await;
    let crashed_at = Instant::now();
    cluster.crash(first).await;
    let (second, _) = next_leader(&cluster, first, before).await;
    assert!(crashed_at.elapsed() < LONGEST, "the first is quick");
    cluster.crash(second).await;
    let (_, third) = cluster.leader_among(|id| id != first && id != second).await;
    assert!(crashed_at.elapsed() >= LONGEST, "the next one is not: it took {:?}", crashed_at.elapsed());
    assert_eq!(third.cause, ElectionCause::Proof { former: MemberId(second) });
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn fast_failover_still_works_after_a_leadership_transfer_that_opens_no_new_connection() {
    const LONGEST: Duration = Duration::from_secs(3);
    let mut cluster = Cluster::new(3);
    cluster.configure =
        |config| (config.election_timeout_min, config.election_timeout_max) = (LONGEST * 9 / 10, LONGEST);
    cluster.start_all().await;
    let (first, before) = cluster.leader().await;
    cluster.crash(first).await;
    let (second, _) = next_leader(&cluster, first, before).await;
    cluster.start(first).await.expect("it comes back");
    // In the last transfer all connections already exist, so only the changed vote reveals the new leadership.
    for (from, to) in [(second, first), (first, second), (second, first)] {
        cluster.assert_converges(cluster.commit().await).await;
        cluster.replicas[&from].transfer(Some(MemberId(to))).await.expect("it hands over");
        cluster.leader_among(|id| id == to).await;
    }
    let (began, (_, before)) = (Instant::now(), cluster.leader().await);
    eventually("the distance has passed", async || (began.elapsed() > LONGEST).then_some(())).await;
    let crashed_at = Instant::now();
    cluster.crash(first).await;
    next_leader(&cluster, first, before).await;
    assert!(crashed_at.elapsed() < LONGEST, "it took {:?}", crashed_at.elapsed());
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_quorum_replaces_a_silent_leader_before_the_election_timeout() {
    let cluster = Cluster::running(3).await;
    let (former, before) = cluster.leader().await;
    let cut_at = Instant::now();
    for other in (1..=3).filter(|id| *id != former) {
        cluster.switch.cut(&address(former), &address(other));
        cluster.switch.cut(&address(other), &address(former));
    }
    let (_, after) = cluster.leader_among(|id| id != former).await;
    assert!(after.epoch > before.epoch);
    assert_eq!(after.cause, ElectionCause::Silence);
    let took = cut_at.elapsed().as_millis(); // in virtual time
    assert!((200..300).contains(&took), "{took} ms: 250 ms after the last heartbeat, and before any election timer");
    cluster.switch.heal();
    cluster.assert_converges(cluster.commit().await).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_cut_off_from_one_voter_at_a_time_stays_leader() {
    let cluster = Cluster::running(3).await;
    let (leader, before) = cluster.leader().await;
    for other in (1..=3).filter(|id| *id != leader).cycle().take(6) {
        cluster.switch.cut(&address(leader), &address(other));
        cluster.switch.cut(&address(other), &address(leader));
        tokio::time::sleep(Duration::from_millis(290)).await;
        cluster.switch.heal();
        cluster.assert_converges(cluster.commit().await).await;
    }
    assert_eq!(cluster.leader().await.1.epoch, before.epoch);
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_leadership_transfer_is_reported_as_the_election_cause() {
    let cluster = cluster_without_election_timeouts(3).await;
    let (former, _) = cluster.leader().await;
    cluster.replicas[&former].transfer(None).await.expect("somebody takes over");
    assert_eq!(cluster.leader().await.1.cause, ElectionCause::HandOver);
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_leader_opens_no_connection_even_to_a_voter_that_has_restarted() {
    let mut cluster = Cluster::running(3).await;
    for _ in 0..3 {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let (former, _) = cluster.leader().await;
        let before = cluster.switch.connections();
        cluster.crash(former).await;
        cluster.assert_converges(cluster.commit().await).await;
        assert_eq!(cluster.switch.connections(), before);
        cluster.start(former).await.expect("it restarts");
    }
    cluster.shutdown().await;
}
