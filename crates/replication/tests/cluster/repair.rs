//! Tests that a member without data is replaced only when that is safe, and that spares replace dead voters.

use std::time::Duration;

use antfarm_model::{FeatureLevel, MemberId};
use antfarm_replication::{Change, ChangeError, Failure, Outcomes, Waiting};
use antfarm_scheduler::{AccessEvent, Command, Entry, Event};
use futures_util::FutureExt as _;
use tokio::time::{Instant, sleep, timeout};

use crate::harness::{Cluster, Storage, TEST_TIMEOUT, add, address, entry, eventually, member, remove};

/// Longer than any repair takes.
const LONG: Duration = Duration::from_secs(15);

impl Cluster {
    async fn repairing(members: u64) -> Self {
        let cluster = Self::at_level_1(members).await;
        cluster.upgrade().await;
        cluster
    }

    async fn at_level_1(members: u64) -> Self {
        let mut cluster = Self::new(members);
        (cluster.repair.enabled, cluster.repair.spare_after) = (true, 2 * LONG);
        cluster.configure = |config| (config.snapshot_floor_bytes, config.entries_kept) = (1024, 10);
        cluster.start_all().await;
        cluster.assert_converges(cluster.commit().await).await;
        cluster
    }

    async fn upgrade(&self) {
        let (leader, leadership) = self.leader().await;
        let commands = vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }, Command::SetClusterUid([1, 2])];
        let pending = self.replicas[&leader].propose(&Entry { commands, ..entry(leadership.epoch) }).await;
        pending.expect("it is queued").await.expect("it commits");
    }

    /// Restarts a member with an empty disk, and returns the old one.
    async fn wipe(&mut self, id: u64) -> Storage {
        self.crash(id).await;
        let old = self.storages.insert(id, Storage::empty()).expect("it had a disk");
        self.start(id).await.expect("an empty member starts");
        old
    }

    async fn restart_when_admitted(&mut self, id: u64) {
        timeout(TEST_TIMEOUT, self.replicas[&id].failed()).await.expect("it gets a new identity");
        assert_eq!(self.replicas[&id].awaits_admission(), Some(Waiting::ForRestart));
        self.crash(id).await;
        self.start(id).await.expect("it starts");
    }

    async fn await_voters(&self, voters: &[u64]) {
        eventually("the repair has finished", async || (self.configuration().await.0 == voters).then_some(())).await;
    }

    async fn assert_keeps_waiting(&self, id: u64, reason: Waiting) {
        sleep(LONG).await;
        let replica = &self.replicas[&id];
        assert_eq!((replica.awaits_admission(), replica.status().term), (Some(reason), 0));
    }

    async fn fill_and_purge_the_log(&self) {
        let first = self.commit().await;
        while self.replicas[&self.leader().await.0].status().purged_index < first {
            self.commit().await;
        }
    }

    async fn add_spare(&mut self, id: u64) {
        self.start(id).await.expect("it starts");
        self.change(add(id)).await.expect("it is added");
        self.replicas[&self.leader().await.0].set_spare(MemberId(id), true).await.expect("it is marked");
    }

    fn generations(&self, seen_by: u64) -> Vec<u16> {
        self.replicas[&seen_by].redundancy().members.values().map(|member| member.generation).collect()
    }
}

