//! In graphs submitted at feature level 3, the idempotency key of a `for_each` instance depends on its item, not its
//! index.

use std::collections::BTreeSet;

use antfarm_model::{CostClass, EffectClass, FeatureLevel, ForagerNo, GraphNo, NodeNo};
use antfarm_scheduler::{Command, GraphRecord, ItemKeys, LeaseCommand, Reply, Retry};
use expect_test::expect;

use crate::cluster::Cluster;

const GRAPH: &str = "{id: g, nodes: {list: {tool: read}, send: {tool: send, for_each: {$ref: list}}}}";
const SEND: NodeNo = NodeNo(1);
const OLD: ForagerNo = ForagerNo(0);

/// A cluster with `graph` submitted. Its only forager has protocol level 2 and registers after the submission.
fn cluster(level: FeatureLevel, graph: &str) -> Cluster {
    let mut cluster = with_tools(level);
    cluster.submit(graph).expect("it is valid");
    add_forager(&mut cluster, "old", FeatureLevel::V2);
    cluster
}

fn with_tools(level: FeatureLevel) -> Cluster {
    let mut cluster = Cluster::new();
    cluster.apply(vec![Command::RaiseFeatureLevel { level }]);
    cluster.tool("read", CostClass::Io, EffectClass::Pure);
    cluster.tool("send", CostClass::Io, EffectClass::Idempotent);
    cluster
}

fn add_forager(cluster: &mut Cluster, name: &str, level: FeatureLevel) {
    let forager = cluster.forager(name, 8, &["read", "send"]);
    let incarnation = cluster.incarnation(forager);
    cluster
        .apply_one(Command::Lease(LeaseCommand::SetLevel { forager, incarnation, level }))
        .expect("it is registered");
}

fn list(cluster: &mut Cluster, items: &str) {
    cluster.work();
    cluster.succeed(OLD, cluster.open(OLD)[0], items).expect("it is open");
}

fn graph(cluster: &Cluster) -> &GraphRecord {
    cluster.state.graph(GraphNo(1)).expect("it was submitted")
}

fn all_keys(cluster: &Cluster, keys: &mut ItemKeys) -> Vec<String> {
    assert!(graph(cluster).has_item_keys(SEND));
    let key = |index| keys.key(graph(cluster), SEND, index).expect("each call reads one more item");
    (0..graph(cluster).instance_count(SEND)).map(key).collect()
}

