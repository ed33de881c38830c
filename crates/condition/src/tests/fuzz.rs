//! Fuzz targets for the text of a condition and for its inputs.

use antfarm_fuzzing::Target;

use super::{RESULTS, assert_short_line, evaluate, parse};
use crate::{Condition, EvaluationError};

#[test]
fn fuzzed_conditions_are_refused_or_evaluate_deterministically() {
    let read = |bytes: &[u8]| {
        Condition::parse(str::from_utf8(bytes).ok()?).inspect_err(|error| assert_short_line(&error.message)).ok()
    };
    Target::new(env!("CARGO_MANIFEST_DIR"), "fuzzed_conditions_are_refused_or_evaluate_deterministically")
        .sample(r#"results.check.rows > 0 && params.env == "prod" // why"#)
        .sample("results['my-node'].map(x, x > 1, {x: [-x % 2u]}).exists(m, item in m) ? 1e3 : 0x1f")
        .sample(r"has(results.check.name) && '''\u00e9\101'''.trim().matches(r'(?i)^[a-z]{1,9}\d*|é$')")
        .tokens(&[
            "(", ")", "[", "]", "{", "}", ".", ",", "?", ":", "!", "-", "+", "||", "'", "\\", "`", "\n", "é", "item",
            "results", "null", " in ", ".all(x,", "has(", "type(", ".size()",
        ])
        .beside(2 << 20)
        .run(read, |_, condition| drop(evaluate(&condition)));
}

#[test]
fn fuzzed_inputs_of_conditions_are_refused_or_keep_their_value() {
    let condition = parse("results.a == item");
    let read = |bytes: &[u8]| condition.bind(&[("a", str::from_utf8(bytes).ok()?)], &[]).ok();
    Target::new(env!("CARGO_MANIFEST_DIR"), "fuzzed_inputs_of_conditions_are_refused_or_keep_their_value")
        .samples(RESULTS.map(|(_, text)| text))
        .tokens(&["[", "]", "{\"\":", "}", ",", "\"", "\\ud800", "1e999", "-0", "null"])
        .dense(|count| format!("[{}0]", r#"{"":{"":{"":{"":0}}}},"#.repeat(count)).into_bytes())
        .takes(64)
        .run(read, |bytes, bound| {
            let verdict = bound.evaluate(str::from_utf8(bytes).ok());
            assert!(verdict == Ok(true) || (bytes.len() > 200_000 && verdict == Err(EvaluationError::TooCostly)));
            let (_, preview) = &bound.values(None)[0];
            assert!(preview.ends_with('…') || serde_json::from_str::<serde_json::Value>(preview).is_ok());
        });
}
