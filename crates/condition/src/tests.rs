//! Tests through the public interface.

mod evaluation;
mod fuzz;
mod generated;
mod limits;
mod numbers;
mod syntax;

use crate::{Condition, EvaluationError, MAX_COST};

const RESULTS: [(&str, &str); 3] = [
    (
        "check",
        r#"{"rows":3,"ratio":0.5,"whole":4.0,"id":18446744073709551615,"name":" Größe\n","tags":["a","b"],
            "counts":{"d":4,"b":2,"e":0,"a":1,"c":3}}"#,
    ),
    ("my-node", "[1,2,3]"),
    ("failed", "null"),
];
const PARAMS: [(&str, &str); 2] = [("env", r#""prod""#), ("limit", r#""10""#)];
const ITEM: Option<&str> = Some("4");

fn parse(text: &str) -> Condition {
    Condition::parse(text).unwrap_or_else(|error| panic!("{text}: {error}"))
}

/// Evaluates on the sample inputs, and checks what must hold for every condition.
fn evaluate(condition: &Condition) -> Result<bool, EvaluationError> {
    let [first, second] = [(); 2].map(|()| {
        let bound = condition.bind(&RESULTS, &PARAMS).expect("the inputs are valid");
        (bound.evaluate(ITEM), bound.cost(ITEM), bound.values(ITEM))
    });
    assert_eq!(first, second, "each binding hashes its maps differently, which must not show");
    let (verdict, cost, _) = first;
    assert_eq!(cost > MAX_COST, verdict == Err(EvaluationError::TooCostly));
    if let Err(error) = &verdict {
        assert!(!matches!(error, EvaluationError::Unsupported | EvaluationError::NoItem), "{condition:?}");
        assert_short_line(&error.to_string());
    }
    verdict
}

fn assert_short_line(message: &str) {
    assert!(message.len() < 500 && !message.contains(char::is_control), "{message:?}");
}
