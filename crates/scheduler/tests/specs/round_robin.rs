//! If k cost classes have work, each gets at least one in k of the assignments that it can use. Within a class,
//! instances run in order of deadline, then submission.

use antfarm_model::{CostClass, EffectClass, ForagerNo};
use antfarm_scheduler::{AttemptId, AttemptOutcome, Command, InFlight};
use expect_test::expect;

use crate::cluster::Cluster;

fn cluster_with_classes() -> Cluster {
    let mut cluster = Cluster::new();
    for (tool, class) in [("count", CostClass::Cpu), ("fetch", CostClass::Io), ("ask", CostClass::Model)] {
        cluster.tool(tool, class, EffectClass::Pure);
    }
    cluster
}

#[test]
fn many_nodes_of_the_io_cost_class_do_not_starve_the_model_cost_class() {
    let mut cluster = cluster_with_classes();
    let forager = cluster.forager("f", 4, &["fetch", "ask"]);
    cluster.submit("{id: flood, nodes: {n: {tool: fetch, array: {count: 100000}}}}").expect("accepted");
    cluster.submit("{id: calls, nodes: {n: {tool: ask, array: {count: 100}}}}").expect("accepted");
    let flood = cluster.state.graph_named("flood").expect("submitted").no;
    let mut order = Vec::new();
    while order.len() < 400 {
        cluster.work();
        let attempt = cluster.open(forager)[order.len() % 4 % cluster.open(forager).len()];
        order.push(attempt.instance.graph == flood);
        cluster.succeed(forager, attempt, "1").expect("open");
    }
    let model_calls = order.iter().filter(|is_io| !**is_io).count();
    assert!(model_calls >= 96, "of 400 instances with two classes waiting, {model_calls} of 100 model calls ended");
}

#[test]
fn waiting_cost_classes_get_equal_shares_of_a_foragers_free_slots() {
    let mut cluster = cluster_with_classes();
    cluster.forager("f", 30, &["count", "fetch", "ask"]);
    for (graph, tool) in [("a", "count"), ("b", "fetch"), ("c", "ask")] {
        let text = format!("{{id: {graph}, nodes: {{n: {{tool: {tool}, array: {{count: 50}}}}}}}}");
        cluster.submit(&text).expect("accepted");
    }
    assert_eq!(cluster.work(), ["a/n[0..10] to f", "b/n[0..10] to f", "c/n[0..10] to f"]);
}

#[test]
fn a_cost_class_gets_its_round_robin_share_on_the_only_forager_that_serves_it() {
    let mut cluster = cluster_with_classes();
    let one = cluster.forager("one", 1, &["count"]);
    let two = cluster.forager("two", 1, &["fetch", "ask"]);
    for (graph, tool) in [("a", "count"), ("b", "fetch"), ("c", "ask")] {
        let text = format!("{{id: {graph}, nodes: {{n: {{tool: {tool}, array: {{count: 50}}}}}}}}");
        cluster.submit(&text).expect("accepted");
    }
    cluster.work();
    let calls = cluster.state.graph_named("c").expect("submitted").no;
    let mut served = 0;
    for _ in 0..10 {
        for forager in [two, one] {
            let attempt = cluster.open(forager)[0];
            served += u32::from(attempt.instance.graph == calls);
            cluster.succeed(forager, attempt, "1").expect("open");
            cluster.work();
        }
    }
    assert_eq!(served, 5, "of ten slots that became free where two classes wait, each gets every other");
}

