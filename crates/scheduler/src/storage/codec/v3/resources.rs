//! The stored forms of requests, capacities, reservations and usage.

use antfarm_model::{Enforcement, Name, ResourceUsage, Resources};

use crate::command::ResourceCommand;
use crate::state::{ForagerCapacity, Observed, Reservation, Tool, UsageTotals};
use crate::storage::codec::frozen::{Frozen, frozen};
use crate::storage::codec::v1::values::{AttemptIdV1, InstanceIdV1, ManifestV1};
use crate::storage::codec::v2::limits::ToolLimitsV2;
use crate::storage::snapshot::ResourceRecord;

frozen! {
    enum ResourceCommandV3 for ResourceCommand {
        SetCapacity { forager: u32, incarnation: u64, capacity: Option<Box<CapacityV3>> },
        Reserve(all: Vec<ReservationV3>),
        ReportUsage { forager: u32, usages: Vec<(AttemptIdV1, ObservedV3)> },
    }
}

frozen! {
    enum ResourceRecordV3 for ResourceRecord {
        Tool { tool: u32, resources: Option<Box<ResourcesV3>>, usage: UsageTotalsV3 },
        GraphTool { graph: u64, tool: u32, resources: Box<ResourcesV3> },
        Capacity { forager: u32, capacity: Box<CapacityV3> },
        Reservation(reservation: ReservationV3),
    }
}

frozen! {
    struct ToolV3 for Tool {
        manifest: ManifestV1,
        disconnect_grace: Option<u64>,
        limits: ToolLimitsV2,
        resources: ResourcesV3,
    }
}

frozen! {
    struct ResourcesV3 for Resources {
        millicpus: Option<u64>,
        memory_bytes: Option<u64>,
        gpus: Option<u64>,
        named: Vec<(Name, u64)>,
    }
}

frozen! {
    struct UsageTotalsV3 for UsageTotals {
        attempts: u64,
        cpu_ms: u64,
        run_ms: u64,
        requested_cpu_us: u64,
        peak_memory_bytes: u64,
        requested_memory_bytes: u64,
        out_of_memory: u64,
    }
}

frozen! {
    struct ReservationV3 for Reservation {
        instance: InstanceIdV1,
        request: ResourcesV3,
        since: u64,
        forager: Option<u32>,
    }
}

frozen! { struct CapacityV3 for ForagerCapacity { resources: ResourcesV3, enforcement: EnforcementV3 } }
frozen! { enum EnforcementV3 for Enforcement { None, Watch, Cgroup } }
frozen! { struct ObservedV3 for Observed { usage: UsageV3 } except details }
frozen! { struct UsageV3 for ResourceUsage { cpu_ms: u64, run_ms: u64, peak_memory_bytes: u64, out_of_memory: bool } }
