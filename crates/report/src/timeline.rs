//! A timeline chart: rows of intervals and instants on a common time axis.

use std::fmt::{self, Display, Formatter};
use std::ops::Range;
use std::time::Duration;

use crate::markup::{LEFT, RIGHT, Text, open_chart, round_values, row_top, tick_label};
use crate::spread::{format_ms, millis};

/// The maximum number of intervals between ticks.
const MAX_TICKS: u32 = 10;

/// The approximate width of a label's character, in SVG units.
const CHARACTER_WIDTH: f64 = 6.5;

/// A chart of what happened when. It displays as SVG.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Timeline {
    /// The time shown. The axis counts from its start, and marks are clipped to it.
    pub window: Range<Duration>,
    /// The rows, from the top.
    pub lanes: Vec<Lane>,
}

/// One row of a timeline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lane {
    /// The row's label. About 20 characters fit.
    pub name: String,
    /// The row's intervals and instants. Later marks are drawn over earlier ones.
    pub marks: Vec<Mark>,
}

/// An interval, or an instant if the range is empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mark {
    /// The interval that the mark covers.
    pub time: Range<Duration>,
    /// The mark's text. It is drawn inside the mark if it fits, and is always shown as a tooltip.
    pub label: String,
    /// The mark's color.
    pub tone: Tone,
}

/// The color of a mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    /// Progress: green.
    Good,
    /// Leadership and other normal states: blue.
    Neutral,
    /// An injected fault: amber.
    Fault,
    /// Unavailability or a violation: red.
    Bad,
}

impl Timeline {
    fn length_ms(&self) -> f64 {
        millis(self.window.end.saturating_sub(self.window.start)).max(1e-3)
    }

    fn offset_ms(&self, time: Duration) -> f64 {
        millis(time.min(self.window.end).saturating_sub(self.window.start))
    }

    fn x(&self, offset_ms: f64) -> f64 {
        LEFT + (RIGHT - LEFT) * offset_ms / self.length_ms()
    }

    fn draw(&self, f: &mut Formatter<'_>, mark: &Mark, top: f64) -> fmt::Result {
        let (start, end) = (self.offset_ms(mark.time.start), self.offset_ms(mark.time.end));
        let (x, width) = (self.x(start), (self.x(end) - self.x(start)).max(2.0));
        let (tone, label) = (format!("{:?}", mark.tone).to_lowercase(), Text(&mark.label));
        write!(f, r#"<g><rect class="{tone}" x="{x:.1}" y="{}" width="{width:.1}" height="22" rx="2"/>"#, top + 4.0)?;
        write!(f, "<title>{label}, at {}", format_ms(start))?;
        if !mark.time.is_empty() {
            write!(f, " for {}", format_ms(millis(mark.time.end.saturating_sub(mark.time.start))))?;
        }
        f.write_str("</title>")?;
        let characters = f64::from(u32::try_from(mark.label.chars().count()).unwrap_or(u32::MAX));
        if characters * CHARACTER_WIDTH + 8.0 < width {
            write!(f, r#"<text class="label" x="{:.1}" y="{}">{label}</text>"#, x + 5.0, top + 19.0)?;
        }
        f.write_str("</g>")
    }
}

impl Display for Timeline {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let length = self.length_ms();
        let step = round_values().find(|step| step * f64::from(MAX_TICKS) >= length).unwrap_or(length);
        let ticks = (0..=MAX_TICKS).map(|number| step * f64::from(number)).filter(|ms| *ms <= length);
        let ticks: Vec<_> = ticks.map(|ms| (self.x(ms), tick_label(ms))).collect();
        let names: Vec<&str> = self.lanes.iter().map(|lane| lane.name.as_str()).collect();
        open_chart(f, "Timeline", &names, &ticks)?;
        for (number, lane) in self.lanes.iter().enumerate() {
            let is_shown = |mark: &&Mark| mark.time.end >= self.window.start && mark.time.start <= self.window.end;
            lane.marks.iter().filter(is_shown).try_for_each(|mark| self.draw(f, mark, row_top(number)))?;
        }
        f.write_str("</svg>")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeline_marks_are_clipped_to_the_time_window() {
        let at = Duration::from_secs;
        let mark = |time: Range<u64>, label: &str| Mark {
            time: at(time.start)..at(time.end),
            label: label.to_owned(),
            tone: Tone::Fault,
        };
        let marks = vec![mark(0..5, "before"), mark(5..15, "half"), mark(30..30, "after")];
        let svg = Timeline { window: at(10)..at(20), lanes: vec![Lane { name: "a".to_owned(), marks }] }.to_string();
        assert!(svg.contains(r#"x="150.0" y="4" width="410.0""#), "{svg}");
        assert!(svg.contains("half") && !svg.contains("before") && !svg.contains("after"), "{svg}");
    }
}
