//! The actions and observations of a schedule's operator, and the graphs that belong to the schedule.

use antfarm_model::WallTime;
use serde::{Deserialize, Serialize};

use super::evidence::Evidence;
use super::record::{GraphShown, What};

/// The `when: always` node of a scheduled graph.
pub(crate) const SCHEDULED_CLEANUP: &str = "clean";

/// An action of a schedule's operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum ScheduleEvent {
    /// The operator is about to apply the schedule for the first time. Later changes keep this interval and overlap
    /// policy.
    Applying { every_ms: u64, overlap: String },
    /// The operator is about to send a new trigger request, perhaps several times.
    Triggering,
    /// The operator has paused the schedule for the last time and read its final state.
    Closed(ScheduleEnd),
}

/// A schedule at the end of a run. Times are in milliseconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ScheduleEnd {
    pub(crate) created_at: u64,
    /// The latest scheduled time that must have run or been skipped. Cluster time passed it well before the final
    /// pause.
    pub(crate) due_until: u64,
    pub(crate) started: u64,
    pub(crate) refused: u64,
    /// The number of skipped runs that the schedule's bounded history no longer lists.
    pub(crate) forgotten_skips: u64,
    /// The scheduled times that the history shows as skipped.
    pub(crate) skips: Vec<Skip>,
}

/// A range of skipped times, inclusive.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Skip {
    pub(crate) first: u64,
    pub(crate) last: u64,
    pub(crate) reason: String,
}

/// The settings, triggers, final state and graphs of one schedule in a history.
#[derive(Debug)]
pub(crate) struct ScheduleHistory<'a> {
    pub(crate) id: &'a str,
    pub(crate) every_ms: u64,
    pub(crate) overlap: &'a str,
    pub(crate) triggers: usize,
    pub(crate) end: Option<&'a ScheduleEnd>,
    /// The schedule's graphs in the final reads, in submission order.
    pub(crate) graphs: Vec<&'a GraphShown>,
}

impl Evidence {
    /// All schedules that an operator tried to apply.
    pub(crate) fn schedules(&self) -> Vec<ScheduleHistory<'_>> {
        let mut all: Vec<ScheduleHistory<'_>> = Vec::new();
        for record in &self.records {
            if let What::Schedule { id, event: ScheduleEvent::Applying { every_ms, overlap } } = &record.what {
                let every_ms = *every_ms;
                all.push(ScheduleHistory { id, every_ms, overlap, triggers: 0, end: None, graphs: Vec::new() });
            }
            for schedule in &mut all {
                if let What::Final { graph, .. } = &record.what {
                    schedule.graphs.extend(schedule.owns(&graph.id).then_some(graph));
                } else if let What::Schedule { id, event } = &record.what
                    && id == schedule.id
                {
                    match event {
                        ScheduleEvent::Applying { .. } => {}
                        ScheduleEvent::Triggering => schedule.triggers += 1,
                        ScheduleEvent::Closed(end) => schedule.end = Some(end),
                    }
                }
            }
        }
        all
    }
}

impl ScheduleHistory<'_> {
    /// Whether `graph` is the id of one of this schedule's graphs.
    pub(crate) fn owns(&self, graph: &str) -> bool {
        graph.strip_prefix(self.id).is_some_and(|rest| rest.starts_with('-'))
    }

    /// The scheduled time in the id of one of this schedule's graphs; `None` for a manual run.
    pub(crate) fn time_of(&self, graph: &str) -> Option<u64> {
        let basic = graph.get(self.id.len() + 1..)?;
        let [year, month, day_and_hour, minute, second] = [0..4, 4..6, 6..11, 11..13, 13..16].map(|at| basic.get(at));
        let extended = format!("{}-{}-{}:{}:{}", year?, month?, day_and_hour?, minute?, second?);
        extended.parse().ok().map(|WallTime(time)| time)
    }
}
