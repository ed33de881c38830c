//! Uploads of outputs: their result, and what outages, cancellations and restarts do to them.

use antfarm_model::EffectClass;
use antfarm_protocol::{Cancel, CancelReason, Cancelled};

use super::*;
use crate::queen::{cancel, confirmed, interrupted, kill, simulated_process, succeeded, wait_for_status};

/// Runs a producer to its success during an outage of the store.
async fn begin_delayed_upload(farm: &mut Farm, session: &mut Session, assign: Assign) {
    let attempt = assign.attempt;
    let program = farm.producer(session, assign).await;
    farm.backend.set_available(false);
    program.succeed();
    let transfer = delayed_transfer(session).await;
    assert_eq!((transfer.attempt, transfer.upload), (attempt, true));
}

/// Waits until the forager has handled all earlier messages, and asserts that it had nothing to report.
async fn expect_no_report(session: &mut Session) {
    session.send([assign(99, "noop", "null")]).await;
    assert_eq!(session.receive().await, succeeded(99, "null"));
    session.send([confirmed(3, &[99])]).await;
}

#[tokio::test]
async fn outputs_are_stored_under_the_attempts_fence_and_their_directory_is_removed() {
    let mut farm = Farm::new().await;
    let (_forager, mut session) = farm.start().await;
    farm.producer(&mut session, task(10)).await.succeed();
    let FilesResult { result, outputs, .. } = files_result(&mut session).await;
    assert_eq!((result.as_str(), outputs.key.fence.0, outputs.files, outputs.bytes), ("7", 10, 1, 6));
    assert_eq!(farm.store.listing(&outputs).await.expect("it is stored").entries[0].entry.path.as_str(), "out");
    farm.wait_for_no_directories().await;
    send(&mut session, with_outputs(10), task(10)).await;
    assert_eq!(files_result(&mut session).await.outputs, outputs, "a repeated assignment gets the same report");
}

#[tokio::test]
async fn a_missing_output_is_named_and_a_failed_program_stores_nothing() {
    let mut farm = Farm::new().await;
    let (_forager, mut session) = farm.start().await;
    farm.producer(&mut session, task(10)).await.exit(0);
    let message = failure(&mut session).await;
    assert!(message.starts_with("BadResult") && message.contains("\"out\""), "{message}");
    let program = farm.producer(&mut session, task(11)).await;
    std::fs::write(program.path("out"), "partial").expect("the private directory is writable");
    program.exit(3);
    assert!(failure(&mut session).await.starts_with("Exit: exit code 3"));
    farm.wait_for_no_directories().await;
    assert_eq!(farm.backend.keys().len(), 1, "only the marker is stored");
}

#[tokio::test]
async fn an_outage_delays_an_upload_and_a_timeout_does_not_cancel_it() {
    let mut farm = Farm::new().await;
    let (_forager, mut session) = farm.start().await;
    begin_delayed_upload(&mut farm, &mut session, task(10)).await;
    session.send([Cancel { reason: CancelReason::Timeout, ..cancel(10) }]).await;
    expect_no_report(&mut session).await;
    farm.backend.set_available(true);
    assert_eq!(files_result(&mut session).await.outputs.bytes, 6);
    let is_empty = |extension| matches!(extension, Extension::Transfers(listed) if listed.transfers.is_empty());
    session.extension(|extension| is_empty(extension).then_some(())).await;
    assert!(farm.programs.is_empty(), "the program ran once");
}

#[tokio::test]
async fn even_a_quick_upload_is_reported_if_the_timeout_is_near() {
    let mut farm = Farm::new().await;
    let (_forager, mut session) = farm.start().await;
    let mut assign = task(10);
    Arc::make_mut(&mut assign.work).timeout_ms = 50_000;
    farm.producer(&mut session, assign).await.succeed();
    let upload = |extension| match extension {
        Extension::Transfers(listed) => listed.transfers.into_iter().find(|transfer| transfer.upload),
        _ => None,
    };
    assert_eq!(session.extension(upload).await.attempt, attempt(10));
}

