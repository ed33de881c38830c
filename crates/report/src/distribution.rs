//! A chart that plots every measurement of several series on a logarithmic axis.

use std::fmt::{self, Display, Formatter};
use std::time::Duration;

use crate::markup::{LEFT, RIGHT, ROW, open_chart, round_values, row_top, tick_label};
use crate::spread::{Spread, format_ms, millis};

/// Smaller measurements are drawn at this value, because a logarithmic axis cannot show zero.
const MIN_MS: f64 = 0.1;

/// A strip plot with a dot per measurement and a bar at the median. It displays as SVG.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Distribution {
    /// Each row's name and measurements. Empty rows are left out.
    pub series: Vec<(String, Vec<Duration>)>,
    /// A limit to draw as a line. Measurements above it are red.
    pub budget: Option<Duration>,
}

impl Display for Distribution {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let series: Vec<_> = self.series.iter().filter(|(_, times)| !times.is_empty()).collect();
        let all = series.iter().flat_map(|(_, times)| times).chain(&self.budget).map(|time| millis(*time).max(MIN_MS));
        let (min, max) = all.fold((f64::MAX, MIN_MS), |(min, max), ms| (min.min(ms), max.max(ms)));
        let low = round_values().take_while(|ms| *ms <= min.min(max)).last().unwrap_or(MIN_MS);
        let high = round_values().find(|ms| *ms > max).unwrap_or(2.0 * max);
        let x = |ms: f64| LEFT + (RIGHT - LEFT) * (ms.max(MIN_MS) / low).ln() / (high / low).ln();
        let ticks: Vec<_> =
            round_values().filter(|ms| (low..=high).contains(ms)).map(|ms| (x(ms), tick_label(ms))).collect();
        let names: Vec<&str> = series.iter().map(|(name, _)| name.as_str()).collect();
        open_chart(f, "Distribution", &names, &ticks)?;
        for (number, (_, times)) in series.iter().enumerate() {
            let top = row_top(number);
            // Dots alternate in height so that equal values stay visible.
            for (time, offset) in times.iter().zip([15.0, 10.0, 20.0, 12.5, 17.5].into_iter().cycle()) {
                let tone = if self.budget.is_some_and(|budget| *time > budget) { "bad" } else { "neutral" };
                let (ms, y) = (millis(*time), top + offset);
                write!(
                    f,
                    r#"<circle class="{tone}" cx="{:.1}" cy="{y}" r="4"><title>{}</title></circle>"#,
                    x(ms),
                    format_ms(ms)
                )?;
            }
            if let Some(Spread { median_ms, .. }) = Spread::of(times) {
                line(f, "median", x(median_ms), top + 3.0, top + ROW - 3.0)?;
            }
        }
        if let Some(budget) = self.budget {
            line(f, "budget", x(millis(budget)), 0.0, row_top(series.len()))?;
        }
        f.write_str("</svg>")
    }
}

fn line(f: &mut Formatter<'_>, class: &str, x: f64, top: f64, bottom: f64) -> fmt::Result {
    write!(f, r#"<line class="{class}" x1="{x:.1}" x2="{x:.1}" y1="{top}" y2="{bottom}"><title>{class}</title></line>"#)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn svg(ms: &[u64], budget: Option<u64>) -> String {
        let times = ms.iter().copied().map(Duration::from_millis).collect();
        Distribution { series: vec![("a".to_owned(), times)], budget: budget.map(Duration::from_millis) }.to_string()
    }

    #[test]
    fn measurements_above_the_budget_are_drawn_with_the_css_class_named_bad() {
        let svg = svg(&[10, 100, 101, 900], Some(100));
        assert_eq!((svg.matches("<circle").count(), svg.matches(r#"class="bad""#).count()), (4, 2));
    }

    #[test]
    fn empty_constant_and_extreme_series_render_with_finite_coordinates() {
        for ms in [&[][..], &[0], &[5, 5], &[u64::MAX]] {
            let svg = svg(ms, None);
            assert!(!svg.contains("NaN") && !svg.contains("inf"), "{svg}");
        }
    }
}
