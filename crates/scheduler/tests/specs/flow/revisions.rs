//! A revision continues a finished graph with a new document, and repeats only what differs.

mod approvals;
mod fields;
mod items;
mod sub_graphs;

use antfarm_model::{CostClass, EffectClass, FeatureLevel, LogIndex};
use antfarm_scheduler::{
    AttemptId, Command, Draft, Drafts, Entry, GraphSource, GraphState, Position, Refusal, Reply, Retry, RetryAction,
    RetryCommand, Revision, State,
};
use expect_test::expect;

use super::specify_at_level_4 as specify;
use crate::cluster::{name, submission};
use crate::pipeline::{GRAPH, Pipeline};

const STARTED: Result<Reply, Refusal> = Ok(Reply::Retried { new: true });
const UNCHANGED: Result<Reply, Refusal> = Ok(Reply::Retried { new: false });

impl Pipeline {
    /// The plan of a revision, with a line for each step.
    fn plan(&self, fields: &str) -> String {
        let step = |step: &antfarm_scheduler::RetryStep| match step.action {
            RetryAction::Run(reason) => format!("{}: run {}, {reason:?}\n", step.node, step.count),
            RetryAction::Keep { .. } => format!("{}: keep {}\n", step.node, step.count),
            RetryAction::Skip => format!("{}: skip {}\n", step.node, step.count),
        };
        self.revision(fields, false).0.steps.iter().map(step).collect()
    }

    fn try_revise(&mut self, fields: &str) -> Result<Reply, Refusal> {
        self.commit(self.revision(fields, false).1)
    }

    fn commit(&mut self, command: RetryCommand) -> Result<Reply, Refusal> {
        self.command(Command::Retry(Box::new(command)))
    }
}

const BILLING: &str = "nodes: {bill: {tool: pay}, report: {tool: work, args: [1, {$ref: bill}]}}";
const FIXED: &str = "nodes: {report: {tool: work, args: [2, {$ref: bill}]}, bill: {tool: pay, timeout: 5m}}";

fn after_a_failed_report(check: impl Fn(&mut Pipeline)) {
    specify(BILLING, |p| check(p.succeed("bill", "7").fail("report")));
}

fn repeats(node: &str) -> Result<Reply, Refusal> {
    Err(Refusal::RepeatsIrrevocable { first: vec![name(node)], count: 1 })
}

#[test]
fn only_the_fixed_step_runs_and_it_keeps_its_attempts() {
    after_a_failed_report(|p| {
        assert_eq!(p.plan(FIXED), "report: run 1, Changed\nbill: keep 1\n");
        let before = p.cluster.id("g", "report");
        let failed = p.cluster.instance(before).closed[0].fence;
        assert_eq!(p.revise(FIXED).running(), ["report [2,7]"]);
        let (attempt, graph) = (p.attempt("report"), p.graph());
        assert!(attempt.fence > failed && attempt.instance != before);
        assert_eq!([failed, attempt.fence].map(|fence| graph.revision_at(fence)), [1, 2]);
        let first = graph.as_assigned(AttemptId { fence: failed, ..attempt });
        assert_eq!(first, Some(AttemptId { instance: before, fence: failed }));
        assert_eq!(p.cluster.instance(attempt.instance).attempts, 2);
        assert_eq!(p.succeed("report", "0").graph().state(), GraphState::Succeeded);
    });
}

#[test]
fn changed_and_new_nodes_run_with_all_that_depends_on_them() {
    let nodes = "a: {tool: work}, c: {tool: work, after: b}, d: {tool: work, after: a}";
    specify(&format!("nodes: {{{nodes}, b: {{tool: work, args: 1}}, gone: {{tool: work}}}}"), |p| {
        p.succeed("a", "1").succeed("b", "2").succeed("c", "3").succeed("d", "4").succeed("gone", "5");
        let revised = format!("nodes: {{e: {{tool: work, args: {{$ref: d}}}}, {nodes}, b: {{tool: work, args: 2}}}}");
        let plan = "e: run 1, New\na: keep 1\nc: run 1, Downstream\nd: keep 1\nb: run 1, Changed\n";
        assert_eq!((p.plan(&revised).as_str(), p.revision(&revised, false).0.removed), (plan, vec!["gone".into()]));
        assert_eq!(p.revise(&revised).running(), ["e 4", "b 2"]);
        assert_eq!(p.succeed("b", "0").running(), ["e 4", "c"]);
    });
}

