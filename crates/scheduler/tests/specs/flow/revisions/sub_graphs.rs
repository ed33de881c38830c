//! A revision matches the nodes of children by name too.

use antfarm_scheduler::{GraphState, RetryCommand};

use super::{STARTED, repeats, specify};
use crate::pipeline::Pipeline;

fn graph(args: &str, inner: &str) -> String {
    format!(
        "nodes: {{list: {{tool: work}}, sum: {{tool: work, args: {{$ref: each}}}}, each: {{for_each: {{$ref: list}},
            args: {{k: {{$item: ''}}, {args}}}, graph: {{result: {{$ref: b}}, nodes: {{{inner}}}}}}}}}"
    )
}

const A: &str = "a: {tool: pay, args: {$param: k}}";
const B: &str = "b: {tool: work, args: [{$ref: a}, {$param: n}]}";

/// Item 0 has succeeded, and the second step of item 1 has failed.
fn after_one_failed_item(check: impl Fn(&mut Pipeline)) {
    specify(&graph("n: 1", &format!("{A}, {B}")), |p| {
        p.succeed("list", "[5, 6]").succeed("each.0.a", "50").succeed("each.1.a", "60");
        check(p.succeed("each.0.b", "51").fail("each.1.b"));
    });
}

#[test]
fn a_setting_in_a_sub_graph_reaches_the_failed_item_and_repeats_no_other() {
    after_one_failed_item(|p| {
        let revised = graph("n: 1", &format!("{}, {A}", B.replace("tool", "retries: 1, tool")));
        assert_eq!(p.revise(&revised).running(), ["each.1.b [60,1]"]);
        assert_eq!(p.fail("each.1.b").wait(60).succeed("each.1.b", "61").running(), ["sum [51,61]"]);
    });
}

#[test]
fn a_new_argument_repeats_only_the_inner_nodes_that_use_it() {
    after_one_failed_item(|p| {
        let revised = graph("n: 2", &format!("{A}, {B}"));
        let plan = "list: keep 1\nsum: run 1, Downstream\neach: run 1, InChild\neach: run 1, Unfinished\n\
            each.*.a: keep 2\neach.*.b: run 2, Changed\n";
        assert_eq!(p.plan(&revised), plan);
        assert_eq!(p.revise(&revised).running(), ["each.0.b [50,2]", "each.1.b [60,2]"]);
        assert_eq!(p.succeed("each.0.b", "52").succeed("each.1.b", "62").running(), ["sum [52,62]"]);
    });
}

#[test]
fn a_new_result_of_a_sub_graph_needs_no_program() {
    after_one_failed_item(|p| {
        let revised = graph("n: 1", A).replace("$ref: b", "$ref: a");
        assert_eq!(p.revise(&revised).running(), ["sum [50,60]"]);
    });
}

#[test]
fn a_changed_alert_repeats_nothing_in_the_children_that_succeeded() {
    let with_alert = |text| graph("n: 1", &format!("{A}, {B}, alert: {{tool: work, when: failure, args: {text}}}"));
    specify(&with_alert("old"), |p| {
        p.succeed("list", "[5]").succeed("each.0.a", "50").succeed("each.0.b", "51").succeed("sum", "0");
        assert_eq!(p.revise(&with_alert("new")).graph().state(), GraphState::Succeeded);
    });
}

#[test]
fn removing_a_node_that_an_alert_watched_repeats_nothing_after_the_children_that_succeeded() {
    let with_alert = |other| graph("n: 1", &format!("{A}, {B}, {other} alert: {{tool: work, when: failure}}"));
    specify(&with_alert("c: {tool: work},"), |p| {
        p.succeed("list", "[5]").succeed("each.0.a", "50").succeed("each.0.b", "51").succeed("each.0.c", "0");
        assert_eq!(p.succeed("sum", "0").revise(&with_alert("")).graph().state(), GraphState::Succeeded);
    });
}

#[test]
fn a_changed_list_starts_the_children_again_after_confirmation() {
    after_one_failed_item(|p| {
        let revised = graph("n: 1", &format!("{A}, {B}")).replace("list: {tool: work", "list: {args: 1, tool: work");
        let (preview, command) = p.revision(&revised, false);
        assert_eq!(preview.irrevocable, ["each.0.a", "each.1.a"]);
        assert_eq!(p.commit(RetryCommand { repeat_irrevocable: true, ..command }), STARTED);
        assert_eq!(p.succeed("list", "[7]").running(), ["each.0.a 7"]);
    });
}

#[test]
fn a_renamed_irrevocable_step_in_a_sub_graph_needs_confirmation() {
    specify("nodes: {s: {graph: {nodes: {a: {tool: pay}, b: {tool: work, after: a}}}}}", |p| {
        let answer = p.succeed("s.a", "0").fail("s.b").try_revise("nodes: {s: {graph: {nodes: {c: {tool: pay}}}}}");
        assert_eq!(answer, repeats("s.a"));
    });
}

#[test]
fn a_cancelled_graph_continues_in_its_nested_children() {
    let graph = |arg: u32| {
        format!(
            "nodes: {{o: {{graph: {{nodes: {{i: {{graph: {{nodes: {{a: {{tool: work}},
                b: {{tool: work, args: [{arg}, {{$ref: a}}]}}}}}}}}}}}}}}}}"
        )
    };
    specify(&graph(1), |p| {
        let cancel = antfarm_scheduler::Command::Cancel { graph: crate::pipeline::GRAPH, cleanup: None };
        p.succeed("o.i.a", "3").command(cancel).expect("it runs");
        assert_eq!(p.confirm_cancel("o.i.b").revise(&graph(2)).running(), ["o.i.b [2,3]"]);
        assert_eq!(p.succeed("o.i.b", "0").graph().state(), GraphState::Succeeded);
    });
}

#[test]
fn a_retry_starts_from_nodes_in_several_children() {
    after_one_failed_item(|p| {
        let from = ["each.0.b", "each.1.a"].map(|node| p.cluster.id("g", node).node).to_vec();
        let command =
            RetryCommand { graph: crate::pipeline::GRAPH, run: 1, from, repeat_irrevocable: true, revision: None };
        assert_eq!((p.commit(command), p.running()), (STARTED, vec!["each.0.b [50,1]".into(), "each.1.a 6".into()]));
    });
}
