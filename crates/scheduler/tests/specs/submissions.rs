//! Submissions are atomic and idempotent.

use std::sync::Arc;

use antfarm_model::{CostClass, EffectClass, FeatureLevel, GraphNo, Limits, Span, document};
use antfarm_scheduler::{Command, GraphSource, LoadError, Refusal, Reply, State};

use crate::cluster::{Cluster, name};

fn cluster() -> Cluster {
    let mut cluster = Cluster::new();
    cluster.tool("work", CostClass::Cpu, EffectClass::Guarded);
    cluster.forager("f", 2, &["work"]);
    cluster
}

#[test]
fn resubmitting_a_graph_returns_the_existing_one() {
    let mut cluster = cluster();
    assert_eq!(
        cluster.submit("{id: g, nodes: {a: {tool: work}}}"),
        Ok(Reply::Submitted { graph: GraphNo(1), new: true })
    );
    let as_json = r#"{"id": "g", "nodes": {"a": {"tool": "work", "args": {}}}}"#;
    assert_eq!(cluster.submit(as_json), Ok(Reply::Submitted { graph: GraphNo(1), new: false }));
    cluster.run_all("1");
    assert_eq!(cluster.submit(as_json), Ok(Reply::Submitted { graph: GraphNo(1), new: false }));
}

#[test]
fn submitting_a_different_graph_with_an_existing_id_is_a_conflict() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    assert_eq!(cluster.submit("{id: g, nodes: {b: {tool: work}}}"), Err(Refusal::GraphConflict(name("g"))));
}

#[test]
fn the_id_of_a_removed_graph_stays_taken_during_the_dedupe_window() {
    let mut cluster = cluster();
    let text = "{id: g, nodes: {a: {tool: work}}}";
    cluster.submit(text).expect("accepted");
    let remove = || Command::RemoveGraph { graph: GraphNo(1), dedupe_window: Span(5_000) };
    assert_eq!(cluster.apply_one(remove()), Err(Refusal::GraphActive));
    cluster.run_all("1");
    assert_eq!(cluster.apply_one(remove()), Ok(Reply::Done));
    assert_eq!(cluster.submit(text), Err(Refusal::IdTaken(name("g"))));
    cluster.advance_time(Span(5_000));
    assert_eq!(cluster.submit(text), Ok(Reply::Submitted { graph: GraphNo(2), new: true }));
}

#[test]
fn finished_graphs_are_removed_after_the_retention_period() {
    let mut cluster = cluster();
    cluster.policy.retention = Span(1_000);
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    cluster.run_all("1");
    cluster.advance_time(Span(999));
    cluster.heartbeat_all();
    cluster.work();
    assert_eq!(cluster.state.graph_count(), 1);
    cluster.advance_time(Span(1));
    cluster.work();
    assert_eq!(cluster.state.graph_count(), 0);
}

#[test]
fn a_refused_submission_names_all_unknown_tools() {
    let refused = cluster().submit("{id: g, nodes: {a: {tool: x}, b: {tool: work}, c: {tool: y}}}");
    assert_eq!(refused, Err(Refusal::UnknownTools(vec![name("x"), name("y")])));
}

#[test]
fn a_multipart_upload_is_submitted_atomically() {
    let mut cluster = cluster();
    let graph = document::graph(b"{id: g, nodes: {a: {tool: work}}}", &Limits::default()).expect("a good graph");
    let bytes = GraphSource::encode(&graph);
    let (first, second) = bytes.split_at(10);
    let part = |part, bytes: &[u8]| Command::Upload { upload: 7, part, bytes: Arc::from(bytes), parts: 2 };
    let submit = || Command::Submit(GraphSource::Uploaded { upload: 7, parts: 2 });
    cluster.apply_one(part(1, second)).expect("kept");
    assert_eq!(cluster.apply_one(submit()), Err(Refusal::UploadIncomplete));
    cluster.apply(vec![part(1, second), part(0, first)]);
    assert_eq!(cluster.apply_one(submit()), Ok(Reply::Submitted { graph: GraphNo(1), new: true }));
    cluster.apply(vec![part(0, first)]);
    cluster.advance_time(Span::from_secs(60));
    assert_eq!(cluster.apply_one(submit()), Err(Refusal::UploadIncomplete));
}

