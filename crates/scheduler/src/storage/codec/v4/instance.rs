//! The stored form of an instance whose attempts have details.

use std::sync::Arc;

use crate::state::{Extras, History, Instance, Observed};
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v1::snapshot::InstanceStateV1;
use crate::storage::codec::v3::files::OutputsV3;
use crate::storage::codec::v3::flow::StageV3;
use crate::storage::codec::v3::instance::AttemptHistoryV3;
use crate::storage::codec::v3::resources::UsageV3;

frozen! {
    struct InstanceV4 for Instance { state: InstanceStateV1, history: Option<Box<HistoryV4>>, masked: bool, stage: StageV3 }
}
frozen! { struct HistoryV4 for History { attempts: AttemptHistoryV3, extras: Option<Box<ExtrasV4>> } }
frozen! { struct ExtrasV4 for Extras { outputs: Option<Box<OutputsV3>>, observed: Vec<(u64, ObservedV4)> } }
frozen! { struct ObservedV4 for Observed { usage: UsageV3, details: Option<Arc<str>> } }
