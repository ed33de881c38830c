//! The requests of a forager's open attempts stay within its capacity.

use antfarm_model::{ForagerNo, Order, Placement, Resource};
use antfarm_scheduler::{Command, InFlight, Instances, Refusal};
use expect_test::expect;

use super::{F, NOTHING, cluster, tool_requesting};
use crate::cluster::{Cluster, cancelled, submission};
use crate::policies::{TOOLS, concurrency};

#[test]
fn each_resource_limits_a_forager_also_after_a_failover() {
    for request in ["cpus: 1.5", "memory: 6GiB", "gpus: 1", "a: 2", "a: 1, b: 1, c: 3"] {
        let mut cluster = cluster(&["cpus=4, memory=16GiB, gpus=2, a=5, b=9, c=7"]);
        cluster.sized("g", 8, request);
        assert_eq!(cluster.placed(), ["g/a[0..2] to f0"], "{request}");
        cluster.fail_over();
        assert_eq!(cluster.placed(), NOTHING);
        let instances = Instances { start: 2, ..Instances::one(cluster.id("g", "a")) };
        let assign = Command::Assign { forager: F, incarnation: cluster.incarnation(F), instances };
        assert_eq!(cluster.apply_one(assign), Err(Refusal::NoResources));
        assert_eq!(cluster.finish(F, "g"), ["g/a[2..3] to f0"]);
    }
}

#[test]
fn assignments_in_flight_count_as_allocated() {
    let mut cluster = cluster(&["cpus=2"]);
    cluster.sized("g", 4, "cpus: 1");
    let mut in_flight = InFlight::default();
    in_flight.add(0, &cluster.state, &cluster.decisions(&InFlight::default()));
    assert_eq!(cluster.decisions(&in_flight), []);
}

#[test]
fn a_node_overrides_the_defaults_and_the_manifest_of_its_submission_per_resource() {
    let mut cluster = cluster(&[]);
    cluster.apply_one(tool_requesting("work", "cpus=1, memory=1GiB, gpus=1")).expect("the level is 3");
    let nodes =
        "a: {tool: work}, b: {tool: work, resources: {cpus: 4, gpus: 0}}, c: {tool: call, resources: {cpus: 0}}";
    cluster
        .submit(&format!("{{id: g, defaults: {{resources: {{cpus: 2}}}}, nodes: {{{nodes}}}}}"))
        .expect("it is valid");
    cluster.submit("{id: h, nodes: {a: {tool: work}}}").expect("it is valid");
    cluster.apply_one(tool_requesting("work", "cpus=9")).expect("the level is 3");
    cluster.fail_over();
    let requests = [("g", "a"), ("g", "b"), ("g", "c"), ("h", "a")]
        .map(|(graph, node)| cluster.state.request_of(cluster.id(graph, node)).unwrap_or_default().to_string());
    assert_eq!(requests, ["cpus=2, memory=1GiB, gpus=1", "cpus=4, memory=1GiB", "", "cpus=1, memory=1GiB, gpus=1"]);
}

#[test]
fn requests_need_feature_level_3() {
    let mut cluster = Cluster::with_policies(Order::Deadline, Placement::RegistryOrder);
    let graph = submission("{id: g, nodes: {a: {tool: work, resources: {cpus: 1}}}}");
    for answer in cluster.apply(vec![graph, tool_requesting("work", "cpus=1")]) {
        assert!(matches!(answer, Err(Refusal::UpgradeRequired { .. })), "{answer:?}");
    }
}

#[test]
fn a_node_that_does_not_fit_holds_up_neither_smaller_nor_plain_nodes() {
    for order in [Order::Deadline, Order::Fair] {
        let mut cluster = cluster(&["memory=16GiB"]);
        cluster.set_policies(order, Placement::RegistryOrder);
        let nodes = [17, 10, 9, 6, 1].map(|size| format!("n{size}: {{tool: work, resources: {{memory: {size}GiB}}}}"));
        cluster
            .submit(&format!("{{id: g, nodes: {{{}, plain: {{tool: work}}}}}}", nodes.join(", ")))
            .expect("it is valid");
        assert_eq!(cluster.placed(), ["g/n10 to f0", "g/n6 to f0", "g/plain to f0"]);
    }
}

#[test]
fn each_placement_chooses_among_the_foragers_with_room() {
    for (placement, expected) in
        [(Placement::RegistryOrder, [3, 0, 1]), (Placement::Spread, [2, 0, 2]), (Placement::LeastLoaded, [2, 0, 2])]
    {
        let mut cluster = cluster(&["cpus=6", "cpus=1", "cpus=6"]);
        cluster.set_policies(Order::Deadline, placement);
        cluster.sized("g", 4, "cpus: 2");
        cluster.placed();
        assert_eq!([0, 1, 2].map(|no| cluster.open(ForagerNo(no)).len()), expected, "{placement:?}");
    }
}

