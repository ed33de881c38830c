//! Tests of snapshot sharing and memory accounting.

use antfarm_model::{LogIndex, NodeNo, document};

use super::*;
use crate::command::{Command, Entry, GraphSource};
use crate::machine::State;
use crate::state::{InstanceId, Position};

fn apply(state: &mut State, command: Command) {
    let index = LogIndex(state.applied().index.0 + 1);
    let (epoch, wall, elapsed) = (state.epoch(1), state.wall(), state.elapsed());
    let entry = Entry { epoch, wall, elapsed, commands: vec![command] };
    let outcome = state.apply(Position { index, term: 1 }, &entry);
    assert!(outcome.answers[0].is_ok(), "{:?}", outcome.answers);
}

/// A state with an array of many instances.
fn large() -> State {
    let text = r#"{"id": "g", "nodes": {"n": {"tool": "noop", "array": {"count": 10000}}}}"#;
    let graph = document::graph(text.as_bytes(), &antfarm_model::Limits::default()).expect("a good graph");
    let mut state = State::new(0);
    apply(&mut state, Command::Submit(GraphSource::Inline(GraphSource::encode(&graph).into())));
    state
}

#[test]
fn a_snapshot_shares_graph_memory_and_a_later_write_copies_only_one_chunk() {
    let mut state = large();
    let snapshot = state.snapshot();
    let graph = GraphNo(1);
    assert!(Arc::ptr_eq(&snapshot.0.graphs[&graph], &state.core.graphs[&graph]), "nothing was copied");
    let id = InstanceId { graph, node: NodeNo(0), index: 5_000 };
    let record = state.core.graphs.get_mut(&graph).map(Arc::make_mut).expect("it is there");
    record.instance_mut(id).expect("it is there").history_mut().attempts = 1;
    let (then, now) = (&snapshot.0.graphs[&graph], &state.core.graphs[&graph]);
    assert!(Arc::ptr_eq(&then.shape, &now.shape));
    assert_eq!((now.instances.unshared_with(&then.instances), now.progress.unshared_with(&then.progress)), (1, 0));
    assert_eq!(then.instance(id.node, id.index).map(|one| one.attempts), Some(0));
}

#[test]
fn the_memory_estimate_grows_and_shrinks_with_the_state() {
    let mut state = large();
    let bytes = |state: &State| state.snapshot().bytes();
    let (empty, full) = (bytes(&State::new(0)), bytes(&state));
    assert!((4_000..16_000).contains(&(full - empty)), "two chunks of equal instances: {}", full - empty);
    let graph = GraphNo(1);
    for index in (0..10_000).step_by(256) {
        let record = state.core.graphs.get_mut(&graph).map(Arc::make_mut).expect("it is there");
        let instance = record.instance_mut(InstanceId { graph, node: NodeNo(0), index }).expect("it is there");
        instance.history_mut().text = Some("x".into());
    }
    let touched = bytes(&state);
    assert!((160_000..200_000).contains(&(touched - empty)), "10,000 instances of 16 bytes: {}", touched - empty);
    apply(&mut state, Command::Cancel { graph, cleanup: None });
    apply(&mut state, Command::RemoveGraph { graph, dedupe_window: antfarm_model::Span(1) });
    assert!(bytes(&state) < empty + 1_000, "{} bytes are left", bytes(&state) - empty);
}

#[test]
fn the_caller_can_take_a_removed_graph_only_once_and_only_before_the_next_entry() {
    let mut state = large();
    let graph = GraphNo(1);
    apply(&mut state, Command::Cancel { graph, cleanup: None });
    apply(&mut state, Command::RemoveGraph { graph, dedupe_window: antfarm_model::Span(1) });
    assert!(state.graph(graph).is_none());
    assert_eq!(state.take_removed().iter().map(|removed| removed.no).collect::<Vec<_>>(), [graph]);
    assert!(state.take_removed().is_empty(), "it is given away once");

    let mut state = large();
    apply(&mut state, Command::Cancel { graph, cleanup: None });
    apply(&mut state, Command::RemoveGraph { graph, dedupe_window: antfarm_model::Span(1) });
    state.skip(Position { index: LogIndex(state.applied().index.0 + 1), term: 1 });
    assert_eq!(state.removed.len(), 1, "an entry that is not ours changes nothing");
    apply(&mut state, Command::define_tool(Manifest::built_in().swap_remove(0)));
    assert!(state.take_removed().is_empty());
}
