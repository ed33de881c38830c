//! Tests that nothing is acknowledged before it is durable, and that a failed sync stops the engine.

use std::io;
use std::sync::mpsc::{Receiver, Sender, channel};

use super::{Fixture, TEST_TIMEOUT, callback, for_each_fixture, record, records, wait};
use crate::QueuedEngine;
use crate::engine::{Bounds, LogEngine};
use crate::error::StorageError;
use crate::queued_engine::RECENT_BYTES;

for_each_fixture! {
    a_memory_limit_bounds_the_cache_but_not_the_size_of_a_record,
    nothing_is_acknowledged_before_the_sync_returned,
    an_empty_append_is_acknowledged_only_after_earlier_changes_are_durable,
    changes_queued_during_a_sync_share_the_next_sync,
    a_failed_sync_fails_all_queued_and_later_operations,
    evicted_records_are_read_from_disk_during_concurrent_appends_and_purges,
}

fn nothing_is_acknowledged_before_the_sync_returned(fixture: &impl Fixture) {
    let (engine, sync) = open_with_controlled_sync(fixture);
    let (done, answer) = callback();
    engine.append(records(0..3), done);
    sync.begun.recv_timeout(TEST_TIMEOUT).unwrap();
    assert_eq!(engine.read(0, 3, usize::MAX).unwrap(), records(0..3), "readable before it is durable");
    let (later_done, later) = callback();
    engine.save_vote(b"vote".to_vec(), later_done);
    assert!(answer.try_recv().is_err());
    sync.answer.send(Ok(())).unwrap();
    answer.recv_timeout(TEST_TIMEOUT).unwrap().unwrap();
    sync.begun.recv_timeout(TEST_TIMEOUT).unwrap();
    assert!(later.try_recv().is_err(), "another group needs another sync");
    sync.answer.send(Ok(())).unwrap();
    later.recv_timeout(TEST_TIMEOUT).unwrap().unwrap();
}

fn an_empty_append_is_acknowledged_only_after_earlier_changes_are_durable(fixture: &impl Fixture) {
    let (engine, sync) = open_with_controlled_sync(fixture);
    engine.append(records(0..3), callback().0);
    sync.begun.recv_timeout(TEST_TIMEOUT).unwrap();
    let (done, answer) = callback();
    engine.append(Vec::new(), done);
    assert!(answer.try_recv().is_err());
    (0..2).for_each(|_| sync.answer.send(Ok(())).unwrap());
    answer.recv_timeout(TEST_TIMEOUT).unwrap().unwrap();
    assert_eq!(engine.bounds(), Bounds { first: 0, last: Some(2) });
}

fn changes_queued_during_a_sync_share_the_next_sync(fixture: &impl Fixture) {
    let (engine, sync) = open_with_controlled_sync(fixture);
    let mut answers = Vec::new();
    let mut append = |index| {
        let (done, answer) = callback();
        engine.append(records(index..index + 1), done);
        answers.push(answer);
    };
    append(0);
    sync.begun.recv_timeout(TEST_TIMEOUT).unwrap();
    (1..50).for_each(&mut append);
    for _ in 0..2 {
        sync.answer.send(Ok(())).unwrap();
    }
    for answer in answers {
        answer.recv_timeout(TEST_TIMEOUT).unwrap().unwrap();
    }
    sync.begun.recv_timeout(TEST_TIMEOUT).unwrap();
    assert!(sync.begun.try_recv().is_err(), "50 appends took two syncs");
}

fn a_failed_sync_fails_all_queued_and_later_operations(fixture: &impl Fixture) {
    let (engine, sync) = open_with_controlled_sync(fixture);
    let (first_done, first) = callback();
    engine.append(records(0..1), first_done);
    sync.begun.recv_timeout(TEST_TIMEOUT).unwrap();
    let (behind_done, behind) = callback();
    engine.append(records(1..2), behind_done);
    sync.answer.send(Err(io::Error::from_raw_os_error(5))).unwrap();

    let error = first.recv_timeout(TEST_TIMEOUT).unwrap().unwrap_err();
    assert!(matches!(&error, StorageError::Io { operation: "syncing", .. }), "{error}");
    assert!(behind.recv_timeout(TEST_TIMEOUT).unwrap().is_err());
    assert!(matches!(wait(|done| engine.append(records(2..3), done)), Err(StorageError::Failed { .. })));
    assert!(matches!(wait(|done| engine.save_vote(vec![], done)), Err(StorageError::Failed { .. })));
    assert!(matches!(wait(|done| engine.truncate_after(None, done)), Err(StorageError::Failed { .. })));
    assert!(matches!(engine.read(0, 1, 0), Err(StorageError::Failed { .. })));
    assert!(sync.begun.try_recv().is_err(), "nothing is retried");
}

fn evicted_records_are_read_from_disk_during_concurrent_appends_and_purges(fixture: &impl Fixture) {
    let engine = fixture.open().unwrap();
    let payload = |index: u64| record(index, &vec![index.to_le_bytes()[0]; 256 << 10]);
    let count = RECENT_BYTES as u64 / (256 << 10) * 2;
    std::thread::scope(|scope| {
        scope.spawn(|| {
            for index in 0..count {
                wait(|done| engine.append(vec![payload(index)], done)).unwrap();
                if index % 16 == 15 {
                    wait(|done| engine.purge_to(index / 2, done)).unwrap();
                }
            }
        });
        let mut seen = 0;
        while seen + 1 < count {
            for found in engine.read(engine.bounds().first, u64::MAX, 8 << 20).unwrap() {
                assert_eq!(found, payload(found.index));
            }
            seen = engine.bounds().last.unwrap_or(0);
        }
    });
}

fn a_memory_limit_bounds_the_cache_but_not_the_size_of_a_record(fixture: &impl Fixture) {
    let engine = fixture.open().unwrap();
    engine.limit_memory(250);
    let all: Vec<_> = (0..).zip([1_000, 100, 100, 100]).map(|(index, bytes)| record(index, &vec![7; bytes])).collect();
    for record in &all {
        wait(|done| engine.append(vec![record.clone()], done)).unwrap();
    }
    assert_eq!((engine.queue().limit, engine.is_cached(1), engine.is_cached(2)), (250, false, true));
    assert_eq!(engine.read(0, 4, usize::MAX).unwrap(), all);
}

/// Lets a test observe the start of each sync and choose its result.
struct ControlledSync {
    begun: Receiver<()>,
    answer: Sender<io::Result<()>>,
}

fn open_with_controlled_sync(fixture: &impl Fixture) -> (QueuedEngine, ControlledSync) {
    let (started, begun) = channel();
    let (answer, answers) = channel::<io::Result<()>>();
    let engine = fixture.open_hooked(move || {
        started.send(()).ok();
        answers.recv().unwrap_or(Ok(()))
    });
    (engine, ControlledSync { begun, answer })
}
