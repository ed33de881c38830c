//! Parses and formats human-readable durations.

use std::fmt;
use std::str::FromStr;

use jiff::SpanRelativeTo;
use serde::de::{Deserializer, Error, Visitor};

use crate::Span;
use crate::time::UNITS;

/// The maximum number of characters of invalid input that an error quotes.
const LONGEST_QUOTE: usize = 64;

/// The error for text that is not a valid [`Span`]. It holds the text, and its `Display` output gives the reason.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub struct InvalidSpan(pub String);

#[derive(Debug, thiserror::Error)]
enum Reason {
    #[error("expected a number with a unit (ms, s, m, h, d or w), such as 250ms, 10m or 1h30m")]
    Malformed,
    #[error("needs a unit, such as {0}s or {0}m")]
    NoUnit(String),
    #[error("a comma can separate decimals or thousands; write 1.5s or 1500s")]
    Comma,
    #[error("could be hours and minutes, or minutes and seconds; use units, as in 1h30m")]
    TwoFields,
    #[error("M could be minutes or months; write m for minutes")]
    CapitalM,
    #[error("months and years vary in length; use days, such as 30d")]
    Calendar,
    #[error("must not be negative")]
    Negative,
    #[error("must be a whole number of milliseconds")]
    TooFine,
    #[error("must be at most {}", Span::MAX)]
    TooLong,
}

impl FromStr for Span {
    type Err = InvalidSpan;

    fn from_str(text: &str) -> Result<Self, InvalidSpan> {
        read(text).map_err(|_| InvalidSpan(text.chars().take(LONGEST_QUOTE).collect()))
    }
}

impl fmt::Display for InvalidSpan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid duration {:?}: {}", self.0, read(&self.0).err().unwrap_or(Reason::Malformed))
    }
}

fn read(text: &str) -> Result<Span, Reason> {
    let text = text.trim();
    let (number, unit) = text.split_at(text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len()));
    // Parse a plain `NUMBER UNIT` without jiff, which limits the number of digits.
    let milliseconds = match UNITS.iter().find(|(name, _)| *name == unit && !number.is_empty()) {
        Some((_, factor)) => number.parse().unwrap_or(u64::MAX).saturating_mul(*factor),
        None => read_with_jiff(text)?,
    };
    if milliseconds > Span::MAX.0 { Err(Reason::TooLong) } else { Ok(Span(milliseconds)) }
}

fn read_with_jiff(text: &str) -> Result<u64, Reason> {
    if text.len() > LONGEST_QUOTE {
        return Err(Reason::Malformed);
    }
    refuse_ambiguous(text)?;
    let text = text.to_ascii_lowercase();
    // jiff rejects fractional days, because calendar days vary in length. Here a day is always 24 hours, so parse the
    // number as hours and multiply.
    let number = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let hours = match &text[number.len()..] {
        _ if !number.contains('.') || !is_number(number.trim_end()) => None,
        "d" | "day" | "days" => Some(24),
        "w" | "wk" | "wks" | "week" | "weeks" => Some(7 * 24),
        _ => None,
    };
    let span = if hours.is_some() { format!("{number}h").parse() } else { text.parse::<jiff::Span>() };
    let span = span.map_err(|_| Reason::Malformed)?;
    if span.get_years() != 0 || span.get_months() != 0 {
        return Err(Reason::Calendar);
    }
    let duration = span.to_duration(SpanRelativeTo::days_are_24_hours()).map_err(|_| Reason::TooLong)?;
    let nanoseconds = u128::try_from(duration.as_nanos()).map_err(|_| Reason::Negative)? * hours.unwrap_or(1);
    if !nanoseconds.is_multiple_of(1_000_000) {
        return Err(Reason::TooFine);
    }
    u64::try_from(nanoseconds / 1_000_000).map_err(|_| Reason::TooLong)
}

