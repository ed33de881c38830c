//! A `for_each` node has one instance per item, and its result is the list of their results.

use antfarm_model::{FeatureLevel, Limits, NodeNo};
use antfarm_scheduler::{Command, Refusal, Settings};
use expect_test::expect;

use crate::cluster::Cluster;
use crate::pipeline::Pipeline;

const MAP: &str = r#"nodes: {
    list: {tool: work},
    map: {tool: work, for_each: {$ref: "list#/files"}, args: [{$item: /name}, {$ref: "list#/dir"}, {$item: ""}]},
    sum: {tool: work, args: {$ref: map}}}"#;

fn reason(pipeline: &Pipeline, index: u32) -> String {
    pipeline.graph().instance(NodeNo(1), index).and_then(|one| one.text.as_deref()).unwrap_or_default().to_owned()
}

#[test]
fn each_for_each_instance_gets_its_item_and_results_are_listed_in_item_order() {
    let mut pipeline = Pipeline::new(MAP);
    pipeline.succeed("list", r#"{"dir": "d", "files": [{"name": "a"}, {"name": "b"}]}"#);
    assert_eq!(pipeline.running(), [r#"map[0] ["a","d",{"name": "a"}]"#, r#"map[1] ["b","d",{"name": "b"}]"#]);
    assert_eq!(pipeline.graph().counts().total(), 4);
    assert_eq!(pipeline.succeed("map[1]", "2").succeed("map[0]", "1").running(), ["sum [1,2]"]);
}

#[test]
fn for_each_over_an_empty_list_succeeds_with_an_empty_result_list() {
    let mut pipeline = Pipeline::new(MAP);
    assert_eq!(pipeline.succeed("list", r#"{"dir": "d", "files": []}"#).running(), ["sum []"]);
    let literal = Pipeline::new("nodes: {a: {tool: work, for_each: []}, b: {tool: work, for_each: {$ref: a}}}");
    assert_eq!(literal.states(), "succeeded: a=succeeded b=succeeded");
}

#[test]
fn for_each_accepts_a_literal_list_or_the_results_of_another_for_each() {
    let mut pipeline = Pipeline::new(
        r#"nodes: {a: {tool: work, for_each: [x, {y: 1}], args: {$item: ""}},
            b: {tool: work, for_each: {$ref: a}, args: {$item: /n}}, c: {tool: work, args: {$ref: "b#/1"}}}"#,
    );
    assert_eq!(pipeline.running(), [r#"a[0] "x""#, r#"a[1] {"y":1}"#]);
    assert_eq!(pipeline.succeed("a[0]", r#"{"n":7}"#).succeed("a[1]", r#"{"n":8}"#).running(), ["b[0] 7", "b[1] 8"]);
    assert_eq!(pipeline.succeed("b[0]", "70").succeed("b[1]", "80").running(), ["c 80"]);
}

#[test]
fn for_each_over_a_value_that_is_not_a_list_fails_the_node() {
    let mut pipeline = Pipeline::new(MAP);
    pipeline.succeed("list", r#"{"dir": "d", "files": "a b"}"#);
    assert_eq!(pipeline.states(), "failed: list=succeeded map=failed sum=skipped");
    expect![[r#"for_each needs a list, but the value from list is not one (empty JSON output is null): select a list with a JSON pointer, or use output = "lines""#]]
        .assert_eq(&reason(&pipeline, 0));
}

#[test]
fn an_item_without_the_referenced_field_fails_only_its_own_instance() {
    let mut pipeline = Pipeline::new(&format!("on_failure: continue, {MAP}"));
    pipeline.succeed("list", r#"{"dir": "d", "files": [{"name": "a"}, 5, {"name": "c"}]}"#);
    assert_eq!(pipeline.states(), "running: list=succeeded map=assigned,failed,assigned sum=skipped");
    assert_eq!(reason(&pipeline, 1), "item 1 of the for_each list has nothing at /name, which $item refers to");
}

#[test]
fn a_for_each_list_that_exceeds_the_instance_or_argument_size_limit_fails() {
    let limited = |list: &str| {
        let mut pipeline =
            Pipeline::new(r#"nodes: {a: {tool: work}, b: {tool: work, for_each: {$ref: a}, args: {$item: ""}}}"#);
        let limits = Limits { nodes: 1, ..Limits::default() };
        let settings = Settings {
            policy: pipeline.cluster.policy,
            limits,
            poison_limit: 3,
            args_bytes: 8,
            order: antfarm_model::Order::Deadline,
            placement: antfarm_model::Placement::RegistryOrder,
        };
        pipeline.cluster.apply_one(Command::Configure(Box::new(settings))).expect("it is level 2");
        reason(pipeline.succeed("a", list), 0)
    };
    assert_eq!(limited("[1,2,3,4,5,6,7,8,12345678]"), "");
    assert!(
        limited("[0,1,2,3,4,5,6,7,8,9]").starts_with("for_each has 10 items, but a graph has at most 10 instances")
    );
    assert!(limited("[123456789]").contains("limits.args_bytes (8 bytes)"));
}

#[test]
fn checking_a_long_for_each_list_is_spread_over_several_log_entries() {
    let mut pipeline = Pipeline::with_budget(MAP, 4_000);
    let files: Vec<_> = (0..2_000).map(|at| format!(r#"{{"name":{at}}}"#)).collect();
    let result = format!(r#"{{"dir":0,"files":[{}]}}"#, files.join(","));
    let attempt = pipeline.attempt("list");
    pipeline.cluster.succeed(crate::pipeline::FORAGER, attempt, &result).expect("it is open");
    let mut entries = 0;
    while pipeline.cluster.state.has_backlog() {
        pipeline.step();
        assert!(pipeline.cluster.state.last_work() < 4_200);
        entries += 1;
    }
    assert!(entries > 3, "{entries}");
    pipeline.settle();
    assert_eq!(pipeline.running()[99], r#"map[99] [99,0,{"name":99}]"#);
}

#[test]
fn the_for_each_field_the_when_field_and_relative_deadlines_require_feature_level_2() {
    for field in ["for_each: [1]", "when: always", "deadline: 2h"] {
        let refused = Cluster::new().submit(&format!("{{id: g, nodes: {{a: {{tool: noop, {field}}}}}}}"));
        assert_eq!(refused, Err(Refusal::UpgradeRequired { needed: FeatureLevel::V2, current: FeatureLevel::V1 }));
    }
    assert!(Cluster::new().submit("{id: g, nodes: {a: {tool: noop, when: success, args: {$item: 1}}}}").is_ok());
}
