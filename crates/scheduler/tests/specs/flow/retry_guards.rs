//! A retry starts no step until each approval and condition before it holds for the current results.

use antfarm_model::FeatureLevel;
use antfarm_scheduler::{Refusal, Retry, Stage, State};
use expect_test::expect;

use crate::cluster::name;
use crate::pipeline::Pipeline;

/// Runs a specification after a first run in which `orders` has failed and `plan` has given `[10,null]`.
fn specify(nodes: &str, check: impl Fn(&mut Pipeline)) {
    for units in [State::DEFAULT_WORK_BUDGET, 1] {
        check(&mut planned(nodes, units, FeatureLevel::V4));
    }
}

fn planned(nodes: &str, units: u32, level: FeatureLevel) -> Pipeline {
    let plan = "orders: {tool: work}, plan: {tool: work, when: always, args: {$ref: orders}}";
    let mut pipeline = Pipeline::at_level(&format!("on_failure: continue, nodes: {{{plan}, {nodes}}}"), units, level);
    pipeline.fail("orders").succeed("plan", "[10,null]");
    pipeline
}

impl Pipeline {
    pub(crate) fn approve(&mut self, node: &str) -> &mut Self {
        self.answer(node, Some("true")).expect("it is open");
        self
    }

    pub(crate) fn asks(&self, node: &str) -> bool {
        self.cluster.instance(self.cluster.id("g", node)).stage() == Stage::Asking
    }

    fn plan_again(&mut self) -> &mut Self {
        self.retry(None).succeed("orders", "9000").succeed("plan", "[10,9000]")
    }
}

const GUARDED: &str = "preview: {tool: work, after: plan}, go: {approval: {prompt: x}, after: preview},
    deposit: {tool: pay, after: go}, send: {tool: work, after: deposit, args: {$ref: plan}}";

#[test]
fn an_approval_asks_again_after_the_new_plan_and_the_steps_around_it_are_not_repeated() {
    specify(GUARDED, |p| {
        p.succeed("preview", "0").approve("go").succeed("deposit", "0").fail("send").retry(None);
        assert!(!p.succeed("orders", "9000").asks("go"));
        assert!(p.succeed("plan", "[10,9000]").asks("go") && p.running().is_empty());
        expect![[r#"
            waits_for: it waits for everything before deposit
              → it becomes ready when its dependencies have succeeded
        "#]]
        .assert_eq(&p.explain("send"));
        assert_eq!(p.approve("go").running(), ["send [10,9000]"]);
    });
}

#[test]
fn a_rejection_skips_the_steps_behind_a_kept_one_and_the_next_retry_asks_again() {
    specify(GUARDED, |p| {
        p.succeed("preview", "0").approve("go").succeed("deposit", "0").fail("send").plan_again();
        p.answer("go", None).expect("it is open");
        expect!["failed: orders=succeeded plan=succeeded preview=succeeded go=failed deposit=succeeded send=skipped"]
            .assert_eq(&p.states());
        expect![[r#"
            skipped: go failed, and this node depends on it
              → `antfarm graph retry g` runs it again and keeps what succeeded
        "#]]
        .assert_eq(&p.explain("send"));
        assert!(p.retry(None).asks("go") && p.running().is_empty());
        assert_eq!(p.approve("go").running(), ["send [10,9000]"]);
    });
}

#[test]
fn level_3_keeps_the_approval_so_that_its_logs_replay_unchanged() {
    let p = &mut planned(GUARDED, State::DEFAULT_WORK_BUDGET, FeatureLevel::V3);
    p.succeed("preview", "0").approve("go").succeed("deposit", "0").fail("send");
    assert_eq!(p.plan_again().running(), ["send [10,9000]"]);
}

#[test]
fn an_unused_answer_is_dropped_only_if_a_result_before_it_is_discarded() {
    let nodes = "other: {tool: work}, stale: {approval: {prompt: x}, after: [plan, other]},
        early: {approval: {prompt: x}, after: other}";
    specify(nodes, |p| {
        p.approve("stale").approve("early").fail("other").plan_again().succeed("other", "0");
        assert!(p.asks("stale") && p.states().ends_with("early=succeeded"), "{}", p.states());
    });
}

#[test]
fn a_condition_that_has_become_false_skips_the_steps_behind_a_kept_array() {
    let nodes =
        "small: {tool: work, if: 'results.plan[1] == null'}, rows: {tool: work, array: {count: 3}, after: small},
        all: {tool: work, after: rows}, one: {tool: work, after: 'rows[2]'}";
    specify(nodes, |p| {
        p.succeed("small", "0").succeed("rows[0]", "0").succeed("rows[1]", "0").succeed("rows[2]", "0");
        let skipped = "small=skipped rows=succeeded,succeeded,succeeded all=skipped one=skipped";
        assert!(p.fail("all").fail("one").plan_again().states().ends_with(skipped), "{}", p.states());
        assert!(p.retry(Some("one")).states().ends_with(skipped), "{}", p.states());
    });
}

#[test]
fn a_sub_graph_with_an_approval_starts_again_and_its_irrevocable_work_needs_confirmation() {
    let nodes = "plain: {after: plan, graph: {nodes: {a: {tool: work}}}},
        release: {after: plain, graph: {nodes: {go: {approval: {prompt: x}}, tag: {tool: pay, after: go}}}},
        send: {tool: work, after: release, args: {$ref: plan}}";
    specify(nodes, |p| {
        p.succeed("plain.a", "0").approve("release.go").succeed("release.tag", "0").fail("send");
        let request = p.request(None);
        assert_eq!(p.send(request), Err(Refusal::RepeatsIrrevocable { first: vec![name("release.tag")], count: 1 }));
        p.send(Retry { repeat_irrevocable: true, ..request }).expect("it is confirmed");
        assert!(p.succeed("orders", "9000").succeed("plan", "[10,9000]").asks("release.go") && p.running().is_empty());
    });
}

#[test]
fn a_failed_child_does_not_continue_behind_an_approval_that_asks_again() {
    let nodes = "go: {approval: {prompt: x}, after: plan}, login: {tool: work, after: go},
        ship: {after: login, graph: {nodes: {a: {tool: work}}}}";
    specify(nodes, |p| {
        assert!(p.approve("go").succeed("login", "0").fail("ship.a").plan_again().running().is_empty());
        assert_eq!(p.approve("go").running(), ["ship.a"]);
    });
}

#[test]
fn an_approval_asks_again_when_an_expired_node_before_it_runs_again() {
    let graph = "on_failure: continue, on_deadline: continue, nodes: {scan: {tool: work, deadline: 5s},
        go: {approval: {prompt: x}, after: scan}, send: {tool: work, after: go}}";
    let p = &mut Pipeline::at_level(graph, State::DEFAULT_WORK_BUDGET, FeatureLevel::V4);
    p.wait(5).confirm_cancel("scan").approve("go").fail("send");
    assert_eq!(p.retry(None).running(), ["scan"]);
    assert!(p.succeed("scan", "0").asks("go") && p.running().is_empty());
}

#[test]
fn a_join_is_not_repeated_because_a_node_after_a_filtered_item_was_skipped() {
    let graph = "nodes: {each: {tool: work, for_each: [1, 2], if: item > 1}, first: {tool: work, after: 'each[0]'},
        join: {tool: work, when: none_failed, after: [each, first]}, last: {tool: work, after: join}}";
    let p = &mut Pipeline::at_level(graph, State::DEFAULT_WORK_BUDGET, FeatureLevel::V4);
    assert_eq!(p.succeed("each[1]", "0").succeed("join", "0").fail("last").retry(None).running(), ["last"]);
}
