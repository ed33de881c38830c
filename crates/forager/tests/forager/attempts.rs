//! The life cycle of an attempt, from its assignment to the confirmation of its outcome.

use std::sync::Arc;

use antfarm_forager::ForagerConfig;
use antfarm_model::{CostClass, EffectClass};
use antfarm_protocol::{
    Accept, Cancelled, ForagerMessage, Log, LogRequest, QueenMessage, Reject, RejectReason, Returned,
};

use crate::queen::{
    Fixture, Queen, assign, attempt, cancel, confirmed, is_alive, pid_in, recall, start, succeeded, wait_for_status,
};

fn accepted(fence: u64) -> ForagerMessage {
    Accept { attempts: vec![attempt(fence)] }.into()
}

fn rejected(fence: u64, reason: RejectReason) -> ForagerMessage {
    Reject { attempt: attempt(fence), reason }.into()
}

fn cancelled(fence: u64, started: bool) -> ForagerMessage {
    Cancelled { attempt: attempt(fence), started }.into()
}

#[tokio::test]
async fn a_forager_runs_an_assigned_attempt_and_keeps_its_result_until_the_leader_confirms_it() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let forager = start(fixture.config(&[&queen])).await;
    let (mut session, hello) = queen.lead(3).await;
    assert_eq!((hello.slots, hello.former, hello.incarnation), (2, None, None));
    session.send([fixture.append(10, 0)]).await;
    assert_eq!(session.receive().await, accepted(10));
    assert_eq!(session.receive().await, succeeded(10, "null"));
    session.send([assign(11, "echo", "[1]")]).await;
    assert_eq!(session.receive().await, succeeded(11, "[1]"), "an instant result needs no accept message");
    wait_for_status(&forager, |status| status.unconfirmed == 2).await;
    session.send([confirmed(3, &[10, 11, 12])]).await;
    wait_for_status(&forager, |status| status.unconfirmed == 0).await;
    assert_eq!(fixture.ledger(), ["start", "end"]);
}

#[tokio::test]
async fn repeated_assignment_does_not_start_the_attempt_again() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(fixture.config(&[&queen])).await;
    let (mut session, _) = queen.lead(3).await;
    session.send([fixture.append(10, 300), fixture.append(10, 300)]).await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10), attempt(10)] }.into());
    session.send([fixture.append(10, 300)]).await;
    assert_eq!(session.receive().await, accepted(10));
    assert_eq!(session.receive().await, succeeded(10, "null"));
    session.send([fixture.append(10, 300)]).await;
    assert_eq!(session.receive().await, succeeded(10, "null"), "the result is sent again");
    session.send([QueenMessage::from(confirmed(3, &[10])), fixture.append(10, 300).into()]).await;
    session.expect_silence().await;
    assert_eq!(fixture.ledger(), ["start", "end"]);
}

#[tokio::test]
async fn unrunnable_attempt_is_rejected_with_a_reason_and_never_started() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let mut config = fixture.config(&[&queen]);
    config.class_slots.insert(CostClass::Model, 1);
    let _forager = start(config).await;
    let (mut session, _) = queen.lead(3).await;
    session.send([assign(10, "dance", "null")]).await;
    assert_eq!(session.receive().await, rejected(10, RejectReason::UnknownTool));
    let mut late = fixture.append(11, 0);
    late.deadline_ms = Some(0);
    session.send([late]).await;
    assert_eq!(session.receive().await, rejected(11, RejectReason::DeadlinePassed));
    let sleeper = |fence, class| {
        let mut assign = assign(fence, "sleep", "{\"ms\": 600000}");
        Arc::make_mut(&mut assign.work).class = class;
        assign
    };
    session.send([sleeper(12, CostClass::Model), sleeper(13, CostClass::Model), sleeper(14, CostClass::Io)]).await;
    session.send([fixture.append(15, 0)]).await;
    let mut received = [session.receive().await, session.receive().await, session.receive().await];
    received.sort_by_key(|message| format!("{message:?}"));
    assert!(received.contains(&rejected(13, RejectReason::NoSlot)), "one model slot: {received:?}");
    assert!(
        received.contains(&rejected(15, RejectReason::NoSlot))
            || session.receive().await == rejected(15, RejectReason::NoSlot)
    );
    session.send([cancel(12), cancel(14)]).await;
    let mut received = [session.receive().await, session.receive().await];
    received.sort_by_key(|message| format!("{message:?}"));
    assert_eq!(received, [cancelled(12, true), cancelled(14, true)]);
    session.send([fixture.append(15, 0)]).await;
    assert_eq!(
        session.receive().await,
        rejected(15, RejectReason::NoSlot),
        "a rejected attempt stays rejected when a slot is free"
    );
    assert!(fixture.ledger().is_empty());
}

