//! Responses about drills.

use serde::{Deserialize, Serialize};

use super::Alarm;
use crate::{DrillState, FaultKind};

/// The responding queen's readiness for a drill.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DrillStatus {
    /// The member id.
    pub member: u64,
    /// A random id of the queen's process, which changes on every restart.
    pub process: String,
    /// Whether this queen's configuration allows fault injection.
    pub enabled: bool,
    /// The leader's id, if this queen has had recent contact with the leader or is itself a leader with a quorum.
    pub leader: Option<u64>,
    /// The current term.
    pub term: u64,
    /// The highest log index that this queen has applied.
    pub applied_index: u64,
    /// The alarms that this queen has raised, excluding those of other members.
    pub alarms: Vec<Alarm>,
    /// Up to 16 foragers that send no heartbeats to this queen, although they are not lost, stopped or revoked.
    pub missing_foragers: Vec<String>,
    /// The longest expected failover after a leader becomes unresponsive, computed from the election timeouts and the
    /// measured latency.
    pub failover_ms: u64,
    /// The longest fault duration that this queen accepts. It is short enough that no lease expires.
    pub max_fault_ms: u64,
    /// The latest fault injected into this process.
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
    /// A description of the drill's plan.
    pub plan: String,
    /// The current state.
    pub state: DrillState,
    /// Whether any of the drill's canary graphs, foragers or tools exist.
    pub has_canaries: bool,
}

/// A fault that a queen injected into itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = InjectedFault))]
pub struct FaultView {
    /// The fault's sequence number within this process, starting at 1.
    pub number: u64,
    /// The kind of fault.
    pub kind: FaultKind,
    /// Microseconds from the arrival of the request to the start of the fault.
    pub delay_us: u64,
    /// Whether the fault has neither expired nor been healed.
    pub active: bool,
    /// Whether the fault has stalled any traffic. Always false for a fault of the whole process.
    pub held_traffic: bool,
}

/// The results that the cluster keeps, from feature level 3.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DrillResults {
    /// The latest 50 runs that have ended, newest first.
    pub runs: Vec<DrillRunView>,
    /// The last pass of each drill, by name, even if its run is no longer kept.
    pub last_passes: Vec<DrillPass>,
}

/// A run of one or more drills that has ended.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = DrillRun))]
pub struct DrillRunView {
    /// The drill id.
    pub id: String,
    /// A description of the plan.
    pub plan: String,
    /// How the run ended.
    pub state: DrillState,
    /// When the run ended, in RFC 3339.
    pub ended_at: String,
    /// One result for each drill that began. Empty if the run expired, or if its client reported none.
    pub results: Vec<DrillResultView>,
}

/// What a client measured in one drill of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema), schema(as = DrillResult))]
pub struct DrillResultView {
    /// The drill's name, such as `kill-leader`. Any valid name is accepted.
    pub name: String,
    /// `passed`, `failed` or `aborted`.
    pub state: DrillState,
    /// The number of completed trials.
    pub trials: u32,
    /// The longest write gap, if one was measured.
    #[serde(default)]
    pub write_gap_ms: Option<u64>,
    /// What the drill observed, or why it did not pass; at most 256 bytes.
    #[serde(default)]
    pub detail: String,
}

impl DrillResultView {
    /// The size limit of `detail`.
    pub const MAX_DETAIL_BYTES: usize = 256;
}

/// The last time that a drill passed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct DrillPass {
    /// The drill's name.
    pub name: String,
    /// When its run ended, in RFC 3339.
    pub passed_at: String,
    /// Milliseconds since then.
    pub age_ms: u64,
}
