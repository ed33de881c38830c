//! An operator finishes a failed step by hand.

use antfarm_model::FeatureLevel;
use antfarm_scheduler::{AttemptId, GraphState, Refusal, Reply, State, Verdict};

use super::specify_at_level_4 as specify;
use crate::pipeline::Pipeline;

const RECORDED: Result<Reply, Refusal> = Ok(Reply::Decided { new: true });

impl Pipeline {
    fn correct(&mut self, node: &str, result: &str) -> Result<Reply, Refusal> {
        let instance = self.cluster.id("g", node);
        let fence = self.cluster.instance(instance).closed.last().map_or_default(|last| last.fence);
        let answer = self.cluster.decide(AttemptId { instance, fence }, Verdict::Succeed { result: result.into() });
        self.settle();
        answer
    }
}

#[test]
fn the_graph_continues_with_the_result_and_a_join_sees_it() {
    let fields = "nodes: {pay: {tool: pay}, next: {tool: work, args: {$ref: pay}},
        report: {tool: work, when: always, args: {$ref: pay}}}";
    specify(fields, |p| {
        assert_eq!(p.fail("pay").succeed("report", "0").correct("pay", "7"), RECORDED);
        assert_eq!(p.running(), ["next 7", "report 7"]);
        assert_eq!((p.correct("pay", "7"), p.graph().run()), (Ok(Reply::Decided { new: false }), 2));
        assert!(matches!(p.correct("pay", "8"), Err(Refusal::AlreadyDecided { .. })));
    });
}

#[test]
fn the_last_step_completes_the_graph() {
    specify("nodes: {a: {tool: work}}", |p| {
        assert_eq!((p.fail("a").correct("a", "1"), p.graph().state()), (RECORDED, GraphState::Succeeded));
    });
}

#[test]
fn the_graph_waits_while_other_items_have_failed_and_a_revision_keeps_the_result() {
    let graph = |first: &str| {
        format!(
            "nodes: {{{first} each: {{array: {{count: 2}}, graph: {{result: {{$ref: a}}, nodes: {{a: {{tool: work}}}}}}}},
                sum: {{tool: work, args: {{$ref: each}}}}}}"
        )
    };
    specify(&graph(""), |p| {
        assert_eq!(p.fail("each.0.a").fail("each.1.a").correct("each.0.a", "1"), RECORDED);
        assert_eq!((p.graph().state(), p.graph().run()), (GraphState::Failed, 1));
        assert_eq!(p.revise(&graph("new: {tool: work},")).succeed("new", "0").running(), ["each.1.a"]);
        assert_eq!(p.fail("each.1.a").correct("each.1.a", "2"), RECORDED);
        assert_eq!(p.running(), ["sum [1,2]"]);
    });
}

#[test]
fn an_approval_after_the_corrected_step_asks_again() {
    let fields = "on_failure: continue, nodes: {a: {tool: work}, plan: {tool: work, when: always, args: {$ref: a}},
        go: {approval: {prompt: x}, after: plan}, send: {tool: work, after: go, args: {$ref: plan}}}";
    specify(fields, |p| {
        assert_eq!(p.fail("a").succeed("plan", "0").approve("go").fail("send").correct("a", "9000"), RECORDED);
        assert!(p.retry(None).succeed("plan", "9000").asks("go") && p.running().is_empty());
    });
}

#[test]
fn a_decided_node_that_its_condition_bypasses_does_not_repeat_the_clean_up_in_each_retry() {
    let graph = |wanted: &str| {
        format!(
            "on_failure: continue, nodes: {{n: {{tool: work}}, a: {{tool: work, if: results.n == {wanted}}},
                clean: {{tool: work, when: always, after: a}}, last: {{tool: work}}}}"
        )
    };
    specify(&graph("1"), |p| {
        assert_eq!(p.succeed("n", "1").fail("a").succeed("clean", "0").fail("last").correct("a", "7"), RECORDED);
        p.revise(&graph("2")).succeed("clean", "0").fail("last");
        assert_eq!(p.retry(None).running(), ["last"]);
    });
}

#[test]
fn a_correction_repeats_the_clean_up_only_once_although_the_node_is_still_held() {
    let graph = |wait: &str| {
        format!(
            "on_failure: continue, nodes: {{a: {{tool: work{wait}}}, clean: {{tool: work, when: always, after: a}},
                last: {{tool: work}}}}"
        )
    };
    specify(&graph(""), |p| {
        assert_eq!(p.fail("a").succeed("clean", "0").fail("last").correct("a", "7"), RECORDED);
        p.revise(&graph(", not_before: 1h")).succeed("clean", "0").fail("last");
        assert_eq!(p.retry(None).running(), ["last"]);
    });
}

#[test]
fn only_a_failed_program_of_a_finished_graph_can_be_corrected() {
    let fields = "on_failure: continue, nodes: {a: {tool: work}, optional: {tool: work, optional: true},
        go: {approval: {prompt: x}}, last: {tool: work}}";
    specify(fields, |p| {
        p.fail("a").fail("optional").answer("go", None).expect("it asks");
        assert_eq!(p.correct("a", "1"), Err(Refusal::GraphUnfinished));
        p.succeed("last", "0");
        for node in ["optional", "go", "last"] {
            assert_eq!(p.correct(node, "1"), Err(Refusal::NothingToDecide), "{node}");
        }
    });
    let p = &mut Pipeline::at_level("nodes: {a: {tool: work}}", State::DEFAULT_WORK_BUDGET, FeatureLevel::V3);
    assert_eq!(p.fail("a").correct("a", "1"), Err(Refusal::NothingToDecide));
}
