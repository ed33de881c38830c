//! Guarded attempts run only while the forager has a lease; irrevocable attempts need a lease only to start.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use antfarm_env::{Env, Environment, Net, SystemEnvironment, Task, TcpNetwork};
use antfarm_forager::Forager;
use antfarm_model::{EffectClass, Epoch, Incarnation};
use antfarm_protocol::{Accept, Assign, Cancel, ForagerMessage, HeartbeatAck, QueenMessage, Welcome};
use antfarm_storage::SystemDisk;
use tokio::time::timeout;

use crate::queen::{
    Fixture, Queen, Session, TIMEOUT, assign, attempt, cancel, host, interrupted, is_alive, pid_in, start, succeeded,
    wait_for_status,
};

/// The answer to a heartbeat, without a lease.
fn ack(sequence: u64) -> HeartbeatAck {
    HeartbeatAck { epoch: Some(Epoch(3)), incarnation: Some(Incarnation(3)), sequence, lease_ms: None }
}

/// Answers the next heartbeat with a lease.
async fn grant(session: &mut Session, lease_ms: u64) {
    loop {
        if let Some(ForagerMessage::Heartbeat(heartbeat)) = session.next().await {
            assert_eq!(heartbeat.epoch_seen, Epoch(3));
            let ack = HeartbeatAck { lease_ms: Some(lease_ms), ..ack(heartbeat.sequence) };
            return session.send([ack]).await;
        }
    }
}

#[tokio::test]
async fn guarded_attempt_starts_with_the_lease_and_is_killed_when_it_expires() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let script = "echo $$ > $1/$ANTFARM_FENCE; exec sleep 600";
    let forager = start(fixture.config_with(&[&queen], script)).await;
    let mut session = queen.session().await;
    session.hello().await;
    session.lead(3, None).await;
    let mut idempotent = assign(11, "t", "null");
    Arc::make_mut(&mut idempotent.work).effects = EffectClass::Idempotent;
    session.send([assign(10, "t", "null"), idempotent]).await;
    wait_for_status(&forager, |status| (status.unstarted, status.running) == (1, 1)).await;
    grant(&mut session, 3_000).await;
    wait_for_status(&forager, |status| status.running == 2).await;
    let guarded = pid_in(&fixture.path("10")).await;
    let other = pid_in(&fixture.path("11")).await;
    while session.receive().await != interrupted(10) {}
    assert!(!is_alive(guarded) && is_alive(other), "only guarded attempts end with the lease");
    forager.stop();
    assert_eq!(session.hello().await.running.len(), 1, "the hello lists the attempt that still runs");
    assert_eq!(session.receive().await, interrupted(11));
    forager.wait().await.expect("it was asked to stop");
    assert!(!is_alive(other));
}

#[tokio::test]
async fn an_irrevocable_attempt_needs_a_lease_to_start_but_keeps_running_after_the_lease_expires() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let forager = start(fixture.config_with(&[&queen], "echo $$ > $1/$ANTFARM_FENCE; exec sleep 600")).await;
    let mut session = queen.session().await;
    session.hello().await;
    session.lead(3, None).await;
    let irrevocable = |fence| {
        let mut assign = assign(fence, "t", "null");
        Arc::make_mut(&mut assign.work).effects = EffectClass::Irrevocable;
        assign
    };
    session.send([irrevocable(10), assign(11, "t", "null")]).await;
    wait_for_status(&forager, |status| (status.unstarted, status.running) == (2, 0)).await;
    grant(&mut session, 3_000).await;
    wait_for_status(&forager, |status| status.running == 2).await;
    let payment = pid_in(&fixture.path("10")).await;
    while session.receive().await != interrupted(11) {}
    assert!(is_alive(payment), "an irrevocable attempt outlives the lease");
    session.send([irrevocable(12)]).await;
    wait_for_status(&forager, |status| (status.unstarted, status.running) == (1, 1)).await;
}

#[tokio::test]
async fn lease_renewals_keep_a_guarded_attempt_running() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(fixture.config(&[&queen])).await;
    let mut session = queen.session().await;
    session.hello().await;
    session.lead(3, Some(2_000)).await;
    session.send([fixture.append(10, 4_500)]).await;
    let end = loop {
        match session.next().await.expect("the session stays open") {
            ForagerMessage::Heartbeat(heartbeat) => {
                let ack = HeartbeatAck { lease_ms: Some(2_000), ..ack(heartbeat.sequence) };
                session.send([ack]).await;
            }
            end @ ForagerMessage::Result(_) => break end,
            ForagerMessage::Accept(_) => {}
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(end, succeeded(10, "null"));
}

#[tokio::test]
async fn a_forager_sends_a_heartbeat_right_after_registration_to_obtain_a_lease() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(fixture.config(&[&queen])).await;
    let mut session = queen.session().await;
    session.hello().await;
    let rare = Welcome { heartbeat_ms: 10_000, ..session.welcome() };
    session.send([rare.clone()]).await;
    let leading = Welcome { epoch: Some(Epoch(3)), leading: true, ..rare };
    session.send([leading.clone()]).await;
    session.hello().await;
    session.send([Welcome { incarnation: Some(Incarnation(3)), ..leading }]).await;
    session.send([fixture.append(10, 0)]).await;
    grant(&mut session, 60_000).await;
    assert!(matches!(session.receive().await, ForagerMessage::Accept(_)));
    assert_eq!(session.receive().await, succeeded(10, "null"));
}

