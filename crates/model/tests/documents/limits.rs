//! Tests of parsing tool limits, `max_parallel` and `requires`.

use std::collections::BTreeSet;

use antfarm_model::document::{self, ReadOptions, tool_limits};
use antfarm_model::{Limits, NodeNo, Workflow};
use expect_test::expect;

use crate::{accept, lines};

fn read(graph: &str, node: &str) -> Result<Workflow, String> {
    let text = format!("{{id: g, {graph} nodes: {{a: {{tool: t}}, b: {{tool: t, {node}}}}}}}");
    document::graph_with(text.as_bytes(), &Limits::default(), &ReadOptions::default()).map_err(|errors| lines(&errors))
}

fn rate(text: &str) -> String {
    tool_limits(None, Some(text), None).map_or_else(|errors| lines(&errors), |read| read.rate.expect(text).to_string())
}

#[test]
fn common_rate_formats_are_parsed() {
    let spellings = [
        ("5/s", &["5/s", "5/sec", "5/second", " 5 / s ", "5 per second", "5/1s", "5/S", "5/1000ms"][..]),
        ("100/min", &["100/min", "100/m", "100/minute", "100/60s", "100 per minute"]),
        ("1000/h", &["1000/h", "1000/hr", "1000/hour"]),
        ("1/2s", &["1/2s", "1 per 2 seconds"]),
        ("3/d", &["3/day", "3/24h"]),
        ("2/1500ms", &["2/1.5s"]),
    ];
    for (canonical, texts) in spellings {
        for text in texts {
            assert_eq!(rate(text), canonical, "{text}");
        }
    }
}

#[test]
fn an_invalid_rate_is_refused_with_the_cause() {
    let texts = ["5", "/s", "5/", "5rps", "0/s", "-1/s", "0.5/s", "1,000/h", "5/2", "5/M", "5/month", "5/0s", "1/32d"];
    let errors: Vec<String> = texts.into_iter().chain(["5/parsec", "2000/ms"]).map(rate).collect();
    expect![[r#"
        rate: invalid rate "5": expected a count and a period, such as 5/s, 100/min or 1/2s
        rate: invalid rate "/s": expected a count and a period, such as 5/s, 100/min or 1/2s
        rate: invalid rate "5/": expected a count and a period, such as 5/s, 100/min or 1/2s
        rate: invalid rate "5rps": expected a count and a period, such as 5/s, 100/min or 1/2s
        rate: invalid rate "0/s": the count must be a whole number from 1 to 1000000, not 0
        rate: invalid rate "-1/s": the count must be a whole number from 1 to 1000000, not -1
        rate: invalid rate "0.5/s": the count must be a whole number from 1 to 1000000, not 0.5; use a longer period, as in 1/2s for 0.5/s
        rate: invalid rate "1,000/h": the count must be a whole number from 1 to 1000000, not 1,000
        rate: invalid rate "5/2": the period is an invalid duration "2": needs a unit, such as 2s or 2m
        rate: invalid rate "5/M": the period is an invalid duration "1M": M could be minutes or months; write m for minutes
        rate: invalid rate "5/month": the period is an invalid duration "1month": months and years vary in length; use days, such as 30d
        rate: invalid rate "5/0s": the period must be from 1ms to 31d
        rate: invalid rate "1/32d": the period must be from 1ms to 31d
        rate: invalid rate "5/parsec": the period is an invalid duration "1parsec": expected a number with a unit (ms, s, m, h, d or w), such as 250ms, 10m or 1h30m
        rate: invalid rate "2000/ms": it must be at most 1000000/s"#]].assert_eq(&errors.join("\n"));
}

#[test]
fn all_invalid_limits_are_reported_at_once() {
    let limits = tool_limits(Some("3"), Some("1/s"), Some("10")).expect("they are valid");
    assert_eq!((limits.max_concurrent, limits.rate.map(|rate| rate.burst)), (Some(3), Some(10)));
    expect![[r#"
        burst: needs a rate, such as rate = "5/s"
        max_concurrent: must be a whole number from 1 to 1000000, not 0
        burst: must be a whole number from 1 to 1000000, not 1.5"#]]
    .assert_eq(&lines(&tool_limits(Some("0"), None, Some("1.5")).expect_err("they are invalid")));
}

#[test]
fn the_max_parallel_and_requires_fields_are_parsed_and_each_changes_the_graph_digest() {
    let workflow = read("params: {n: 4}, max_parallel: {$param: n},", "requires: {gpu: a100}").expect("it is valid");
    assert_eq!((workflow.check_sound(), workflow.constraints.max_parallel), (Ok(()), Some(4)));
    assert_eq!(workflow.constraints.requires.keys().collect::<Vec<_>>(), [&NodeNo(1)]);

    let digest = |(graph, node)| read(graph, node).expect("it is valid").digest();
    assert_eq!(digest(("", "requires: {}")), accept("{id: g, nodes: {a: {tool: t}, b: {tool: t}}}").digest());
    assert_eq!(digest(("", "requires: {a: b, c: d}")), digest(("", "requires: {c: d, a: b}")));
    let graphs = ["", "max_parallel: 1,", "max_parallel: 2,"];
    let nodes = ["", "when: always", "requires: {a: b}", "requires: {a: c}", "requires: {b: b}"];
    let digests: BTreeSet<_> = graphs.iter().flat_map(|graph| nodes.map(|node| digest((graph, node)))).collect();
    assert_eq!(digests.len(), graphs.len() * nodes.len());
}

#[test]
fn invalid_values_in_the_max_parallel_and_requires_fields_are_refused() {
    let long = format!("requires: {{a: {}}}", "x".repeat(257));
    let invalid = [
        ("max_parallel: 0,", ""),
        ("parallelism: 2,", ""),
        ("", "requires: [gpu]"),
        ("", "requires: {cuda: 12, ssd: true, 'a b': c, gpu:a100}"),
        ("", &long),
        ("params: {p: x},", "requires: {$param: p}"),
        ("params: {p: x},", "requires: {a: {$param: p}, b: '{{ p }}'}"),
    ];
    expect![[r#"
        1:23: max_parallel: must be a whole number from 1 to 1000000, not 0
        1:9: parallelism: unknown field "parallelism"; did you mean "max_parallel"?
        1:55: nodes.b.requires: must be a map of labels, such as {gpu: a100}, not a list
        1:62: nodes.b.requires.cuda: must be a string; put it in quotes: "12"
        1:71: nodes.b.requires.ssd: must be a string; put it in quotes: "true"
        1:77: nodes.b.requires["a b"]: a name consists of A-Z, a-z, 0-9, '.', '_' and '-'; ' ' is not allowed
        1:87: nodes.b.requires["gpu:a100"]: a space is missing after "gpu:"
        1:59: nodes.b.requires.a: must have at most 256 bytes, not 257
        1:70: nodes.b.requires: a parameter cannot set requires; parameters are only data
        1:74: nodes.b.requires.a: a parameter cannot set requires; parameters are only data
        1:90: nodes.b.requires.b: a parameter cannot set requires; parameters are only data"#]]
    .assert_eq(&invalid.map(|(graph, node)| read(graph, node).expect_err(node)).join("\n"));
}

#[test]
fn the_legacy_graph_reader_refuses_the_max_parallel_and_requires_fields() {
    for text in ["{id: g, max_parallel: 1, nodes: {a: {tool: t}}}", "{id: g, nodes: {a: {tool: t, requires: {a: b}}}}"]
    {
        let errors = document::graph(text.as_bytes(), &Limits::default()).expect_err(text);
        assert!(lines(&errors).contains("graph_with"), "{errors:?}");
    }
}
