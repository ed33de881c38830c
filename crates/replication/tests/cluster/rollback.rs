//! Tests a follower that is started from an old copy of its data.

use antfarm_model::MemberId;

use crate::harness::{Cluster, Storage, eventually};

#[tokio::test(start_paused = true)]
async fn an_idle_leader_reports_and_repairs_a_follower_started_from_old_data() {
    for needs_snapshot in [false, true] {
        let mut cluster = Cluster::new(3);
        if needs_snapshot {
            cluster.configure = |config| (config.snapshot_floor_bytes, config.entries_kept) = (64, 16);
        }
        cluster.start_all().await;
        let copied_at = cluster.commit().await;
        cluster.assert_converges(copied_at).await;
        let (leader, _) = cluster.leader().await;
        let (follower, leader) = (leader % 3 + 1, cluster.replicas[&leader].clone());
        cluster.crash(follower).await;
        let copy = Storage { engine: cluster.storages[&follower].crashed().engine, ..Storage::empty() };
        cluster.start(follower).await.expect("it restarts");
        for _ in 0..80 {
            cluster.commit().await;
        }
        let last = cluster.commit().await;
        let matched = || leader.status().members[&MemberId(follower)].matched_index;
        eventually("it acknowledges everything", async || (matched() == Some(last)).then_some(())).await;
        assert_eq!(leader.log_regressions(), [], "a restart loses nothing");
        assert_eq!(leader.status().purged_index > copied_at, needs_snapshot);

        cluster.crash(follower).await;
        cluster.storages.insert(follower, copy);
        cluster.start(follower).await.expect("it cannot know that its data is old");
        let found =
            eventually("it is repaired", async || leader.log_regressions().pop().filter(|it| it.repaired)).await;
        assert_eq!((found.member, found.lost_index), (MemberId(follower), last));
        cluster.assert_converges(last).await;
        cluster.shutdown().await;
        tokio::time::sleep(std::time::Duration::from_mins(10)).await;
        assert_eq!(leader.log_regressions(), [], "the report ends by itself");
    }
}
