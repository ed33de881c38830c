//! Histories recorded by each release replay to the same states. A failure means that a change to `apply` or to a format
//! needs to depend on the feature level. Never regenerate the fixtures.

use antfarm_model::LogIndex;
use antfarm_scheduler::{Entry, LoadError, Position, State};

/// A log entry's term, its payload (`None` for an empty Raft entry), and the first bytes of the state digest after
/// applying it.
type Step = (u64, Option<Vec<u8>>, [u8; 4]);

/// The encoded records of a snapshot.
type Records = Vec<Vec<u8>>;

#[test]
fn histories_recorded_by_release_0_1_0_replay_to_the_same_bytes_and_states() {
    replay(include_bytes!("../../../../tests/fixtures/0.1.0/histories.bin"), 30);
}

#[test]
fn histories_recorded_by_release_0_1_1_replay_to_the_same_bytes_and_states() {
    replay(include_bytes!("../../../../tests/fixtures/0.1.1/histories.bin"), 156);
}

#[test]
fn histories_recorded_by_release_0_2_0_replay_to_the_same_bytes_and_states() {
    let fixture = include_bytes!("../../../../tests/fixtures/0.2.0/histories.bin");
    let histories: Vec<(Records, Vec<Step>, Records)> = antfarm_binary::decode(fixture).expect("the fixture is intact");
    assert_eq!(histories.len(), 212);
    for (number, (start, steps, records)) in histories.into_iter().enumerate() {
        replay_from(if start.is_empty() { State::new(0) } else { load(start) }, steps, records, number);
    }
}

fn replay(fixture: &[u8], count: usize) {
    let histories: Vec<(Vec<Step>, Records)> = antfarm_binary::decode(fixture).expect("the fixture is intact");
    assert_eq!(histories.len(), count);
    for (number, (steps, records)) in histories.into_iter().enumerate() {
        replay_from(State::new(0), steps, records, number);
    }
}

fn replay_from(mut state: State, steps: Vec<Step>, records: Records, number: usize) {
    for (index, (term, payload, digest)) in (state.applied().index.0 + 1..).zip(steps) {
        let position = Position { index: LogIndex(index), term };
        if let Some(bytes) = payload {
            let entry = Entry::decode(&bytes).expect("released formats are readable");
            assert_eq!(entry.encode(), bytes, "history {number}, entry {index}");
            state.apply(position, &entry);
        } else {
            state.skip(position);
        }
        assert_eq!(state.snapshot().digest()[..4], digest, "history {number}, entry {index}");
    }
    assert_eq!(state.snapshot().records().collect::<Vec<_>>(), records, "history {number}");
    assert_eq!(load(records).snapshot().digest(), state.snapshot().digest(), "history {number}");
}

fn load(records: Records) -> State {
    State::load(records.into_iter().map(Ok::<_, LoadError>)).expect("released formats are readable")
}
