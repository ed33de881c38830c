//! Measures a large submission: decoding, which runs outside the state lock, and applying, which holds the lock.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use antfarm_model::{Limits, document};
use antfarm_scheduler::{Command, Draft, Drafts, GraphSource};
use serde::Serialize;

use super::fixture::{Fixture, independent};
use super::memory::{GRAPHS, linked};
use super::snapshot::millis_since;

/// The costs of submitting one graph, in milliseconds.
#[derive(Debug, Serialize)]
pub(super) struct Costs {
    /// The time to decode the graph, without locking the state.
    pub(super) read_ms: f64,
    /// The time to apply the submission, during which the state is locked.
    pub(super) apply_ms: f64,
}

/// Measures the submission of three graphs of size `nodes`: linked nodes, independent nodes and one array. Also
/// measures a linked graph of a hundredth of that size.
pub(super) fn measure(nodes: u32) -> BTreeMap<&'static str, Costs> {
    let array = format!("{{\"id\":\"array\"}}\n{{\"id\":\"n\",\"tool\":\"noop\",\"array\":{{\"count\":{nodes}}}}}\n");
    let tools = ["noop".to_owned()];
    BTreeMap::from([
        ("a hundredth, linked", submit(&linked(0, nodes.div_ceil(GRAPHS), "noop"))),
        ("linked", submit(&linked(0, nodes, "noop"))),
        ("ready", submit(&independent("ready", nodes, &tools))),
        ("array", submit(&array)),
    ])
}

fn submit(text: &str) -> Costs {
    let limits = Limits { graph_bytes: 1 << 30, nodes: u32::MAX, ..Limits::default() };
    let graph = document::parse_ndjson_graph(text.as_bytes(), &limits).expect("the graph is sound");
    let bytes: Arc<[u8]> = GraphSource::encode(&graph).into();
    drop(graph);
    let mut fixture = Fixture::empty();
    let mut drafts = Drafts::default();
    let began = Instant::now();
    drafts.add(Draft::read(vec![Arc::clone(&bytes)]));
    let read_ms = millis_since(began);
    let apply_ms = fixture.apply_draft(Command::Submit(GraphSource::Inline(bytes)), &mut drafts);
    assert_eq!(fixture.state.graph_count(), 1, "it is there");
    Costs { read_ms, apply_ms }
}