#[test]
fn an_item_keeps_its_idempotency_key_after_a_retry_reorders_the_list_and_after_a_failover() {
    let (mut cluster, mut keys) = (cluster(FeatureLevel::V3, GRAPH), ItemKeys::default());
    list(&mut cluster, r#"["m", {"a": 1, "b": [true]}, "m"]"#);
    let first = all_keys(&cluster, &mut keys);
    // External systems store these keys, so the format must never change.
    expect![[r"
        g@1/send/4dd3c605a9113182be2cb04bb10bc67f-0
        g@1/send/37c180837a30f74d674fb605cba67996-0
        g@1/send/4dd3c605a9113182be2cb04bb10bc67f-1"]]
    .assert_eq(&first.join("\n"));

    cluster.apply_one(Command::Cancel { graph: GraphNo(1), cleanup: None }).expect("it runs");
    let retry = Retry { graph: GraphNo(1), run: 1, from: Some(NodeNo(0)), repeat_irrevocable: false };
    cluster.apply_one(Command::from(retry)).expect("it has finished");
    list(&mut cluster, r#"["k", "m", "m", "m", {"b": [true], "a": 1}]"#);
    let second = all_keys(&cluster, &mut keys);
    assert_eq!([&second[1], &second[4], &second[2]], [&first[0], &first[1], &first[2]]);
    assert_eq!(second.iter().collect::<BTreeSet<_>>().len(), 5);

    cluster.fail_over();
    assert_eq!(all_keys(&cluster, &mut ItemKeys::default()), second);
    keys.release_finished(&cluster.state);
    assert!(!keys.is_empty());
    cluster.apply_one(Command::Cancel { graph: GraphNo(1), cleanup: None }).expect("it runs");
    keys.release_finished(&cluster.state);
    assert!(keys.is_empty());
}

#[test]
fn a_graph_submitted_before_feature_level_3_keeps_its_digest_and_index_based_idempotency_keys() {
    let mut older = cluster(FeatureLevel::V2, GRAPH);
    older.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }]);
    assert_eq!(older.submit(GRAPH), Ok(Reply::Submitted { graph: GraphNo(1), new: false }));
    assert_eq!(graph(&older).digest, graph(&cluster(FeatureLevel::V3, GRAPH)).digest);
    list(&mut older, "[1, 2]");
    older.fail_over();
    assert!(!graph(&older).has_item_keys(SEND));
    assert_eq!(older.work(), ["g/send[0..2] to old"]);
}

#[test]
fn a_graph_uses_index_based_idempotency_keys_if_only_older_foragers_offer_its_tool() {
    for has_new_forager in [false, true] {
        let mut cluster = with_tools(FeatureLevel::V3);
        add_forager(&mut cluster, "old", FeatureLevel::V2);
        if has_new_forager {
            add_forager(&mut cluster, "new", FeatureLevel::V3);
        }
        cluster.submit(&GRAPH.replace("tool: read", "tool: read, pin: old")).expect("it is valid");
        list(&mut cluster, "[1, 2]");
        let forager = if has_new_forager { "new" } else { "old" };
        assert_eq!(cluster.work(), [format!("g/send[0..2] to {forager}")]);
        assert_eq!(cluster.state.graph_named("g").map(|graph| graph.has_item_keys(SEND)), Some(has_new_forager));
    }
}

#[test]
fn a_graph_gets_item_based_idempotency_keys_if_the_foragers_protocol_level_is_not_yet_known() {
    let mut cluster = with_tools(FeatureLevel::V3);
    cluster.forager("new", 8, &["read", "send"]);
    cluster.submit(GRAPH).expect("it is valid");
    list(&mut cluster, "[1, 2]");
    assert!(graph(&cluster).has_item_keys(SEND));
}

#[test]
fn older_foragers_get_for_each_instances_only_if_the_tool_is_pure_or_the_list_is_literal() {
    for document in [GRAPH.replace("tool: send", "tool: read"), GRAPH.replace("{$ref: list}", "[1, 2], after: [list]")]
    {
        let mut cluster = cluster(FeatureLevel::V3, &document);
        list(&mut cluster, "[1, 2]");
        assert_eq!(cluster.work(), ["g/send[0..2] to old"]);
    }
    let mut cluster = cluster(FeatureLevel::V3, GRAPH);
    list(&mut cluster, "[1, 2]");
    assert_eq!(cluster.work(), [""; 0]);
    assert!(cluster.explain("g", "send").contains("old is too old for"), "{}", cluster.explain("g", "send"));
    add_forager(&mut cluster, "new", FeatureLevel::V3);
    assert_eq!(cluster.work(), ["g/send[0..2] to new"]);
}

#[test]
fn computing_item_keys_reads_a_long_list_once_in_bounded_steps() {
    const ITEMS: u32 = 20_000;
    let (mut cluster, mut keys) = (cluster(FeatureLevel::V3, GRAPH), ItemKeys::default());
    list(&mut cluster, &format!("{:?}", (0..ITEMS).map(|item| item % 1_000).collect::<Vec<_>>()));
    let mut passes = 1;
    let last = loop {
        if let Some(key) = keys.key(graph(&cluster), SEND, ITEMS - 1) {
            break key;
        }
        assert!(keys.is_spent());
        keys.renew_budget();
        passes += 1;
    };
    assert!(last.ends_with("-19"), "{last}");
    assert_eq!(passes, 10);
    keys.renew_budget();
    assert_eq!(all_keys(&cluster, &mut keys).into_iter().collect::<BTreeSet<_>>().len(), ITEMS as usize);
    assert!(!keys.is_spent(), "no item was read again");
}
