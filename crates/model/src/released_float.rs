//! Converts a JSON number as versions up to 0.2.0 did, for results that must be the same in every version.
//!
//! This is the algorithm of serde_json without `float_roundtrip`. It rounds more than once, so its last digit can be
//! wrong, and it differs from an exact conversion in which numbers near `f64::MAX` are out of range.

/// The value of `json`, which must be valid JSON. `None` if it is not a number, or out of range.
pub fn parse(json: &str) -> Option<f64> {
    let (sign, unsigned) = json.strip_prefix('-').map_or((1.0, json), |rest| (-1.0, rest));
    if !unsigned.starts_with(|first: char| first.is_ascii_digit()) {
        return None;
    }
    let (digits, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let exponent = exponent.parse().unwrap_or(if exponent.starts_with('-') { i32::MIN } else { i32::MAX });
    let mut significand = 0;
    let dropped = i32::try_from(whole.len() - append(&mut significand, whole)).ok()?;
    let decimals = i32::try_from(append(&mut significand, fraction)).ok()?;
    scale(significand, exponent.saturating_add(dropped - decimals)).map(|value| sign * value)
}

/// Appends digits until one does not fit. Returns how many did.
fn append(significand: &mut u64, digits: &str) -> usize {
    let push = |digit: char| {
        *significand = significand.checked_mul(10)?.checked_add(digit.to_digit(10)?.into())?;
        Some(())
    };
    digits.chars().map_while(push).count()
}

fn scale(significand: u64, mut exponent: i32) -> Option<f64> {
    #[expect(clippy::cast_precision_loss, reason = "this rounding is part of the algorithm")]
    let mut value = significand as f64;
    while exponent < -f64::MAX_10_EXP && value > 0.0 {
        (value, exponent) = (value / 1e308, exponent + f64::MAX_10_EXP);
    }
    if value == 0.0 {
        return Some(value);
    }
    // `powi` is not exact, and may differ between platforms.
    let power: f64 = format!("1e{}", exponent.unsigned_abs()).parse().ok()?;
    Some(if exponent < 0 { value / power } else { value * power }).filter(|value| value.is_finite())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_keep_the_values_that_released_versions_gave_them() {
        for (json, value) in [
            ("-0", Some("-0.0")),
            ("2400.5", Some("2400.5")),
            ("1E+3", Some("1000.0")),
            ("5e-324", Some("5e-324")),
            ("0e99999999999", Some("0.0")),
            ("1e-99999999999", Some("0.0")),
            ("1e99999999999", None),
            ("1.7976931348623157e308", Some("1.7976931348623157e308")),
            ("1.7976931348623158e308", None),
            ("1.79769313486231581e308", Some("1.7976931348623157e308")),
            ("90.49999999999999", Some("90.5")),
            ("true", None),
        ] {
            assert_eq!(parse(json).map(|value| format!("{value:?}")).as_deref(), value, "{json}");
        }
    }
}
