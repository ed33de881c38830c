//! Formats wall-clock times as RFC 3339, and parses the common forms that include a UTC offset.
//!
//! Names of time zones are not resolved, because the result would depend on the host's time zone database.

use std::fmt;
use std::str::FromStr;

use jiff::Timestamp;
use jiff::fmt::rfc2822;
use jiff::fmt::temporal::Pieces;

use crate::WallTime;

/// Why a text is not a valid [`WallTime`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidTime {
    /// The text is not a time, is ambiguous, or names a moment that does not exist.
    #[error("invalid time {0:?}: {reason}", reason = reason(.0))]
    Malformed(String),
    /// The time is before 1970.
    #[error("invalid time {0:?}: must not be before 1970")]
    BeforeEpoch(String),
}

impl FromStr for WallTime {
    type Err = InvalidTime;

    /// Parses RFC 3339, ISO 8601 or RFC 2822 with an offset or `UTC`. Truncates to milliseconds.
    fn from_str(text: &str) -> Result<Self, InvalidTime> {
        let quoted = || text.chars().take(LONGEST_QUOTE).collect();
        let moment = read(text.trim()).ok_or_else(|| InvalidTime::Malformed(quoted()))?;
        u64::try_from(moment.as_millisecond()).map(Self).map_err(|_| InvalidTime::BeforeEpoch(quoted()))
    }
}

impl fmt::Display for WallTime {
    /// Formats the time in UTC, as in `2026-12-01T06:00:00Z`, with milliseconds unless they are zero.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match i64::try_from(self.0).ok().and_then(|ms| Timestamp::from_millisecond(ms).ok()) {
            Some(moment) => moment.fmt(f),
            None => write!(f, "{} ms after 1970", self.0),
        }
    }
}

/// The maximum number of characters of invalid input that an error quotes.
const LONGEST_QUOTE: usize = 64;

const EXAMPLE: &str = "2026-12-01T06:00:00Z";

/// The names of the months, from January.
pub const MONTHS: [&str; 12] = [
    "January",
    "February",
    "March",
    "April",
    "May",
    "June",
    "July",
    "August",
    "September",
    "October",
    "November",
    "December",
];

fn read(text: &str) -> Option<Timestamp> {
    if text.len() > 2 * LONGEST_QUOTE {
        return None;
    }
    let spaced = || {
        let (moment, zone) = text.rsplit_once(' ')?;
        // Accept only abbreviations of UTC: the others are ambiguous, and RFC 2822 treats an unknown abbreviation as
        // UTC.
        let is_utc = ["Z", "UTC", "GMT"].iter().any(|name| zone.eq_ignore_ascii_case(name));
        let offset = if is_utc { "+0000" } else { Some(zone).filter(|zone| zone.starts_with(['+', '-']))? };
        let iso = format!("{moment}{offset}").parse().ok();
        iso.or_else(|| rfc2822::DateTimeParser::new().parse_timestamp(format!("{moment} {offset}")).ok())
    };
    text.parse().ok().or_else(spaced)
}

/// Explains why [`read`] could not parse `text`.
fn reason(text: &str) -> String {
    let text = text.trim();
    let pieces = |text| Pieces::parse(text).ok().filter(|pieces| pieces.offset().is_none());
    let named_zone = match text.split_once('[') {
        Some((moment, zone)) => Some((moment, zone.trim_end_matches(']'))),
        None => text.rsplit_once(' ').filter(|(_, zone)| zone.starts_with(|c: char| c.is_ascii_alphabetic())),
    };
    let named_zone = named_zone.filter(|(moment, zone)| {
        pieces(*moment).is_some_and(|pieces| pieces.time().is_some()) && !["AM", "PM", "am", "pm"].contains(zone)
    });
    if let Some((_, zone)) = named_zone {
        return format!("the time zone {zone} is not supported; use Z for UTC, or an offset such as +01:00");
    }
    if text.parse::<f64>().is_ok() {
        return format!("a number has no unit; write a time such as {EXAMPLE}");
    }
    if let Some(pieces) = pieces(text) {
        return match pieces.time() {
            Some(_) => "has no time zone; add Z for UTC, or an offset such as +01:00".to_owned(),
            None => format!("has no time of day and no time zone; write {}T00:00:00Z for midnight UTC", pieces.date()),
        };
    }
    impossible_date(text).unwrap_or_else(|| format!("expected a date, a time and a time zone, such as {EXAMPLE}"))
}

