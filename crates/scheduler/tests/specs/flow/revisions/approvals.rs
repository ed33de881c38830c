//! A revision neither removes an approval nor uses its answer for other work without notice.

use antfarm_scheduler::{Refusal, Reply};

use super::{STARTED, specify};
use crate::cluster::name;
use crate::pipeline::Pipeline;

const GO: &str = "go: {approval: {prompt: x}}";

fn graph(go: &str, send: &str) -> String {
    format!("nodes: {{{go}, login: {{tool: work, after: go}}, send: {{tool: work, {send}}}}}")
}

fn after_a_failed_step(check: impl Fn(&mut Pipeline)) {
    specify(&graph(GO, "after: login"), |p| check(p.approve("go").succeed("login", "0").fail("send")));
}

fn bypasses(node: &str) -> Result<Reply, Refusal> {
    Err(Refusal::BypassesApprovals { first: vec![name(node)], count: 1 })
}

#[test]
fn an_approval_asks_again_for_changed_work_at_any_distance() {
    after_a_failed_step(|p| {
        let revised = graph(GO, "after: login, args: 9000");
        assert_eq!(p.plan(&revised), "go: run 1, AsksAgain\nlogin: keep 1\nsend: run 1, Changed\n");
        assert!(p.revise(&revised).asks("go") && p.running().is_empty());
        assert_eq!(p.approve("go").running(), ["send 9000"]);
    });
}

#[test]
fn an_approval_asks_again_for_a_new_prompt_or_a_step_before_the_guarded_one() {
    for (go, send) in [
        ("go: {approval: {prompt: y}}", "after: login"),
        ("go: {approval: {prompt: x}}, check: {tool: work, after: login}", "after: check"),
    ] {
        after_a_failed_step(|p| assert!(p.revise(&graph(go, send)).asks("go") && p.running().is_empty()));
    }
}

#[test]
fn an_answer_stays_for_the_same_work() {
    after_a_failed_step(|p| assert_eq!(p.revise(&graph(GO, "after: login, timeout: 1h")).running(), ["send"]));
}

#[test]
fn an_answer_stays_for_changed_work_only_on_request() {
    after_a_failed_step(|p| {
        let (preview, command) = p.revision(&graph(GO, "after: login, args: 9000"), true);
        assert_eq!((preview.approvals, p.commit(command)), (vec!["go".into()], STARTED));
        assert_eq!(p.running(), ["send 9000"]);
    });
}

#[test]
fn removing_or_weakening_an_approval_needs_confirmation() {
    let revisions = [
        "nodes: {login: {tool: work}, send: {tool: work, after: login}}".to_owned(),
        graph("go: {tool: work}", "after: login"),
        graph("go: {approval: {prompt: x}, optional: true}", "after: login"),
        graph(GO, "timeout: 1h"),
        graph(GO, "after: login, when: always"),
        format!("nodes: {{{GO}, login: {{tool: work, after: go}}, renamed: {{tool: work}}}}"),
    ];
    for fields in revisions {
        after_a_failed_step(|p| {
            assert_eq!(p.try_revise(&fields), bypasses("go"), "{fields}");
            assert_eq!(p.commit(p.revision(&fields, true).1), STARTED);
        });
    }
}

#[test]
fn letting_more_tokens_answer_needs_confirmation() {
    let limited =
        |tokens: &str| graph(&format!("go: {{approval: {{prompt: x{tokens}}}, deadline: 1s}}"), "after: login");
    specify(&limited(", tokens: [a, b]"), |p| {
        assert_eq!(p.wait(2).try_revise(&limited(", tokens: [a, c]")), bypasses("go"));
        assert_eq!(p.try_revise(&limited("")), bypasses("go"));
        assert_eq!(p.try_revise(&limited(", tokens: [a]")), STARTED);
    });
}

fn nested(inner: &str, last: &str) -> String {
    format!(
        "nodes: {{first: {{tool: work}}, s: {{after: first, graph: {{nodes: {{{inner}}}}}}}, last: {{tool: work, after: s, args: {last}}}}}"
    )
}

const INNER: &str = "go: {approval: {prompt: x}}, send: {tool: work, after: go}";

#[test]
fn an_approval_in_a_child_asks_again_for_changed_work_there() {
    specify(&nested(INNER, "1"), |p| {
        p.succeed("first", "0").approve("s.go").fail("s.send");
        assert_eq!(p.revision(&nested("send: {tool: work}", "1"), false).0.approvals, ["s", "s.go"]);
        assert!(p.revise(&nested(&INNER.replace("after", "args: 2, after"), "1")).asks("s.go"));
        assert_eq!(p.approve("s.go").running(), ["s.send 2"]);
    });
}

