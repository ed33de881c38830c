//! Tests transfers while the store fails, and their cancellation.

use tokio::time::timeout;

use super::*;
use crate::{ReadError, keys};

const OUTAGE: Duration = Duration::from_secs(30);

#[tokio::test(start_paused = true)]
async fn an_outage_delays_a_transfer_and_shows_in_its_progress() {
    let (fixture, root, copy) = (Fixture::new().await, tree(&[("f", b"abc")]), directory());
    let (progress, patterns) = (Progress::default(), patterns("f"));
    let end_outage = async |action: &str| {
        sleep(OUTAGE).await;
        assert_eq!(
            progress.snapshot().error,
            Some(format!("cannot {action} the store memory://test: it is unavailable"))
        );
        fixture.backend.memory.set_available(true);
    };
    fixture.backend.memory.set_available(false);
    let (outputs, ()) =
        tokio::join!(fixture.store.upload(key(1), root.path(), &patterns, &progress), end_outage("write to"));
    let sources = [source(outputs.expect("an outage is not an error"))];
    assert_eq!(progress.snapshot().error, None);

    fixture.backend.memory.set_available(false);
    let download = fixture.store.download(&sources, copy.path(), &fixture.cache, &progress);
    tokio::join!(download, end_outage("read from")).0.expect("an outage is not an error");
    assert_eq!((read(&copy, "f"), progress.snapshot().error), (b"abc".to_vec(), None));
    let gets = lock(&fixture.backend.gets_by_key);
    assert!(gets.len() == 2 && gets.values().all(|count| *count < 30), "retries back off: {gets:?}");
}

#[tokio::test(start_paused = true)]
async fn transfers_resume_where_a_failed_request_interrupted_them() {
    let root = tree(&[("a", b"a"), ("b", &noise(1, 3 * BLOCK)), ("c", b"c")]);
    let expected = upload(&Fixture::new().await.store, 1, root.path()).await;
    for every in [2, 3] {
        let (fixture, copy, progress) = (Fixture::with_cache(0, 0).await, directory(), Progress::default());
        lock(&fixture.backend.faults).fail_every = Some(every);
        assert_eq!(upload(&fixture.store, 1, root.path()).await, expected);
        fixture
            .store
            .download(&[source(expected)], copy.path(), &fixture.cache, &progress)
            .await
            .expect("it is stored");
        assert_eq!((describe(copy.path()), progress.snapshot().done), (describe(root.path()), expected.bytes));
    }
}

#[tokio::test(start_paused = true)]
async fn damage_in_transit_is_repaired_by_a_second_read() {
    let fixture = Fixture::new().await;
    let sources = [fixture.produce(1, &[("f", b"abc")]).await];
    lock(&fixture.backend.faults).damage_next_get = true;
    assert_eq!(read(&fixture.download(&sources).await.expect("it is stored"), "f"), b"abc");
}

#[tokio::test(start_paused = true)]
async fn files_count_as_gone_only_in_a_store_with_some_marker() {
    let fixture = Fixture::new().await;
    let sources = [fixture.produce(1, &[("f", b"abc")]).await];
    let (store, memory) = (&fixture.store, &fixture.backend.memory);
    memory.delete(&memory.keys()).await.expect("it is available");
    assert!(matches!(store.listing(&sources[0].outputs).await, Err(ReadError::Store(_))));
    timeout(OUTAGE, fixture.download(&sources)).await.expect_err("it waits for the real store");
    store.write_marker(StoreMarker { namespace: Namespace([9, 9]), id: 1 }).await.expect("it is available");
    assert!(matches!(fixture.download(&sources).await, Err(DownloadError::Gone { .. })));
}

#[tokio::test(start_paused = true)]
async fn uploads_that_the_store_refuses_do_not_block_a_download() {
    let (fixture, root) = (Fixture::new().await, tree(&[("f", &noise(1, 3 * BLOCK))]));
    let sources = [fixture.produce(1, &[("f", b"abc")]).await];
    lock(&fixture.backend.faults).refuse_puts = true;
    let uploads =
        async { tokio::join!(upload(&fixture.store, 2, root.path()), upload(&fixture.store, 3, root.path())) };
    let download = timeout(Duration::from_secs(1), fixture.download(&sources));
    tokio::select! {
        biased;
        _ = uploads => panic!("the store refuses them"),
        copy = download => assert_eq!(read(&copy.expect("it proceeds").expect("it is stored"), "f"), b"abc"),
    }
}

#[tokio::test(start_paused = true)]
async fn a_cancelled_transfer_makes_no_more_requests_and_returns_its_memory() {
    let (fixture, root) = (Fixture::new().await, tree(&[("f", &noise(1, 2 * BLOCK))]));
    let sources = [source(upload(&fixture.store, 1, root.path()).await)];
    timeout(Duration::ZERO, upload(&fixture.store, 2, root.path())).await.expect_err("its blocks are in flight");
    let blocks_in_flight = async {
        while fixture.backend.gets.load(Relaxed) < 2 {
            sleep(Duration::from_micros(100)).await;
        }
    };
    tokio::select! {
        biased;
        _ = fixture.download(&sources) => panic!("its blocks are in flight"),
        () = blocks_in_flight => {}
    }
    let requests = lock(&fixture.backend.faults).requests;
    sleep(OUTAGE).await;
    assert_eq!(lock(&fixture.backend.faults).requests, requests);
    assert!(!fixture.backend.memory.keys().contains(&keys::listing(key(2))));
    drop(timeout(OUTAGE, fixture.store.memory.reserve(u64::MAX)).await.expect("all memory is free"));
    assert_eq!(describe(fixture.download(&sources).await.expect("it is stored").path()), describe(root.path()));
}
