//! The stored forms of schedule commands and records.

use std::sync::Arc;

use antfarm_model::{CatchUp, Name, Overlap, Schedule, Timing};

use crate::collections::Memo;
use crate::command::ScheduleCommand;
use crate::state::{
    Advance, Next, Pause, Queued, Run, RunKind, RunOutcome, RunRecord, RunTotals, ScheduleRecord, SkipReason, Times,
    Trigger,
};
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v1::snapshot::GraphStateV1;
use crate::storage::snapshot::SchedulesRecord;

frozen! {
    enum ScheduleCommandV2 for ScheduleCommand {
        Put(definition: Box<ScheduleV2>),
        Delete(id: Name),
        Pause(id: Name),
        Resume(id: Name),
        Trigger { id: Name, request: u64 },
        Backfill { id: Name, version: u64, times: Vec<u64> },
        Advance(advance: AdvanceV2),
        Start { id: Name, version: u64, run: RunV2, graph: Result<Arc<[u8]>, Arc<str>> },
    }
    except ScheduleCommand::Define { .. } | ScheduleCommand::TriggerRun { .. } | ScheduleCommand::Apply { .. }
}

frozen! {
    struct AdvanceV2 for Advance {
        id: Name,
        version: u64,
        cursor: u64,
        skipped: Vec<(TimesV2, SkipReasonV2)>,
        due: Vec<u64>,
        next: Option<u64>,
    }
}

frozen! {
    struct ScheduleV2 for Schedule {
        id: Name,
        timing: TimingV2,
        timezone: Arc<str>,
        overlap: OverlapV2,
        catch_up: CatchUpV2,
        graph: Arc<str>,
        params: Vec<(Arc<str>, Arc<str>)>,
    }
}

frozen! {
    enum SchedulesRecordV2 for SchedulesRecord { Schedule(record: Box<ScheduleRecordV2>), Owner { graph: u64, id: Name } }
}

frozen! {
    struct ScheduleRecordV2 for ScheduleRecord {
        definition: Box<ScheduleV2>,
        revision: u64,
        version: u64,
        created_at: u64,
        updated_at: u64,
        pause: PauseV2,
        cursor: u64,
        next: NextV2,
        former: Option<(Box<ScheduleV2>, u64)>,
        resumed_at: Option<u64>,
        queue: Vec<QueuedV2>,
        history: Vec<RunRecordV2>,
        totals: RunTotalsV2,
        triggers: Vec<TriggerV2>,
        covered: Vec<(u64, u64)>,
        digest: (),
    }
    except bundle, expect_within, earlier, reported
}

frozen! {
    enum RunOutcomeV2 for RunOutcome {
        Started { graph: u64, id: Name, at: u64, end: Option<(GraphStateV1, u64)> },
        Skipped(reason: SkipReasonV2),
        Failed(cause: Arc<str>),
    }
}

frozen! { enum TimingV2 for Timing { Cron(expression: Arc<str>), Every(interval: u64) } }
frozen! { enum OverlapV2 for Overlap { Skip, Queue, Allow } }
frozen! { enum CatchUpV2 for CatchUp { Latest, All, None } }
frozen! { enum NextV2 for Next { Unknown, At(time: u64), Never } }
frozen! { enum PauseV2 for Pause { None, Requested, Restore } }
frozen! { enum RunKindV2 for RunKind { Scheduled, Backfill, Manual } }
frozen! { enum SkipReasonV2 for SkipReason { Overlap, QueueFull, Missed, Paused, Restored } }
frozen! { struct RunV2 for Run { time: u64, kind: RunKindV2 } }
frozen! { struct TriggerV2 for Trigger { request: u64, time: u64 } except repeats, has_params }
frozen! { struct QueuedV2 for Queued { run: RunV2, after: u64 } except params }
frozen! { struct TimesV2 for Times { first: u64, last: u64, count: u64, is_exact: bool } }
frozen! { struct RunRecordV2 for RunRecord { times: TimesV2, kind: RunKindV2, outcome: RunOutcomeV2 } }
frozen! { struct RunTotalsV2 for RunTotals { started: u64, skipped: u64, failed: u64 } }

impl<T> Frozen<Memo<T>> for () {
    fn freeze(_: &Memo<T>) {}

    fn thaw(self) -> Memo<T> {
        Memo::default()
    }
}

impl Frozen<String> for Arc<str> {
    fn freeze(live: &String) -> Self {
        live.as_str().into()
    }

    fn thaw(self) -> String {
        self.to_string()
    }
}

impl Frozen<Self> for Result<Arc<[u8]>, Arc<str>> {
    fn freeze(live: &Self) -> Self {
        live.clone()
    }

    fn thaw(self) -> Self {
        self
    }
}
