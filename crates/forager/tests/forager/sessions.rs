//! The forager keeps one session with each queen, and reconnects when it breaks.

use std::time::Duration;

use antfarm_model::{Epoch, MemberId};
use antfarm_protocol::headers::LEVEL;
use antfarm_protocol::{ClusterLimits, Extension, MemberAddress, Refused, Welcome};
use tokio::time::{Instant, timeout};

use crate::queen::{Fixture, Queen, start, wait_for_status};

#[tokio::test]
async fn invalid_frame_closes_the_session_and_the_forager_reconnects() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(fixture.config(&[&queen])).await;
    for garbage in [vec![], vec![0; 100], vec![2, 1, 0, 99], vec![2; (4 << 20) + 1]] {
        let mut session = queen.session().await;
        session.hello().await;
        session.send_bytes(garbage).await;
        session.wait_closed().await;
    }
    queen.lead(3).await;
}

#[tokio::test]
async fn a_forager_closes_the_session_and_reconnects_when_a_queen_refuses_it() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(fixture.config(&[&queen])).await;
    let mut session = queen.session().await;
    session.hello().await;
    session.send([Refused { reason: "not now".into(), retry: true }]).await;
    session.wait_closed().await;
    queen.lead(3).await;
}

#[tokio::test]
async fn an_unanswered_handshake_makes_the_forager_open_a_second_connection_in_parallel() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(fixture.config(&[&queen])).await;
    let mut unanswered = queen.accept().await;
    let mut sink = tokio::io::sink();
    tokio::select! {
        _ = tokio::io::copy(&mut unanswered, &mut sink) => panic!("the first try was given up before a second began"),
        _ = queen.accept() => {}
    }
}

#[tokio::test]
async fn a_connection_whose_hello_is_unanswered_is_replaced() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(fixture.config(&[&queen])).await;
    let mut unanswered = queen.session().await;
    unanswered.hello().await;
    tokio::select! {
        () = unanswered.wait_closed() => panic!("the session was given up before a replacement was tried"),
        _ = queen.accept() => {}
    }
}

#[tokio::test]
async fn a_connection_is_replaced_if_the_leader_stops_responding_between_its_limits_and_its_welcome() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    queen.headers.push((LEVEL, "3"));
    let _forager = start(fixture.config(&[&queen])).await;
    let mut unanswered = queen.session().await;
    unanswered.hello().await;
    unanswered.send_extension(Extension::Limits(ClusterLimits { epoch: Epoch(3), result_bytes: 1_024 })).await;
    unanswered.expect_silence().await;
    tokio::select! {
        () = unanswered.wait_closed() => panic!("the session was given up before a replacement was tried"),
        _ = queen.accept() => {}
    }
}

#[tokio::test]
async fn a_forager_learns_of_queens_from_any_queen_but_forgets_one_only_if_the_leader_omits_it() {
    let (fixture, mut one, mut two) = (Fixture::new(), Queen::new(1).await, Queen::new(2).await);
    let forager = start(fixture.config(&[&one])).await;
    let mut first = one.session().await;
    first.hello().await;
    let member =
        |queen: &Queen| MemberAddress { id: antfarm_model::MemberId(9), http: queen.address().as_str().into() };
    first.send([Welcome { members: vec![member(&two)], ..first.welcome() }]).await;
    let mut second = two.session().await;
    second.hello().await;
    second.send([second.welcome()]).await;
    wait_for_status(&forager, |status| status.sessions == 2).await;
    // A follower's member list may be stale, so a queen that it omits is not dropped.
    first.send([Welcome { members: vec![member(&one)], ..first.welcome() }]).await;
    second.expect_silence().await;
    let leading = Welcome { epoch: Some(Epoch(3)), leading: true, ..first.welcome() };
    first.send([Welcome { members: vec![member(&one)], ..leading }]).await;
    second.wait_closed().await;
}

