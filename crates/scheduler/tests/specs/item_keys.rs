//! The idempotency key of a `for_each` instance follows its item, in graphs submitted at feature level 3.

use std::collections::BTreeSet;

use antfarm_model::{CostClass, EffectClass, FeatureLevel, ForagerNo, GraphNo, NodeNo};
use antfarm_scheduler::{Command, GraphRecord, ItemKeys, LeaseCommand, Reply, Retry};
use expect_test::expect;

use crate::farm::Farm;

const GRAPH: &str = "{id: g, nodes: {list: {tool: read}, send: {tool: send, for_each: {$ref: list}}}}";
const SEND: NodeNo = NodeNo(1);
const OLD: ForagerNo = ForagerNo(0);

/// A cluster with `graph` submitted. Its only forager has protocol level 2 and registers after the submission.
fn farm(level: FeatureLevel, graph: &str) -> Farm {
    let mut farm = with_tools(level);
    farm.submit(graph).expect("it is valid");
    add_forager(&mut farm, "old", FeatureLevel::V2);
    farm
}

fn with_tools(level: FeatureLevel) -> Farm {
    let mut farm = Farm::new();
    farm.apply(vec![Command::RaiseFeatureLevel { level }]);
    farm.tool("read", CostClass::Io, EffectClass::Pure);
    farm.tool("send", CostClass::Io, EffectClass::Idempotent);
    farm
}

fn add_forager(farm: &mut Farm, name: &str, level: FeatureLevel) {
    let forager = farm.forager(name, 8, &["read", "send"]);
    let incarnation = farm.incarnation(forager);
    farm.one(Command::Lease(LeaseCommand::SetLevel { forager, incarnation, level })).expect("it is registered");
}

fn list(farm: &mut Farm, items: &str) {
    farm.work();
    farm.succeed(OLD, farm.open(OLD)[0], items).expect("it is open");
}

fn graph(farm: &Farm) -> &GraphRecord {
    farm.state.graph(GraphNo(1)).expect("it was submitted")
}

fn all_keys(farm: &Farm, keys: &mut ItemKeys) -> Vec<String> {
    assert!(graph(farm).has_item_keys(SEND));
    let key = |index| keys.key(graph(farm), SEND, index).expect("each call reads one more item");
    (0..graph(farm).instance_count(SEND)).map(key).collect()
}