/// Explains why the three numbers that start `text` are not a valid year-month-day date. `None` if they are valid.
fn impossible_date(text: &str) -> Option<String> {
    let mut fields = text.split(|c: char| !c.is_ascii_digit()).map(str::parse::<i16>);
    let (year, month, day) = (fields.next()?.ok()?, fields.next()?.ok()?, fields.next()?.ok()?);
    if year <= 31 && day > 999 {
        return Some(format!("the order of day and month is ambiguous; put the year first, as in {EXAMPLE}"));
    }
    if text.as_bytes().get(4) != Some(&b'-') {
        return None;
    }
    let Some(name) = usize::try_from(month - 1).ok().and_then(|index| MONTHS.get(index)) else {
        return Some(format!("there is no month {month}"));
    };
    let days = jiff::civil::Date::new(year, i8::try_from(month).ok()?, 1).ok()?.days_in_month();
    let in_year = if (month, day) == (2, 29) { format!(" in {year}") } else { String::new() };
    (!(1..=i16::from(days)).contains(&day)).then(|| format!("{name} has no day {day}{in_year}"))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn a_time_is_parsed_with_its_utc_offset() {
        let moment = WallTime(1_796_104_800_000);
        assert_eq!("2026-12-01T06:00:00Z".parse(), Ok(moment));
        assert_eq!("2026-12-01T07:30:00+01:30".parse(), Ok(moment));
        assert_eq!("2026-12-01t06:00:00.2509z".parse(), Ok(WallTime(1_796_104_800_250)));
        let spellings = [
            "2026-12-01 06:00:00+00:00",
            "2026-12-01 06:00Z",
            "2026-12-01 06:00:00 UTC",
            "2026-12-01 07:00:00 +0100",
            "2026-12-01 01:00 -05:00",
            "2026-12-01 07:00:00+01",
            "20261201T060000Z",
            "2026-12-01T07:00:00+01:00[Europe/Berlin]",
            "Tue, 01 Dec 2026 06:00:00 GMT",
            "1 Dec 2026 07:00 +0100",
        ];
        for text in spellings {
            assert_eq!(text.parse(), Ok(moment), "{text}");
        }
    }

    #[test]
    fn formatting_a_parsed_utc_time_returns_the_original_text() {
        for text in ["1970-01-01T00:00:00Z", "2026-12-01T06:00:00Z", "9999-12-30T21:59:59.999Z"] {
            assert_eq!(text.parse::<WallTime>().map(|time| time.to_string()), Ok(text.to_owned()));
        }
        assert_eq!(WallTime(u64::MAX).to_string(), "18446744073709551615 ms after 1970");
    }

    #[test]
    fn an_invalid_time_is_refused_with_the_reason() {
        let wrong = [
            "",
            "2026-12-01",
            "2026-12-01T06:00:00",
            "2026-12-01 06:00 CET",
            "2026-12-01T06:00[Europe/Berlin]",
            "Tue, 01 Dec 2026 06:00:00 CET",
            "2026-02-30T06:00:00Z",
            "2027-02-29T06:00:00Z",
            "2026-13-01T06:00:00Z",
            "2026-12-01T25:00:00Z",
            "01/02/2026 06:00Z",
            "1796104800",
            "2026-12-01 UTC",
            "tomorrow",
        ];
        let errors = wrong.map(|text| text.parse::<WallTime>().expect_err(text).to_string());
        expect![[r#"
            invalid time "": expected a date, a time and a time zone, such as 2026-12-01T06:00:00Z
            invalid time "2026-12-01": has no time of day and no time zone; write 2026-12-01T00:00:00Z for midnight UTC
            invalid time "2026-12-01T06:00:00": has no time zone; add Z for UTC, or an offset such as +01:00
            invalid time "2026-12-01 06:00 CET": the time zone CET is not supported; use Z for UTC, or an offset such as +01:00
            invalid time "2026-12-01T06:00[Europe/Berlin]": the time zone Europe/Berlin is not supported; use Z for UTC, or an offset such as +01:00
            invalid time "Tue, 01 Dec 2026 06:00:00 CET": expected a date, a time and a time zone, such as 2026-12-01T06:00:00Z
            invalid time "2026-02-30T06:00:00Z": February has no day 30
            invalid time "2027-02-29T06:00:00Z": February has no day 29 in 2027
            invalid time "2026-13-01T06:00:00Z": there is no month 13
            invalid time "2026-12-01T25:00:00Z": expected a date, a time and a time zone, such as 2026-12-01T06:00:00Z
            invalid time "01/02/2026 06:00Z": the order of day and month is ambiguous; put the year first, as in 2026-12-01T06:00:00Z
            invalid time "1796104800": a number has no unit; write a time such as 2026-12-01T06:00:00Z
            invalid time "2026-12-01 UTC": expected a date, a time and a time zone, such as 2026-12-01T06:00:00Z
            invalid time "tomorrow": expected a date, a time and a time zone, such as 2026-12-01T06:00:00Z"#]].assert_eq(&errors.join("\n"));
        let early = "1969-12-31T23:59:59Z";
        assert_eq!(early.parse::<WallTime>(), Err(InvalidTime::BeforeEpoch(early.to_owned())));
    }
}
