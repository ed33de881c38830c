//! A node with `graph` runs one child for each instance, as a part of its own graph.

use antfarm_scheduler::{Command, ItemKeys, Refusal};

use super::specify;
use crate::pipeline::{FORAGER, GRAPH, Pipeline};

const SAMPLES: &str = r#"nodes: {
    list: {tool: work},
    each: {for_each: {$ref: list}, args: {s: {$item: ""}}, graph: {result: {$ref: b}, nodes: {
        a: {tool: work, args: "s{{ s }}"}, b: {tool: work, args: {$ref: a}}}}},
    sum: {tool: work, args: {$ref: each}}}"#;

const TIMED: &str = "nodes: {
    first: {tool: work},
    sub: {after: first, deadline: 100s, graph: {nodes: {
        a: {tool: work, not_before: 5s}, ask: {approval: {prompt: x}, deadline: 10s, optional: true},
        undo: {tool: work, when: always}}}}}";

fn finish(p: &mut Pipeline, item: u32) -> &mut Pipeline {
    p.succeed(&format!("each.{item}.a"), "0").succeed(&format!("each.{item}.b"), &item.to_string())
}

#[test]
fn each_item_goes_through_the_sub_graph_by_itself() {
    specify(SAMPLES, |p| {
        assert_eq!(p.succeed("list", "[7,8]").succeed("each.1.a", "9").running(), [r#"each.0.a "s7""#, "each.1.b 9"]);
        assert!(p.explain("each").contains("antfarm node explain g/each.0.a"));
        assert_eq!(finish(p, 0).succeed("each.1.b", "1").running(), ["sum [0,1]"]);
    });
}

#[test]
fn a_failed_item_stops_no_other_and_is_retried_alone() {
    specify(SAMPLES, |p| {
        p.succeed("list", "[7,8]").succeed("each.0.a", "5").fail("each.0.b");
        assert!(finish(p, 1).states().starts_with("failed: list=succeeded each=failed,succeeded sum=skipped"));
        assert!(p.explain("each").starts_with("failed: each.0.b failed in its sub-graph: exit code 1"));
        assert_eq!(p.retry(None).running(), ["each.0.b 5"]);
        assert_eq!(p.succeed("each.0.b", "0").running(), ["sum [0,1]"]);
    });
}

#[test]
fn fail_graph_applies_once_all_items_have_ended() {
    let graph =
        "nodes: {other: {tool: work}, each: {array: {count: 2}, graph: {nodes: {a: {tool: work}, b: {tool: work}}}}}";
    specify(graph, |p| {
        assert!(
            p.fail("each.0.a")
                .confirm_cancel("each.0.b")
                .states()
                .starts_with("running: other=assigned each=failed,waiting")
        );
        assert!(
            p.succeed("each.1.a", "0")
                .succeed("each.1.b", "0")
                .states()
                .starts_with("failed: other=cancelled each=failed,succeeded")
        );
    });
}

#[test]
fn a_child_starts_once_although_two_leaders_propose_it() {
    specify(SAMPLES, |p| {
        p.cluster.succeed(FORAGER, p.attempt("list"), "[7]").expect("it is open");
        p.cluster.finish_backlog();
        let start = p.evaluations().remove(0);
        p.command(start.clone()).expect("it waits");
        p.cluster.elect();
        assert_eq!((p.command(start), p.running().len()), (Err(Refusal::NotReady), 1));
    });
}

#[test]
fn a_retry_from_a_node_of_a_child_repeats_only_what_follows_it() {
    specify(SAMPLES, |p| {
        finish(finish(p.succeed("list", "[7,8]"), 0), 1).succeed("sum", "0");
        assert_eq!(p.retry(Some("each.1.b")).running(), ["each.1.b 0"]);
        assert_eq!(p.succeed("each.1.b", "6").running(), ["sum [0,6]"]);
    });
}

#[test]
fn after_a_new_list_the_children_start_again_and_keys_follow_the_items() {
    specify(SAMPLES, |p| {
        let key = |p: &Pipeline, node| {
            ItemKeys::default().key(p.graph(), p.cluster.id("g", node).node, 0).expect("the list is short")
        };
        let before = key(p.succeed("list", "[7]"), "each.0.a");
        assert_eq!(p.fail("each.0.a").retry(Some("list")).states(), "running: list=assigned each=waiting sum=waiting");
        assert_eq!(p.succeed("list", "[6,7]").running(), [r#"each.0.a "s6""#, r#"each.1.a "s7""#]);
        assert!(p.graph().has_item_keys(p.cluster.id("g", "each.0.a").node));
        assert!(key(p, "each.1.a") == before && key(p, "each.0.a") != before);
    });
}

#[test]
fn pause_cancel_and_max_parallel_cover_the_children() {
    let graph = "max_parallel: 1, nodes: {each: {array: {count: 3}, graph: {nodes: {a: {tool: work}}}}}";
    specify(graph, |p| {
        assert_eq!(p.running(), ["each.0.a"]);
        p.command(Command::PauseGraph { graph: GRAPH }).expect("it runs");
        assert!(p.succeed("each.0.a", "0").running().is_empty());
        p.command(Command::Resume { graph: GRAPH, deadlines: None }).expect("it is paused");
        p.command(Command::Cancel { graph: GRAPH, cleanup: None }).expect("it runs");
        assert!(p.confirm_cancel("each.1.a").states().starts_with("cancelled: each=succeeded,cancelled,cancelled"));
        assert!(p.retry(None).succeed("each.1.a", "0").succeed("each.2.a", "0").states().starts_with("succeeded"));
    });
}

#[test]
fn relative_times_count_from_the_start_of_the_child() {
    specify(TIMED, |p| {
        assert!(p.wait(20).succeed("first", "0").wait(4).running().is_empty());
        assert!(p.wait(1).succeed("sub.a", "0").running().is_empty());
        assert!(p.wait(5).succeed("sub.undo", "0").states().starts_with("succeeded"));
    });
}

#[test]
fn the_deadline_of_the_parent_expires_the_child_but_not_its_clean_up() {
    specify(TIMED, |p| {
        assert_eq!(p.succeed("first", "0").wait(5).wait(95).confirm_cancel("sub.a").running(), ["sub.undo"]);
        assert!(p.succeed("sub.undo", "0").states().starts_with("expired: first=succeeded sub=expired"));
    });
}

#[test]
fn sub_graphs_nest_and_take_lists_and_conditions_from_their_parameters() {
    let graph = r#"nodes: {outer: {for_each: [[1, 2]], args: {all: {$item: ""}}, graph: {nodes: {
        inner: {for_each: {$param: all}, args: {n: {$item: ""}}, graph: {nodes: {
            a: {tool: work, if: params.n > 1, args: {$param: n}}}}}}}}}"#;
    specify(graph, |p| {
        assert_eq!(p.running(), ["outer.0.inner.1.a 2"]);
        assert!(p.fail("outer.0.inner.1.a").explain("outer").starts_with("failed: outer.0.inner.1.a failed"));
    });
}

#[test]
fn an_item_that_does_not_fit_the_sub_graph_fails_alone() {
    specify(SAMPLES, |p| {
        assert_eq!(p.succeed("list", "[[],8]").running(), [r#"each.1.a "s8""#]);
        assert!(
            p.explain("each").contains("the sub-graph cannot start: nodes.a.args: a list cannot be part of a string")
        );
    });
}

#[test]
fn a_retry_asks_before_it_repeats_an_irrevocable_node_of_a_child() {
    let graph = "nodes: {sub: {graph: {nodes: {a: {tool: pay}}}}}";
    specify(graph, |p| {
        let retry = p.succeed("sub.a", "0").request(Some("sub"));
        assert!(matches!(p.send(retry), Err(Refusal::RepeatsIrrevocable { count: 1, .. })));
    });
}
