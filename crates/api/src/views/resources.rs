//! Responses about CPUs, memory and other resources.

use std::collections::BTreeMap;

use antfarm_model::{Name, Resources};
use serde::{Deserialize, Serialize};

/// Amounts of resources.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Amounts {
    /// Thousandths of a CPU.
    pub millicpus: u64,
    /// Memory in bytes.
    pub memory_bytes: u64,
    /// GPUs.
    pub gpus: u64,
    /// The other resources; omitted if there are none.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub named: BTreeMap<String, u64>,
}

/// A forager's resources.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ForagerResources {
    /// What the forager offers.
    pub capacity: Amounts,
    /// The sum of the requests of its open attempts.
    pub allocated: Amounts,
    /// How it limits programs: `cgroup`, `watch` or `none`.
    pub enforcement: String,
    /// The instance for which it keeps resources free, as `GRAPH/NODE`; omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reserved_for: Option<String>,
}

/// What a node requests, and what its programs used.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct NodeResources {
    /// The request of each attempt, including the manifest's defaults; omitted if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request: Option<Amounts>,
    /// The totals over the listed attempts of the instance, or of all instances; omitted if none was measured.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub used: Option<UsageSummary>,
    /// The measured attempts, the oldest first; omitted for a whole array.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub attempts: Vec<AttemptUsage>,
}

/// What all processes of one attempt used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct AttemptUsage {
    /// The attempt's fencing token.
    pub fence: u64,
    /// User and system CPU time in milliseconds.
    pub cpu_ms: u64,
    /// The program's running time in milliseconds.
    pub run_ms: u64,
    /// The most memory in use at one time.
    pub peak_memory_bytes: u64,
    /// Whether the program was killed at its memory limit.
    pub out_of_memory: bool,
}

/// What several attempts used and requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct UsageSummary {
    /// The number of measured attempts.
    pub attempts: u64,
    /// Their CPU time in milliseconds.
    pub cpu_ms: u64,
    /// Their running time in milliseconds.
    pub run_ms: u64,
    /// Their running time in microseconds, multiplied by the CPUs that each requested.
    pub requested_cpu_us: u64,
    /// The highest memory use of any of them.
    pub peak_memory_bytes: u64,
    /// The largest memory request of any of them.
    pub requested_memory_bytes: u64,
    /// How many were killed at their memory limit.
    pub out_of_memory: u64,
}

impl From<&Resources> for Amounts {
    fn from(resources: &Resources) -> Self {
        Self {
            millicpus: resources.millicpus.unwrap_or(0),
            memory_bytes: resources.memory_bytes.unwrap_or(0),
            gpus: resources.gpus.unwrap_or(0),
            named: resources.named.iter().map(|(name, amount)| (name.to_string(), *amount)).collect(),
        }
    }
}

impl From<&Amounts> for Resources {
    /// Leaves out zeros and invalid names.
    fn from(Amounts { millicpus, memory_bytes, gpus, named }: &Amounts) -> Self {
        let named = named.iter().filter_map(|(name, amount)| Some((Name::new(name).ok()?, *amount))).collect();
        Self { millicpus: Some(*millicpus), memory_bytes: Some(*memory_bytes), gpus: Some(*gpus), named }
            .or(&Self::default())
    }
}
