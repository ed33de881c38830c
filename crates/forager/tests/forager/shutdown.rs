//! Tests of draining, stopping and handing over a forager.

use antfarm_model::{Epoch, Incarnation};
use antfarm_protocol::{Accept, ForagerMessage, QueenMessage, Reject, RejectReason, Returned, Welcome};

use crate::queen::{
    Fixture, Queen, assign, attempt, confirmed, interrupted, is_alive, pid_in, start, succeeded, wait_for_status,
};

#[tokio::test]
async fn a_drained_forager_finishes_running_attempts_returns_queued_attempts_and_exits() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let forager = start(fixture.config(&[&queen])).await;
    let mut session = queen.session().await;
    session.hello().await;
    session.lead(3, None).await;
    session.send([assign(10, "sleep", "{\"ms\": 3000}"), fixture.append(11, 0)]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10)] }.into());
    wait_for_status(&forager, |status| status.unstarted == 1).await;
    forager.drain();
    let returned = ForagerMessage::from(Returned { attempts: vec![attempt(11)] });
    assert_eq!(session.receive().await, returned);
    assert!(session.hello().await.draining);
    session.send([assign(12, "noop", "null")]).await;
    let rejected = ForagerMessage::from(Reject { attempt: attempt(12), reason: RejectReason::Draining });
    assert_eq!(session.receive().await, rejected);
    session.send([fixture.append(11, 0)]).await;
    assert_eq!(session.receive().await, returned, "a returned attempt is not started");
    assert_eq!(session.receive().await, succeeded(10, "null"));
    session.send([QueenMessage::from(confirmed(3, &[10, 11, 12]))]).await;
    session.wait_closed().await;
    forager.wait().await.expect("it was drained");
    assert!(fixture.ledger().is_empty());
}

#[tokio::test]
async fn a_stopped_forager_kills_its_attempts_and_reports_them_as_interrupted() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let forager = start(fixture.config_with(&[&queen], "echo $$ > $1/pid; exec sleep 600")).await;
    let (mut session, _) = queen.lead(3).await;
    session.send([assign(10, "t", "null")]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10)] }.into());
    let pid = pid_in(&fixture.path("pid")).await;
    forager.stop();
    session.hello().await;
    assert_eq!(session.receive().await, interrupted(10));
    session.wait_closed().await;
    forager.wait().await.expect("it was asked to stop");
    assert!(!is_alive(pid));
}

#[tokio::test]
async fn a_handover_to_the_next_forager_process_keeps_programs_running_but_interrupts_built_in_tools() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let config = fixture.config_with(&[&queen], "echo $$ > $1/pid; until [ -e $1/go ]; do sleep 0.01; done");
    let forager = start(config.clone()).await;
    let (mut session, _) = queen.lead(3).await;
    session.send([assign(10, "t", "null"), fixture.append(11, 600_000)]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10), attempt(11)] }.into());
    let pid = pid_in(&fixture.path("pid")).await;
    forager.hand_over();
    let hello = session.hello().await;
    assert!(hello.draining && hello.running.contains(&attempt(10)));
    assert_eq!(session.receive().await, interrupted(11), "a built-in tool cannot be handed over");
    session.wait_closed().await;
    forager.wait().await.expect("it was asked to hand over");
    assert!(is_alive(pid) && fixture.has_keeper());

    let forager = start(config).await;
    let (mut session, hello) = queen.lead(4).await;
    assert_eq!((&hello.running[..], &hello.ended[..]), (&[attempt(10)][..], &[attempt(11)][..]));
    assert_eq!(session.receive().await, interrupted(11));
    forager.drain();
    assert!(session.hello().await.draining);
    std::fs::write(fixture.path("go"), "").expect("the temporary directory is writable");
    assert_eq!(session.receive().await, succeeded(10, "null"));
    session.send([confirmed(4, &[10, 11])]).await;
    forager.wait().await.expect("it was drained");
    assert!(!fixture.has_keeper(), "a drained forager shuts its keeper down");
}

#[tokio::test]
async fn a_handover_waits_for_a_pending_registration_but_not_forever() {
    for incarnation in [Some(Incarnation(3)), None] {
        let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
        let forager = start(fixture.config(&[&queen])).await;
        let mut session = queen.greeted().await;
        let leading = Welcome { epoch: Some(Epoch(3)), leading: true, ..session.welcome() };
        session.send([leading.clone()]).await;
        assert!(!session.hello().await.draining);
        forager.hand_over();
        assert!(session.hello().await.draining);
        if incarnation.is_some() {
            session.send([Welcome { incarnation, ..leading }]).await;
        }
        forager.wait().await.expect("it was asked to hand over");

        let mut queen = Queen::new(1).await;
        let forager = start(fixture.config(&[&queen])).await;
        assert_eq!(queen.session().await.hello().await.former, incarnation);
        forager.stop();
        forager.wait().await.expect("it was asked to stop");
    }
}
