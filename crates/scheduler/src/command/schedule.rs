//! The commands that change schedules.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{ContentDigest, LogIndex, Name, Schedule, Span, WallTime};
use serde::{Deserialize, Serialize};

use super::{Command, Refusal};
use crate::state::{Advance, Run, ScheduleRecord, definition_bytes};

/// A change to one schedule. The commands that clients send are safe to resend.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ScheduleCommand {
    /// Defines a schedule without a bundle.
    #[deprecated(since = "0.2.0", note = "use `Command::define_schedule`")]
    Put(Arc<Schedule>),
    /// Removes a schedule with its queue and history. Its graphs continue.
    Delete(Name),
    /// Stops scheduled runs and skips all queued runs. Triggers and backfills still work.
    Pause(Name),
    /// Resumes a paused schedule. Runs that were due during the pause are recorded as skipped.
    Resume(Name),
    /// Queues a manual run without parameters of its own.
    #[deprecated(since = "0.3.0", note = "use `TriggerRun`")]
    Trigger {
        /// The schedule.
        id: Name,
        /// A random request id that the client chose. A resent request has the same id, and queues nothing.
        request: u64,
    },
    /// Queues runs for past scheduled times, except times that already have a graph or are queued. The reply is
    /// [`Reply::Backfilled`](crate::Reply::Backfilled).
    Backfill {
        /// The schedule.
        id: Name,
        /// The [`ScheduleRecord::version`] that the times were computed from.
        version: LogIndex,
        /// Consecutive scheduled times, in ascending order.
        times: Vec<WallTime>,
    },
    /// The leader advances a schedule's cursor, queueing or skipping the runs that are due.
    Advance(Advance),
    /// The leader submits the graph of the first queued run.
    Start {
        /// The schedule.
        id: Name,
        /// The [`ScheduleRecord::version`] that the graph was built from.
        version: LogIndex,
        /// The run.
        run: Run,
        /// The encoded graph, or why it could not be built.
        graph: Result<Arc<[u8]>, Arc<str>>,
    },
    /// Defines a schedule without `expect_within`.
    #[deprecated(since = "0.3.0", note = "use `Apply`")]
    Define {
        /// The schedule.
        definition: Arc<Schedule>,
        /// The stored bundle of its graphs, which is part of the definition. A bundle needs feature level 3.
        bundle: Option<ContentDigest>,
    },
    /// Queues a manual run ahead of scheduled ones. The reply is [`Reply::Triggered`](crate::Reply::Triggered).
    TriggerRun {
        /// The schedule.
        id: Name,
        /// A random request id that the client chose. A resent request has the same id, and queues nothing.
        request: u64,
        /// Values that replace the schedule's own for this run. Any need feature level 4.
        params: BTreeMap<String, String>,
        /// The past time whose dates the run gets in place of its own, which needs feature level 4. Nothing is queued
        /// while an earlier repeat of that time is queued or has its graph.
        repeats: Option<WallTime>,
    },
    /// Creates a schedule or replaces its definition; the leader then computes its next run time. An identical
    /// definition changes nothing. The reply is [`Reply::SchedulePut`](crate::Reply::SchedulePut).
    Apply {
        /// The schedule.
        definition: Arc<Schedule>,
        /// The stored bundle of its graphs, which is part of the definition. A bundle needs feature level 3.
        bundle: Option<ContentDigest>,
        /// The schedule is late if no run has succeeded for this long. A value needs feature level 4.
        expect_within: Option<Span>,
    },
}

#[expect(deprecated, reason = "released commands stay valid")]
impl ScheduleCommand {
    /// The id of the schedule that this command changes.
    pub fn id(&self) -> &Name {
        match self {
            Self::Put(definition) | Self::Define { definition, .. } | Self::Apply { definition, .. } => &definition.id,
            Self::Delete(id)
            | Self::Pause(id)
            | Self::Resume(id)
            | Self::Trigger { id, .. }
            | Self::TriggerRun { id, .. }
            | Self::Backfill { id, .. }
            | Self::Advance(Advance { id, .. })
            | Self::Start { id, .. } => id,
        }
    }

    /// Checks that a triggered run's parameters are within [`ScheduleRecord::MAX_PARAMS_BYTES`].
    #[doc(hidden)]
    pub fn check_params(params: &BTreeMap<String, String>) -> Result<(), Refusal> {
        let (bytes, limit) = (ScheduleRecord::params_bytes(params), ScheduleRecord::MAX_PARAMS_BYTES);
        if bytes <= limit { Ok(()) } else { Err(Refusal::ParamsTooLarge { bytes, limit }) }
    }

    /// An upper bound on the encoded size of the command's variable-length fields.
    pub fn size(&self) -> usize {
        const TIME_BYTES: usize = 9;
        let variable = match self {
            Self::Put(schedule) => definition_bytes(schedule),
            Self::Define { definition, bundle } | Self::Apply { definition, bundle, .. } => {
                definition_bytes(definition) + size_of_val(bundle.as_slice())
            }
            Self::TriggerRun { params, .. } => ScheduleRecord::params_bytes(params),
            Self::Backfill { times, .. } => times.len() * TIME_BYTES,
            Self::Advance(advance) => (advance.due.len() + 4 * advance.skipped.len()) * TIME_BYTES,
            Self::Start { graph, .. } => graph.as_ref().map_or_else(|cause| cause.len(), |bytes| bytes.len()),
            Self::Delete(_) | Self::Pause(_) | Self::Resume(_) | Self::Trigger { .. } => 0,
        };
        self.id().as_str().len() + variable
    }
}

impl Command {
    /// Defines a schedule without `expect_within`.
    #[expect(deprecated, reason = "callers may match on the released variant")]
    pub fn define_schedule(definition: Schedule, bundle: Option<ContentDigest>) -> Self {
        Self::Schedule(ScheduleCommand::Define { definition: Arc::new(definition), bundle })
    }

    /// The encoded graph that this command submits for a schedule.
    pub fn scheduled_graph(&self) -> Option<&Arc<[u8]>> {
        if let Self::Schedule(ScheduleCommand::Start { graph, .. }) = self { graph.as_ref().ok() } else { None }
    }
}
