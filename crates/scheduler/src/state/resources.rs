//! The records about CPUs, memory and other resources: capacities, reservations and measured usage.

use std::sync::Arc;

use antfarm_model::{Elapsed, Enforcement, ForagerNo, ResourceUsage, Resources, Span};
use serde::{Deserialize, Serialize};

use super::InstanceId;

/// The resources that a forager offers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ForagerCapacity {
    /// What the requests of its open attempts may add up to.
    pub resources: Resources,
    /// How it keeps programs within their requests.
    pub enforcement: Enforcement,
}

/// Protects an instance that is next in line, but fits on no forager, from being overtaken forever.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reservation {
    /// The waiting instance.
    pub instance: InstanceId,
    /// Its request.
    pub request: Resources,
    /// When the leader found it waiting.
    pub since: Elapsed,
    /// The forager that keeps the request free. There is none while smaller instances may still overtake.
    pub forager: Option<ForagerNo>,
}

impl Reservation {
    /// The least time for which smaller instances may overtake.
    pub const DELAY: Span = Span::from_secs(5);
}

/// What a forager observed about the program of one attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observed {
    /// What the program used.
    pub usage: ResourceUsage,
    /// Everything else, as a JSON object that only the API reads. It needs feature level 4.
    pub details: Option<Arc<str>>,
}

impl Observed {
    /// The maximum length of `details`. Longer ones are not recorded.
    pub const MAX_DETAILS_BYTES: usize = 1 << 10;

    pub(crate) fn details_bytes(&self) -> usize {
        self.details.as_deref().map_or(0, |json| 2 * size_of::<usize>() + json.len())
    }
}

impl From<ResourceUsage> for Observed {
    fn from(usage: ResourceUsage) -> Self {
        Self { usage, details: None }
    }
}

/// What all measured attempts of a tool have used and requested.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct UsageTotals {
    /// The number of attempts.
    pub attempts: u64,
    /// Their CPU time.
    pub cpu_ms: u64,
    /// Their running time.
    pub run_ms: u64,
    /// Their running time, multiplied by the CPUs that each requested.
    pub requested_cpu_us: u64,
    /// The highest memory use of any of them.
    pub peak_memory_bytes: u64,
    /// The largest memory request of any of them.
    pub requested_memory_bytes: u64,
    /// How many were killed at their memory limit.
    pub out_of_memory: u64,
}

impl UsageTotals {
    /// Counts one more attempt.
    pub fn add(&mut self, usage: &ResourceUsage, request: &Resources) {
        let requested = usage.run_ms.saturating_mul(request.millicpus.unwrap_or(0));
        *self = Self {
            attempts: self.attempts.saturating_add(1),
            cpu_ms: self.cpu_ms.saturating_add(usage.cpu_ms),
            run_ms: self.run_ms.saturating_add(usage.run_ms),
            requested_cpu_us: self.requested_cpu_us.saturating_add(requested),
            peak_memory_bytes: self.peak_memory_bytes.max(usage.peak_memory_bytes),
            requested_memory_bytes: self.requested_memory_bytes.max(request.memory_bytes.unwrap_or(0)),
            out_of_memory: self.out_of_memory.saturating_add(usage.out_of_memory.into()),
        };
    }
}
