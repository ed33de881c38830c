//! Reads `max_concurrent`, `rate` and `burst` of a manifest.

use std::fmt;

use crate::{Fault, Rate, Span, ToolLimits};

use super::quote::quote;

/// The maximum value of `max_concurrent`, `max_parallel`, `burst` and a rate's count.
pub const MAX_LIMIT: u32 = 1_000_000;

const MAX_PERIOD: Span = Span::from_secs(31 * 24 * 3_600);

/// The maximum length of a rate's text. No valid rate is longer.
const MAX_RATE_BYTES: usize = 64;

const EXPECTED: &str = "expected a count and a period, such as 5/s, 100/min or 1/2s";

/// Validates a manifest's `max_concurrent`, `rate` and `burst`. The values are passed as text, so that a wrong type is
/// reported in the same way as an out-of-range value.
pub fn tool_limits(
    max_concurrent: Option<&str>,
    rate: Option<&str>,
    burst: Option<&str>,
) -> Result<ToolLimits, Vec<Fault>> {
    let mut errors = Vec::new();
    let mut report = |path: &str, message| errors.push(Fault { path: path.to_owned(), position: None, message });
    if burst.is_some() && rate.is_none() {
        report("burst", "needs a rate, such as rate = \"5/s\"".to_owned());
    }
    let max_concurrent = max_concurrent.and_then(|text| count(text).map_err(|why| report("max_concurrent", why)).ok());
    let rate = rate.and_then(|text| {
        read_rate(text).map_err(|why| report("rate", format!("invalid rate {}: {why}", quote(text)))).ok()
    });
    let burst = burst.and_then(|text| count(text).map_err(|why| report("burst", why)).ok());
    let rate = rate.map(|(count, per)| Rate { count, per, burst: burst.unwrap_or(1) });
    if errors.is_empty() { Ok(ToolLimits { max_concurrent, rate }) } else { Err(errors) }
}

fn count(text: &str) -> Result<u32, String> {
    match text.parse() {
        Ok(number @ 1..=MAX_LIMIT) => Ok(number),
        Ok(_) | Err(_) => Err(format!("must be a whole number from 1 to {MAX_LIMIT}, not {text:.64}")),
    }
}

fn read_rate(text: &str) -> Result<(u32, Span), String> {
    let parts = text.split_once('/').or_else(|| text.split_once(" per ")).filter(|_| text.len() <= MAX_RATE_BYTES);
    let parts = parts.map(|(number, period)| (number.trim(), period.trim()));
    let (number, period) = parts.filter(|(number, period)| !number.is_empty() && !period.is_empty()).ok_or(EXPECTED)?;
    let count = count(number).map_err(|why| {
        let hint = if number.contains('.') { "; use a longer period, as in 1/2s for 0.5/s" } else { "" };
        format!("the count {why}{hint}")
    })?;
    let is_bare_unit = period.chars().all(|c| c.is_ascii_alphabetic());
    let per: Span = if is_bare_unit { format!("1{period}").parse() } else { period.parse() }
        .map_err(|why| format!("the period is an {why}"))?;
    if per.0 == 0 || per > MAX_PERIOD {
        return Err(format!("the period must be from 1ms to {MAX_PERIOD}"));
    }
    if u64::from(count) * 1_000 > u64::from(MAX_LIMIT) * per.0 {
        return Err(format!("it must be at most {MAX_LIMIT}/s"));
    }
    Ok((count, per))
}

/// Formats the rate as in a manifest, such as `5/s`, without the burst.
impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let period = self.per.to_string();
        let period = match period.as_str() {
            "1m" => "min",
            "1s" | "1h" | "1d" => &period[1..],
            other => other,
        };
        write!(f, "{}/{period}", self.count)
    }
}
