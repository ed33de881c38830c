//! Schedules: a graph document, the times at which it is submitted, and the graph of one run.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use jiff::tz::Offset;
use serde::{Deserialize, Serialize};

use crate::{Name, Span, WallTime};

/// A graph that the cluster submits at fixed times.
///
/// This type stores the cron expression and the time zone as unparsed text. The leader evaluates them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    /// The schedule's name, of at most [`Self::MAX_ID_LENGTH`] characters.
    pub id: Name,
    /// When the schedule runs.
    pub timing: Timing,
    /// The time zone's IANA name, such as `Europe/Berlin` or `UTC`.
    pub timezone: Arc<str>,
    /// What happens when a run is due while an earlier one is unfinished.
    pub overlap: Overlap,
    /// What happens to runs that became due while the cluster had no leader.
    pub catch_up: CatchUp,
    /// The graph document as JSON, with its parameters unresolved.
    pub graph: Arc<str>,
    /// Values for the graph's parameters, as the text that `--param` would take.
    pub params: BTreeMap<String, String>,
}

/// The rule that yields a schedule's times, which are always whole seconds.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Timing {
    /// A cron expression, evaluated in the schedule's time zone.
    Cron(Arc<str>),
    /// Every multiple of this interval since 1970-01-01T00:00:00Z.
    Every(Span),
}

/// The policy for a run that is due while an earlier one is unfinished.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum Overlap {
    /// Skip the new run.
    #[default]
    Skip,
    /// Start the new run when the earlier ones have finished.
    Queue,
    /// Start the new run at once.
    Allow,
}

/// The policy for runs that became due while the cluster had no leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum CatchUp {
    /// Start only the most recent missed run.
    #[default]
    Latest,
    /// Start all missed runs, up to a bound.
    All,
    /// Skip all missed runs.
    None,
}

/// The time of one run. It includes the UTC offset, so that building the run's graph needs no time zone database.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct ScheduledTime {
    /// The instant at which the run is due.
    pub at: WallTime,
    /// The offset of the schedule's time zone from UTC at that instant; positive east of Greenwich.
    pub utc_offset_seconds: i32,
}

impl Schedule {
    /// The maximum length of a schedule's id. It leaves room in a name for the time that [`Self::run_id`] appends.
    pub const MAX_ID_LENGTH: usize = 100;

    /// The maximum combined size of the graph document and parameter values, so that a schedule fits in one log entry.
    pub const MAX_GRAPH_BYTES: usize = 256 << 10;

    /// The parameters that each run sets: the instant in UTC, the local date, and the local time with its offset.
    pub const TIME_PARAMS: [&'static str; 3] = ["scheduled_time", "scheduled_date", "scheduled_local_time"];

    /// The id of the graph for the time `at`, such as `nightly-20261201T020000Z`. Milliseconds appear unless they are zero.
    pub fn run_id(&self, at: WallTime) -> Name {
        self.id_with("", at)
    }

    /// The id of the graph for a run triggered manually at `at`, such as `nightly-manual-20261201T093012.345Z`.
    pub fn manual_run_id(&self, at: WallTime) -> Name {
        self.id_with("manual-", at)
    }

    /// The ids of the schedules whose runs can have the id `run`. A schedule's own id may end in `-manual`, so there
    /// can be two.
    pub fn ids_for_run(run: &str) -> Vec<&str> {
        let start = run.rsplit_once('-').filter(|(_, time)| time.ends_with('Z')).map(|(start, _)| start);
        let ids = [start.and_then(|start| start.strip_suffix("-manual")), start];
        ids.into_iter().flatten().filter(|id| !id.is_empty()).collect()
    }

    fn id_with(&self, infix: &str, at: WallTime) -> Name {
        let time = timestamp(at).to_string().replace(['-', ':'], "");
        let id = format!("{:.length$}-{infix}{time}", self.id, length = Self::MAX_ID_LENGTH);
        Name::new(&id).expect("a shortened name and a time in the basic format make a name")
    }
}

impl Overlap {
    /// Pairs each policy with its name in a schedule's `overlap` field.
    pub const NAMED: [(&'static str, Self); 3] = [("skip", Self::Skip), ("queue", Self::Queue), ("allow", Self::Allow)];

    /// The policy's name in a schedule's `overlap` field.
    pub const fn as_str(self) -> &'static str {
        Self::NAMED[self as usize].0
    }
}

impl CatchUp {
    /// Pairs each policy with its name in a schedule's `catch_up` field.
    pub const NAMED: [(&'static str, Self); 3] = [("latest", Self::Latest), ("all", Self::All), ("none", Self::None)];

    /// The policy's name in a schedule's `catch_up` field.
    pub const fn as_str(self) -> &'static str {
        Self::NAMED[self as usize].0
    }
}

impl ScheduledTime {
    /// The instant `at` in UTC.
    pub const fn utc(at: WallTime) -> Self {
        Self { at, utc_offset_seconds: 0 }
    }

    /// The local time in RFC 3339, such as `2026-12-01T03:00:00+01:00`.
    pub fn local_time(self) -> String {
        timestamp(self.at).display_with_offset(self.offset()).to_string()
    }

    /// The values of [`Schedule::TIME_PARAMS`], truncated to whole seconds even for a manually triggered run.
    pub(crate) fn params(self) -> [String; 3] {
        let time = Self { at: WallTime(self.at.0 - self.at.0 % 1_000), ..self };
        let at = timestamp(time.at);
        [at.to_string(), self.offset().to_datetime(at).date().to_string(), time.local_time()]
    }

    fn offset(self) -> Offset {
        Offset::from_seconds(self.utc_offset_seconds).unwrap_or(Offset::UTC)
    }
}

/// Converts to a jiff timestamp, saturating at the largest one, in the year 9999.
fn timestamp(at: WallTime) -> Timestamp {
    let last = Timestamp::MAX.as_second() * 1_000;
    Timestamp::from_millisecond(i64::try_from(at.0).map_or(last, |ms| ms.min(last))).expect("the instant is in range")
}