#[test]
fn an_item_keeps_its_idempotency_key_through_a_reordering_retry_and_a_failover() {
    let (mut farm, mut keys) = (farm(FeatureLevel::V3, GRAPH), ItemKeys::default());
    list(&mut farm, r#"["m", {"a": 1, "b": [true]}, "m"]"#);
    let first = all_keys(&farm, &mut keys);
    // External systems store these keys, so the format must never change.
    expect![[r"
        g@1/send/4dd3c605a9113182be2cb04bb10bc67f-0
        g@1/send/37c180837a30f74d674fb605cba67996-0
        g@1/send/4dd3c605a9113182be2cb04bb10bc67f-1"]]
    .assert_eq(&first.join("\n"));

    farm.one(Command::CancelGraph { graph: GraphNo(1) }).expect("it runs");
    let retry = Retry { graph: GraphNo(1), run: 1, from: Some(NodeNo(0)), repeat_irrevocable: false };
    farm.one(Command::RetryGraph(retry)).expect("it has finished");
    list(&mut farm, r#"["k", "m", "m", "m", {"b": [true], "a": 1}]"#);
    let second = all_keys(&farm, &mut keys);
    assert_eq!([&second[1], &second[4], &second[2]], [&first[0], &first[1], &first[2]]);
    assert_eq!(second.iter().collect::<BTreeSet<_>>().len(), 5);

    farm.fail_over();
    assert_eq!(all_keys(&farm, &mut ItemKeys::default()), second);
    keys.release_finished(&farm.state);
    assert!(!keys.is_empty());
    farm.one(Command::CancelGraph { graph: GraphNo(1) }).expect("it runs");
    keys.release_finished(&farm.state);
    assert!(keys.is_empty());
}

#[test]
fn a_graph_submitted_below_level_3_keeps_index_keys_and_its_digest_after_the_upgrade() {
    let mut older = farm(FeatureLevel::V2, GRAPH);
    older.apply(vec![Command::RaiseFeatureLevel { level: FeatureLevel::V3 }]);
    assert_eq!(older.submit(GRAPH), Ok(Reply::Submitted { graph: GraphNo(1), new: false }));
    assert_eq!(graph(&older).digest, graph(&farm(FeatureLevel::V3, GRAPH)).digest);
    list(&mut older, "[1, 2]");
    older.fail_over();
    assert!(!graph(&older).has_item_keys(SEND));
    assert_eq!(older.work(), ["g/send[0..2] to old"]);
}

#[test]
fn a_graph_uses_index_keys_if_only_older_foragers_offer_its_tool() {
    for has_new_forager in [false, true] {
        let mut farm = with_tools(FeatureLevel::V3);
        add_forager(&mut farm, "old", FeatureLevel::V2);
        if has_new_forager {
            add_forager(&mut farm, "new", FeatureLevel::V3);
        }
        farm.submit(&GRAPH.replace("tool: read", "tool: read, pin: old")).expect("it is valid");
        list(&mut farm, "[1, 2]");
        let forager = if has_new_forager { "new" } else { "old" };
        assert_eq!(farm.work(), [format!("g/send[0..2] to {forager}")]);
        assert_eq!(farm.state.graph_named("g").map(|graph| graph.has_item_keys(SEND)), Some(has_new_forager));
    }
}

#[test]
fn a_graph_submitted_before_a_foragers_level_is_recorded_gets_item_keys() {
    let mut farm = with_tools(FeatureLevel::V3);
    farm.forager("new", 8, &["read", "send"]);
    farm.submit(GRAPH).expect("it is valid");
    list(&mut farm, "[1, 2]");
    assert!(graph(&farm).has_item_keys(SEND));
}

#[test]
fn older_foragers_get_for_each_instances_only_if_the_tool_is_pure_or_the_list_is_literal() {
    for document in [GRAPH.replace("tool: send", "tool: read"), GRAPH.replace("{$ref: list}", "[1, 2], after: [list]")]
    {
        let mut farm = farm(FeatureLevel::V3, &document);
        list(&mut farm, "[1, 2]");
        assert_eq!(farm.work(), ["g/send[0..2] to old"]);
    }
    let mut farm = farm(FeatureLevel::V3, GRAPH);
    list(&mut farm, "[1, 2]");
    assert_eq!(farm.work(), [""; 0]);
    assert!(farm.explain("g", "send").contains("old is too old for"), "{}", farm.explain("g", "send"));
    add_forager(&mut farm, "new", FeatureLevel::V3);
    assert_eq!(farm.work(), ["g/send[0..2] to new"]);
}

#[test]
fn computing_item_keys_reads_a_long_list_once_in_bounded_steps() {
    const ITEMS: u32 = 20_000;
    let (mut farm, mut keys) = (farm(FeatureLevel::V3, GRAPH), ItemKeys::default());
    list(&mut farm, &format!("{:?}", (0..ITEMS).map(|item| item % 1_000).collect::<Vec<_>>()));
    let mut passes = 1;
    let last = loop {
        if let Some(key) = keys.key(graph(&farm), SEND, ITEMS - 1) {
            break key;
        }
        assert!(keys.is_spent());
        keys.renew_budget();
        passes += 1;
    };
    assert!(last.ends_with("-19"), "{last}");
    assert_eq!(passes, 10);
    keys.renew_budget();
    assert_eq!(all_keys(&farm, &mut keys).into_iter().collect::<BTreeSet<_>>().len(), ITEMS as usize);
    assert!(!keys.is_spent(), "no item was read again");
}
