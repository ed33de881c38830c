//! A large request is overtaken only for a bounded time.

use antfarm_model::{CostClass, EffectClass, ForagerNo, Span};
use antfarm_scheduler::{Command, Reservation, RestorePlan, State};

use super::{F, NOTHING, cluster};
use crate::cluster::Cluster;
use crate::policies::concurrency;

/// On a forager with four CPUs, `first` takes one, `large` waits for all, and `small` has overtaken it.
fn overtaken(mut cluster: Cluster) -> Cluster {
    cluster.sized("first", 1, "cpus: 1");
    cluster.sized("large", 1, "cpus: 4");
    assert_eq!(cluster.placed(), ["first/a to f0"]);
    cluster.sized("small", 99, "cpus: 1");
    assert_eq!(cluster.placed_after(Span(1)), ["small/a[0..3] to f0"]);
    cluster
}

/// Like [`overtaken`], after the forager was reserved for `large`.
fn reserved(cluster: Cluster) -> Cluster {
    let mut cluster = overtaken(cluster);
    cluster.finish(F, "first");
    cluster.placed_after(Reservation::DELAY);
    assert_eq!(cluster.state.reserved_for(F).as_deref(), Some("large/a[0]"));
    cluster
}

#[test]
fn nothing_is_kept_idle_while_an_earlier_attempt_is_in_the_way() {
    let mut cluster = overtaken(cluster(&["cpus=4"]));
    cluster.placed_after(Span::from_secs(3_600));
    assert_eq!(cluster.finish(F, "small"), ["small/a[3..4] to f0"]);
}

#[test]
fn a_reserved_forager_drains_for_the_large_node_through_failovers_and_under_a_limit() {
    for most in [100, 4] {
        let mut cluster = cluster(&["cpus=4"]);
        cluster.limit("work", concurrency(most));
        let mut cluster = reserved(cluster);
        assert!(cluster.explain("large", "a").contains(if most == 4 { "tool_at_limit" } else { "reserved for it" }));
        for _ in 0..3 {
            cluster.fail_over();
            assert_eq!(cluster.finish(F, "small"), NOTHING);
        }
        assert_eq!(cluster.finish(F, "small"), ["large/a to f0"]);
        assert_eq!(cluster.state.reserved_for(F), None);
    }
}

#[test]
fn a_reserved_forager_takes_only_what_the_large_node_does_not_need_from_any_cost_class() {
    let mut cluster = reserved(cluster(&["cpus=4, gpus=1"]));
    cluster.finish(F, "small");
    cluster.tool("call", CostClass::Io, EffectClass::Pure);
    let nodes = "cpu: {tool: call, resources: {cpus: 1}}, gpu: {tool: call, resources: {gpus: 1}}, plain: {tool: call}";
    cluster.submit(&format!("{{id: io, nodes: {{{nodes}}}}}")).expect("it is valid");
    assert_eq!(cluster.placed(), ["io/gpu to f0", "io/plain to f0"]);
    assert!(cluster.explain("io", "cpu").contains("keeps resources free for large/a[0]"));
}

#[test]
fn a_reservation_ends_when_its_graph_is_paused_or_cancelled() {
    for stop in [|graph| Command::PauseGraph { graph }, |graph| Command::Cancel { graph, cleanup: None }] {
        let mut cluster = reserved(cluster(&["cpus=4"]));
        cluster.finish(F, "small");
        cluster.apply_one(stop(cluster.id("large", "a").graph)).expect("it runs");
        assert_eq!(cluster.placed(), ["small/a[4..5] to f0"]);
    }
}

#[test]
fn a_reserved_node_takes_another_forager_that_has_room_first() {
    let mut cluster = reserved(cluster(&["cpus=4"]));
    cluster.finish(F, "small");
    let other = cluster.worker("f1", 32, 0);
    cluster.offer(other, "cpus=4");
    assert_eq!(cluster.placed(), ["large/a to f1", "small/a[4..5] to f0"]);
}

#[test]
fn a_reservation_leaves_a_drained_forager_without_starting_over() {
    let mut cluster = reserved(cluster(&["cpus=4"]));
    let other = cluster.worker("f1", 32, 0);
    cluster.offer(other, "cpus=3");
    cluster.placed();
    cluster.offer(other, "cpus=4");
    cluster.apply_one(Command::Drain { forager: F }).expect("it is registered");
    cluster.placed();
    assert_eq!([F, other].map(|no| cluster.state.reserved_for(no).is_some()), [false, true]);
}

#[test]
fn nothing_is_reserved_for_a_node_behind_others_or_too_large_or_at_a_limit() {
    let mut cluster = cluster(&["cpus=4"]);
    cluster.sized("huge", 1, "cpus: 5");
    let limited = "{id: limited, max_parallel: 1, nodes: {a: {tool: work}, b: {tool: work, resources: {cpus: 4}}}}";
    cluster.submit(limited).expect("it is valid");
    cluster.sized("small", 99, "cpus: 1");
    cluster.sized("large", 1, "cpus: 4");
    cluster.placed();
    let graphs: Vec<_> = cluster.state.reservations().iter().map(|it| it.instance.graph).collect();
    assert_eq!(graphs, [cluster.id("small", "a").graph]);
}

#[test]
fn at_most_one_forager_in_eight_drains() {
    let mut cluster = cluster(&["cpus=2"; 16]);
    cluster.sized("first", 32, "cpus: 1");
    cluster.sized("large", 16, "cpus: 2");
    cluster.sized("small", 99, "cpus: 1");
    cluster.placed();
    cluster.placed_after(Span(1));
    for no in (0..16).chain(0..16) {
        cluster.finish(ForagerNo(no), "first");
    }
    cluster.placed_after(Reservation::DELAY);
    assert_eq!((0..16).filter_map(|no| cluster.state.reserved_for(ForagerNo(no))).count(), 2);
}

#[test]
fn a_restore_frees_all_resources_and_keeps_the_requests() {
    let mut cluster = reserved(cluster(&["cpus=4"]));
    let old = std::mem::replace(&mut cluster.state, State::new(0));
    cluster.state = old.into_restored(RestorePlan { seed: [1, 2], fence_above: 0 });
    cluster.state.check();
    assert!(cluster.state.allocated(F).is_empty() && cluster.state.reservations().is_empty());
    assert_eq!(cluster.state.request_of(cluster.id("large", "a")), "cpus=4".parse().ok());
}

#[test]
fn a_more_urgent_node_gets_its_reservation_without_waiting_for_an_older_one() {
    let mut cluster = cluster(&["cpus=4"]);
    cluster.sized("small", 99, "cpus: 1");
    cluster.placed();
    cluster.submit("{id: urgent, nodes: {a: {tool: work, deadline: 1h, resources: {cpus: 4}}}}").expect("it is valid");
    cluster.placed();
    assert_eq!(cluster.state.reservations().last().map(|it| it.instance), Some(cluster.id("urgent", "a")));
}