fn refuse_ambiguous(text: &str) -> Result<(), Reason> {
    let is_iso = text.trim_start_matches(['+', '-']).starts_with(['P', 'p']);
    if is_number(text) {
        Err(Reason::NoUnit(text.trim_start_matches(['+', '-']).to_owned()))
    } else if text.as_bytes().windows(2).any(|pair| pair[0] == b',' && pair[1].is_ascii_digit()) {
        Err(Reason::Comma)
    } else if text.split_once(':').is_some_and(|(left, right)| is_number(left) && is_number(right)) {
        Err(Reason::TwoFields)
    } else if !is_iso && text.split(|c: char| !c.is_ascii_alphabetic()).any(|unit| unit == "M") {
        Err(Reason::CapitalM)
    } else {
        Ok(())
    }
}

fn is_number(text: &str) -> bool {
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(text);
    unsigned.starts_with(|c: char| c.is_ascii_digit()) && unsigned.chars().all(|c| c.is_ascii_digit() || c == '.')
}

impl Span {
    /// Deserializes a duration as unparsed text, for `#[serde(deserialize_with)]`. A bare number fails with an error
    /// that asks for a unit.
    pub fn deserialize_text<'de, D: Deserializer<'de>, T: From<String>>(deserializer: D) -> Result<T, D::Error> {
        struct Text;

        impl Visitor<'_> for Text {
            type Value = String;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a duration with a unit, such as \"90s\"")
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<String, E> {
                Ok(text.to_owned())
            }

            fn visit_i64<E: Error>(self, number: i64) -> Result<String, E> {
                Err(no_unit(&number))
            }

            fn visit_u64<E: Error>(self, number: u64) -> Result<String, E> {
                Err(no_unit(&number))
            }

            fn visit_f64<E: Error>(self, number: f64) -> Result<String, E> {
                Err(no_unit(&number))
            }
        }

        fn no_unit<E: Error>(number: &dyn fmt::Display) -> E {
            E::custom(format!("invalid duration {number}: needs a unit, such as \"{number}s\" or \"{number}m\""))
        }

        deserializer.deserialize_string(Text).map(T::from)
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn common_duration_formats_are_parsed() {
        let ninety_minutes = [
            "90m",
            "0090m",
            "5400000ms",
            "1h30m",
            "1h 30m",
            "1.5h",
            "90 min",
            "90 Minutes",
            "1 hour, 30 minutes",
            "+90m",
            "PT1H30M",
            "01:30:00",
            " 5400S ",
            "0.0625d",
        ];
        for text in ninety_minutes {
            assert_eq!(text.parse(), Ok(Span::from_secs(5_400)), "{text}");
        }
        for text in ["2w", "14 days", "P14D", "1w7d", "2.0 weeks"] {
            assert_eq!(text.parse(), Ok(Span::from_secs(14 * 86_400)), "{text}");
        }
    }

    #[test]
    fn an_invalid_duration_is_refused_with_the_reason() {
        let texts =
            ["90", "1.5", "1,500s", "1:30", "5M", "1mo", "P1Y", "-5s", "5s ago", "1us", "3651d", "600w", "soon", ""];
        let errors = texts.map(|text| text.parse::<Span>().expect_err(text).to_string());
        expect![[r#"
            invalid duration "90": needs a unit, such as 90s or 90m
            invalid duration "1.5": needs a unit, such as 1.5s or 1.5m
            invalid duration "1,500s": a comma can separate decimals or thousands; write 1.5s or 1500s
            invalid duration "1:30": could be hours and minutes, or minutes and seconds; use units, as in 1h30m
            invalid duration "5M": M could be minutes or months; write m for minutes
            invalid duration "1mo": months and years vary in length; use days, such as 30d
            invalid duration "P1Y": months and years vary in length; use days, such as 30d
            invalid duration "-5s": must not be negative
            invalid duration "5s ago": must not be negative
            invalid duration "1us": must be a whole number of milliseconds
            invalid duration "3651d": must be at most 3650d
            invalid duration "600w": must be at most 3650d
            invalid duration "soon": expected a number with a unit (ms, s, m, h, d or w), such as 250ms, 10m or 1h30m
            invalid duration "": expected a number with a unit (ms, s, m, h, d or w), such as 250ms, 10m or 1h30m"#]]
        .assert_eq(&errors.join("\n"));
    }
}
