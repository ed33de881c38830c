//! The failure of an optional node is shown, but the graph continues with `null`.

use super::specify;

const ENRICH: &str = r#"nodes: {
    a: {tool: work}, extra: {tool: work, optional: true, after: a, deadline: 5s},
    use: {tool: work, args: [{$ref: extra}, {$ref: "extra#/x"}]}, alert: {tool: work, when: failure}}"#;

#[test]
fn successors_get_null_and_no_alert_runs() {
    specify(ENRICH, |p| {
        assert_eq!(p.succeed("a", "0").fail("extra").running(), ["use [null,null]"]);
        assert_eq!(p.succeed("use", "0").states(), "succeeded: a=succeeded extra=failed use=succeeded alert=skipped");
        assert_eq!(p.graph().tolerated(), 1);
    });
}

#[test]
fn an_expiry_does_not_let_successors_overtake_the_dependencies() {
    specify(ENRICH, |p| {
        assert_eq!(p.wait(6).running(), ["a"]);
        assert_eq!(
            p.succeed("a", "0").succeed("use", "0").states(),
            "succeeded: a=succeeded extra=expired use=succeeded alert=skipped"
        );
    });
}

#[test]
fn a_retry_repeats_an_optional_node_only_if_it_starts_there() {
    specify(ENRICH, |p| {
        p.succeed("a", "0").fail("extra").fail("use").succeed("alert", "0");
        assert_eq!(p.retry(None).running(), ["use [null,null]"]);
        assert_eq!(
            p.succeed("use", "0").retry(Some("extra")).succeed("extra", r#"{"x":1}"#).running(),
            [r#"use [{"x":1},1]"#]
        );
    });
}

#[test]
fn failed_items_are_null_in_the_list_of_results() {
    let graph = "nodes: {each: {tool: work, optional: true, array: {count: 2}}, sum: {tool: work, args: {$ref: each}}}";
    specify(graph, |p| {
        assert_eq!(p.fail("each[0]").succeed("each[1]", "2").running(), ["sum [null,2]"]);
    });
}
