//! The stored forms of drill results.

use std::sync::Arc;

use antfarm_model::Name;

use crate::state::{DrillHistory, DrillResult, DrillRun};
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v2::drill::DrillOutcomeV2;

frozen! { struct DrillHistoryV3 for DrillHistory { runs: Vec<DrillRunV3>, last_passes: Vec<(Name, u64)> } }

frozen! {
    struct DrillRunV3 for DrillRun {
        id: u64, plan: Arc<str>, outcome: DrillOutcomeV2, ended_at: u64, results: Vec<DrillResultV3>,
    }
}

frozen! {
    struct DrillResultV3 for DrillResult {
        name: Name, outcome: DrillOutcomeV2, trials: u32, write_gap: Option<u64>, detail: Arc<str>,
    }
}