#[tokio::test]
async fn messages_for_another_incarnation_are_ignored() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let forager = start(fixture.config(&[&queen])).await;
    let mut session = queen.session().await;
    session.hello().await;
    session.lead(3, None).await;
    let mut ignored = 0;
    for other in [2, 4] {
        let other = Incarnation(other);
        session.send([Assign { incarnation: other, ..fixture.append(11, 0) }]).await;
        session.send([Cancel { incarnation: other, ..cancel(10) }]).await;
        ignored += 2;
        wait_for_status(&forager, |status| status.stale_messages == ignored).await;
    }
    session.send([fixture.append(10, 0)]).await;
    wait_for_status(&forager, |status| status.unstarted == 1).await;
    for other in [Some(Incarnation(4)), None] {
        let Some(ForagerMessage::Heartbeat(heartbeat)) = session.next().await else {
            panic!("it sends only heartbeats")
        };
        session.send([HeartbeatAck { incarnation: other, lease_ms: Some(60_000), ..ack(heartbeat.sequence) }]).await;
    }
    session.expect_silence().await;
    assert_eq!((forager.status().stale_messages, fixture.ledger().len()), (5, 0), "it has no lease");
    grant(&mut session, 60_000).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10)] }.into(), "and it was not cancelled");
    assert_eq!(session.receive().await, succeeded(10, "null"));
}

#[tokio::test]
async fn attempt_queued_for_an_old_incarnation_does_not_start_under_the_new_lease() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let forager = start(fixture.config(&[&queen])).await;
    let mut session = queen.session().await;
    session.hello().await;
    session.lead(3, None).await;
    session.send([fixture.append(10, 0)]).await;
    wait_for_status(&forager, |status| status.unstarted == 1).await;
    let next = Some(Incarnation(4));
    session.send([Welcome { epoch: Some(Epoch(3)), leading: true, incarnation: next, ..session.welcome() }]).await;
    wait_for_status(&forager, |status| status.incarnation == next).await;
    let sequence = loop {
        if let Some(ForagerMessage::Heartbeat(heartbeat)) = session.next().await {
            break heartbeat.sequence;
        }
    };
    session.send([HeartbeatAck { incarnation: next, lease_ms: Some(60_000), ..ack(sequence) }]).await;
    session.expect_silence().await;
    assert_eq!(
        (forager.status().unstarted, fixture.ledger().len()),
        (1, 0),
        "the attempt was closed with the lost incarnation"
    );
    session.send([Assign { incarnation: Incarnation(4), ..fixture.append(10, 0) }]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10)] }.into(), "there is a lease");
    assert_eq!(session.receive().await, succeeded(10, "null"));
}

#[tokio::test]
async fn a_lease_is_measured_from_when_the_heartbeat_was_sent_so_a_late_acknowledgement_starts_no_attempt() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let forager = start(fixture.config(&[&queen])).await;
    let mut session = queen.session().await;
    session.hello().await;
    session.lead(3, None).await;
    session.send([fixture.append(10, 0)]).await;
    let Some(ForagerMessage::Heartbeat(first)) = session.next().await else { panic!("it sends a heartbeat at once") };
    // After twenty more heartbeats, a lease that counts from the first heartbeat has already expired.
    for _ in 0..20 {
        assert!(matches!(session.next().await, Some(ForagerMessage::Heartbeat(_))));
    }
    session.send([HeartbeatAck { lease_ms: Some(900), ..ack(first.sequence) }]).await;
    session.expect_silence().await;
    assert_eq!((forager.status().unstarted, fixture.ledger().len()), (1, 0));
    grant(&mut session, 60_000).await;
    assert!(matches!(session.receive().await, ForagerMessage::Accept(_)));
}

/// An environment that simulates a machine suspension of one second. Once `should_suspend` is set, the suspension happens at
/// the next request for a random number, such as when an attempt starts.
struct Suspendable {
    system: SystemEnvironment,
    should_suspend: Arc<AtomicBool>,
    was_suspended: AtomicBool,
}

impl Environment for Suspendable {
    fn monotonic(&self) -> Duration {
        self.system.monotonic()
    }

    fn boot_time(&self) -> Duration {
        self.system.boot_time() + Duration::from_secs(self.was_suspended.load(Ordering::SeqCst).into())
    }

    fn wall_ms(&self) -> u64 {
        self.system.wall_ms()
    }

    fn random(&self) -> u64 {
        self.was_suspended.store(self.should_suspend.load(Ordering::SeqCst), Ordering::SeqCst);
        self.system.random()
    }

    fn spawn(&self, task: Task) {
        self.system.spawn(task);
    }
}

#[tokio::test]
async fn an_attempt_whose_lease_expires_just_before_launch_is_requeued_and_reported_as_unstarted() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let should_suspend = Arc::new(AtomicBool::new(false));
    let env = Env::new(Suspendable {
        system: SystemEnvironment::current(),
        should_suspend: should_suspend.clone(),
        was_suspended: false.into(),
    });
    let started = Forager::start(env, Arc::new(SystemDisk), Net::new(TcpNetwork), host(), fixture.config(&[&queen]));
    let _forager = started.await.expect("it starts");
    let (mut session, _) = queen.lead(3).await;
    session.expect_silence().await;
    should_suspend.store(true, Ordering::SeqCst);
    let assign = QueenMessage::from(fixture.append(10, 0));
    let leading = Welcome { epoch: Some(Epoch(4)), leading: true, ..session.welcome() };
    session.send([assign.clone(), assign, leading.into()]).await;
    assert_eq!(session.hello().await.running, [attempt(10)]);
    // The forager must report that the attempt is queued again. The attempt starts only if the leader resends it, and
    // the leader does not resend an attempt that it believes is running.
    let hello = timeout(TIMEOUT, session.hello()).await.expect("it corrects itself");
    assert_eq!((hello.running, hello.unstarted), (vec![], vec![attempt(10)]));
    assert!(fixture.ledger().is_empty());
}
