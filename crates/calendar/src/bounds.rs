//! Parses the start and end of a time range, which may be given in the schedule's time zone.

use antfarm_model::{InvalidTime, WallTime};
use jiff::fmt::temporal::Pieces;
use jiff::tz::Disambiguation;

use crate::Calendar;

impl Calendar {
    /// The first instant that `text` denotes: a time with an offset, a local time, or a local date.
    pub fn start_of(&self, text: &str) -> Result<WallTime, InvalidTime> {
        text.parse().or_else(|error| self.local(text, false).ok_or(error))
    }

    /// The last instant that `text` denotes. A date includes its whole day.
    pub fn end_of(&self, text: &str) -> Result<WallTime, InvalidTime> {
        text.parse().or_else(|error| self.local(text, true).ok_or(error))
    }

    fn local(&self, text: &str, is_end: bool) -> Option<WallTime> {
        let pieces = Pieces::parse(text.trim()).ok()?;
        if pieces.offset().is_some() || pieces.time_zone_annotation().is_some() {
            return None;
        }
        let (local, choice, before_ms) = match pieces.time() {
            Some(time) if is_end => (pieces.date().to_datetime(time), Disambiguation::Later, 0),
            Some(time) => (pieces.date().to_datetime(time), Disambiguation::Earlier, 0),
            None if is_end => (pieces.date().tomorrow().ok()?.into(), Disambiguation::Compatible, 1),
            None => (pieces.date().into(), Disambiguation::Compatible, 0),
        };
        let instant = self.zone.to_ambiguous_timestamp(local).disambiguate(choice).ok()?;
        u64::try_from(instant.as_millisecond() - before_ms).ok().map(WallTime)
    }
}
