//! Identifies a process across pid reuse.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::process::proc_files::status;

/// Identifies a process within one boot. A pid can be reused, but not with the same start time.
///
/// The text form is `PID:TICKS`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessMark {
    /// The pid.
    pub id: u32,
    /// When the process started, in kernel ticks since boot.
    pub started_ticks: u64,
}

/// How many characters of an invalid text its error quotes.
const MAX_SHOWN: usize = 64;

/// The text is not a valid [`ProcessMark`]. The error holds its beginning.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not a process identifier: expected NUMBER:TICKS, such as 4711:987654")]
pub struct InvalidProcessMark(String);

impl ProcessMark {
    /// The value of `started_ticks` if the start time could not be read.
    pub(crate) const UNKNOWN_START: u64 = 0;

    /// Identifies the process with this pid. Returns `None` if it cannot be inspected, which does not prove that it is
    /// gone.
    pub fn of(id: u32) -> Option<Self> {
        status(id).ok()?.map(|status| Self { id, started_ticks: status.started_ticks })
    }
}

impl fmt::Display for ProcessMark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.id, self.started_ticks)
    }
}

impl FromStr for ProcessMark {
    type Err = InvalidProcessMark;

    fn from_str(text: &str) -> Result<Self, InvalidProcessMark> {
        let read = |(id, ticks): (&str, &str)| Some(Self { id: id.parse().ok()?, started_ticks: ticks.parse().ok()? });
        let shown = || text.chars().take(MAX_SHOWN).collect();
        text.split_once(':').and_then(read).ok_or_else(|| InvalidProcessMark(shown()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_for_an_invalid_process_mark_truncates_the_quoted_input() {
        let error = "\"".repeat(1 << 15).parse::<ProcessMark>().expect_err("it is none").to_string();
        assert!(error.len() < 256, "{} bytes", error.len());
    }

    #[test]
    fn a_pid_and_start_time_round_trip_as_text_and_invalid_text_is_rejected() {
        let own = ProcessMark::of(std::process::id()).expect("this process runs");
        assert_eq!(own.to_string().parse(), Ok(own));
        for text in ["", "1", "1:", ":1", "1:2:3", "a:1"] {
            assert!(text.parse::<ProcessMark>().is_err(), "{text}");
        }
    }
}
