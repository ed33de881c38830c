//! `when: any_succeeded` joins branches without reviving one that was skipped as a whole.

use antfarm_model::FeatureLevel;
use antfarm_scheduler::{Refusal, State};
use expect_test::expect;

use super::specify_at_level_4 as specify;
use crate::cluster::submission;
use crate::pipeline::Pipeline;

const NESTED: &str = "on_failure: continue, nodes: {build: {tool: work},
    stage: {tool: work, if: results.build > 0}, migrate: {tool: work, if: results.stage > 0},
    ship: {tool: work, when: any_succeeded, after: [stage, migrate]}, tell: {tool: work, after: ship},
    clean: {tool: work, when: always}, last: {tool: work, after: clean}}";

#[test]
fn it_runs_if_only_the_inner_branch_is_skipped() {
    specify(NESTED, |p| assert_eq!(p.succeed("build", "1").succeed("stage", "0").running(), ["ship"]));
}

#[test]
fn it_is_skipped_with_the_outer_branch_and_a_retry_repeats_nothing_for_it() {
    specify(NESTED, |p| {
        p.succeed("build", "0").succeed("clean", "0").fail("last");
        let why = p.explain("tell");
        let start = "skipped: no dependency of ship has succeeded; for example, the condition of stage is false";
        assert!(why.starts_with(start) && !why.contains("when:"), "{why}");
        assert_eq!(p.retry(None).running(), ["last"]);
        expect!["succeeded: build=succeeded stage=skipped migrate=skipped ship=skipped tell=skipped clean=succeeded last=succeeded"].assert_eq(&p.succeed("last", "0").states());
    });
}

#[test]
fn it_is_skipped_after_a_failure_although_another_dependency_succeeded() {
    specify(NESTED, |p| {
        p.succeed("build", "1").succeed("stage", "1").fail("migrate").succeed("clean", "0").succeed("last", "0");
        assert!(p.explain("ship").starts_with("skipped: migrate failed"), "{}", p.explain("ship"));
        assert_eq!(p.retry(None).succeed("migrate", "0").running(), ["ship"]);
    });
}

#[test]
fn after_a_success_that_followed_a_halt_a_retry_runs_it_and_then_the_clean_up_again() {
    let branch = "pay: {tool: pay}, ship: {tool: work, when: any_succeeded, after: pay},
        clean: {tool: work, when: always, after: ship}";
    for (nodes, prefix) in [(branch.to_owned(), ""), (format!("s: {{graph: {{nodes: {{{branch}}}}}}}"), "s.")] {
        specify(&format!("on_failure: fail_graph, nodes: {{other: {{tool: work}}, {nodes}}}"), |p| {
            let [pay, ship, clean] = ["pay", "ship", "clean"].map(|name| format!("{prefix}{name}"));
            p.fail("other").succeed(&pay, "0").succeed(&clean, "0");
            assert_eq!(p.retry(None).succeed("other", "0").running(), [ship.as_str()]);
            assert_eq!(p.succeed(&ship, "0").running(), [clean]);
        });
    }
}

#[test]
fn a_rejected_optional_approval_and_a_filtered_item_are_no_successes() {
    let graph = "nodes: {go: {approval: {prompt: x}, optional: true}, each: {tool: work, for_each: [1, 2], if: item > 1},
        a: {tool: work, when: any_succeeded, after: [go, 'each[0]']}, b: {tool: work, when: any_succeeded, after: each}}";
    specify(graph, |p| {
        p.answer("go", None).expect("it is open");
        assert_eq!(p.succeed("each[1]", "0").running(), ["b"]);
        assert!(p.succeed("b", "0").states().starts_with("succeeded: ") && p.states().contains("a=skipped"));
        let why = "skipped: no dependency of a has succeeded; for example, go is optional and has no result\n";
        assert_eq!(p.explain("a"), why);
    });
}

#[test]
fn it_needs_feature_level_4_in_a_sub_graph_too() {
    let nodes = |when: &str| format!("nodes: {{a: {{tool: work}}, b: {{tool: work, after: a, when: {when}}}}}");
    let through_argument = format!("nodes: {{s: {{args: {{w: any_succeeded}}, graph: {{{}}}}}}}", nodes("{$param: w}"));
    let p = &mut Pipeline::at_level(&through_argument, State::DEFAULT_WORK_BUDGET, FeatureLevel::V3);
    assert_eq!(p.states(), "failed: s=failed");
    assert!(p.explain("s").contains("needs feature level 4"), "{}", p.explain("s"));
    for graph in [nodes("any_succeeded"), format!("nodes: {{s: {{graph: {{{}}}}}}}", nodes("any_succeeded"))] {
        let answer = p.cluster.apply_one(submission(&format!("{{id: other, {graph}}}")));
        assert_eq!(answer, Err(Refusal::UpgradeRequired { needed: FeatureLevel::V4, current: FeatureLevel::V3 }));
    }
}
