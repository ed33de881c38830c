//! Verdicts, errors and the values for `explain`.

use expect_test::expect;

use super::{ITEM, PARAMS, RESULTS, evaluate, parse};
use crate::EvaluationError;

fn assert_true(texts: &[&str]) {
    for text in texts {
        assert_eq!(evaluate(&parse(text)), Ok(true), "{text}");
        assert_eq!(evaluate(&parse(&format!("!({text})"))), Ok(false), "{text}");
    }
}

#[test]
fn integers_and_doubles_mix() {
    assert_true(&[
        "results.check.rows > 0 && results.check.ratio > 0 && results.check.rows == 3.0",
        "results.check.rows + 1 == item && item % 2 == 0 && results.check.whole % 2 == 0",
        "results.check.ratio * 100 == 50 && 1 - results.check.ratio == 0.5 && 1 + 0.5 == 1.5",
        "results.check.rows / 2 == 1 && results.check.rows / 2.0 == 1.5",
        "results.check.id > 0 && results.check.id != 18446744073709551614u",
        "2.0 in results['my-node'] && results['my-node'][1.0] == 2",
    ]);
}

#[test]
fn every_listed_function_works() {
    assert_true(&[
        "has(results.check.rows) && !has(results.check.other) && 'rows' in results.check",
        "size(results.check.name) == 7 && results.check.tags.size() == 2",
        "int(params.limit) == 10 && double('0.5') == 0.5 && string(item) == '4' && bool('true')",
        "type(item) == int && type(results.failed) == null_type && type(results.check) == map",
        "params.env.contains('ro') && params.env.startsWith('p') && params.env.endsWith('d')",
        "results.check.name.trim().lowerAscii() == 'größe' && params.env.upperAscii() + '!' == 'PROD!'",
        r"params.limit.matches(r'^\d+$') && results.check.name.matches('(?i)gr..e') && !'a'.matches('b')",
        "[1, 2].all(x, x < item) && [1, 2].exists(item, item == 2) && [1, 2].exists_one(x, x > 1)",
        "[1, 2].filter(x, x > 1) + [1, 2].map(x, x * 2) + [1, 2].map(x, x < 2, -x) == [2, 2, 4, -1]",
        "[{'check': 1}].all(results, results.check == 1) && results.check.rows == 3",
    ]);
}

#[test]
fn macros_visit_the_keys_of_a_map_in_order() {
    assert_true(&[
        "results.check.counts.map(k, k) == ['a', 'b', 'c', 'd', 'e']",
        "{3: 0, 1: 0, 4: 0, 2: 0}.filter(k, true) == [1, 2, 3, 4]",
    ]);
}

#[test]
fn an_error_is_ignored_if_the_other_operand_decides() {
    assert_true(&["results.failed == null || results.failed.ok", "results.failed.ok || true", "true ? true : 1 / 0"]);
}

#[test]
fn errors_name_their_cause() {
    let texts = [
        "results.check.rows",
        "'true'",
        "results.check.row",
        "results.failed.ok",
        "has(results.failed.ok)",
        "results.check.tags[2]",
        "results.check.tags[0.5]",
        "params.limit > 1",
        "params.env + 1",
        "'r' in params.env",
        "item && true",
        "item ? true : false",
        "item.all(x, x)",
        "item.matches('a')",
        "size(null)",
        "item % 0",
        "-9223372036854775808 / -1",
        "int(params.env)",
        "int(1e300)",
        "{1: 1, 1: 2}",
        "{1.0: 1}",
    ];
    let lines = texts.map(|text| format!("{text} => {}", evaluate(&parse(text)).expect_err(text)));
    expect![[r#"
        results.check.rows => the value 3 is not a boolean
        'true' => the value "true" is not a boolean
        results.check.row => no such key: `row`
        results.failed.ok => cannot read a field of a value of type null
        has(results.failed.ok) => cannot read a field of a value of type null
        results.check.tags[2] => a list index is out of range
        results.check.tags[0.5] => expected a key or an index, found double
        params.limit > 1 => cannot apply `>` to string and int
        params.env + 1 => cannot apply `+` to string and int
        'r' in params.env => cannot apply `in` to string and string
        item && true => cannot apply `&&` to int and bool
        item ? true : false => expected bool, found int
        item.all(x, x) => expected a list or a map, found int
        item.matches('a') => cannot apply `matches` to int and string
        size(null) => cannot apply `size` to null
        item % 0 => division by zero
        -9223372036854775808 / -1 => integer overflow
        int(params.env) => cannot convert the value to int: string parse error: invalid digit found in string
        int(1e300) => cannot convert the value to int: integer overflow
        {1: 1, 1: 2} => a map has the same key twice
        {1.0: 1} => expected a key, found double"#]]
    .assert_eq(&lines.join("\n"));
}

#[test]
fn one_binding_serves_many_items() {
    let condition = parse("item in results['my-node']");
    let bound = condition.bind(&RESULTS, &[]).expect("the inputs are valid");
    let cost = bound.cost(Some("1"));
    assert_eq!(["1", "7", "7", "2"].map(|item| bound.evaluate(Some(item))), [true, false, false, true].map(Ok));
    assert_eq!(bound.evaluate(None), Err(EvaluationError::NoItem));
    assert!(matches!(bound.evaluate(Some("{")), Err(EvaluationError::InvalidJson { .. })));
    assert_eq!(bound.cost(Some("1")), cost);
}

#[test]
fn values_show_each_longest_constant_path_once() {
    let condition = parse(
        "results.check.rows > results['check'].rows && results['my-node'][0] == results.check.counts[params.env]
         && has(results.check.other) && results.check.name.size() > item",
    );
    let bound = condition.bind(&RESULTS, &PARAMS).expect("the inputs are valid");
    let lines: Vec<_> = bound.values(ITEM).iter().map(|(path, value)| format!("{path} = {value}")).collect();
    expect![[r#"
        results.check.rows = 3
        results['my-node'][0] = 1
        results.check.counts = {"a":1,"b":2,"c":3,"d":4,"e":0}
        params.env = "prod"
        results.check.other = missing
        results.check.name = " Größe\n"
        item = 4"#]]
    .assert_eq(&lines.join("\n"));
    assert_eq!(bound.values(None).len(), lines.len() - 1);
    let long = bound.values(Some(&format!("\"{}\"", "é".repeat(500)))).pop();
    assert_eq!(long, Some(("item".into(), format!("\"{}…", "é".repeat(99)))));
}
