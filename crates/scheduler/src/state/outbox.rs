//! The events that receivers of notifications have not got yet. It holds their names, but no URL or secret.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;

use antfarm_model::{Name, WallTime};
use serde::{Deserialize, Serialize};

use crate::collections::{of_shared, of_text};

/// A bounded queue of notices, with one position for each receiver. Without receivers it stays empty.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Outbox {
    /// The position of each receiver.
    pub receivers: BTreeMap<Name, Cursor>,
    /// They have consecutive numbers, which end before `next`.
    pub(crate) notices: VecDeque<Arc<Notice>>,
    /// The number that the next notice gets.
    pub next: u64,
    /// The alarms that have had their notice.
    pub alarms: BTreeSet<Arc<str>>,
}

/// How far a receiver has got.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cursor {
    /// It has received, or does not want, every notice below this number.
    pub delivered: u64,
    /// The current message covers the notices from `delivered` to below this number, under every leader.
    pub sending: u64,
}

/// An event that a person should learn of.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    /// What happened.
    pub kind: NoticeKind,
    /// When it happened.
    pub at: WallTime,
    /// The graph that it concerns.
    pub graph: Option<Name>,
    /// The schedule that it concerns, or that submitted the graph.
    pub schedule: Option<Name>,
    /// The instance, the alarm or the drill.
    pub subject: Option<Arc<str>>,
    /// A failure's message, an approval's prompt or a description.
    pub detail: Arc<str>,
}

/// The kinds of events.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoticeKind {
    /// A graph failed or expired, or a scheduled one was refused.
    GraphFailed,
    /// A schedule's latest run has failed.
    ScheduleFailing,
    /// A schedule has had no success in time, or a run holds up the later ones.
    ScheduleLate,
    /// A failing or late schedule has had a success.
    ScheduleRecovered,
    /// An approval waits for its answer.
    ApprovalWaiting,
    /// An instance needs a decision.
    DecisionWaiting,
    /// An alarm was raised, or has become critical.
    AlarmRaised,
    /// A drill failed.
    DrillFailed,
}

impl NoticeKind {
    /// All kinds.
    pub const ALL: [Self; 8] = [
        Self::GraphFailed,
        Self::ScheduleFailing,
        Self::ScheduleLate,
        Self::ScheduleRecovered,
        Self::ApprovalWaiting,
        Self::DecisionWaiting,
        Self::AlarmRaised,
        Self::DrillFailed,
    ];

    /// The name in configurations and messages.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::GraphFailed => "graph.failed",
            Self::ScheduleFailing => "schedule.failing",
            Self::ScheduleLate => "schedule.late",
            Self::ScheduleRecovered => "schedule.recovered",
            Self::ApprovalWaiting => "approval.waiting",
            Self::DecisionWaiting => "decision.waiting",
            Self::AlarmRaised => "alarm.raised",
            Self::DrillFailed => "drill.failed",
        }
    }
}

impl Notice {
    /// How much of a long text's start and of its end is kept. A failure's cause is usually at its end.
    const KEPT_BYTES: (usize, usize) = (200, 800);

    /// A notice about no graph or schedule. It shortens `detail`.
    pub fn new(kind: NoticeKind, at: WallTime, detail: &str) -> Self {
        let (start, end) = Self::KEPT_BYTES;
        let detail = if detail.len() <= start + end {
            detail.into()
        } else {
            let (start, end) = (detail.floor_char_boundary(start), detail.ceil_char_boundary(detail.len() - end));
            format!("{} … {}", &detail[..start], &detail[end..]).into()
        };
        Self { kind, at, graph: None, schedule: None, subject: None, detail }
    }
}

impl Outbox {
    /// The most notices that wait. A further one replaces the oldest.
    pub const MAX_NOTICES: usize = 2_000;

    /// The number of the oldest notice that is kept.
    pub fn first(&self) -> u64 {
        self.next - self.notices.len() as u64
    }

    /// The kept notices with these numbers.
    pub fn notices(&self, numbers: Range<u64>) -> impl Iterator<Item = (u64, &Notice)> {
        let all = (self.first()..).zip(self.notices.iter().map(Arc::as_ref));
        all.filter(move |(number, _)| numbers.contains(number))
    }

    pub(crate) fn push(&mut self, notice: Notice) {
        if self.receivers.is_empty() || self.next == u64::MAX {
            return;
        }
        if self.notices.len() == Self::MAX_NOTICES {
            self.notices.pop_front();
        }
        self.notices.push_back(Arc::new(notice));
        self.next += 1;
    }

    /// Drops the notices that every receiver has got.
    pub(crate) fn trim(&mut self) {
        let needed = self.receivers.values().map(|cursor| cursor.delivered).min().unwrap_or(self.next);
        self.notices.drain(..self.notices(0..needed).count());
    }

    pub(crate) fn is_sound(&self) -> bool {
        self.notices.len() <= Self::MAX_NOTICES
            && self.notices.len() as u64 <= self.next
            && self.receivers.values().all(|it| it.delivered <= it.sending && it.sending <= self.next)
    }

    /// Memory use in bytes.
    pub(crate) fn bytes(&self) -> usize {
        let texts = self.notices.iter().flat_map(|notice| notice.subject.iter().chain([&notice.detail]));
        self.notices.len() * of_shared::<Notice>() + texts.chain(&self.alarms).map(|it| of_text(it)).sum::<usize>()
    }
}