fn announced(outcomes: &mut Outcomes) -> Vec<String> {
    let applied = std::iter::from_fn(|| outcomes.next_with_subjects().now_or_never()?.ok());
    let describe = |event| {
        let Event::Access(AccessEvent::Announced { action, member }) = event else { return None };
        Some(format!("{action} {}", member?))
    };
    applied.flat_map(|(outcome, ..)| outcome.events.clone()).filter_map(describe).collect()
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn each_wiped_member_votes_again_within_ten_seconds_from_the_log_or_a_snapshot() {
    let mut cluster = Cluster::repairing(3).await;
    for round in 1..=2 {
        for id in 1..=3 {
            let began = Instant::now();
            cluster.wipe(id).await;
            cluster.restart_when_admitted(id).await;
            cluster.await_voters(&[1, 2, 3]).await;
            assert!(began.elapsed() < Duration::from_secs(10), "{:?}", began.elapsed());
            cluster.assert_converges(cluster.commit().await).await;
            assert_eq!(cluster.replicas[&id].redundancy().failure_tolerance, Some(1));
        }
        assert_eq!(cluster.generations(1), [round; 3]);
        cluster.fill_and_purge_the_log().await;
    }
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn an_old_disk_is_refused_even_after_all_its_peers_were_repaired_too() {
    let mut cluster = Cluster::repairing(3).await;
    let mut disks = Vec::new();
    for id in 1..=3 {
        disks.push(cluster.wipe(id).await);
        cluster.restart_when_admitted(id).await;
        cluster.await_voters(&[1, 2, 3]).await;
    }
    cluster.crash(1).await;
    cluster.storages.insert(1, disks.remove(0));
    cluster.start(1).await.expect("it starts");
    assert_eq!(timeout(TEST_TIMEOUT, cluster.replicas[&1].failed()).await, Ok(Failure::Removed));
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn two_wiped_members_of_three_wait_until_an_old_disk_restores_the_quorum() {
    let mut cluster = Cluster::repairing(3).await;
    let index = cluster.commit().await;
    cluster.assert_converges(index).await;
    let old = cluster.wipe(1).await;
    cluster.wipe(2).await;
    for id in [1, 2] {
        cluster.assert_keeps_waiting(id, Waiting::ForQuorum).await;
    }
    assert_eq!((cluster.generations(3), cluster.replicas[&3].redundancy().failure_tolerance), (vec![0; 3], None));
    cluster.crash(3).await;
    cluster.assert_keeps_waiting(1, Waiting::ForPeers).await;
    cluster.crash(1).await;
    cluster.storages.insert(1, old);
    for id in [1, 3] {
        cluster.start(id).await.expect("it starts");
    }
    cluster.restart_when_admitted(2).await;
    cluster.await_voters(&[1, 2, 3]).await;
    cluster.assert_converges(index).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_clone_at_a_members_address_cannot_evict_it_while_any_voter_has_contact() {
    let mut cluster = Cluster::repairing(3).await;
    let (leader, _) = cluster.leader().await;
    let id = leader % 3 + 1;
    let mut config = cluster.config(id);
    config.raft_listen = address(9);
    cluster.switch.cut(&address(9), &address(leader));
    let disk = cluster.wipe(id).await;
    let original = cluster.start_replica(config, disk).await.expect("it starts at another address");
    cluster.assert_keeps_waiting(id, Waiting::ForSilence).await;
    assert_eq!((cluster.generations(leader), original.has_failed()), (vec![0; 3], false));
    original.shutdown().await;
    cluster.restart_when_admitted(id).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_repaired_member_can_be_moved_and_removed_and_is_then_never_repaired() {
    let mut cluster = Cluster::repairing(3).await;
    cluster.wipe(3).await;
    cluster.restart_when_admitted(3).await;
    cluster.await_voters(&[1, 2, 3]).await;
    assert_eq!(cluster.change(add(3)).await.map(|changed| changed.new), Ok(false));
    for change in [Change::Move { id: MemberId(3), member: member(9) }, remove(3)] {
        assert_eq!(cluster.change(change).await.map(|changed| changed.new), Ok(true));
    }
    cluster.wipe(3).await;
    assert_eq!(timeout(TEST_TIMEOUT, cluster.replicas[&3].failed()).await, Ok(Failure::Removed));
    assert_eq!(cluster.change(add(3)).await, Err(ChangeError::WasRemoved(MemberId(3))));
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_repair_waits_for_feature_level_3() {
    let mut cluster = Cluster::at_level_1(3).await;
    cluster.wipe(3).await;
    cluster.assert_keeps_waiting(3, Waiting::ForPermission).await;
    let levels = cluster.replicas[&cluster.leader().await.0].supported_levels().await;
    assert_eq!(levels[&MemberId(3)], Some(FeatureLevel::LATEST), "the empty member must not block the upgrade");
    cluster.upgrade().await;
    cluster.restart_when_admitted(3).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn repairs_run_one_at_a_time_and_an_interval_apart_across_a_change_of_leader() {
    let mut cluster = Cluster::repairing(5).await;
    cluster.repair.interval = 3 * LONG;
    for id in 1..=3 {
        cluster.crash(id).await;
        cluster.start(id).await.expect("it starts");
    }
    let mut outcomes = cluster.replicas[&1].outcomes();
    cluster.wipe(4).await;
    sleep(Duration::from_secs(1)).await;
    cluster.wipe(5).await;
    cluster.restart_when_admitted(4).await;
    cluster.replicas[&cluster.leader().await.0].transfer(None).await.expect("another member leads");
    cluster.await_voters(&[1, 2, 3, 4, 5]).await;
    cluster.assert_keeps_waiting(5, Waiting::ForLeader).await;
    cluster.restart_when_admitted(5).await;
    cluster.await_voters(&[1, 2, 3, 4, 5]).await;
    cluster.assert_converges(cluster.commit().await).await;
    let expected = ["repair_started 4", "repair_finished 4", "repair_started 5", "repair_finished 5"];
    assert_eq!(announced(&mut outcomes), expected);
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn a_spare_replaces_a_voter_only_after_the_set_time_and_a_plain_learner_never() {
    let mut cluster = Cluster::repairing(3).await;
    let mut outcomes = cluster.replicas[&2].outcomes();
    cluster.start(4).await.expect("it starts");
    cluster.change(add(4)).await.expect("it is added");
    cluster.add_spare(5).await;
    cluster.crash(1).await;
    sleep(LONG).await;
    assert_eq!(cluster.configuration().await, (vec![1, 2, 3], vec![4, 5]));
    assert_eq!(cluster.replicas[&2].redundancy().failure_tolerance, Some(0));
    cluster.await_voters(&[2, 3, 5]).await;
    cluster.assert_converges(cluster.commit().await).await;
    assert_eq!((cluster.replicas[&2].redundancy().failure_tolerance, cluster.generations(2)), (Some(1), vec![0; 4]));
    assert_eq!(announced(&mut outcomes), ["spare_chosen 5", "member_retired 1", "repair_finished 5"]);
    cluster.start(1).await.expect("it starts");
    assert_eq!(timeout(TEST_TIMEOUT, cluster.replicas[&1].failed()).await, Ok(Failure::Removed));
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
#[ignore = "needs an optimized build"]
async fn a_spare_keeps_its_mark_through_a_lost_disk_and_through_snapshots() {
    let mut cluster = Cluster::repairing(3).await;
    cluster.add_spare(4).await;
    cluster.assert_converges(cluster.commit().await).await;
    cluster.wipe(4).await;
    cluster.restart_when_admitted(4).await;
    for _ in 0..2 {
        cluster.crash(4).await;
        cluster.fill_and_purge_the_log().await;
        cluster.start(4).await.expect("it starts");
        sleep(LONG).await;
        assert!(cluster.replicas[&4].redundancy().members[&MemberId(4)].is_spare);
    }
    assert_eq!((cluster.configuration().await, cluster.generations(4)), ((vec![1, 2, 3], vec![4]), vec![0, 0, 0, 1]));
    cluster.shutdown().await;
}