#[test]
fn settings_alone_repeat_nothing() {
    specify("nodes: {a: {tool: work}, b: {tool: work, when: always, after: a}}", |p| {
        p.succeed("a", "1").succeed("b", "2").revise(
            "max_parallel: 1, nodes: {b: {tool: work, when: always, after: a, description: x},
                a: {tool: work, timeout: 1s, retries: 3, resources: {cpus: 2}}}",
        );
        assert_eq!((p.states().as_str(), p.graph().revision()), ("succeeded: b=succeeded a=succeeded", 2));
        assert!(p.graph().finished_at.is_some());
    });
}

#[test]
fn a_kept_result_waits_for_its_new_condition_and_a_skipped_branch_is_decided_again() {
    let graph = |first: &str, second: &str| {
        format!(
            "on_failure: continue, nodes: {{n: {{tool: work}}, a: {{tool: work, if: results.n == {first}}},
                b: {{tool: work, if: results.n == {second}}}, next: {{tool: work, after: a}},
                join: {{tool: work, when: always, args: {{$ref: b}}}}}}"
        )
    };
    specify(&graph("1", "2"), |p| {
        p.succeed("n", "1").succeed("a", "0").fail("next").succeed("join", "0");
        assert_eq!(p.revise(&graph("2", "1")).succeed("b", "5").running(), ["join 5"]);
        assert_eq!(
            p.succeed("join", "0").states(),
            "succeeded: n=succeeded a=succeeded b=succeeded next=skipped join=succeeded"
        );
    });
}

#[test]
fn a_tolerated_failure_runs_again_once_the_node_is_not_optional() {
    specify("nodes: {a: {tool: work, optional: true}}", |p| {
        assert_eq!(p.fail("a").revise("nodes: {a: {tool: work}}").running(), ["a"]);
    });
}

#[test]
fn irrevocable_work_needs_confirmation_however_the_revision_disguises_it() {
    let revisions = [
        "nodes: {bill: {tool: pay, args: 1}}",
        "nodes: {invoice: {tool: pay}}",
        "nodes: {bill: {tool: work}}",
        "nodes: {report: {tool: work}}",
        "nodes: {first: {tool: work}, bill: {tool: pay, after: first}}",
    ];
    for fields in revisions {
        after_a_failed_report(|p| {
            let (preview, command) = p.revision(fields, false);
            assert_eq!((preview.irrevocable, p.commit(command.clone())), (vec!["bill".into()], repeats("bill")));
            assert_eq!(p.commit(RetryCommand { repeat_irrevocable: true, ..command }), STARTED, "{fields}");
        });
    }
}

#[test]
fn a_change_of_class_needs_confirmation_in_both_directions() {
    after_a_failed_report(|p| {
        p.cluster.tool("work", CostClass::Cpu, EffectClass::Irrevocable);
        assert_eq!(p.try_revise(BILLING), repeats("report"));
    });
    after_a_failed_report(|p| {
        p.cluster.tool("pay", CostClass::Cpu, EffectClass::Pure);
        assert_eq!(p.try_revise(BILLING), repeats("bill"));
    });
}

#[test]
fn a_revision_applies_once_and_only_to_the_run_that_was_planned() {
    after_a_failed_report(|p| {
        let ((_, command), (_, other)) = (p.revision(FIXED, false), p.revision(BILLING, false));
        assert_eq!([p.commit(command.clone()), p.commit(command.clone())], [STARTED, UNCHANGED]);
        assert_eq!(p.fail("report").commit(command), UNCHANGED);
        assert_eq!(p.commit(other), Err(Refusal::RunSuperseded { planned: 1, current: 2 }));
        let (_, command) = p.revision(BILLING, false);
        assert_eq!(p.retry(None).commit(RetryCommand { run: 3, ..command.clone() }), Err(Refusal::GraphUnfinished));
        assert_eq!(p.fail("report").commit(command), Err(Refusal::RunSuperseded { planned: 2, current: 3 }));
    });
}

