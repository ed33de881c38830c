//! Bundles and inputs, which the forager places before an attempt starts.

use antfarm_files::Bundle;
use antfarm_model::{FilePath, Incarnation, Outputs};
use antfarm_protocol::{BundleChunk, BundleRead, Cancelled, InputSource, InputsPage, InputsRead, Returned};

use super::*;
use crate::queen::{cancel, confirmed, kill, simulated_process, succeeded, wait_for_status};

/// The size of the bundle's file, which takes more chunks than are requested at once.
const SCRIPT_BYTES: usize = 6 * BundleChunk::MAX_BYTES;

fn bundle(farm: &Farm) -> Bundle {
    std::fs::write(farm.fixture.path("script"), "s".repeat(SCRIPT_BYTES)).expect("the directory is writable");
    let patterns = [FilePattern::new("script").expect("a pattern")];
    Bundle::pack(&farm.fixture.path(""), &patterns, 1 << 20).expect("it is small")
}

fn with_bundle(fence: u64, bundle: &Bundle) -> TaskFiles {
    TaskFiles { bundle: Some(bundle.digest()), ..no_files(fence) }
}

async fn bundle_read(session: &mut Session) -> BundleRead {
    let select = |extension| match extension {
        Extension::BundleRead(read) => Some(read),
        _ => None,
    };
    session.extension(select).await
}

/// Answers reads until every chunk of `archive` was sent.
async fn serve(session: &mut Session, archive: &[u8]) {
    let mut unsent: Vec<u64> = (0..archive.len() as u64).step_by(BundleChunk::MAX_BYTES).collect();
    while !unsent.is_empty() {
        let BundleRead { digest, offset } = bundle_read(session).await;
        unsent.retain(|other| *other != offset);
        let rest = &archive[usize::try_from(offset).expect("it is small")..];
        let (total, data) = (Some(archive.len() as u64), rest[..rest.len().min(BundleChunk::MAX_BYTES)].to_vec());
        session.send_extension(Extension::BundleChunk(BundleChunk { digest, offset, total, data })).await;
    }
}

/// Assigns an attempt with inputs, and sends one page for each source.
async fn send_consumer(session: &mut Session, fence: u64, sources: &[(Option<Outputs>, &str)]) {
    send(session, TaskFiles { has_inputs: true, ..no_files(fence) }, task(fence)).await;
    for (from, (outputs, place)) in (0..).zip(sources) {
        let wanted = Extension::InputsRead(InputsRead { attempt: attempt(fence), from });
        session.extension(|extension| (extension == wanted).then_some(())).await;
        let (producer, place) = (format!("shard[{from}]"), Some(FilePath::new(place).expect("a path")));
        let next = Some(from + 1).filter(|next| *next < sources.len() as u64);
        let sources = vec![InputSource { producer, outputs: *outputs, path: None, place }];
        session
            .send_extension(Extension::InputsPage(InputsPage { attempt: attempt(fence), from, sources, next }))
            .await;
    }
}

async fn produce(farm: &mut Farm, session: &mut Session, fence: u64) -> Outputs {
    farm.producer(session, task(fence)).await.succeed();
    let outputs = files_result(session).await.outputs;
    session.send([confirmed(3, &[fence])]).await;
    outputs
}

#[tokio::test]
async fn attempts_get_their_own_copies_of_a_bundle_that_is_fetched_once_even_across_a_restart() {
    let mut farm = Farm::new().await;
    let ((forager, mut session), bundle) = (farm.start().await, bundle(&farm));
    for fence in [10, 11] {
        send(&mut session, with_bundle(fence, &bundle), task(fence)).await;
    }
    serve(&mut session, bundle.archive()).await;
    let (first, second) = (farm.program().await, farm.program().await);
    std::fs::write(first.path("script"), "changed").expect("the copy is writable");
    assert_eq!(read(second.path("script")).len(), SCRIPT_BYTES);
    forager.stop();
    forager.wait().await.expect("it was asked to stop");
    farm.wait_for_no_directories().await;

    let (_forager, mut session) = farm.start().await;
    send(&mut session, with_bundle(12, &bundle), task(12)).await;
    assert_eq!(read(farm.program().await.path("script")).len(), SCRIPT_BYTES);
}

#[tokio::test]
async fn a_bundle_that_does_not_match_its_digest_fails_the_attempt_and_is_not_cached() {
    let mut farm = Farm::new().await;
    let ((_forager, mut session), bundle) = (farm.start().await, bundle(&farm));
    let mut damaged = bundle.archive().to_vec();
    damaged[SCRIPT_BYTES / 2] ^= 1;
    send(&mut session, with_bundle(10, &bundle), task(10)).await;
    serve(&mut session, &damaged).await;
    assert!(failure(&mut session).await.starts_with("NotStarted: the bundle from the leader does not match"));
    send(&mut session, with_bundle(11, &bundle), task(11)).await;
    serve(&mut session, bundle.archive()).await;
    assert_eq!(read(farm.program().await.path("script")), "s".repeat(SCRIPT_BYTES));
}

#[tokio::test]
async fn a_download_continues_with_a_new_leader_and_its_attempt_starts_once_that_leader_assigns_it() {
    let mut farm = Farm::new().await;
    let ((_forager, mut session), bundle) = (farm.start().await, bundle(&farm));
    send(&mut session, with_bundle(10, &bundle), task(10)).await;
    let BundleRead { digest, offset } = bundle_read(&mut session).await;
    session.send_extension(Extension::BundleChunk(BundleChunk { digest, offset, total: None, data: Vec::new() })).await;
    bundle_read(&mut session).await;
    drop(session);

    let (mut session, hello) = farm.queen.lead(4).await;
    assert_eq!((hello.running, hello.unstarted), (Vec::new(), vec![attempt(10)]));
    let listed = |extension| matches!(extension, Extension::Transfers(listed) if listed.transfers.is_empty());
    serve(&mut session, bundle.archive()).await;
    session.extension(|extension| listed(extension).then_some(())).await;
    assert!(farm.programs.is_empty(), "the download has ended, but the assignment is from another epoch");
    send(&mut session, with_bundle(10, &bundle), Assign { epoch: Epoch(4), incarnation: Incarnation(3), ..task(10) })
        .await;
    assert_eq!(session.receive().await, Accept { attempts: vec![attempt(10)] }.into());
    assert!(farm.program().await.path("script").is_file());
}

