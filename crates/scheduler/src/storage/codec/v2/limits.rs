//! The stored forms of tool limits, labels and scheduling policies.

use antfarm_model::{Name, Order, Placement, Rate, ToolLimits};

use crate::command::LimitedTool;
use crate::state::Limiter;
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v1::values::ManifestV1;

pub(super) type LabelsV2 = Vec<(Name, String)>;

frozen! { struct RateV2 for Rate { count: u32, per: u64, burst: u32 } }
frozen! { struct ToolLimitsV2 for ToolLimits { max_concurrent: Option<u32>, rate: Option<RateV2> } }
frozen! { struct LimitedToolV2 for LimitedTool { manifest: ManifestV1, grace: Option<u64>, limits: ToolLimitsV2 } }
frozen! { struct LimiterV2 for Limiter { limits: ToolLimitsV2, due_us: u64, starts: Vec<(u64, u32)> } }
frozen! { enum OrderV2 for Order { Deadline, Fair } }
frozen! { enum PlacementV2 for Placement { RegistryOrder, LeastLoaded, Spread } }
