//! Parses and formats human-readable sizes: `32MiB`, `1.5 GB`.

use std::fmt;
use std::str::FromStr;

use bytesize::ByteSize;
use serde::de::{Deserializer, Error, Unexpected, Visitor};
use serde::{Deserialize, Serialize, Serializer};

/// A size in bytes. Written `64KiB` or `32MiB`; also read as `64MB` (decimal), `1.5 GiB` or a whole number of bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Default)]
pub struct Size(pub u64);

/// Why a text is not a valid [`Size`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid size {0:?}: {reason}", reason = reason(.0))]
pub struct InvalidSize(String);

/// The maximum length of input that is parsed, in bytes. An error quotes at most this many characters.
const LONGEST_TEXT: usize = 64;

const UNITS: [(&str, u64); 4] = [("B", 1), ("KiB", 1 << 10), ("MiB", 1 << 20), ("GiB", 1 << 30)];

impl FromStr for Size {
    type Err = InvalidSize;

    fn from_str(text: &str) -> Result<Self, InvalidSize> {
        let invalid = || InvalidSize(text.chars().take(LONGEST_TEXT).collect());
        let (number, unit) = split(text);
        if text.len() > LONGEST_TEXT || ["", "k", "m", "g", "t", "p", "e"].contains(&&*unit.to_lowercase()) {
            return Err(invalid());
        }
        // The `bytesize` parser saturates on overflow, so treat `u64::MAX` as an error.
        let size = [number, unit].concat().parse().ok().filter(|size: &ByteSize| size.0 < u64::MAX);
        size.map(|size| Self(size.0)).ok_or_else(invalid)
    }
}

/// Splits a size into its number and its unit.
fn split(text: &str) -> (&str, &str) {
    let text = text.trim();
    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    (number.trim_end(), &text[number.len()..])
}

fn reason(text: &str) -> String {
    let (number, unit) = split(text);
    let unit = unit.to_ascii_uppercase();
    match text.trim().parse::<ByteSize>() {
        Ok(ByteSize(u64::MAX)) => "is too large".to_owned(),
        Ok(_) if unit.is_empty() => format!("needs a unit, such as {number}B or {number}MiB"),
        Ok(_) if unit.len() == 1 => {
            format!("the unit could be binary or decimal; did you mean {number}{unit}iB or {number}{unit}B?")
        }
        Ok(_) | Err(_) => "expected a number with a unit, such as 64KiB, 1.5GiB or 100MB".to_owned(),
    }
}

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let fits = |factor: u64| self.0 >= factor && self.0.is_multiple_of(factor);
        let (unit, factor) = UNITS.iter().rev().find(|(_, factor)| fits(*factor)).unwrap_or(&UNITS[0]);
        write!(f, "{}{unit}", self.0 / factor)
    }
}

impl Serialize for Size {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Size {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Either;

        impl Visitor<'_> for Either {
            type Value = Size;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a size such as \"32MiB\", or a whole number of bytes")
            }

            fn visit_i64<E: Error>(self, bytes: i64) -> Result<Size, E> {
                let size = u64::try_from(bytes).map(Size);
                size.map_err(|_| E::invalid_value(Unexpected::Signed(bytes), &self))
            }

            fn visit_u64<E: Error>(self, bytes: u64) -> Result<Size, E> {
                Ok(Size(bytes))
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Size, E> {
                text.parse().map_err(E::custom)
            }
        }

        deserializer.deserialize_any(Either)
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn formatting_a_parsed_size_returns_the_original_text() {
        for (text, bytes) in [("0B", 0), ("1000B", 1000), ("64KiB", 64 << 10), ("32MiB", 32 << 20), ("3GiB", 3 << 30)] {
            assert_eq!(text.parse(), Ok(Size(bytes)));
            assert_eq!(Size(bytes).to_string(), text);
        }
    }

    #[test]
    fn sizes_with_decimal_or_binary_units_are_parsed() {
        let sizes =
            [("64MB", 64_000_000), ("64 mib", 64 << 20), ("64Mi", 64 << 20), ("1.5GiB", 3 << 29), ("2TiB", 2 << 40)];
        for (text, bytes) in sizes {
            assert_eq!(text.parse(), Ok(Size(bytes)), "{text}");
        }
    }

    #[test]
    fn a_decimal_fraction_is_exact_and_any_space_may_precede_the_unit() {
        for text in ["4.1GB", "4.1\tGB", "4.1\u{a0}GB"] {
            assert_eq!(text.parse(), Ok(Size(4_100_000_000)), "{text}");
        }
    }

    #[test]
    fn an_invalid_size_is_refused_with_the_reason() {
        let texts = ["12", "64M", "1.5 g", "1,5GiB", "-1B", "99999999999GiB", "MiB", ""];
        let errors = texts.map(|text| text.parse::<Size>().expect_err(text).to_string());
        expect![[r#"
            invalid size "12": needs a unit, such as 12B or 12MiB
            invalid size "64M": the unit could be binary or decimal; did you mean 64MiB or 64MB?
            invalid size "1.5 g": the unit could be binary or decimal; did you mean 1.5GiB or 1.5GB?
            invalid size "1,5GiB": expected a number with a unit, such as 64KiB, 1.5GiB or 100MB
            invalid size "-1B": expected a number with a unit, such as 64KiB, 1.5GiB or 100MB
            invalid size "99999999999GiB": is too large
            invalid size "MiB": expected a number with a unit, such as 64KiB, 1.5GiB or 100MB
            invalid size "": expected a number with a unit, such as 64KiB, 1.5GiB or 100MB"#]]
        .assert_eq(&errors.join("\n"));
    }
}
