//! In a retry, a child waits for the dependencies of its parent.

use super::specify;

#[test]
fn a_failed_child_starts_again_after_a_dependency_that_the_retry_repeats() {
    let graph = "on_deadline: continue, nodes: {
        first: {tool: work, deadline: 5s},
        each: {after: first, array: {count: 2}, graph: {nodes: {a: {tool: work}, b: {tool: work, after: a}}}}}";
    specify(graph, |p| {
        p.wait(6).confirm_cancel("first").succeed("each.0.a", "0").succeed("each.0.b", "0");
        assert_eq!(p.succeed("each.1.a", "0").fail("each.1.b").retry(None).running(), ["first"]);
        assert_eq!(p.succeed("first", "0").running(), ["each.1.a"]);
        assert!(p.succeed("each.1.a", "0").succeed("each.1.b", "0").states().starts_with("succeeded"));
    });
}

#[test]
fn a_failed_child_continues_if_the_instance_that_it_follows_is_kept() {
    let graph = r#"on_failure: continue, nodes: {
        first: {tool: work, array: {count: 2}},
        sub: {args: {x: {$ref: "first[0]"}}, graph: {nodes: {a: {tool: work}, b: {tool: work, after: a}}}}}"#;
    specify(graph, |p| {
        p.succeed("first[0]", "0").fail("first[1]").succeed("sub.a", "0").fail("sub.b");
        assert_eq!(p.retry(None).running(), ["first[1]", "sub.b"]);
    });
}
