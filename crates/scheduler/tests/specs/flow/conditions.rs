//! `if` skips a node and its successors, and `when: none_failed` joins the branches.

use antfarm_scheduler::{Command, Refusal};

use super::specify;
use crate::pipeline::{FORAGER, GRAPH};

const BRANCHES: &str = r#"params: {env: prod}, on_failure: continue, nodes: {
    check: {tool: work},
    load: {tool: work, if: 'results.check.rows > 0 && params.env == "prod"', args: {$ref: "check#/table"}},
    tell: {tool: work, after: load},
    join: {tool: work, when: none_failed, args: [{$ref: tell}]},
    last: {tool: work, after: join}}"#;

const FILTER: &str = "nodes: {
    list: {tool: work},
    each: {tool: work, for_each: {$ref: list}, if: has(item.a), args: {$item: /a}},
    sum: {tool: work, args: {$ref: each}}}";

#[test]
fn a_false_condition_skips_its_branch_before_the_arguments_are_checked() {
    specify(BRANCHES, |p| {
        assert_eq!(p.succeed("check", r#"{"rows":0}"#).running(), ["join [null]"]);
        assert_eq!(
            p.succeed("join", "0").succeed("last", "0").states(),
            "succeeded: check=succeeded load=skipped tell=skipped join=succeeded last=succeeded"
        );
        let why = p.explain("tell");
        assert!(why.starts_with("skipped: the condition of load is false: results.check.rows > 0"), "{why}");
        assert!(why.contains("results.check.rows is 0") && why.contains(r#"params.env is "prod""#), "{why}");
    });
}

#[test]
fn a_join_is_skipped_after_a_failure_and_runs_in_the_retry() {
    specify(BRANCHES, |p| {
        assert_eq!(p.succeed("check", r#"{"rows":1,"table":7}"#).running(), ["load 7"]);
        assert_eq!(
            p.fail("load").states(),
            "failed: check=succeeded load=failed tell=skipped join=skipped last=skipped"
        );
        assert_eq!(p.retry(None).succeed("load", "0").succeed("tell", "5").running(), ["join [5]"]);
    });
}

#[test]
fn a_retry_does_not_repeat_a_join_after_a_skipped_branch() {
    specify(BRANCHES, |p| {
        p.succeed("check", r#"{"rows":0}"#).succeed("join", "0").fail("last");
        assert_eq!(
            p.retry(None).states(),
            "running: check=succeeded load=skipped tell=skipped join=succeeded last=assigned"
        );
    });
}

#[test]
fn an_error_or_another_type_fails_the_node() {
    let graph = "on_failure: continue, nodes: {
        a: {tool: work}, b: {tool: work, if: results.a.x}, c: {tool: work, if: results.a.y}}";
    specify(graph, |p| {
        assert_eq!(p.succeed("a", r#"{"x":1}"#).states(), "failed: a=succeeded b=failed c=failed");
        assert!(p.explain("b").contains("boolean"), "{}", p.explain("b"));
    });
}

#[test]
fn items_whose_condition_is_false_give_null() {
    specify(FILTER, |p| {
        assert_eq!(p.succeed("list", r#"[{"a":1},{},{"a":3}]"#).running(), ["each[0] 1", "each[2] 3"]);
        assert_eq!(p.succeed("each[0]", "1").succeed("each[2]", "3").running(), ["sum [1,null,3]"]);
    });
}

#[test]
fn the_successors_are_skipped_if_all_items_are() {
    specify(FILTER, |p| {
        assert_eq!(p.succeed("list", "[{},{}]").states(), "succeeded: list=succeeded each=skipped,skipped sum=skipped");
    });
}

#[test]
fn a_verdict_counts_once_and_only_for_its_run() {
    specify(BRANCHES, |p| {
        p.cluster.succeed(FORAGER, p.attempt("check"), r#"{"rows":0}"#).expect("it is open");
        p.cluster.finish_backlog();
        let stale = p.evaluations().remove(0);
        p.cluster.apply(vec![Command::Cancel { graph: GRAPH, cleanup: None }, Command::from(p.request(None))]);
        p.cluster.finish_backlog();
        let fresh = p.evaluations().remove(0);
        let answers = p.cluster.apply(vec![stale, fresh.clone(), fresh]);
        assert!(matches!(answers[..], [Err(Refusal::NotReady), Ok(_), Err(Refusal::NotReady)]), "{answers:?}");
    });
}

#[test]
fn a_paused_graph_is_not_evaluated() {
    specify(BRANCHES, |p| {
        p.command(Command::PauseGraph { graph: GRAPH }).expect("it runs");
        assert!(p.succeed("check", r#"{"rows":0}"#).states().contains("load=waiting"));
        p.command(Command::Resume { graph: GRAPH, deadlines: None }).expect("it is paused");
        assert_eq!(p.running(), ["join [null]"]);
    });
}