#[test]
fn a_request_is_never_prefetched_and_stops_prefetching_only_if_it_lacks_just_a_slot() {
    for (request, open) in [("cpus: 1", 2), ("cpus: 3", 6)] {
        let mut cluster = cluster(&[]);
        cluster.worker("f0", 2, 4);
        cluster.offer(F, "cpus=4");
        cluster.sized("g", 3, request);
        cluster.array("plain", "call", 9, "");
        cluster.placed();
        assert_eq!(cluster.open(F).len(), open, "{request}");
    }
}

#[test]
fn a_cancelled_attempt_keeps_its_resources_until_its_end_is_reported() {
    let mut cluster = cluster(&["gpus=1"]);
    cluster.sized("g", 1, "gpus: 1");
    cluster.sized("h", 1, "gpus: 1");
    cluster.placed();
    cluster.apply_one(Command::Cancel { graph: cluster.id("g", "a").graph, cleanup: None }).expect("it runs");
    assert_eq!(cluster.placed(), NOTHING);
    cluster.end(F, cluster.open(F)[0], cancelled()).expect("it is open");
    assert_eq!(cluster.placed(), ["h/a to f0"]);
}

#[test]
fn a_restarted_forager_gets_no_request_until_its_attempts_leave_room_in_its_new_capacity() {
    let mut cluster = cluster(&["cpus=4"]);
    cluster.sized("g", 3, "cpus: 1");
    cluster.placed();
    cluster.forager_again("f0", 32, &TOOLS);
    cluster.sized("h", 3, "cpus: 1");
    assert_eq!(cluster.placed(), NOTHING);
    cluster.offer(F, "cpus=2");
    assert_eq!(cluster.finish(F, "g"), NOTHING);
    assert_eq!(cluster.finish(F, "g"), ["h/a to f0"]);
}

#[test]
fn demand_counts_what_more_foragers_could_start() {
    let mut cluster = cluster(&["cpus=2"]);
    cluster.sized("g", 5, "cpus: 2");
    cluster.sized("h", 2, "cpus: 0.5, gpus: 1");
    cluster.placed();
    let demand = |cluster: &Cluster| {
        let demand = cluster.state.demand();
        (demand.instances, [Resource::Cpus, Resource::Gpus].map(|it| demand.amounts.get(&it).copied().unwrap_or(0)))
    };
    assert_eq!(demand(&cluster), (6, [9_000, 2]));
    cluster.apply_one(Command::PauseGraph { graph: cluster.id("g", "a").graph }).expect("it runs");
    assert_eq!(demand(&cluster), (2, [1_000, 2]));
    cluster.limit("work", concurrency(1));
    assert_eq!(demand(&cluster), (0, [0, 0]));
}

#[test]
fn explain_names_what_is_short() {
    let mut cluster = cluster(&["cpus=2, memory=4GiB", "cpus=8, memory=16GiB"]);
    cluster.worker("old", 4, 0);
    let nodes = [
        ("runs", "resources: {memory: 10GiB}"),
        ("waits", "resources: {cpus: 1, memory: 10GiB}"),
        ("huge", "resources: {cpus: 4, memory: 1GiB, gpus: 1}"),
        ("pinned", "pin: f0, resources: {cpus: 4}"),
        ("on-old", "pin: old, resources: {cpus: 1}"),
    ];
    let text = nodes.map(|(id, fields)| format!("{id}: {{tool: work, {fields}}}")).join(", ");
    cluster.submit(&format!("{{id: g, nodes: {{{text}}}}}")).expect("it is valid");
    assert_eq!(cluster.placed(), ["g/runs to f1"]);
    expect![[r"
        no_free_resources: it requests cpus=1, memory=10GiB, and the best match, f1, has only memory=6GiB to spare
          → attempts end; nodes before it in the order go first, and later ones overtake it for a bounded time
        no_forager_with_resources: no forager is large enough: it requests cpus=4, memory=1GiB, gpus=1, and the best match, f1, has only gpus=0
          → start a larger forager, set `[resources]` on one, or request less
        no_forager_with_resources: no forager is large enough: it requests cpus=4, and the best match, f0, has only cpus=2
          → start a larger forager, set `[resources]` on one, or request less
        no_forager_with_resources: no forager is large enough: it requests cpus=1, and no forager for it has reported its resources
          → start a larger forager, set `[resources]` on one, or request less
    "]]
    .assert_eq(&nodes[1..].iter().map(|(id, _)| cluster.explain("g", id)).collect::<String>());
}

#[test]
fn explain_names_a_lost_forager_if_only_that_one_is_large_enough() {
    let mut cluster = cluster(&["cpus=8", "cpus=2"]);
    cluster.lose(F);
    let nodes = "a: {tool: work, resources: {cpus: 4}}, b: {tool: work, resources: {cpus: 16}}";
    cluster.submit(&format!("{{id: g, nodes: {{{nodes}}}}}")).expect("it is valid");
    cluster.fail_over();
    expect![[r"
        no_forager_available: no forager with the tool work can take it: f0 is lost
          → start f0, or repair its connection to the queens
        no_forager_with_resources: no forager is large enough: it requests cpus=16, and the best match, f1, has only cpus=2
          → start a larger forager, set `[resources]` on one, or request less
    "]]
    .assert_eq(&["a", "b"].map(|node| cluster.explain("g", node)).concat());
}
