//! Histories recorded by each release replay to the same states. A failure means that a change to `apply` or to a format
//! needs to depend on the feature level. Never regenerate the fixtures.

use antfarm_model::LogIndex;
use antfarm_scheduler::{Entry, LoadError, Position, State};

/// A log entry's term, its payload (`None` for an empty Raft entry), and the first bytes of the state digest after
/// applying it.
type Step = (u64, Option<Vec<u8>>, [u8; 4]);

#[test]
fn histories_recorded_by_release_0_1_0_replay_to_the_same_bytes_and_states() {
    replay(include_bytes!("../../../../tests/fixtures/0.1.0/histories.bin"), 30);
}

#[test]
fn histories_recorded_by_release_0_1_1_replay_to_the_same_bytes_and_states() {
    replay(include_bytes!("../../../../tests/fixtures/0.1.1/histories.bin"), 156);
}

fn replay(fixture: &[u8], count: usize) {
    let histories: Vec<(Vec<Step>, Vec<Vec<u8>>)> = antfarm_binary::decode(fixture).expect("the fixture is intact");
    assert_eq!(histories.len(), count);
    for (number, (steps, records)) in histories.into_iter().enumerate() {
        let mut state = State::new(0);
        for (index, (term, payload, digest)) in (1..).zip(steps) {
            let position = Position { index: LogIndex(index), term };
            if let Some(bytes) = payload {
                assert_eq!(Entry::decode(&bytes).expect("released formats are readable").encode(), bytes);
                let entry = Entry::decode(&bytes).expect("released formats are readable");
                assert_eq!(entry.encode(), bytes, "history {number}, entry {index}");
                state.apply(position, &entry);
            } else {
                state.skip(position);
            }
            assert_eq!(state.snapshot().digest()[..4], digest, "history {number}, entry {index}");
        }
        assert_eq!(state.snapshot().records().collect::<Vec<_>>(), records, "history {number}");
        let loaded = State::load(records.into_iter().map(Ok::<_, LoadError>)).expect("released formats are readable");
        assert_eq!(loaded.snapshot().digest(), state.snapshot().digest(), "history {number}");
    }
}
