//! A storage failure ends the leadership at once, before the process exits.

use std::sync::Arc;
use std::time::Duration;

use antfarm_env::Net;
use antfarm_protocol::{AttemptRef, Hello, Outcome, QueenMessage, TaskResult, Welcome};
use antfarm_storage::StorageError;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{sleep, timeout};

use crate::cluster::{Cluster, WAIT_TIMEOUT, http};
use crate::forager::{Forager, hello};

#[tokio::test(start_paused = true)]
async fn after_a_storage_failure_a_queen_grants_no_leases_confirms_no_results_and_stops_leading() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, incarnation) = Forager::registered(&cluster, hello("f")).await;
    cluster.submit("g").await;
    let attempt = forager.receive_until(assigned).await;
    fail_background_write(&cluster, &mut forager).await;

    // Neither message needs a disk write, so a leader that ignored the failure would still respond. It would confirm
    // the unknown attempt's result, and resend the open attempt after the hello.
    forager.send(TaskResult { attempt: AttemptRef { index: 1, ..attempt }, outcome: Outcome::Interrupted }).await;
    forager.send(Hello { incarnation: Some(incarnation), ..hello("f") }).await;
    // Send two heartbeats, because any confirmation or assignment would arrive after the first acknowledgement.
    let (first, mut messages) = forager.heartbeat().await;
    let (second, later) = forager.heartbeat().await;
    messages.extend(later);

    for ack in [first, second] {
        assert_eq!((ack.epoch, ack.lease_ms), (None, None));
    }
    assert!(!messages.is_empty(), "the forager learns that the queen stepped down");
    for message in messages {
        assert!(matches!(message, QueenMessage::Welcome(Welcome { leading: false, epoch: None, .. })), "{message:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn after_a_storage_failure_requests_are_refused_without_being_proposed() {
    let cluster = Cluster::of(1, &[]).await;
    let (mut forager, _) = Forager::registered(&cluster, Hello { draining: true, ..hello("f") }).await;
    fail_background_write(&cluster, &mut forager).await;

    // Send a raw request, because the client's retries would hide the first response.
    let mut stream = Net::new(cluster.network.clone()).connect(&http(1)).await.expect("the queen still listens");
    let request = b"POST /v1/graphs/filler-0/cancel HTTP/1.1\r\nHost: queen\r\nConnection: close\r\n\r\n";
    stream.write_all(request).await.expect("the request is sent");
    let mut answer = String::new();
    timeout(WAIT_TIMEOUT, stream.read_to_string(&mut answer)).await.expect("the queen answers").expect("it is text");
    assert!(answer.contains("problem:no-quorum"), "a proposal would have an unknown outcome: {answer}");
}

pub(crate) fn assigned(message: QueenMessage) -> Option<AttemptRef> {
    if let QueenMessage::Assign(assign) = message { Some(assign.attempt) } else { None }
}

/// Makes the periodic write of the commit index fail. Raft does not wait for that write, so it still considers the
/// queen the leader.
async fn fail_background_write(cluster: &Cluster, forager: &mut Forager) {
    let engine = cluster.engine(1);
    engine.hold(true);
    let release_append = async || {
        while engine.waiting() == 0 {
            sleep(Duration::from_millis(50)).await;
        }
        engine.release(1);
    };
    let commit_until_index_is_written = async {
        for number in 0.. {
            let id = format!("filler-{number}");
            tokio::join!(cluster.submit(&id), release_append());
            assert!(forager.heartbeat().await.0.lease_ms.is_some(), "the queen leads until the failure");
            if engine.waiting() > 0 {
                break;
            }
        }
    };
    timeout(WAIT_TIMEOUT, commit_until_index_is_written).await.expect("the commit index is written periodically");
    let source = Arc::new(std::io::Error::other("disk full"));
    engine.fail(&StorageError::Io { path: "/log".into(), operation: "syncing", source });
    assert!(cluster.failed(1).await.contains("disk full"));
}
