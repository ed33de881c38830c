//! The check that a forager sees the cluster's store.

use antfarm_protocol::Returned;

use super::*;
use crate::queen::confirmed;

const OTHER: StoreMarker = StoreMarker { id: 10, ..MARKER };

#[tokio::test]
async fn a_forager_answers_each_announcement_and_reports_each_change_of_the_store() {
    let mut farm = Farm::new().await;
    farm.backend.set_available(false);
    let _forager = farm.launch().await;
    let (mut session, _) = farm.lead().await;
    assert!(wait_for_store(&mut session, MARKER, StoreStatus::Unreachable).await.contains("memory://store"));
    farm.backend.set_available(true);
    wait_for_store(&mut session, MARKER, StoreStatus::Same).await;
    name_store(&mut session, MARKER).await;
    wait_for_store(&mut session, MARKER, StoreStatus::Same).await;
    name_store(&mut session, OTHER).await;
    wait_for_store(&mut session, OTHER, StoreStatus::Different).await;
    farm.store.write_marker(OTHER).await.expect("the store is available");
    wait_for_store(&mut session, OTHER, StoreStatus::Same).await;
}

#[tokio::test]
async fn a_marker_from_a_deposed_leader_is_ignored() {
    let mut farm = Farm::new().await;
    let (_forager, mut session) = farm.start().await;
    session.send_extension(Extension::ClusterStore(ClusterStore { epoch: Epoch(2), marker: OTHER })).await;
    farm.producer(&mut session, task(10)).await.succeed();
    assert_eq!(files_result(&mut session).await.attempt, attempt(10));
}

#[tokio::test]
async fn a_forager_without_a_store_says_so_and_returns_an_attempt_with_outputs() {
    let mut farm = Farm::new().await;
    farm.config.1.store_backend = None;
    let _forager = farm.launch().await;
    let (mut session, _) = farm.lead().await;
    assert!(wait_for_store(&mut session, MARKER, StoreStatus::Unconfigured).await.contains("store.url"));
    send(&mut session, with_outputs(10), task(10)).await;
    assert_eq!(session.receive().await, Returned { attempts: vec![attempt(10)] }.into());
    assert!(farm.programs.is_empty());
}

#[tokio::test]
async fn an_upload_waits_while_the_store_is_not_the_clusters() {
    let mut farm = Farm::new().await;
    let (forager, mut session) = farm.start().await;
    let program = farm.producer(&mut session, task(10)).await;
    name_store(&mut session, OTHER).await;
    wait_for_store(&mut session, OTHER, StoreStatus::Different).await;
    program.succeed();
    let error = delayed_transfer(&mut session).await.error.expect("it is delayed");
    assert!(error.contains("does not have the cluster's marker"), "{error}");
    assert_eq!(farm.backend.keys().len(), 1, "only the marker is stored");
    farm.store.write_marker(OTHER).await.expect("the store is available");
    assert_eq!(files_result(&mut session).await.outputs.files, 1);
    session.send([confirmed(3, &[10])]).await;
    forager.drain();
    forager.wait().await.expect("it was drained");
}

#[tokio::test]
async fn a_renewal_withdraws_the_store_only_if_it_is_a_copy() {
    let mut farm = Farm::new().await;
    let (_forager, mut session) = farm.start().await;
    let program = farm.producer(&mut session, task(10)).await;
    let (next, later) = (MARKER.renewed(), MARKER.renewed().renewed());
    farm.backend.set_available(false);
    name_store(&mut session, next).await;
    wait_for_store(&mut session, next, StoreStatus::Unreachable).await;
    farm.backend.set_available(true);
    let detail = wait_for_store(&mut session, next, StoreStatus::Different).await;
    assert!(detail.contains("is an outdated copy"), "{detail}");

    // A forager that was cut off finds only later renewals.
    farm.store.write_marker(later).await.expect("the store is available");
    wait_for_store(&mut session, next, StoreStatus::Same).await;
    program.succeed();
    assert_eq!(files_result(&mut session).await.outputs.files, 1);
}
