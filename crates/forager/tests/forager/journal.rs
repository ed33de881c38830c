//! Tests of the journal's guarantees after a crash: no attempt starts twice, no report is lost, and a started attempt
//! is never reported as unstarted.

use std::sync::Arc;

use antfarm_forager::Host;
use antfarm_model::{EffectClass, Epoch, Incarnation};
use antfarm_protocol::{Accept, Assign, Cancelled, ForagerMessage, QueenMessage, Reject, RejectReason, Returned};
use antfarm_storage::MemoryDisk;

use crate::queen::{
    Fixture, Queen, assign, attempt, cancel, confirmed, host, interrupted, kill, simulated_process, start, start_at,
    start_on, succeeded, wait_for_status,
};

fn of_epoch_4(assign: Assign) -> Assign {
    Assign { epoch: Epoch(4), incarnation: Incarnation(4), ..assign }
}

/// Describes the test machine with a new boot id, as after a reboot.
fn rebooted() -> Host {
    Host { boot_id: "another boot".into(), ..host() }
}

#[tokio::test]
async fn journaled_starts_and_results_of_guarded_and_irrevocable_attempts_survive_a_power_cut() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let disk = MemoryDisk::new();
    let mut config = fixture.config_with(&[&queen], "test $ANTFARM_FENCE = 10 || exec sleep 600");
    config.slots = 3;
    let process = simulated_process();
    process.spawn(start_on(Arc::new(disk.clone()), config.clone())).await.expect("it starts");
    let (mut session, _) = queen.lead(3).await;
    let mut irrevocable = assign(12, "t", "null");
    Arc::make_mut(&mut irrevocable.work).effects = EffectClass::Irrevocable;
    session.send([assign(10, "t", "null"), assign(11, "t", "null"), irrevocable]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10), attempt(11), attempt(12)] }.into());
    assert_eq!(session.receive().await, succeeded(10, "null"));
    kill(process).await;
    fixture.kill_keeper().await;
    disk.crash();
    let forager = start_at(rebooted(), Arc::new(disk), config).await;
    let (mut session, hello) = queen.lead(4).await;
    assert_eq!((hello.former, hello.epoch_seen, hello.rebooted), (Some(Incarnation(3)), Epoch(4), true));
    assert_eq!(hello.ended, [attempt(10), attempt(11), attempt(12)]);
    assert_eq!(session.receive().await, succeeded(10, "null"));
    assert_eq!(session.receive().await, interrupted(11));
    assert_eq!(session.receive().await, interrupted(12));
    assert_eq!(forager.status().running, 0);
    forager.stop();
    forager.wait().await.expect("it was asked to stop");
}

#[tokio::test]
async fn the_hello_message_after_a_power_cut_reports_the_reboot_and_omits_attempts_not_synced_to_disk() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let disk = MemoryDisk::new();
    let config = fixture.config(&[&queen]);
    let process = simulated_process();
    let forager = process.spawn(start_on(Arc::new(disk.clone()), config.clone())).await.expect("it starts");
    let (mut session, _) = queen.lead(3).await;
    // Wait for the registration first. If the attempt started in the same iteration, the registration's sync would make
    // its start record durable too.
    wait_for_status(&forager, |status| status.incarnation.is_some()).await;
    let mut unsynced = fixture.append(10, 600_000);
    Arc::make_mut(&mut unsynced.work).effects = EffectClass::Idempotent;
    session.send([QueenMessage::from(unsynced), assign(11, "dance", "null").into()]).await;
    let rejected = ForagerMessage::from(Reject { attempt: attempt(11), reason: RejectReason::UnknownTool });
    while session.receive().await != rejected {}
    kill(process).await;
    disk.crash();
    let _forager = start_at(rebooted(), Arc::new(disk), config).await;
    let (_session, hello) = queen.lead(4).await;
    let known = hello.running.len() + hello.unstarted.len() + hello.ended.len();
    assert_eq!(
        (hello.former, hello.rebooted, known),
        (Some(Incarnation(3)), true, 0),
        "after a reboot, an unlisted attempt may have started"
    );
}

#[tokio::test]
async fn unsynced_records_survive_a_process_crash() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let process = simulated_process();
    process.spawn(start(fixture.config(&[&queen]))).await.expect("it starts");
    let (mut session, _) = queen.lead(3).await;
    let mut unsynced = fixture.append(10, 600_000);
    Arc::make_mut(&mut unsynced.work).effects = EffectClass::Pure;
    session.send([unsynced]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10)] }.into());
    kill(process).await;
    let _forager = start(fixture.config(&[&queen])).await;
    let (mut session, hello) = queen.lead(4).await;
    assert_eq!((hello.rebooted, &hello.ended[..]), (false, &[attempt(10)][..]));
    assert_eq!(session.receive().await, interrupted(10));
}

#[tokio::test]
async fn an_attempt_that_has_ended_is_not_started_by_a_later_assignment_even_after_a_forager_restart() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let process = simulated_process();
    let forager = process.spawn(start(fixture.config(&[&queen]))).await.expect("it starts");
    let mut session = queen.session().await;
    session.hello().await;
    session.lead(3, None).await;
    // Without a lease, attempts 10 and 11 are queued, so there is no slot for attempt 12. Attempt 13 is never assigned.
    session.send([fixture.append(10, 0), fixture.append(11, 0), fixture.append(12, 0)]).await;
    assert_eq!(session.receive().await, Reject { attempt: attempt(12), reason: RejectReason::NoSlot }.into());
    session.send([cancel(11), cancel(13)]).await;
    let cancelled = |fence| ForagerMessage::from(Cancelled { attempt: attempt(fence), started: false });
    assert_eq!((session.receive().await, session.receive().await), (cancelled(11), cancelled(13)));
    session.send([assign(14, "echo", "[1]")]).await;
    assert_eq!(session.receive().await, succeeded(14, "[1]"));
    forager.hand_over();
    let returned = ForagerMessage::from(Returned { attempts: vec![attempt(10)] });
    assert_eq!(session.receive().await, returned);
    session.wait_closed().await;
    kill(process).await;

    let forager = start(fixture.config(&[&queen])).await;
    let (mut session, hello) = queen.lead(4).await;
    let all = [10, 11, 12, 13, 14].map(attempt);
    assert_eq!(hello.ended, all);
    let mut reply = Vec::new();
    for _ in all {
        reply.push(session.receive().await);
    }
    assert_eq!((&reply[0], &reply[1], &reply[3]), (&returned, &cancelled(11), &cancelled(13)));
    session.send([10, 11, 12, 13].map(|fence| of_epoch_4(fixture.append(fence, 0)))).await;
    session.send([of_epoch_4(assign(14, "echo", "[1]"))]).await;
    for reply in reply {
        assert_eq!(session.receive().await, reply, "the recorded reply is repeated");
    }
    session.send([confirmed(4, &[10, 11, 12, 13, 14])]).await;
    wait_for_status(&forager, |status| status.unconfirmed == 0).await;
    session.send([10, 11, 12, 13].map(|fence| of_epoch_4(fixture.append(fence, 0)))).await;
    session.expect_silence().await;
    assert!(fixture.ledger().is_empty(), "nothing was ever started");
}
