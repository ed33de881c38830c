//! Measures a snapshot: starting it, applying entries while it exists, writing it and loading it.

use std::time::Instant;

use antfarm_model::{GraphNo, Span};
use antfarm_scheduler::{Command, LoadError, State};
use serde::Serialize;

use super::fixture::{Fixture, name};
use super::memory::{GRAPHS, linked};

/// The number of foragers that run nodes while the snapshot exists.
const FORAGERS: u32 = 8;

/// The number of rounds of assignments and results that are applied while the snapshot exists.
const ROUNDS: u32 = 100;

/// The costs of one snapshot.
#[derive(Debug, Serialize)]
pub(super) struct Costs {
    /// The time to start the snapshot, during which the state is locked.
    pub(super) begin_us: f64,
    /// The longest time to apply an entry while the snapshot exists, including copy-on-write.
    pub(super) longest_apply_ms: f64,
    pub(super) write_ms: f64,
    pub(super) load_ms: f64,
    /// The total size of the snapshot's records.
    pub(super) bytes: usize,
    /// The time to apply the removal of a graph with as many nodes as the snapshot. None of the nodes has started.
    pub(super) removal_ms: f64,
}

/// Takes a snapshot of `nodes` open nodes, writes it to memory and loads it back.
pub(super) fn measure(nodes: u32) -> Costs {
    let mut fixture = Fixture::empty();
    (0..FORAGERS).for_each(|forager| fixture.register(forager, vec![name("noop")]));
    (0..GRAPHS).for_each(|graph| fixture.submit(&linked(graph, nodes.div_ceil(GRAPHS), "noop")));
    let began = Instant::now();
    let snapshot = fixture.state.snapshot();
    let begin_us = began.elapsed().as_secs_f64() * 1e6;
    let mut longest: f64 = 0.0;
    for _ in 0..ROUNDS {
        if fixture.state.ready_count(antfarm_model::CostClass::Io) == 0 {
            break; // a small state runs out of ready nodes
        }
        let cycle = fixture.cycle();
        longest = longest.max(cycle.assigning).max(cycle.ending);
    }
    let began = Instant::now();
    let records: Vec<Vec<u8>> = snapshot.records().collect();
    let write_ms = millis_since(began);
    drop(fixture);
    let bytes = records.iter().map(Vec::len).sum();
    let began = Instant::now();
    let loaded = State::load(records.into_iter().map(Ok::<_, LoadError>)).expect("what was written can be read");
    let load_ms = millis_since(began);
    assert_eq!(loaded.graph_count(), GRAPHS as usize, "everything was loaded");
    drop(loaded);
    Costs { begin_us, longest_apply_ms: longest * 1e3, write_ms, load_ms, bytes, removal_ms: removal_ms(nodes) }
}

fn removal_ms(nodes: u32) -> f64 {
    let mut fixture = Fixture::empty();
    fixture.submit(&linked(0, nodes, "noop"));
    let graph = GraphNo(1);
    fixture.apply(vec![Command::Cancel { graph, cleanup: None }]);
    let began = Instant::now();
    fixture.apply(vec![Command::RemoveGraph { graph, dedupe_window: Span::from_secs(60) }]);
    let took = millis_since(began);
    assert_eq!(fixture.state.take_removed().len(), 1, "its memory is freed elsewhere");
    took
}

pub(super) fn millis_since(began: Instant) -> f64 {
    began.elapsed().as_secs_f64() * 1e3
}
