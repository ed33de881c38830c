//! Bounds on depth, size and cost.

use std::time::Instant;

use super::{assert_short_line, parse};
use crate::{Condition, EvaluationError, MAX_CONDITION_BYTES, MAX_COST, MAX_INPUT_BYTES};

fn list(element: &str, count: usize) -> String {
    format!("[{}]", vec![element; count].join(","))
}

#[test]
fn no_nesting_overflows_a_stack_of_one_and_a_half_mebibytes() {
    let shapes = [
        ("(", ")"),
        ("[", "]"),
        ("{1:", "}"),
        ("!(", ")"),
        ("string(", ")"),
        ("item[", "]"),
        ("true?1:", ""),
        ("item.all(x,", ")"),
        ("item.map(x,", ")"),
        ("", "+item"),
        ("", "==item"),
        ("", "||item"),
        ("", ".a"),
        ("", "[0]"),
        ("", ".trim()"),
        ("", ".map(x,[[[[[[[[x]]]]]]]])"),
        ("", ".map(x,x)"),
    ];
    let run = move || {
        let item = format!("{}1{}", r#"{"a":"#.repeat(127), "}".repeat(127));
        for (before, after) in shapes {
            let accepted = (1..34).chain([126, 254, 800]).filter(|&count| {
                let text = format!("1==type({}item{})", before.repeat(count), after.repeat(count));
                let Ok(condition) = Condition::parse(&text) else { return false };
                let bound = condition.bind(&[], &[]).expect("there are no inputs");
                assert_ne!(bound.evaluate(Some(&item)), Ok(true));
                true
            });
            assert!(matches!(accepted.max(), Some(4..800)), "{before}item{after}");
        }
    };
    let thread = std::thread::Builder::new().stack_size(1536 << 10).spawn(run).expect("the thread starts");
    thread.join().expect("it does not panic");
}

#[test]
fn oversized_text_is_refused_with_a_short_message() {
    parse(&format!("{:MAX_CONDITION_BYTES$}", "true"));
    for (text, cause) in [
        (format!("{:MAX_CONDITION_BYTES$} ", "true"), "4097 bytes"),
        ("(".repeat(17), "more than 16 deep"),
        ("1+".repeat(32) + "1", "more than 32 deep"),
        ("1+".repeat(257), "more than 256 operators"),
        ("a".repeat(4000) + "()", "unknown function"),
        (format!("1 '{}'", "\u{1b}".repeat(4000)), "unexpected"),
        (format!("item.matches('{}')", "a".repeat(257)), "more than 256 bytes"),
        ((0..9).map(|n| format!("item.matches('{n}')")).collect::<Vec<_>>().join("||"), "more than 8 patterns"),
    ] {
        let message = Condition::parse(&text).expect_err(cause).message;
        assert!(message.contains(cause), "{message}");
        assert_short_line(&message);
    }
}

#[test]
fn only_named_inputs_count_towards_the_size_limit() {
    let condition = parse("results.a == params.b && item");
    let large = "1".to_owned() + &" ".repeat(MAX_INPUT_BYTES - 2);
    let too_large = Some(EvaluationError::InputTooLarge { bytes: MAX_INPUT_BYTES + 1 });
    let bound = condition.bind(&[("a", &large), ("other", &large)], &[("b", "1")]).expect("it fits exactly");
    assert_eq!(condition.bind(&[("a", &large)], &[("b", "10")]).err(), too_large);
    assert_eq!(bound.evaluate(Some(&(large + "  "))).err(), too_large);
    assert!(matches!(bound.evaluate(Some(&"[".repeat(100_000))), Err(EvaluationError::InvalidJson { .. })));
}

#[test]
fn one_pass_over_ten_thousand_records_fits() {
    let records = list(r#"{"name":"sample-0001","rows":12,"ok":true}"#, 10_000);
    for (text, most) in [
        ("results.a.all(r, r.ok && r.rows > 0)", MAX_COST),
        ("size(results.a.filter(r, r.ok)) > 0", MAX_COST),
        ("results.a != null && size(results.a) > 0 && results.a[9999].ok", 100),
    ] {
        let condition = parse(text);
        let bound = condition.bind(&[("a", &records)], &[]).expect("the input is valid");
        assert_eq!(bound.evaluate(None), Ok(true), "{text}");
        assert!(bound.cost(None) <= most, "{text}");
    }
}

/// With `--nocapture`, this prints how long each kind of work takes to reach the limit.
#[test]
fn every_kind_of_work_stops_at_the_cost_limit() {
    let keys: Vec<_> = (0..5000).map(|key| format!(r#""{key}":0"#)).collect();
    let inputs = [
        ("n", list("1", 300)),
        ("maps", list(r#"{"a":{"b":[]}}"#, 2000)),
        ("keys", format!("{{{}}}", keys.join(","))),
        ("text", format!("\"{}\"", "a".repeat(4000))),
    ];
    let inputs = inputs.each_ref().map(|(name, text)| (*name, text.as_str()));
    for work in [
        "params.n.all(z, z > 0)",
        "params.n.all(z, params.maps[0.5])",
        "1 != params.maps",
        "1 < params.maps",
        "params.n in params.n || x.a",
        "size(params.maps + params.maps) > 0",
        "size([params.maps, {1: params.maps}]) > 0",
        "size(params.maps.map(z, z)) > 0",
        "params.keys.exists(k, true)",
        "params.keys[params.text]",
        "!params.text.contains('aaaaaaaaba')",
        "!params.text.matches('(a?){60}a{60}b')",
        "!params.text.matches('a*b')",
        &format!("size([params.text]{}) > 0", ".map(s, s + s + s + s)".repeat(7)),
        &format!("size([1]{}) > 0", ".map(l, [l, l, l, l, l, l, l, l, l, l])".repeat(8)),
    ] {
        let condition = parse(&format!("params.n.all(x, params.n.all(y, {work})) || true"));
        let bound = condition.bind(&[], &inputs).expect("the inputs are valid");
        let start = Instant::now();
        assert_eq!(bound.evaluate(None), Err(EvaluationError::TooCostly), "{work}");
        println!("{:>4} ms  {work:.60}", start.elapsed().as_millis());
        assert_eq!(bound.cost(None), MAX_COST + 1);
    }
}