#[test]
fn the_round_robin_over_cost_classes_continues_across_scheduling_rounds() {
    let mut cluster = cluster_with_classes();
    let forager = cluster.forager("f", 1, &["fetch", "ask"]);
    cluster.submit("{id: b, nodes: {n: {tool: fetch, array: {count: 3}}}}").expect("accepted");
    cluster.submit("{id: c, nodes: {n: {tool: ask, array: {count: 3}}}}").expect("accepted");
    let mut order = Vec::new();
    for _ in 0..6 {
        order.extend(cluster.work());
        let attempt = cluster.open(forager)[0];
        cluster.succeed(forager, attempt, "1").expect("open");
    }
    expect![[r#"
        [
            "b/n to f",
            "c/n to f",
            "b/n[1..2] to f",
            "c/n[1..2] to f",
            "b/n[2..3] to f",
            "c/n[2..3] to f",
        ]
    "#]]
    .assert_debug_eq(&order);
}

#[test]
fn earlier_deadlines_come_first_then_earlier_submissions() {
    let mut cluster = cluster_with_classes();
    cluster.forager("f", 1, &["count"]);
    let forager = cluster.state.forager_named("f").expect("registered").no;
    cluster
        .submit("{id: first, nodes: {a: {tool: count}, b: {tool: count, deadline: 2030-01-02T00:00:00Z}}}")
        .expect("accepted");
    cluster.submit("{id: second, nodes: {a: {tool: count, deadline: 2030-01-01T00:00:00Z}}}").expect("accepted");
    let mut order = Vec::new();
    for _ in 0..3 {
        order.extend(cluster.work());
        let attempt = cluster.open(forager)[0];
        cluster.succeed(forager, attempt, "1").expect("open");
    }
    assert_eq!(order, ["second/a to f", "first/b to f", "first/a to f"]);
}

#[test]
fn an_unplaceable_node_does_not_block_the_queue() {
    let mut cluster = cluster_with_classes();
    cluster.forager("f", 3, &["count"]);
    cluster
        .submit("{id: g, nodes: {a: {tool: fetch}, b: {tool: count, pin: elsewhere}, c: {tool: count}}}")
        .expect("accepted");
    assert_eq!(cluster.work(), ["g/c to f"]);
}

#[test]
fn foragers_are_filled_in_registration_order() {
    let mut cluster = cluster_with_classes();
    cluster.forager("zebra", 2, &["count"]);
    cluster.forager("ant", 2, &["count"]);
    cluster.submit("{id: g, nodes: {n: {tool: count, array: {count: 5}}}}").expect("accepted");
    assert_eq!(cluster.work(), ["g/n[0..2] to zebra", "g/n[2..4] to ant"]);
}

#[test]
fn a_pinned_node_waits_for_its_forager() {
    let mut cluster = cluster_with_classes();
    cluster.forager("one", 2, &["count"]);
    cluster.forager("two", 1, &["count"]);
    cluster.submit("{id: g, nodes: {n: {tool: count, pin: two, array: {count: 2}}}}").expect("accepted");
    assert_eq!(cluster.work(), ["g/n to two"]);
}

#[test]
fn assignments_respect_a_foragers_slot_limit_for_a_cost_class() {
    let mut cluster = cluster_with_classes();
    let mut registration = Cluster::registration("f", 5, &["count", "ask"]);
    registration.class_slots[CostClass::Model.index()] = Some(1);
    cluster.register(registration).expect("the name is free");
    cluster.submit("{id: c, nodes: {n: {tool: ask, array: {count: 9}}}}").expect("accepted");
    cluster.submit("{id: a, nodes: {n: {tool: count, array: {count: 9}}}}").expect("accepted");
    assert_eq!(cluster.work(), ["c/n to f", "a/n[0..4] to f"]);
}

#[test]
fn an_assignment_in_flight_is_not_proposed_again() {
    let mut cluster = cluster_with_classes();
    cluster.forager("f", 4, &["count"]);
    cluster.submit("{id: g, nodes: {n: {tool: count, array: {count: 6}}}}").expect("accepted");
    let mut in_flight = InFlight::default();
    let first = cluster.decisions(&in_flight);
    in_flight.add(1, &cluster.state, &first);
    assert_eq!(cluster.decisions(&in_flight), []);
    cluster.apply(first);
    in_flight.settle(1);
    assert!(in_flight.is_empty());
    assert_eq!(cluster.decisions(&in_flight), []);
}

/// A successful `End` command for each open attempt of a forager, not yet applied.
fn ends(cluster: &Cluster, forager: ForagerNo) -> Vec<Command> {
    let outcome = AttemptOutcome::Succeeded { result: "1".into() };
    let end = |id: AttemptId| Command::End { forager, attempts: id.into(), outcome: outcome.clone() };
    cluster.open(forager).into_iter().map(end).collect()
}

#[test]
fn a_slot_freed_by_an_uncommitted_result_is_reused_in_the_same_entry() {
    let mut cluster = cluster_with_classes();
    let forager = cluster.forager("f", 2, &["count"]);
    cluster.submit("{id: g, nodes: {n: {tool: count, array: {count: 9}}}}").expect("accepted");
    assert_eq!(cluster.work(), ["g/n[0..2] to f"]);
    let mut in_flight = InFlight::default();
    assert_eq!(cluster.decisions(&in_flight), []);
    let mut entry = ends(&cluster, forager);
    in_flight.add(1, &cluster.state, &entry);
    let decided = cluster.decisions(&in_flight);
    in_flight.add(1, &cluster.state, &decided);
    assert_eq!(cluster.decisions(&in_flight), [], "a slot is given away once");
    entry.extend(decided);
    assert!(cluster.apply(entry).iter().all(Result::is_ok));
    let running: Vec<u32> = cluster.open(forager).iter().map(|id| id.instance.index).collect();
    assert_eq!(running, [2, 3]);
    assert_eq!(cluster.decisions(&in_flight), [], "what has been applied frees nothing again, settled or not");
    in_flight.settle(1);
    assert!(in_flight.is_empty());
    assert_eq!(cluster.decisions(&in_flight), []);
}

#[test]
fn foragers_get_work_in_registration_order_even_if_an_uncommitted_result_frees_a_slot() {
    let mut cluster = cluster_with_classes();
    let first = cluster.forager("f1", 1, &["count"]);
    let second = cluster.forager("f2", 1, &["ask"]);
    cluster.forager("f3", 1, &["count"]);
    cluster.submit("{id: a, nodes: {n: {tool: count}}}").expect("accepted");
    cluster.submit("{id: b, nodes: {n: {tool: ask}}}").expect("accepted");
    cluster.work();
    cluster.submit("{id: c, nodes: {n: {tool: count, array: {count: 9}}}}").expect("accepted");
    let mut in_flight = InFlight::default();
    let ended: Vec<Command> = [first, second].into_iter().flat_map(|forager| ends(&cluster, forager)).collect();
    in_flight.add(1, &cluster.state, &ended);
    let decided = cluster.decisions(&in_flight).into_iter().filter_map(|command| {
        let Command::Assign { forager, instances, .. } = command else { return None };
        Some((forager, instances.start, instances.len))
    });
    assert_eq!(decided.collect::<Vec<_>>(), [(first, 0, 1), (ForagerNo(second.0 + 1), 1, 1)]);
}

#[test]
fn a_forager_gets_no_assignments_until_the_leader_receives_its_heartbeat() {
    let mut cluster = cluster_with_classes();
    let forager = cluster.forager("f", 4, &["count"]);
    cluster.submit("{id: g, nodes: {n: {tool: count}}}").expect("accepted");
    cluster.liveness.contacts.remove(&forager);
    assert_eq!(cluster.work(), Vec::<String>::new());
    cluster.heartbeat(forager);
    assert_eq!(cluster.work(), ["g/n to f"]);
}

#[test]
fn urgent_nodes_waiting_for_a_slot_of_their_cost_class_do_not_block_other_cost_classes() {
    let mut cluster = cluster_with_classes();
    let mut registration = Cluster::registration("f", 101, &["count", "ask"]);
    registration.class_slots[CostClass::Model.index()] = Some(1);
    cluster.register(registration).expect("the name is free");
    cluster
        .submit("{id: calls, nodes: {n: {tool: ask, array: {count: 1000}, deadline: 2030-01-01T00:00:00Z}}}")
        .expect("accepted");
    cluster.submit("{id: sums, nodes: {n: {tool: count, array: {count: 100}}}}").expect("accepted");
    assert_eq!(cluster.work(), ["calls/n to f", "sums/n[0..100] to f"]);
}

#[test]
fn ten_thousand_unplaceable_instances_do_not_block_another_graph() {
    let mut cluster = cluster_with_classes();
    cluster.forager("f", 1, &["count"]);
    cluster.submit("{id: stuck, nodes: {n: {tool: count, pin: elsewhere, array: {count: 5000}}, m: {tool: ask, array: {count: 5000}}}}")
        .expect("accepted");
    cluster.submit("{id: free, nodes: {n: {tool: count}}}").expect("accepted");
    assert_eq!(cluster.work(), ["free/n to f"]);
}

#[test]
fn queued_work_goes_to_foragers_that_join_later() {
    let mut cluster = cluster_with_classes();
    cluster.forager("f0", 4, &["count"]);
    cluster.submit("{id: g, nodes: {n: {tool: count, array: {count: 100}}}}").expect("accepted");
    assert_eq!(cluster.work(), ["g/n[0..4] to f0"], "no forager gets more than it has slots");
    for number in 1..5 {
        cluster.forager(&format!("f{number}"), 4, &["count"]);
    }
    assert_eq!(cluster.work(), ["g/n[4..8] to f1", "g/n[8..12] to f2", "g/n[12..16] to f3", "g/n[16..20] to f4"]);
}

#[test]
fn instances_are_assigned_in_deadline_order_across_different_tools() {
    let mut cluster = Cluster::new();
    let tools: Vec<String> = (0..30).map(|tool| format!("tool-{tool}")).collect();
    let names: Vec<&str> = tools.iter().map(String::as_str).collect();
    for tool in &names {
        cluster.tool(tool, CostClass::Io, EffectClass::Pure);
    }
    // Interleave the tools: node n has the n-th deadline and uses tool 7n mod 30. The forager lacks every third tool.
    let deadline = |node: usize| format!("2030-01-01T00:{:02}:{:02}Z", node / 60, node % 60);
    let node = |node: usize| format!("n{node}: {{tool: tool-{}, deadline: \"{}\"}}", node * 7 % 30, deadline(node));
    let nodes: Vec<String> = (0..90).rev().map(node).collect();
    cluster.submit(&format!("{{id: g, nodes: {{{}}}}}", nodes.join(", "))).expect("accepted");
    let served: Vec<&str> =
        names.iter().copied().enumerate().filter(|(no, _)| no % 3 > 0).map(|(_, tool)| tool).collect();
    let forager = cluster.forager("f", 5, &served);
    let expected: Vec<usize> = (0..90).filter(|node| node * 7 % 30 % 3 > 0).collect();
    for five in expected.chunks(5) {
        let mut given: Vec<String> = five.iter().map(|node| format!("g/n{node} to f")).collect();
        let mut work = cluster.work();
        given.sort_unstable();
        work.sort_unstable();
        assert_eq!(work, given);
        for attempt in cluster.open(forager) {
            cluster.succeed(forager, attempt, "1").expect("open");
        }
    }
}
