//! The stored form of a schedule with its health, and with triggers that have parameters or repeat a past time.

use std::sync::Arc;

use crate::state::{HealthStatus, Queued, Reported, ScheduleRecord, Streak, Trigger};
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v2::schedule::{NextV2, PauseV2, RunRecordV2, RunTotalsV2, RunV2, ScheduleV2};

pub(super) type ParamsV4 = Vec<(Arc<str>, Arc<str>)>;

frozen! { struct TriggerV4 for Trigger { request: u64, time: u64, repeats: Option<u64>, has_params: bool } }
frozen! { struct StreakV4 for Streak { last_success: Option<u64>, failures: u64 } }
frozen! { enum HealthStatusV4 for HealthStatus { Ok, Failing, Late } }
frozen! { struct ReportedV4 for Reported { status: HealthStatusV4, last_success: Option<u64> } }
frozen! { struct QueuedV4 for Queued { run: RunV2, after: u64, params: ParamsV4 } }

frozen! {
    struct ScheduleRecordV4 for ScheduleRecord {
        definition: Box<ScheduleV2>,
        bundle: Option<[u8; 32]>,
        revision: u64,
        version: u64,
        created_at: u64,
        updated_at: u64,
        pause: PauseV2,
        cursor: u64,
        next: NextV2,
        former: Option<(Box<ScheduleV2>, u64)>,
        resumed_at: Option<u64>,
        queue: Vec<QueuedV4>,
        history: Vec<RunRecordV2>,
        totals: RunTotalsV2,
        triggers: Vec<TriggerV4>,
        covered: Vec<(u64, u64)>,
        expect_within: Option<u64>,
        earlier: StreakV4,
        reported: ReportedV4,
        digest: (),
    }
}