#[tokio::test]
async fn two_addresses_of_one_queen_share_one_session() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let mut config = fixture.config(&[&queen]);
    let port = queen.address().as_str().rsplit_once(':').expect("it has a port").1.to_owned();
    config.queens.push(format!("localhost:{port}").parse().expect("an address"));
    let forager = start(config).await;
    let (mut one, mut two) = (queen.session().await, queen.session().await);
    one.hello().await;
    two.hello().await;
    one.send([one.welcome()]).await;
    two.send([two.welcome()]).await;
    wait_for_status(&forager, |status| status.sessions == 1).await;
    let mut left = tokio::select! {
        () = one.wait_closed() => two,
        () = two.wait_closed() => one,
    };
    left.expect_silence().await;
    assert!(!queen.has_pending_connection().await, "the other address is left alone");
    drop(left);
    queen.lead(3).await;
}

/// After this many sessions that close at once, the reconnect delay is at least a second.
const SHORT_SESSIONS: usize = 7;

/// A reconnect that takes less than this must have skipped the backoff delay.
const AT_ONCE: Duration = Duration::from_millis(900);

#[tokio::test]
async fn a_forager_that_loses_the_leader_reconnects_to_other_queens_without_backoff() {
    let (fixture, mut one, mut two) = (Fixture::new(), Queen::new(1).await, Queen::new(2).await);
    let forager = start(fixture.config(&[&one, &two])).await;
    let (leader, _) = one.lead(3).await;
    for _ in 0..SHORT_SESSIONS {
        drop(two.session().await);
    }
    wait_for_status(&forager, |status| status.leader.is_some() && status.sessions == 1).await;
    let gone = Instant::now();
    drop((leader, one));
    two.lead(4).await;
    assert!(gone.elapsed() < AT_ONCE, "it waited for {:?}", gone.elapsed());
}

#[tokio::test]
async fn a_connection_that_fails_after_the_leader_was_lost_is_retried_without_backoff() {
    let (fixture, mut one, mut two) = (Fixture::new(), Queen::new(1).await, Queen::new(2).await);
    let forager = start(fixture.config(&[&one, &two])).await;
    let (leader, _) = one.lead(3).await;
    for _ in 1..SHORT_SESSIONS {
        drop(two.session().await);
    }
    let pending = two.accept().await;
    drop((leader, one));
    wait_for_status(&forager, |status| status.leader.is_none()).await;
    let failed = Instant::now();
    drop(pending);
    two.accept().await;
    assert!(failed.elapsed() < AT_ONCE, "it waited for {:?}", failed.elapsed());
}

#[tokio::test]
async fn a_forager_connects_to_an_announced_leader_at_once_despite_backoff() {
    let (fixture, mut one, mut two) = (Fixture::new(), Queen::new(1).await, Queen::new(2).await);
    let _forager = start(fixture.config(&[&one, &two])).await;
    let mut follower = one.session().await;
    follower.hello().await;
    for _ in 0..SHORT_SESSIONS {
        drop(two.session().await);
    }
    let asked = Instant::now();
    let news = Welcome { leader: Some(MemberId(2)), ..follower.welcome() };
    // Repeat the welcome, because it has no effect until the forager has noticed that the last session closed.
    let session = async {
        loop {
            follower.send([news.clone()]).await;
            if let Ok(session) = timeout(Duration::from_millis(50), two.session()).await {
                return session;
            }
        }
    };
    let mut leader = session.await;
    leader.hello().await;
    assert!(asked.elapsed() < AT_ONCE, "it waited for {:?}", asked.elapsed());
}

#[tokio::test]
async fn a_leader_whose_session_has_closed_is_not_redialed_at_once() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(fixture.config(&[&queen])).await;
    let (session, _) = queen.lead(3).await;
    let closed_at = tokio::time::Instant::now();
    drop(session);
    queen.accept().await;
    assert!(closed_at.elapsed().as_millis() >= 25);
}
