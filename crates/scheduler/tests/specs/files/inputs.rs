//! A node's inputs are the committed outputs of its producers, at the places that the graph names.

use antfarm_model::{FilePath, Span};
use antfarm_scheduler::{PlacedInput, Verdict};
use expect_test::expect;

use super::pipeline;
use crate::pipeline::{FORAGER, Pipeline};

/// All pages of a node's inputs.
fn pages(pipeline: &Pipeline, node: &str, max: usize) -> Vec<Vec<PlacedInput>> {
    let page = |from| pipeline.graph().inputs(pipeline.cluster.id("g", node).node, from, max);
    std::iter::successors(Some(page(0)), |(_, next)| next.map(page)).map(|(sources, _)| sources).collect()
}

fn describe(pipeline: &Pipeline, node: &str) -> String {
    let text = |path: &Option<FilePath>| path.as_ref().map_or(".", FilePath::as_str).to_owned();
    let sources = pages(pipeline, node, 256).concat();
    let described = sources.iter().map(|it| format!("{}:{} at {}", it.producer, text(&it.path), text(&it.place)));
    format!("{node}: {}\n", described.collect::<Vec<_>>().join(", "))
}

#[test]
fn inputs_are_placed_by_the_form_of_their_producer() {
    let consumers = [
        ("plain", "a"),
        ("path", "a/x"),
        ("under", "{d: a}"),
        ("renamed", "{d/y: a/x}"),
        ("whole", "s"),
        ("whole-under", "{d: s}"),
        ("whole-path", "s/x"),
        ("whole-both", "{d: s/x}"),
        ("one", "'s[1]'"),
        ("one-path", "'s[1]/x'"),
        ("one-under", "{d: 's[1]'}"),
        ("one-renamed", "{y: 's[1]/x'}"),
    ];
    let nodes = consumers.map(|(node, inputs)| format!("{node}: {{tool: work, inputs: {inputs}}}")).join(", ");
    let producers = "a: {tool: work, outputs: x}, s: {tool: work, outputs: x, array: {count: 2}}";
    let mut pipeline = pipeline(&format!("nodes: {{{producers}, {nodes}}}"));
    let keys = ["a", "s[0]", "s[1]"].map(|name| pipeline.store(name, "null"));
    expect![[r"
        plain: a:. at .
        path: a:x at .
        under: a:. at d
        renamed: a:x at d/y
        whole: s[0]:. at s/0, s[1]:. at s/1
        whole-under: s[0]:. at d/0, s[1]:. at d/1
        whole-path: s[0]:x at s/0/x, s[1]:x at s/1/x
        whole-both: s[0]:x at d/0/x, s[1]:x at d/1/x
        one: s[1]:. at s/1
        one-path: s[1]:x at s/1/x
        one-under: s[1]:. at d
        one-renamed: s[1]:x at y
    "]]
    .assert_eq(&consumers.map(|(node, _)| describe(&pipeline, node)).concat());
    let sources = [pages(&pipeline, "plain", 9).concat(), pages(&pipeline, "whole", 9).concat()].concat();
    assert!(sources.iter().map(|source| source.outputs.map(|outputs| outputs.key)).eq(keys.map(Some)));
}

#[test]
fn pages_of_any_size_list_the_same_inputs() {
    let mut pipeline = pipeline(
        "nodes: {s: {tool: work, outputs: x, array: {count: 3}}, a: {tool: work, outputs: y}, \
         c: {tool: work, inputs: [s, a, {last: 's[2]'}]}}",
    );
    for name in ["s[0]", "s[1]", "s[2]", "a"] {
        pipeline.store(name, "null");
    }
    let all = pages(&pipeline, "c", 5);
    assert_eq!((all.len(), all[0].len()), (1, 5));
    for max in 1..5 {
        let pages = pages(&pipeline, "c", max);
        assert_eq!((pages.len(), pages.concat()), (5_usize.div_ceil(max), all.concat()));
    }
    assert_eq!(pipeline.graph().inputs(pipeline.cluster.id("g", "c").node, u64::MAX, 9), (Vec::new(), None));
}

#[test]
fn a_page_examines_a_bounded_number_of_producers() {
    let pipeline =
        pipeline("nodes: {s: {tool: work, outputs: x, pin: absent, array: {count: 5000}}, c: {tool: work, inputs: s}}");
    assert_eq!(pages(&pipeline, "c", 256), [[], []]);
}

#[test]
fn a_for_each_node_contributes_its_items_and_nothing_for_an_empty_list() {
    let nodes = "nodes: {list: {tool: work}, each: {tool: work, for_each: {$ref: list}, outputs: x}, \
                 c: {tool: work, inputs: each}}";
    let mut one = pipeline(nodes);
    one.succeed("list", "[7]").store("each[0]", "null");
    assert_eq!(describe(&one, "c"), "c: each[0]:. at each/0\n");
    let mut none = pipeline(nodes);
    assert_eq!(none.succeed("list", "[]").running(), ["c"]);
    assert_eq!(describe(&none, "c"), "c: \n");
    let literal = pipeline("nodes: {each: {tool: work, for_each: [], outputs: x}, c: {tool: work, inputs: each}}");
    assert_eq!((literal.running(), describe(&literal, "c")), (vec!["c".into()], "c: \n".into()));
}

#[test]
fn a_conditional_node_gets_the_files_of_the_producers_that_succeeded() {
    let mut pipeline = pipeline(
        "on_failure: continue, nodes: {s: {tool: work, outputs: x, array: {count: 2}}, \
         c: {tool: work, inputs: s, when: always}}",
    );
    pipeline.fail("s[0]").store("s[1]", "null");
    assert_eq!((pipeline.running(), describe(&pipeline, "c")), (vec!["c".into()], "c: s[1]:. at s/1\n".into()));
}

#[test]
fn a_producer_that_an_operator_marked_as_succeeded_is_listed_without_files() {
    let mut pipeline = pipeline("nodes: {a: {tool: pay, outputs: x}, c: {tool: work, inputs: a}}");
    let attempt = pipeline.attempt("a");
    pipeline.cluster.lose(FORAGER);
    pipeline.cluster.decide(attempt, Verdict::Succeed { result: "1".into() }).expect("it needs a decision");
    assert_eq!(
        pages(&pipeline, "c", 9),
        [[PlacedInput { producer: "a".into(), outputs: None, path: None, place: None }]]
    );
}

#[test]
fn under_on_deadline_continue_an_expired_producer_skips_its_consumers() {
    let mut pipeline = pipeline(
        "on_deadline: continue, nodes: {a: {tool: work, outputs: x, pin: absent, deadline: +1s}, \
         uses: {tool: work, inputs: a}, follows: {tool: work, after: [a]}}",
    );
    pipeline.cluster.advance_time(Span(1_000));
    pipeline.settle();
    assert_eq!(pipeline.states(), "running: a=expired uses=skipped follows=assigned");
}

#[test]
fn a_retry_reruns_the_consumers_of_files_that_it_drops() {
    let mut pipeline = pipeline(
        "on_failure: continue, nodes: {a: {tool: work}, log: {tool: work, after: [a], when: always, outputs: x}, \
         uses: {tool: work, inputs: log}}",
    );
    pipeline.fail("a").store("log", "null");
    pipeline.succeed("uses", "1").retry(None);
    assert_eq!(pipeline.states(), "running: a=assigned log=waiting uses=waiting");
}
