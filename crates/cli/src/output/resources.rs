//! Formats requested, allocated and used resources.

use antfarm_client::views::{ForagerResources, UsageSummary};
use antfarm_model::{Resource, Resources};

use super::words;

/// `2 of 8 cpus, 4.0 GiB of 14.0 GiB memory`.
pub(crate) fn allocation(resources: &ForagerResources) -> String {
    let (capacity, allocated) = (Resources::from(&resources.capacity), Resources::from(&resources.allocated));
    let share = |(resource, amount): (Resource, u64)| {
        let text = |amount| if resource == Resource::Memory { words::bytes(amount) } else { resource.format(amount) };
        format!("{} of {} {resource}", text(allocated.amount(&resource)), text(amount))
    };
    capacity.amounts().map(share).collect::<Vec<_>>().join(", ")
}

/// The rows that put CPU time and peak memory beside what was requested.
pub(crate) fn usage_rows(usage: &UsageSummary) -> [(&'static str, String); 2] {
    let cpus = |cpu_us: u64| Resource::Cpus.format(cpu_us / usage.run_ms.max(1));
    let of = |amount: u64, text: String| if amount > 0 { format!(" of {text} requested") } else { String::new() };
    let (time, attempts) = (seconds(usage.cpu_ms), words::count(usage.attempts, "attempt"));
    let (used, requested) =
        (cpus(usage.cpu_ms.saturating_mul(1_000)), of(usage.requested_cpu_us, cpus(usage.requested_cpu_us)));
    let most = if usage.attempts > 1 { "up to " } else { "" };
    let limit = of(usage.requested_memory_bytes, format!("{most}{}", words::bytes(usage.requested_memory_bytes)));
    let killed = (usage.out_of_memory > 0).then(|| format!("; {} killed at their own limit", usage.out_of_memory));
    [
        ("CPU time", format!("{time} in {attempts}; on average {used}{requested} CPUs")),
        ("peak memory", format!("{}{limit}{}", words::bytes(usage.peak_memory_bytes), killed.unwrap_or_default())),
    ]
}

pub(crate) fn seconds(millis: u64) -> String {
    format!("{}.{:02} s", millis / 1_000, millis % 1_000 / 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_attempt_shows_its_exact_request() {
        let usage = UsageSummary {
            attempts: 1,
            cpu_ms: 1,
            run_ms: 9,
            requested_cpu_us: 2_250,
            peak_memory_bytes: 0,
            requested_memory_bytes: 0,
            out_of_memory: 0,
        };
        assert_eq!(usage_rows(&usage)[0].1, "0.00 s in 1 attempt; on average 0.111 of 0.25 requested CPUs");
    }
}
