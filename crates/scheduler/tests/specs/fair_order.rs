//! With `order = "fair"`, graphs share the slots of a cost class evenly.

use antfarm_model::{ForagerNo, Order, Placement};
use expect_test::expect;

use crate::farm::Farm;
use crate::policies::concurrency;

const F: ForagerNo = ForagerNo(0);

fn farm(slots: u32) -> Farm {
    let mut farm = Farm::with_policies(Order::Fair, Placement::RegistryOrder);
    farm.worker("f", slots, 0);
    farm
}

fn open_of(farm: &Farm, graph: &str) -> usize {
    farm.state.open_attempts(farm.id(graph, "a").graph).count()
}

#[test]
fn a_later_small_graph_overtakes_a_large_graph_under_fair_order_but_not_deadline_order() {
    for (order, next) in [(Order::Deadline, "big/a[4..5] to f"), (Order::Fair, "small/a to f")] {
        let mut farm = Farm::with_policies(Order::Deadline, Placement::RegistryOrder);
        farm.worker("f", 4, 0);
        farm.array("big", "work", 120, "");
        farm.work();
        farm.array("small", "work", 1, "");
        farm.set_policies(order, Placement::RegistryOrder);
        assert_eq!(farm.end_and_assign(F, farm.open(F)[0]), [next]);
    }
}

#[test]
fn graphs_with_short_and_long_attempts_keep_equal_shares_of_slots() {
    let mut farm = farm(4);
    farm.array("long", "work", 99, "");
    farm.array("short", "call", 99, "");
    farm.work();
    for _ in 0..20 {
        assert_eq!([open_of(&farm, "long"), open_of(&farm, "short")], [2, 2]);
        farm.end_and_assign(F, farm.open(F)[3]);
    }
}

#[test]
fn a_graph_that_uses_more_tools_gets_no_larger_share_of_slots() {
    let mut farm = farm(6);
    let array = |tool| format!("{{tool: {tool}, array: {{count: 9}}}}");
    farm.submit(&format!("{{id: g, nodes: {{a: {}, b: {}}}}}", array("work"), array("call"))).expect("it is valid");
    farm.array("h", "work", 9, "");
    farm.work();
    assert_eq!([open_of(&farm, "g"), open_of(&farm, "h")], [3, 3]);
}

#[test]
fn a_stream_of_graphs_with_deadlines_cannot_starve_a_graph_without_one() {
    let mut farm = farm(1);
    farm.array("patient", "work", 99, "");
    farm.work();
    let mut served = Vec::new();
    for number in 0..8 {
        farm.submit(&format!("{{id: urgent{number}, nodes: {{a: {{tool: work, deadline: 1h}}}}}}"))
            .expect("it is valid");
        served.extend(farm.end_and_assign(F, farm.open(F)[0]));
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
fn deadlines_order_the_nodes_of_one_graph() {
    let mut farm = farm(1);
    let nodes = "a: {tool: work}, b: {tool: call, deadline: 2h}, c: {tool: work, deadline: 1h}";
    farm.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("it is valid");
    let mut served = farm.work();
    for _ in 0..2 {
        served.extend(farm.end_and_assign(F, farm.open(F)[0]));
    }
    assert_eq!(served, ["g/c to f", "g/b to f", "g/a to f"]);
}

#[test]
fn slots_that_a_graph_cannot_use_go_to_the_other_graphs() {
    let mut farm = farm(9);
    farm.limit("call", concurrency(1));
    farm.array("g", "call", 9, "");
    farm.array("h", "work", 9, "max_parallel: 2");
    farm.array("i", "noop", 9, "");
    farm.array("j", "work", 9, "");
    farm.fail_over();
    farm.work();
    assert_eq!(["g", "h", "i", "j"].map(|graph| open_of(&farm, graph)), [1, 2, 0, 6]);
}

#[test]
fn explain_reports_that_a_graph_waits_for_its_fair_share_of_slots() {
    let mut farm = farm(1);
    farm.array("g", "work", 9, "");
    farm.array("h", "work", 9, "");
    farm.work();
    expect![[r#"
        fair_share: all slots are in use, and its graph shares class cpu with 1 other graph; it has 0 open attempts there
          → a free slot; it goes to the graph with the fewest open attempts
    "#]].assert_eq(&farm.explain("h", "a"));
}
