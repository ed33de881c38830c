//! Tests of size limits, queue limits and invalid input.

use std::time::Duration;

use antfarm_model::{Elapsed, WallTime};
use antfarm_replication::{Gap, ProposeError};
use antfarm_scheduler::{Command, Entry};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::harness::{Cluster, address, propose};

const ENTRY_BYTES: u32 = 64 << 10;

fn large(epoch: antfarm_model::Epoch, bytes: usize) -> Entry {
    let command = Command::Upload { upload: 1, part: 0, bytes: vec![b'x'; bytes].into(), parts: 2 };
    Entry { epoch, wall: WallTime(1), elapsed: Elapsed(1), commands: vec![command] }
}

#[tokio::test(start_paused = true)]
async fn large_entries_replicate_and_entries_over_the_size_limit_are_refused() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| {
        config.limits.entry_bytes = ENTRY_BYTES;
        config.limits.frame_bytes = 3 * ENTRY_BYTES;
    };
    cluster.start_all().await;
    let (leader, leadership) = cluster.leader().await;
    let replica = &cluster.replicas[&leader];
    let mut pending = Vec::new();
    for _ in 0..40 {
        pending.push(replica.propose(&large(leadership.epoch, 60 << 10)).await.expect("the proposal is queued"));
    }
    let mut last = leadership.index;
    for proposal in pending {
        last = proposal.await.expect("it commits").position.index;
    }
    cluster.assert_converges(last).await;
    let refused = replica.propose(&large(leadership.epoch, ENTRY_BYTES as usize)).await;
    assert!(matches!(refused, Err(ProposeError::TooLarge { limit: ENTRY_BYTES, .. })));
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn proposals_beyond_the_in_flight_limit_wait() {
    let mut cluster = Cluster::new(3);
    cluster.configure = |config| config.proposals_in_flight = 2;
    cluster.start_all().await;
    let (leader, leadership) = cluster.leader().await;
    let replica = &cluster.replicas[&leader];
    for other in (1..=3).filter(|id| *id != leader) {
        cluster.switch.cut(&address(other), &address(leader));
    }
    let first = propose(replica, leadership.epoch).await;
    let _second = propose(replica, leadership.epoch).await;
    let third = entry_waits(replica, leadership.epoch).await;
    assert!(third, "the third waits for one of the others");
    drop(first);
    propose(replica, leadership.epoch).await;
    cluster.switch.heal();
    cluster.shutdown().await;
}

async fn entry_waits(replica: &antfarm_replication::Replica, epoch: antfarm_model::Epoch) -> bool {
    let entry = large(epoch, 1);
    tokio::time::timeout(Duration::from_millis(50), replica.propose(&entry)).await.is_err()
}

#[tokio::test(start_paused = true)]
async fn a_slow_subscriber_receives_the_number_of_outcomes_that_it_missed() {
    let mut cluster = Cluster::new(1);
    cluster.configure = |config| config.outcomes_kept = 4;
    cluster.start_all().await;
    cluster.leader().await;
    let mut outcomes = cluster.replicas[&1].outcomes();
    for _ in 0..10 {
        cluster.commit().await;
    }
    assert_eq!(outcomes.next().await, Err(Gap::Lagged(6)));
    assert!(outcomes.next().await.is_ok());
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn garbage_on_the_raft_port_closes_only_that_connection() {
    let cluster = Cluster::running(3).await;
    let (leader, leadership) = cluster.leader().await;
    for garbage in [&b"GET / HTTP/1.1\r\n\r\n"[..], &[0xff; 64], &[4, 0, 0, 0, 1, 2, 3, 4, b'a', b'n', b't', b's']] {
        let mut stream = cluster.switch.at("stranger:1").connect(&address(leader)).await.expect("it listens");
        stream.write_all(garbage).await.expect("it takes a few bytes");
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).await.expect("it hangs up");
        assert!(answer.is_empty());
    }
    cluster.assert_converges(cluster.commit().await).await;
    assert_eq!(cluster.leader().await.1.epoch, leadership.epoch);
    cluster.shutdown().await;
}
