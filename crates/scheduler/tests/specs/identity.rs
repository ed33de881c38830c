//! The cluster's unique id, and the identity of a graph after its removal.

use antfarm_model::{Elapsed, Epoch, FeatureLevel, GraphNo, Span, WallTime};
use antfarm_scheduler::{ClusterUid, Command, Entry, GraphState, LoadError, Refusal, Reply, State};
use expect_test::expect;

use crate::cluster::{Cluster, name};

const RAISE: Command = Command::RaiseFeatureLevel { level: FeatureLevel::V2 };
const GRAPH: &str = "{id: g, nodes: {a: {tool: noop}}}";

fn reload(cluster: &mut Cluster) {
    cluster.state = State::load(cluster.state.snapshot().records().map(Ok::<_, LoadError>)).expect("it loads");
}

fn submit_and_remove(cluster: &mut Cluster) {
    let graph = GraphNo(1);
    cluster.submit(GRAPH).expect("it is valid");
    cluster.apply_one(Command::Cancel { graph, cleanup: None }).expect("it runs");
    cluster.apply_one(Command::RemoveGraph { graph, dedupe_window: Span(5_000) }).expect("it has ended");
}

#[test]
fn the_unique_cluster_id_requires_feature_level_2_and_is_set_only_once() {
    for (wall, from_bootstrap) in [(0, true), (1, false)] {
        let mut cluster = Cluster::new();
        cluster.now.wall = WallTime(wall);
        let set = |bits| Command::SetClusterUid([bits; 2]);
        cluster.apply(vec![set(1), RAISE, set(2), set(3)]);
        reload(&mut cluster);
        assert_eq!(cluster.state.cluster_uid(), Some(ClusterUid { bits: [2; 2], from_bootstrap }));
    }
}

#[test]
fn resubmitting_a_removed_graph_is_deduplicated_until_the_dedupe_window_ends() {
    let mut cluster = Cluster::new();
    cluster.apply(vec![RAISE]);
    submit_and_remove(&mut cluster);
    reload(&mut cluster);
    assert_eq!(cluster.submit(GRAPH), Ok(Reply::Submitted { graph: GraphNo(1), new: false }));
    assert_eq!(cluster.state.removed_graph(&name("g")).map(|graph| graph.state), Some(GraphState::Cancelled));
    assert_eq!(cluster.submit("{id: g, nodes: {b: {tool: noop}}}"), Err(Refusal::IdTaken(name("g"))));
    assert_eq!(cluster.state.graph_count(), 0);
    cluster.advance_time(Span(5_000));
    assert_eq!(cluster.submit(GRAPH), Ok(Reply::Submitted { graph: GraphNo(2), new: true }));
}

#[test]
fn resubmitting_a_graph_removed_at_feature_level_1_is_refused_as_id_taken() {
    let mut cluster = Cluster::new();
    submit_and_remove(&mut cluster);
    cluster.apply(vec![RAISE]);
    assert_eq!(cluster.submit(GRAPH), Err(Refusal::IdTaken(name("g"))));
}

#[test]
fn cluster_id_clock_rewind_and_tombstone_encodings_match_the_golden_bytes() {
    let commands = vec![RAISE, Command::SetClusterUid([7, 8]), Command::RewindWall];
    let mut cluster = Cluster::new();
    cluster.apply(commands.clone());
    submit_and_remove(&mut cluster);
    let entry = Entry { epoch: Epoch(1), wall: WallTime(2), elapsed: Elapsed(3), commands };
    let snapshot = cluster.state.snapshot();
    let stored = std::iter::once(entry.encode()).chain(snapshot.records().filter(|record| record[1] == 2));
    let hex = |bytes: Vec<u8>| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    expect![[r#"
        01020001020303010206070807
        0202000002
        02020004070800
        020200050167fb8813015aa7a1dc65626c8a8c358dc30efe0bc836ab6438703ed38de8ad8c71146dee1b0400000000000000010000fc40420f0001fc40420f000000"#]].assert_eq(&stored.map(hex).collect::<Vec<_>>().join("\n"));
}