#[test]
fn the_submitted_document_and_each_revision_stay_duplicates() {
    after_a_failed_report(|p| {
        p.revise(FIXED).succeed("report", "0");
        for fields in [BILLING, FIXED] {
            let answer = p.command(submission(&format!("{{id: g, defaults: {{retries: 0}}, {fields}}}")));
            assert_eq!(answer, Ok(Reply::Submitted { graph: GRAPH, new: false }));
        }
        assert_eq!(p.try_revise(FIXED), UNCHANGED);
    });
}

#[test]
fn revisions_are_bounded() {
    let p = &mut Pipeline::at_level("nodes: {a: {tool: work}}", State::DEFAULT_WORK_BUDGET, FeatureLevel::V4);
    p.succeed("a", "1");
    let described = |number| format!("nodes: {{a: {{tool: work, description: x{number}}}}}");
    for number in 2..=Revision::MAX {
        assert_eq!(p.try_revise(&described(number)), STARTED);
    }
    assert_eq!(p.try_revise(&described(0)), Err(Refusal::TooManyRevisions(Revision::MAX)));
}

#[test]
fn a_revision_and_several_starting_nodes_need_feature_level_4() {
    let p = &mut Pipeline::at_level(BILLING, State::DEFAULT_WORK_BUDGET, FeatureLevel::V3);
    let (_, revision) = p.succeed("bill", "7").fail("report").revision(FIXED, false);
    let from = ["bill", "report"].map(|node| p.cluster.id("g", node).node).to_vec();
    let refusal = Err(Refusal::UpgradeRequired { needed: FeatureLevel::V4, current: FeatureLevel::V3 });
    assert_eq!(p.commit(RetryCommand { from, revision: None, ..revision.clone() }), refusal);
    assert_eq!(p.commit(revision.clone()), refusal);
    p.command(Command::RaiseFeatureLevel { level: FeatureLevel::V4 }).expect("it is allowed");
    assert_eq!((p.commit(revision), p.running()), (STARTED, vec!["report [2,7]".into()]));
}

#[test]
fn a_draft_changes_no_outcome_even_if_it_is_out_of_date() {
    let digest = |is_drafted: bool, before: Vec<Command>| {
        let p = &mut Pipeline::at_level(BILLING, State::DEFAULT_WORK_BUDGET, FeatureLevel::V4);
        let (_, command) = p.succeed("bill", "7").fail("report").revision(FIXED, false);
        let (state, mut drafts) = (&mut p.cluster.state, Drafts::default());
        if let Some(GraphSource::Inline(bytes)) = command.source().filter(|_| is_drafted) {
            let basis = state.retry_basis(GRAPH).expect("it exists");
            drafts.add_revision(basis, &command, Draft::read(vec![bytes.clone()]));
        }
        let Position { index, term } = state.applied();
        let commands = before.into_iter().chain([Command::Retry(Box::new(command))]).collect();
        let entry = Entry { epoch: state.epoch(term), wall: state.wall(), elapsed: p.cluster.now.elapsed, commands };
        let position = Position { index: LogIndex(index.0 + 1), term };
        (state.apply_drafted(position, &entry, &mut drafts).answers, state.snapshot().digest())
    };
    let io = crate::cluster::manifest("work", CostClass::Io, EffectClass::Guarded);
    let retry = Retry { graph: GRAPH, run: 1, from: None, repeat_irrevocable: false };
    for before in [vec![], vec![Command::define_tool(io)], vec![retry.into()]] {
        assert_eq!(digest(true, before.clone()), digest(false, before));
    }
}

#[test]
fn the_plan_names_what_a_clean_up_may_have_undone() {
    let fields = "nodes: {fetch: {tool: work}, create: {tool: work, after: fetch}, use: {tool: work, after: create},
        destroy: {tool: work, when: always, after: use}}";
    let p = &mut Pipeline::at_level(fields, State::DEFAULT_WORK_BUDGET, FeatureLevel::V4);
    p.succeed("fetch", "0").succeed("create", "0").fail("use").succeed("destroy", "0");
    assert_eq!(p.cluster.state.retry_basis(GRAPH).expect("it exists").preview(&[]).cleaned_up, ["create"]);
    expect![[r#"
        fetch: keep 1
        create: keep 1
        use: run 1, Unfinished
        destroy: run 1, Outdated
    "#]]
    .assert_eq(&p.plan(fields));
}