#[tokio::test]
async fn a_download_holds_its_slot_until_it_is_cancelled_or_returned() {
    let mut farm = Farm::new().await;
    (farm.config.0.slots, farm.config.0.prefetch) = (1, 1);
    let ((forager, mut session), bundle) = (farm.start().await, bundle(&farm));
    send(&mut session, with_bundle(10, &bundle), task(10)).await;
    session.send([task(11)]).await;
    wait_for_status(&forager, |status| (status.running, status.unstarted) == (0, 2)).await;
    session.send([cancel(10)]).await;
    let received = [session.receive().await, session.receive().await];
    assert!(received.contains(&Cancelled { attempt: attempt(10), started: false }.into()), "{received:?}");
    assert!(received.contains(&Accept { attempts: vec![attempt(11)] }.into()), "{received:?}");
    farm.program().await.exit(0);
    assert_eq!(session.receive().await, succeeded(11, "7"));
    send(&mut session, with_bundle(12, &bundle), task(12)).await;
    wait_for_status(&forager, |status| status.unstarted == 1).await;
    forager.drain();
    assert_eq!(session.receive().await, Returned { attempts: vec![attempt(12)] }.into());
}

#[tokio::test]
async fn inputs_from_several_pages_arrive_after_an_outage_and_then_come_from_the_cache() {
    let mut farm = Farm::new().await;
    let (_forager, mut session) = farm.start().await;
    let (first, second) = (produce(&mut farm, &mut session, 10).await, produce(&mut farm, &mut session, 11).await);
    let sources = [(Some(first), "shard/0"), (Some(second), "shard/1")];
    farm.backend.set_available(false);
    send_consumer(&mut session, 12, &sources).await;
    let transfer = delayed_transfer(&mut session).await;
    assert_eq!((transfer.attempt, transfer.upload), (attempt(12), false));
    farm.backend.set_available(true);
    let program = farm.program().await;
    assert_eq!([read(program.path("shard/0/out")), read(program.path("shard/1/out"))], ["output"; 2]);
    std::fs::write(program.path("shard/0/out"), "change").expect("the copy is writable");

    farm.backend.set_available(false);
    send_consumer(&mut session, 13, &sources).await;
    assert_eq!(read(farm.program().await.path("shard/0/out")), "output");
}

#[tokio::test]
async fn an_input_that_is_gone_or_was_never_stored_names_the_command_that_produces_it_again() {
    let mut farm = Farm::new().await;
    let (_forager, mut session) = farm.start().await;
    let outputs = produce(&mut farm, &mut session, 10).await;
    farm.store.delete_attempt(outputs.key).await.expect("the store is available");
    for (fence, outputs, cause) in [(11, Some(outputs), "are gone"), (12, None, "without storing")] {
        send_consumer(&mut session, fence, &[(outputs, "in")]).await;
        let message = failure(&mut session).await;
        for part in ["NotStarted: permanent failure: ", "shard[0]", cause, "`antfarm graph retry g --from shard`"] {
            assert!(message.contains(part), "{message}");
        }
    }
    farm.wait_for_no_directories().await;
}

#[tokio::test]
async fn the_directory_of_a_download_that_a_crash_interrupted_is_not_reused() {
    let mut farm = Farm::new().await;
    let process = simulated_process();
    process.spawn(farm.launch()).await.expect("it starts");
    let (mut session, _) = farm.lead().await;
    let outputs = produce(&mut farm, &mut session, 10).await;
    farm.backend.set_available(false);
    send_consumer(&mut session, 11, &[(Some(outputs), "in")]).await;
    delayed_transfer(&mut session).await;
    kill(process).await;
    std::fs::write(farm.fixture.path("data/files/attempts/1-2-0-11/partial"), "").expect("the directory exists");

    farm.backend.set_available(true);
    let _forager = farm.launch().await;
    let (mut session, _) = farm.lead().await;
    send_consumer(&mut session, 11, &[(Some(outputs), "in")]).await;
    let program = farm.program().await;
    assert!(program.path("in/out").is_file() && !program.path("partial").exists());
    program.exit(0);
    farm.wait_for_no_directories().await;
}

#[tokio::test]
async fn a_tool_that_does_not_allow_files_runs_without_the_bundle_and_fails_with_inputs_or_outputs() {
    let mut farm = Farm::new().await;
    let ((_forager, mut session), bundle) = (farm.start().await, bundle(&farm));
    send(&mut session, with_bundle(10, &bundle), assign(10, "noop", "null")).await;
    assert_eq!(session.receive().await, succeeded(10, "null"));
    for (fence, tool) in [(11, "plain"), (13, "noop")] {
        for files in [with_outputs(fence), TaskFiles { has_inputs: true, ..no_files(fence + 1) }] {
            let assign = assign(files.attempt.fence.0, tool, "null");
            send(&mut session, files, assign).await;
            assert!(failure(&mut session).await.contains("`allow_files = true`"));
        }
    }
    send(&mut session, with_bundle(15, &bundle), assign(15, "plain", "null")).await;
    assert_eq!(farm.program().await.directory, None);
    assert!(!farm.fixture.path("data/files").exists());
}
