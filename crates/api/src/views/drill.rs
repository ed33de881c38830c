//! Responses about drills.

use serde::{Deserialize, Serialize};

use super::Alarm;
use crate::{DrillState, FaultKind};

/// What a drill needs to know about the responding queen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DrillStatus {
    /// The member id.
    pub member: u64,
    /// Changes whenever the queen restarts.
    pub process: String,
    /// Whether its configuration allows faults.
    pub enabled: bool,
    /// The leader, if this queen has recently heard from it or leads a quorum.
    pub leader: Option<u64>,
    /// The current term.
    pub term: u64,
    /// Last log index it applied.
    pub applied_index: u64,
    /// The alarms that it has raised itself.
    pub alarms: Vec<Alarm>,
    /// Up to 16 foragers that are neither lost nor stopped, and send no heartbeats to this queen.
    pub missing_foragers: Vec<String>,
    /// The longest expected failover from a silent leader, from the election timeouts and the measured latency.
    pub failover_ms: u64,
    /// The longest fault that it accepts, which is too short for a lease to expire.
    pub max_fault_ms: u64,
    /// The latest fault of this process.
    pub fault: Option<FaultView>,
    /// The running drill, or the one that ended last.
    pub drill: Option<DrillView>,
}

/// A drill.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = Drill))]
pub struct DrillView {
    /// The drill id.
    pub id: String,
    /// What it does.
    pub plan: String,
    /// The current state.
    pub state: DrillState,
    /// Whether any of its graphs, foragers or tools exist.
    pub has_canaries: bool,
}

/// A fault that a queen injected into itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = InjectedFault))]
pub struct FaultView {
    /// Counts the faults of this process, from 1.
    pub number: u64,
    /// The fault.
    pub kind: FaultKind,
    /// Microseconds from the arrival of the request to the start of the fault.
    pub delay_us: u64,
    /// Whether it has neither expired nor been healed.
    pub active: bool,
    /// Whether `isolate` or `delay_canaries` has held back any traffic.
    pub held_traffic: bool,
}
