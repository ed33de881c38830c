//! Tests that acknowledged changes survive a restart.

use super::{Fixture, callback, for_each_fixture, record, records, wait};
use crate::engine::{Bounds, Fact, LogEngine};
use crate::error::StorageError;

for_each_fixture! {
    records_the_vote_and_facts_survive_a_restart,
    queued_changes_are_written_when_the_engine_is_dropped,
    an_empty_log_keeps_its_start_index_after_a_restart,
    a_second_engine_on_the_same_folder_is_refused,
    a_single_append_of_many_records_survives_a_restart,
    records_of_any_size_survive_a_restart,
}

fn records_the_vote_and_facts_survive_a_restart(fixture: &impl Fixture) {
    let engine = fixture.open().unwrap();
    wait(|done| engine.append(records(0..20), done)).unwrap();
    wait(|done| engine.purge_to(4, done)).unwrap();
    wait(|done| engine.truncate_after(Some(15), done)).unwrap();
    wait(|done| engine.save_vote(b"vote".to_vec(), done)).unwrap();
    wait(|done| engine.save_fact(Fact::Identity, b"me".to_vec(), done)).unwrap();
    wait(|done| engine.save_fact(Fact::PeerDisk(7), b"seven".to_vec(), done)).unwrap();
    drop(engine);

    let engine = fixture.open().unwrap();
    assert_eq!(engine.bounds(), Bounds { first: 5, last: Some(15) });
    assert_eq!(engine.read(0, 99, usize::MAX).unwrap(), records(5..16));
    assert_eq!(engine.vote(), Some(b"vote".to_vec()));
    assert_eq!(engine.fact(Fact::Identity), Some(b"me".to_vec()));
    assert_eq!(engine.fact(Fact::PeerDisk(7)), Some(b"seven".to_vec()));
    assert_eq!(engine.fact(Fact::Committed), None);
    assert_eq!(engine.log_bytes(), records(5..16).iter().map(|record| record.payload.len() as u64).sum::<u64>());
}

fn queued_changes_are_written_when_the_engine_is_dropped(fixture: &impl Fixture) {
    let engine = fixture.open().unwrap();
    let answers: Vec<_> = (0..100)
        .map(|index| {
            let (done, answer) = callback();
            engine.append(records(index..index + 1), done);
            answer
        })
        .collect();
    drop(engine);
    assert!(answers.iter().all(|answer| matches!(answer.try_recv(), Ok(Ok(())))));
    assert_eq!(fixture.open().unwrap().read(0, 100, usize::MAX).unwrap(), records(0..100));
}

fn an_empty_log_keeps_its_start_index_after_a_restart(fixture: &impl Fixture) {
    let engine = fixture.open().unwrap();
    wait(|done| engine.append(records(0..5), done)).unwrap();
    wait(|done| engine.purge_to(99, done)).unwrap();
    drop(engine);
    assert_eq!(fixture.open().unwrap().bounds(), Bounds { first: 100, last: None });
}

fn a_second_engine_on_the_same_folder_is_refused(fixture: &impl Fixture) {
    let engine = fixture.open().unwrap();
    assert!(matches!(fixture.open(), Err(StorageError::Locked { .. })));
    drop(engine);
    fixture.open().unwrap();
}

fn a_single_append_of_many_records_survives_a_restart(fixture: &impl Fixture) {
    let engine = fixture.open().unwrap();
    let many: Vec<_> = (0..40_000).map(|index| record(index, &[3; 300])).collect();
    wait(|done| engine.append(many.clone(), done)).unwrap();
    wait(|done| engine.purge_to(29_999, done)).unwrap();
    drop(engine);
    assert_eq!(fixture.open().unwrap().read(0, u64::MAX, usize::MAX).unwrap(), many[30_000..]);
}

fn records_of_any_size_survive_a_restart(fixture: &impl Fixture) {
    let size = |index: u64| usize::try_from(index * index * 4001 % 700_001).unwrap();
    let sized = |index: u64| record(index, &vec![index.to_le_bytes()[0]; size(index)]);
    for round in 0..3 {
        let engine = fixture.open().unwrap();
        for index in round * 20..round * 20 + 20 {
            wait(|done| engine.append(vec![sized(index)], done)).unwrap();
        }
        wait(|done| engine.truncate_after(Some(round * 20 + 15), done)).unwrap();
        wait(|done| engine.purge_to(round * 10, done)).unwrap();
        wait(|done| engine.append((round * 20 + 16..round * 20 + 20).map(sized).collect(), done)).unwrap();
    }
    let engine = fixture.open().unwrap();
    for index in 21..60 {
        assert_eq!(engine.read(index, index + 1, 0).unwrap(), [sized(index)]);
    }
}