#[tokio::test]
async fn a_prefetched_attempt_starts_when_a_slot_becomes_free_unless_the_leader_recalls_it_first() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let config = ForagerConfig { slots: 1, prefetch: 2, ..fixture.config(&[&queen]) };
    let _forager = start(config).await;
    let (mut session, _) = queen.lead(3).await;
    let sleeper = |fence| assign(fence, "sleep", "{\"ms\": 600000}");
    session.send([sleeper(10), sleeper(11), sleeper(12), sleeper(13)]).await;
    let mut received = [session.receive().await, session.receive().await];
    received.sort_by_key(|message| format!("{message:?}"));
    assert_eq!(received, [accepted(10), rejected(13, RejectReason::NoSlot)], "one runs, two are queued");
    session.send([recall(&[10, 12])]).await;
    assert_eq!(
        session.receive().await,
        Returned { attempts: vec![attempt(12)] }.into(),
        "a started attempt is not returned"
    );
    session.send([cancel(10)]).await;
    let mut received = [session.receive().await, session.receive().await];
    received.sort_by_key(|message| format!("{message:?}"));
    assert_eq!(received, [accepted(11), cancelled(10, true)]);
    session.send([recall(&[11])]).await;
    session.expect_silence().await;
    let mut payment = sleeper(14);
    Arc::make_mut(&mut payment.work).effects = EffectClass::Irrevocable;
    session.send([payment]).await;
    assert_eq!(
        session.receive().await,
        rejected(14, RejectReason::NoSlot),
        "an irrevocable attempt is never prefetched"
    );
}

#[tokio::test]
async fn cancel_kills_the_whole_process_group() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let script = "sleep 600 & echo $! > $1/child; trap '' TERM; sleep 600; sleep 600";
    let forager = start(fixture.config_with(&[&queen], script)).await;
    let (mut session, _) = queen.lead(3).await;
    session.send([assign(10, "t", "null")]).await;
    assert_eq!(session.receive().await, accepted(10));
    let child = pid_in(&fixture.path("child")).await;
    session.send([cancel(10)]).await;
    assert_eq!(session.receive().await, cancelled(10, true));
    assert!(!is_alive(child));
    wait_for_status(&forager, |status| status.running == 0).await;
}

#[tokio::test]
async fn attempt_cancelled_before_its_assignment_is_never_started() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let _forager = start(fixture.config(&[&queen])).await;
    let (mut session, _) = queen.lead(3).await;
    session.send([QueenMessage::from(cancel(10)), fixture.append(10, 0).into()]).await;
    assert_eq!(session.receive().await, cancelled(10, false));
    assert_eq!(session.receive().await, cancelled(10, false));
    session.send([QueenMessage::from(fixture.append(11, 0)), cancel(11).into()]).await;
    assert_eq!(session.receive().await, cancelled(11, false), "both came in one frame");
    assert!(fixture.ledger().is_empty());
}

#[tokio::test]
async fn a_log_can_be_read_while_its_attempt_runs_and_after_it_ends() {
    let (fixture, mut queen) = (Fixture::new(), Queen::new(1).await);
    let script = "echo one >&2; echo $$ > $1/ready; while [ ! -e $1/go ]; do sleep 0.01; done; echo two >&2";
    let _forager = start(fixture.config_with(&[&queen], script)).await;
    let (mut session, _) = queen.lead(3).await;
    session.send([assign(10, "t", "null")]).await;
    assert_eq!(session.receive().await, accepted(10));
    pid_in(&fixture.path("ready")).await;
    let log = |request, found, text: &str| ForagerMessage::from(Log { request, found, text: text.into() });
    loop {
        session.send([LogRequest { request: 1, attempt: attempt(10) }]).await;
        // Retry, because the keeper may not have read the program's output yet.
        if session.receive().await == log(1, true, "one\n") {
            break;
        }
    }
    std::fs::write(fixture.path("go"), "").expect("the temporary directory is writable");
    assert_eq!(session.receive().await, succeeded(10, "null"));
    session
        .send([LogRequest { request: 2, attempt: attempt(10) }, LogRequest { request: 3, attempt: attempt(11) }])
        .await;
    assert_eq!(session.receive().await, log(2, true, "one\ntwo\n"));
    assert_eq!(session.receive().await, log(3, false, ""));
}
