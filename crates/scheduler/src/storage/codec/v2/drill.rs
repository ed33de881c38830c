//! The stored forms of drill commands and of the drill record.

use std::sync::Arc;

use antfarm_model::DrillId;

use crate::command::DrillCommand;
use crate::state::{Drill, DrillOutcome};
use crate::storage::codec::frozen::{Frozen, frozen, unwrapped};

unwrapped!(u64: DrillId);

frozen! {
    enum DrillCommandV2 for DrillCommand {
        Start { id: u64, plan: Arc<str>, ttl: u64 },
        Renew { id: u64, ttl: u64 },
        End { id: u64, outcome: DrillOutcomeV2 },
    }
    except DrillCommand::Finish { .. }
}

frozen! { struct DrillV2 for Drill { id: u64, plan: Arc<str>, expires_at: u64, outcome: Option<DrillOutcomeV2> } }
frozen! { enum DrillOutcomeV2 for DrillOutcome { Passed, Failed, Aborted, Expired } }