#[test]
fn from_feature_level_2_each_uploaded_part_resets_the_upload_timeout() {
    for (level, is_kept) in [(FeatureLevel::V1, false), (FeatureLevel::V2, true)] {
        let mut cluster = cluster();
        cluster.apply(vec![Command::RaiseFeatureLevel { level }]);
        for part in 0..2 {
            cluster
                .apply_one(Command::Upload { upload: 7, part, bytes: Arc::from([1]), parts: 3 })
                .expect("there is room");
            cluster.advance_time(Span::from_secs(40));
        }
        assert_eq!(cluster.state.uploaded_part(7, 0).is_some(), is_kept, "level {level}");
        cluster.advance_time(Span::from_secs(20));
        assert!(!cluster.state.is_uploading(7));
    }
}

#[test]
fn bytes_that_are_not_a_graph_are_refused() {
    let mut cluster = cluster();
    let refused = cluster.apply_one(Command::Submit(GraphSource::Inline(Arc::from([1_u8, 2, 3].as_slice()))));
    assert!(matches!(refused, Err(Refusal::BadGraph(_))), "{refused:?}");
}

#[test]
fn a_tool_in_use_cannot_be_deleted() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work}}}").expect("accepted");
    let delete = || Command::DeleteTool { name: name("work") };
    assert_eq!(cluster.apply_one(delete()), Err(Refusal::ToolInUse(name("work"))));
    cluster.run_all("1");
    cluster.apply_one(Command::RemoveGraph { graph: GraphNo(1), dedupe_window: Span(0) }).expect("it has ended");
    assert_eq!(cluster.apply_one(delete()), Ok(Reply::Done));
    assert_eq!(cluster.apply_one(delete()), Err(Refusal::UnknownTool(name("work"))));
}

#[test]
fn an_encoded_graph_with_an_oversized_array_is_refused() {
    let mut cluster = cluster();
    let mut graph = document::graph(b"{id: g, nodes: {a: {tool: work}}}", &Limits::default()).expect("a good graph");
    graph.nodes[0].array = Some(u32::MAX);
    let submit = |graph| Command::Submit(GraphSource::Inline(GraphSource::encode(graph).into()));
    let refused = cluster.apply_one(submit(&graph));
    assert!(matches!(refused, Err(Refusal::UnsoundGraph(_))), "{refused:?}");
}

#[test]
fn a_snapshot_with_a_missing_or_truncated_record_is_refused() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, array: {count: 600}}}}").expect("accepted");
    cluster.work();
    let records: Vec<Vec<u8>> = cluster.state.snapshot().records().collect();
    let load =
        |records: &[Vec<u8>]| State::load(records.iter().cloned().map(Ok::<_, LoadError>)).map(|state| state.check());
    assert_eq!(load(&records), Ok(()));
    for cut in 0..records.len() {
        assert!(load(&records[..cut]).is_err(), "without what follows record {cut}");
        let mut without = records.clone();
        without.remove(cut);
        assert!(load(&without).is_err() || is_unused_tool(cut), "without record {cut}");
        let mut spoilt = records.clone();
        spoilt[cut].pop();
        assert!(load(&spoilt).is_err(), "with record {cut} cut");
    }
}

/// Records 1 to 6 are the built-in tools. Nothing refers to them, so a snapshot still loads if one is missing.
fn is_unused_tool(record: usize) -> bool {
    (1..=6).contains(&record)
}

#[test]
fn large_results_are_split_across_several_snapshot_records() {
    let mut cluster = cluster();
    cluster.submit("{id: g, nodes: {a: {tool: work, array: {count: 40}}}}").expect("accepted");
    let count = |cluster: &Cluster| cluster.state.snapshot().records().count();
    let before = count(&cluster);
    cluster.run_all(&format!("\"{}\"", "x".repeat(100_000)));
    assert_eq!(count(&cluster), before + 3, "40 results of 100 kB in records of a megabyte");
    let records = cluster.state.snapshot().records().map(Ok::<_, LoadError>).collect::<Vec<_>>();
    let loaded = State::load(records).expect("a snapshot loads");
    assert_eq!(loaded.snapshot().digest(), cluster.state.snapshot().digest());
}
