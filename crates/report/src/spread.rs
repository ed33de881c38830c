//! Percentiles of measured durations.

use std::time::Duration;

use serde::Serialize;

/// Median, 99th percentile and maximum in milliseconds, by the nearest-rank method: each is a measured value.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
#[expect(missing_docs, reason = "the names say it")]
pub struct Spread {
    pub median_ms: f64,
    pub p99_ms: f64,
    pub max_ms: f64,
}

impl Spread {
    /// Computes the percentiles of `times`. Returns `None` if it is empty.
    pub fn of(times: &[Duration]) -> Option<Self> {
        let mut sorted = times.to_vec();
        sorted.sort_unstable();
        let at = |percent: usize| Some(millis(sorted[(sorted.len() * percent).div_ceil(100).checked_sub(1)?]));
        Some(Self { median_ms: at(50)?, p99_ms: at(99)?, max_ms: at(100)? })
    }
}

/// Converts a duration to milliseconds, rounded to the microsecond.
pub fn millis(time: Duration) -> f64 {
    (time.as_secs_f64() * 1e6).round() / 1e3
}

/// Formats milliseconds with a unit: `9.4 ms`, `612 ms`, `10.25 s`.
pub fn format_ms(ms: f64) -> String {
    match ms {
        ..99.95 => format!("{ms:.1} ms"),
        99.95..999.5 => format!("{ms:.0} ms"),
        _ => format!("{:.2} s", ms / 1e3),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_measured_values_and_not_interpolated() {
        let times: Vec<Duration> = (1..=200).rev().map(Duration::from_millis).collect();
        assert_eq!(Spread::of(&times), Some(Spread { median_ms: 100.0, p99_ms: 198.0, max_ms: 200.0 }));
        assert_eq!(Spread::of(&times[..1]), Some(Spread { median_ms: 200.0, p99_ms: 200.0, max_ms: 200.0 }));
        assert_eq!(Spread::of(&[]), None);
    }

    #[test]
    fn format_ms_chooses_the_unit_and_precision_after_rounding() {
        assert_eq!([9.44, 99.96, 999.6].map(format_ms), ["9.4 ms", "100 ms", "1.00 s"]);
    }
}
