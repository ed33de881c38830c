//! Resolves plain YAML scalars by the core schema of YAML 1.2.

use std::borrow::Cow;

use super::Value;

/// Resolves an unquoted scalar to a JSON value, or returns why JSON cannot represent it.
pub(super) fn resolve(text: Cow<'_, str>) -> Result<Value<'_>, &'static str> {
    match &*text {
        text if is_null(text) => return Ok(Value::Null),
        "true" | "True" | "TRUE" => return Ok(Value::Bool(true)),
        "false" | "False" | "FALSE" => return Ok(Value::Bool(false)),
        _ => {}
    }
    match number(&text)? {
        Some(number) if number == text => Ok(Value::Number(text)),
        Some(number) => Ok(Value::Number(Cow::Owned(number))),
        None => Ok(Value::String(text)),
    }
}

pub(super) fn is_null(text: &str) -> bool {
    matches!(text, "" | "~" | "null" | "Null" | "NULL")
}

/// Resolves a scalar that has a tag such as `!!int`. `tag` omits the `!!`.
pub(super) fn resolve_tagged<'a>(text: Cow<'a, str>, tag: &str) -> Result<Value<'a>, &'static str> {
    if matches!(tag, "str" | "timestamp" | "merge") {
        return Ok(Value::String(text));
    }
    let is_whole = |number: &str| !number.contains(['.', 'e', 'E']);
    match (tag, resolve(text)?) {
        ("float", Value::Number(number)) if is_whole(&number) => Ok(Value::Number(format!("{number}.0").into())),
        ("int", Value::Number(number)) if is_whole(&number) => Ok(Value::Number(number)),
        ("float", value @ Value::Number(_)) | ("bool", value @ Value::Bool(_)) | ("null", value @ Value::Null) => {
            Ok(value)
        }
        _ => Err("the value does not have the type that its tag names"),
    }
}

/// Whether a plain scalar is a string in YAML 1.2, but a boolean or a number in 1.1: `no`, `1_000`, `1:30`.
pub(super) fn differs_in_1_1(text: &str) -> bool {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    let is_number = unsigned.starts_with(|c: char| c.is_ascii_digit())
        && unsigned.contains(['_', ':'])
        && unsigned.chars().all(|c| c.is_ascii_digit() || "_:.".contains(c));
    is_number || ["yes", "no", "on", "off"].iter().any(|word| text.eq_ignore_ascii_case(word))
}

/// The scalar as a JSON number, or `None` if it is not a number. Fails for a number that JSON cannot represent.
fn number(text: &str) -> Result<Option<String>, &'static str> {
    if !text.starts_with(|c: char| matches!(c, '0'..='9' | '+' | '-' | '.')) {
        return Ok(None);
    }
    let (sign, unsigned) = match text.strip_prefix('-') {
        Some(rest) => ("-", rest),
        None => ("", text.strip_prefix('+').unwrap_or(text)),
    };
    refuse_non_json_number(text, unsigned)?;
    let (whole, rest) = split_digits(unsigned);
    let (fraction, rest) = match rest.strip_prefix('.') {
        Some(rest) => split_digits(rest),
        None => ("", rest),
    };
    let has_point = unsigned[whole.len()..].starts_with('.');
    let has_valid_exponent = rest.is_empty() || {
        let digits = rest.strip_prefix(['e', 'E']).map(|digits| digits.strip_prefix(['+', '-']).unwrap_or(digits));
        digits.is_some_and(|digits| !digits.is_empty() && split_digits(digits).1.is_empty())
    };
    if !has_valid_exponent || (whole.is_empty() && fraction.is_empty()) {
        return Ok(None);
    }
    if whole.len() > 1 && whole.starts_with('0') {
        return Err("a number has no leading zeros; leave them out, or quote it to make it a string");
    }
    let whole = if whole.is_empty() { "0" } else { whole };
    Ok(Some(match (has_point, fraction) {
        (false, _) => format!("{sign}{whole}{rest}"),
        (true, "") => format!("{sign}{whole}.0{rest}"),
        (true, fraction) => format!("{sign}{whole}.{fraction}{rest}"),
    }))
}

fn refuse_non_json_number(text: &str, unsigned: &str) -> Result<(), &'static str> {
    if matches!(unsigned, ".inf" | ".Inf" | ".INF") || matches!(text, ".nan" | ".NaN" | ".NAN") {
        return Err("JSON has no infinite numbers and no NaN; quote it to make it a string");
    }
    let all = |digits: &str, radix| !digits.is_empty() && digits.chars().all(|digit| digit.is_digit(radix));
    if text.strip_prefix("0x").is_some_and(|digits| all(digits, 16))
        || text.strip_prefix("0o").is_some_and(|digits| all(digits, 8))
    {
        return Err("JSON has only decimal numbers; write it in decimal, or quote it to make it a string");
    }
    Ok(())
}

fn split_digits(text: &str) -> (&str, &str) {
    text.split_at(text.bytes().take_while(u8::is_ascii_digit).count())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn is(text: &str, value: &Value<'_>) {
        assert_eq!(resolve(Cow::Borrowed(text)).as_ref(), Ok(value), "{text}");
    }

    #[test]
    fn yaml_numbers_are_converted_to_json_numbers() {
        let cases = [
            ("0", "0"),
            ("-0", "-0"),
            ("+12", "12"),
            ("9007199254740993", "9007199254740993"),
            (".5", "0.5"),
            ("-.5", "-0.5"),
            ("5.", "5.0"),
            ("5.e3", "5.0e3"),
            ("1.50E+07", "1.50E+07"),
        ];
        for (text, number) in cases {
            is(text, &Value::Number(Cow::Borrowed(number)));
        }
    }

    #[test]
    fn scalars_that_match_no_other_type_in_the_yaml_core_schema_are_strings() {
        let cases = [
            "yes",
            "on",
            "nULL",
            "-",
            "+",
            ".",
            "..",
            "-.",
            "1_000",
            "1e",
            "1e+",
            "e5",
            "1.2.3",
            "12:30:45",
            "2026-12-01",
            "0b1",
            "-0x1",
            "0xg",
            ".e3",
        ];
        for text in cases {
            is(text, &Value::String(Cow::Borrowed(text)));
        }
    }

    #[test]
    fn infinity_nan_hexadecimal_octal_and_numbers_with_leading_zeros_are_refused() {
        for text in [".inf", "-.Inf", "+.INF", ".nan", "0x1F", "0o17", "007", "-01.5"] {
            assert!(resolve(Cow::Borrowed(text)).is_err(), "{text}");
        }
    }
}
