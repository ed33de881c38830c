//! Tests that a number has the same value as a literal, a result, a parameter and an item.

use super::parse;

const SEEDS: u64 = 300;

fn holds(condition: &str, json: &str) -> bool {
    let (condition, nested) = (parse(condition), format!(r#"{{"x":[{json}]}}"#));
    let bound = condition.bind(&[("a", &nested)], &[("p", json)]).expect("the inputs are valid");
    bound.evaluate(Some(json)).expect("numbers are comparable")
}

fn equals(json: &str, literal: &str) -> bool {
    holds(&format!("[results.a.x[0], params.p, item].all(x, x == {literal} && x >= {literal} && x <= {literal})"), json)
}

#[test]
fn a_double_equals_its_literal_in_every_notation_and_differs_from_its_neighbor() {
    let random = (0..SEEDS).map(|seed| f64::from_bits(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15)));
    let ratios = (1..=114).map(|part| f64::from(part) / 114.0);
    let edges = [f64::MAX, f64::MIN_POSITIVE, 5e-324, -0.0, 1e23];
    for number in random.chain(ratios).chain(edges).filter(|number| number.is_finite()) {
        let literal = format!("{number:?}");
        for json in [&literal, &format!("{number:.25e}"), &number.to_string()] {
            assert!(equals(json, &literal), "{json} is not {literal}");
        }
        let below = number.next_down();
        assert!(holds(&format!("item > {below:?} && item == double('{literal}')"), &literal), "{literal}");
    }
}

#[test]
fn literals_may_have_exponents_as_python_writes_them() {
    for number in ["1e-07", "1e+16", "-1.2345678901234567e+300"] {
        assert!(equals(number, number), "{number}");
    }
}

#[test]
fn integers_of_64_bits_are_exact_unless_they_meet_a_double() {
    assert!(equals("-9223372036854775808", "-9223372036854775808"));
    assert!(equals("18446744073709551615", "18446744073709551615u"));
    assert!(holds("item > 9007199254740992", "9007199254740993"));
    assert!(holds("item > 9223372036854775807", "9223372036854775808"));
    assert!(equals("9007199254740993", "9007199254740992.0"));
    assert!(equals("123456789012345678901234567890", "123456789012345678901234567890.0"));
}
