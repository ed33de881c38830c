//! With `order = "fair"`, graphs share the slots of a cost class evenly.

use antfarm_model::{ForagerNo, Order, Placement};
use expect_test::expect;

use crate::cluster::Cluster;
use crate::policies::concurrency;

const F: ForagerNo = ForagerNo(0);

fn cluster(slots: u32) -> Cluster {
    let mut cluster = Cluster::with_policies(Order::Fair, Placement::RegistryOrder);
    cluster.worker("f", slots, 0);
    cluster
}

fn open_of(cluster: &Cluster, graph: &str) -> usize {
    cluster.state.open_attempts(cluster.id(graph, "a").graph).count()
}

#[test]
fn a_later_small_graph_overtakes_a_large_graph_under_fair_order_but_not_deadline_order() {
    for (order, next) in [(Order::Deadline, "big/a[4..5] to f"), (Order::Fair, "small/a to f")] {
        let mut cluster = Cluster::with_policies(Order::Deadline, Placement::RegistryOrder);
        cluster.worker("f", 4, 0);
        cluster.array("big", "work", 120, "");
        cluster.work();
        cluster.array("small", "work", 1, "");
        cluster.set_policies(order, Placement::RegistryOrder);
        assert_eq!(cluster.end_and_assign(F, cluster.open(F)[0]), [next]);
    }
}

#[test]
fn graphs_with_short_and_long_attempts_keep_equal_shares_of_slots() {
    let mut cluster = cluster(4);
    cluster.array("long", "work", 99, "");
    cluster.array("short", "call", 99, "");
    cluster.work();
    for _ in 0..20 {
        assert_eq!([open_of(&cluster, "long"), open_of(&cluster, "short")], [2, 2]);
        cluster.end_and_assign(F, cluster.open(F)[3]);
    }
}

#[test]
fn a_graph_that_uses_more_tools_gets_no_larger_share_of_slots() {
    let mut cluster = cluster(6);
    let array = |tool| format!("{{tool: {tool}, array: {{count: 9}}}}");
    cluster.submit(&format!("{{id: g, nodes: {{a: {}, b: {}}}}}", array("work"), array("call"))).expect("it is valid");
    cluster.array("h", "work", 9, "");
    cluster.work();
    assert_eq!([open_of(&cluster, "g"), open_of(&cluster, "h")], [3, 3]);
}

#[test]
fn a_stream_of_graphs_with_deadlines_cannot_starve_a_graph_without_one() {
    let mut cluster = cluster(1);
    cluster.array("patient", "work", 99, "");
    cluster.work();
    let mut served = Vec::new();
    for number in 0..8 {
        cluster
            .submit(&format!("{{id: urgent{number}, nodes: {{a: {{tool: work, deadline: 1h}}}}}}"))
            .expect("it is valid");
        served.extend(cluster.end_and_assign(F, cluster.open(F)[0]));
    }
    expect![[r#"
        patient/a[1..2] to f
        urgent0/a to f
        patient/a[2..3] to f
        urgent1/a to f
        urgent2/a to f
        patient/a[3..4] to f
        urgent3/a to f
        urgent4/a to f"#]]
    .assert_eq(&served.join("\n"));
}

#[test]
fn under_fair_order_the_nodes_of_one_graph_still_run_in_deadline_order() {
    let mut cluster = cluster(1);
    let nodes = "a: {tool: work}, b: {tool: call, deadline: 2h}, c: {tool: work, deadline: 1h}";
    cluster.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("it is valid");
    let mut served = cluster.work();
    for _ in 0..2 {
        served.extend(cluster.end_and_assign(F, cluster.open(F)[0]));
    }
    assert_eq!(served, ["g/c to f", "g/b to f", "g/a to f"]);
}

#[test]
fn slots_that_a_graph_cannot_use_go_to_the_other_graphs() {
    let mut cluster = cluster(9);
    cluster.limit("call", concurrency(1));
    cluster.array("g", "call", 9, "");
    cluster.array("h", "work", 9, "max_parallel: 2");
    cluster.array("i", "noop", 9, "");
    cluster.array("j", "work", 9, "");
    cluster.fail_over();
    cluster.work();
    assert_eq!(["g", "h", "i", "j"].map(|graph| open_of(&cluster, graph)), [1, 2, 0, 6]);
}

#[test]
fn explain_reports_that_a_graph_waits_for_its_fair_share_of_slots() {
    let mut cluster = cluster(1);
    cluster.array("g", "work", 9, "");
    cluster.array("h", "work", 9, "");
    cluster.work();
    expect![[r#"
        fair_share: all slots are in use, and its graph shares class cpu with 1 other graph; it has 0 open attempts there
          → a free slot; it goes to the graph with the fewest open attempts
    "#]].assert_eq(&cluster.explain("h", "a"));
}
