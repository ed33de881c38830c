//! Tests that replication does not depend on the members' local size limits.

use antfarm_model::LogIndex;
use antfarm_replication::ReplicaConfig;
use antfarm_scheduler::{Command, Entry};

use crate::harness::{Cluster, entry};

fn lower_limits(config: &mut ReplicaConfig) {
    (config.limits.entry_bytes, config.limits.frame_bytes) = (64 << 10, 128 << 10);
}

/// Commits an entry that exceeds the lowered frame size.
async fn commit_large(cluster: &Cluster) -> LogIndex {
    let (leader, leadership) = cluster.leader().await;
    let commands = vec![Command::Upload { upload: 1, part: 0, bytes: vec![7; 200 << 10].into(), parts: 2 }];
    let pending = cluster.replicas[&leader].propose(&Entry { commands, ..entry(leadership.epoch) }).await;
    let outcome =
        tokio::time::timeout(crate::harness::TEST_TIMEOUT, pending.expect("the leader's limit allows it")).await;
    outcome.expect("replication is not stuck").expect("it commits").position.index
}

#[tokio::test(start_paused = true)]
async fn followers_with_lower_size_limits_accept_the_leaders_entries() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| {
        if config.member.0 != 1 {
            lower_limits(config);
        }
    };
    cluster.start_all().await;
    cluster.assert_converges(commit_large(&cluster).await).await;
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn a_large_entry_still_replicates_after_all_members_lower_their_size_limits() {
    let mut cluster = Cluster::running(3).await;
    cluster.crash(3).await;
    let index = commit_large(&cluster).await;
    cluster.crash(1).await;
    cluster.crash(2).await;
    cluster.configure = lower_limits;
    cluster.start_all().await;
    cluster.assert_converges(index).await;
    cluster.shutdown().await;
}