#[tokio::test]
async fn an_upload_outlives_the_lease() {
    let mut farm = Farm::new().await;
    let _forager = farm.launch().await;
    let mut session = farm.queen.session().await;
    session.hello().await;
    session.lead(3, None).await;
    name_store(&mut session, MARKER).await;
    send(&mut session, with_outputs(10), task(10)).await;
    assert_eq!(session.receive_granting(3_000).await, Accept { attempts: vec![attempt(10)] }.into());
    farm.backend.set_available(false);
    farm.program().await.succeed();
    // The end of the lease shows in the interruption of another guarded attempt.
    session.send([task(11)]).await;
    assert_eq!(session.receive_granting(3_000).await, Accept { attempts: vec![attempt(11)] }.into());
    assert_eq!(session.receive().await, interrupted(11));
    farm.backend.set_available(true);
    assert_eq!(files_result(&mut session).await.attempt, attempt(10));
}

#[tokio::test]
async fn a_cancellation_ends_an_upload_unless_the_leader_has_lost_an_irrevocable_attempt() {
    let mut farm = Farm::new().await;
    let (forager, mut session) = farm.start().await;
    let mut irrevocable = task(10);
    Arc::make_mut(&mut irrevocable.work).effects = EffectClass::Irrevocable;
    begin_delayed_upload(&mut farm, &mut session, irrevocable).await;
    session.send([Cancel { reason: CancelReason::Unknown, ..cancel(10) }]).await;
    expect_no_report(&mut session).await;
    session.send([cancel(10)]).await;
    assert_eq!(session.receive().await, Cancelled { attempt: attempt(10), started: true }.into());
    wait_for_status(&forager, |status| status.running == 0).await;
    farm.wait_for_no_directories().await;
}

#[tokio::test]
async fn the_next_forager_resumes_an_upload_after_a_stop_a_handover_and_a_kill() {
    let mut farm = Farm::new().await;
    let (mut forager, mut session) = farm.start().await;
    begin_delayed_upload(&mut farm, &mut session, task(10)).await;
    let process = simulated_process();
    for end in [ForagerHandle::stop, ForagerHandle::hand_over] {
        end(&forager);
        session.wait_closed().await;
        forager.wait().await.expect("it was asked to exit");
        assert!(!session.has_extension(|extension| matches!(extension, Extension::Goodbye(_))));
        forager = process.spawn(farm.launch()).await.expect("it starts");
        let hello;
        (session, hello) = farm.lead().await;
        assert_eq!(hello.running, [attempt(10)]);
        assert!(delayed_transfer(&mut session).await.upload);
    }
    kill(process).await;
    farm.backend.set_available(true);
    let _forager = farm.launch().await;
    let (mut session, _) = farm.lead().await;
    let FilesResult { result, outputs, .. } = files_result(&mut session).await;
    assert_eq!((result.as_str(), outputs.bytes), ("7", 6));
    assert!(farm.programs.is_empty(), "the program ran once");
    farm.wait_for_no_directories().await;
}

#[tokio::test]
async fn a_program_that_succeeds_while_no_forager_runs_has_its_outputs_stored_and_reported_until_confirmed() {
    let mut farm = Farm::new().await;
    let process = simulated_process();
    process.spawn(farm.launch()).await.expect("it starts");
    let (mut session, _) = farm.lead().await;
    let program = farm.producer(&mut session, task(10)).await;
    kill(process).await;
    program.succeed();
    let mut reported = Vec::new();
    for _ in 0..2 {
        let process = simulated_process();
        process.spawn(farm.launch()).await.expect("it starts");
        let (mut session, _) = farm.lead().await;
        reported.push(files_result(&mut session).await);
        kill(process).await;
    }
    assert_eq!((reported[0].outputs.bytes, &reported[0]), (6, &reported[1]));
}

#[tokio::test]
async fn a_reboot_interrupts_an_upload() {
    let mut farm = Farm::new().await;
    let (forager, mut session) = farm.start().await;
    begin_delayed_upload(&mut farm, &mut session, task(10)).await;
    forager.stop();
    forager.wait().await.expect("it was asked to stop");
    farm.host.boot_id = "second".into();
    let _forager = farm.launch().await;
    let (mut session, _) = farm.lead().await;
    assert_eq!(session.receive().await, interrupted(10));
    farm.wait_for_no_directories().await;
}

#[tokio::test]
async fn a_drain_waits_for_an_upload() {
    let mut farm = Farm::new().await;
    let (forager, mut session) = farm.start().await;
    begin_delayed_upload(&mut farm, &mut session, task(10)).await;
    forager.drain();
    assert!(session.hello().await.draining);
    farm.backend.set_available(true);
    files_result(&mut session).await;
    session.send([confirmed(3, &[10])]).await;
    forager.wait().await.expect("it was drained");
    farm.wait_for_no_directories().await;
}
