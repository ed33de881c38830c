//! Tests that committed entries survive a crash of all members.

use crate::harness::Cluster;

#[tokio::test(start_paused = true)]
async fn a_crash_of_all_members_loses_nothing_that_was_acknowledged() {
    let mut cluster = Cluster::running(3).await;
    let mut last = cluster.commit().await;
    for _ in 0..50 {
        last = cluster.commit().await;
    }
    for id in 1..=3 {
        cluster.crash(id).await;
    }
    cluster.start_all().await;
    let (_, leadership) = cluster.leader().await;
    assert!(leadership.index > last);
    cluster.assert_converges(leadership.index).await;
    cluster.shutdown().await;
}