#[test]
fn changed_work_after_a_child_with_an_answer_needs_confirmation() {
    specify(&nested(INNER, "1"), |p| {
        p.succeed("first", "0").approve("s.go").succeed("s.send", "0").fail("last");
        assert_eq!(p.try_revise(&nested(INNER, "2")), bypasses("s"));
    });
}

#[test]
fn an_approval_cannot_vanish_from_a_sub_graph_that_never_started() {
    specify(&nested(INNER, "1"), |p| {
        assert_eq!(p.fail("first").try_revise(&nested("send: {tool: work}", "1")), bypasses("s"));
    });
}

#[test]
fn the_successor_of_a_kept_handler_does_not_start_once_the_failed_node_is_removed() {
    let graph = |bad: &str, after: &str| {
        let handler =
            format!("alert: {{tool: work, when: failure, after: [{after}]}}, page: {{tool: work, after: alert}}");
        format!("on_failure: continue, nodes: {{good: {{tool: work}}, {bad} {handler}}}")
    };
    specify(&graph("bad: {tool: work},", "good, bad"), |p| {
        p.succeed("good", "0").fail("bad").succeed("alert", "0").fail("page");
        assert!(p.revise(&graph("", "good")).running().is_empty());
    });
}

#[test]
fn an_answer_stays_if_a_later_sub_graph_only_starts_again() {
    let graph = |more: &str| {
        let clean = "clean: {when: always, after: send, graph: {nodes: {a: {tool: work}}}}";
        format!("on_failure: continue, nodes: {{{GO}, send: {{tool: work, after: go}}, {clean}, {more}}}")
    };
    specify(&graph(""), |p| {
        p.approve("go").fail("send").succeed("clean.a", "0");
        assert_eq!(p.revise(&graph("other: {tool: work}")).running(), ["send", "other"]);
    });
}

/// Two nodes of a sub-graph, the second of which is a sub-graph too.
const CLEAN: &str = "nodes: {a: {tool: work, args: 1}, b: {after: a, graph: {nodes: {c: {tool: work}}}}}";

/// Checks whether `go` asks again once `clean` replaces [`CLEAN`], both before and after that sub-graph has run.
fn assert_asks_again_for(clean: &str, asks: bool) {
    for when in ["success", "always"] {
        let graph = |clean: &str| {
            let clean = format!("clean: {{when: {when}, after: send, graph: {{{clean}}}}}");
            format!("on_failure: continue, nodes: {{{GO}, send: {{tool: work, after: go}}, {clean}}}")
        };
        specify(&graph(CLEAN), |p| {
            p.approve("go").fail("send");
            if when == "always" {
                p.succeed("clean.a", "0").succeed("clean.b.c", "0");
            }
            assert_eq!(p.revise(&graph(clean)).asks("go"), asks, "when: {when}, {clean}");
        });
    }
}

#[test]
fn an_answer_stays_if_a_later_sub_graph_is_reordered_gets_other_settings_or_loses_a_node() {
    for clean in [
        "nodes: [{id: b, graph: {nodes: [{id: c, tool: work}]}, after: a}, {args: 1, tool: work, id: a}]",
        "nodes: {a: {tool: work, args: 1}}",
        &CLEAN.replace("tool: work", "tool: work, timeout: 1h, description: new"),
        &format!("defaults: {{retries: 7}}, {CLEAN}"),
    ] {
        assert_asks_again_for(clean, false);
    }
}

#[test]
fn an_approval_asks_again_for_new_or_changed_work_at_any_depth_of_a_later_sub_graph() {
    for (old, new) in [
        ("args: 1", "args: 2"),
        ("c: {tool: work}", "c: {tool: work, args: 1}"),
        ("c: {tool: work}", "c: {tool: work}, d: {tool: work}"),
        ("graph: {nodes: {c: {tool: work}}}", "tool: work"),
    ] {
        assert_asks_again_for(&CLEAN.replace(old, new), true);
    }
}

#[test]
fn an_approval_asks_again_if_a_later_sub_graph_gets_other_dependencies_or_another_failure_policy() {
    assert_asks_again_for(&CLEAN.replace("after: a, ", ""), true);
    assert_asks_again_for(&format!("on_failure: continue, {CLEAN}"), true);
}

#[test]
fn a_sub_graph_with_an_approval_that_never_started_can_get_other_settings_but_not_lose_a_node() {
    let two = format!("{INNER}, again: {{approval: {{prompt: x}}}}");
    specify(&nested(&two, "1"), |p| {
        assert_eq!(p.fail("first").try_revise(&nested(INNER, "1")), bypasses("s"));
        assert_eq!(p.try_revise(&nested(&two.replace("after: go", "after: go, timeout: 1h"), "1")), STARTED);
    });
}
