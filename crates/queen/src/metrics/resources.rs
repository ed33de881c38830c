//! Metrics about requested, allocated and used resources, and about the secrets that foragers offer.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{Resource, Resources, SecretNames};
use antfarm_scheduler::{ForagerState, State, UsageTotals};

use super::page::Page;

/// The most resources with a series. Graphs choose the names, so their number must be bounded.
const MAX_RESOURCES: usize = 64;

pub(super) fn add(page: &mut Page, state: &State) {
    let (mut capacity, mut allocated) = (Resources::default(), Resources::default());
    for forager in state.foragers() {
        allocated.add(&state.allocated(forager.no), 1);
        if let Some(own) = state.forager_capacity(forager.no).filter(|_| forager.state() == ForagerState::Ready) {
            capacity.add(&own.resources, 1);
        }
    }
    let demand = state.demand();
    let known =
        [Resource::Cpus, Resource::Memory, Resource::Gpus].into_iter().chain(capacity.amounts().map(|(it, _)| it));
    let zeros: BTreeMap<Resource, u128> = known.map(|resource| (resource, 0)).collect();
    let wide = |sum: &Resources| sum.amounts().map(|(resource, amount)| (resource, amount.into())).collect();
    for (name, help, amounts) in [
        ("antfarm_resource_capacity", "CPUs, bytes or units that ready foragers offer.", wide(&capacity)),
        ("antfarm_resource_allocated", "CPUs, bytes or units that open attempts request.", wide(&allocated)),
        ("antfarm_resource_waiting", "CPUs, bytes or units that ready instances request.", demand.amounts),
    ] {
        let all: BTreeMap<_, _> = zeros.clone().into_iter().chain::<BTreeMap<_, _>>(amounts).collect();
        page.gauges(name, help, "resource", all.iter().take(MAX_RESOURCES).map(sample));
    }
    page.gauge("antfarm_resource_waiting_instances", "Ready instances that request resources.", demand.instances);
    let reserved = state.reservations().iter().filter(|it| it.forager.is_some()).count();
    page.gauge("antfarm_reserved_foragers", "Foragers that keep resources free for a large request.", reserved);
    add_usage(page, state);
    add_secrets(page, state);
}

/// A secret that only a lost or draining forager has is reported as 0, so that an alert can name it.
fn add_secrets(page: &mut Page, state: &State) {
    let mut ready = BTreeMap::<&str, u64>::new();
    for forager in state.foragers() {
        for name in state.forager_secrets(forager.no).as_slice() {
            *ready.entry(name).or_default() += u64::from(forager.state() == ForagerState::Ready);
        }
    }
    let help = "Ready foragers that have a secret.";
    page.gauges("antfarm_secret_foragers", help, "secret", ready.into_iter().take(SecretNames::MAX));
}

#[expect(clippy::cast_precision_loss, reason = "Prometheus stores floats")]
fn sample<'a>((resource, amount): (&'a Resource, &u128)) -> (&'a str, f64) {
    (resource.as_str(), *amount as f64 / if *resource == Resource::Cpus { 1_000.0 } else { 1.0 })
}

fn add_usage(page: &mut Page, state: &State) {
    let of = |value: fn(&UsageTotals) -> u64| state.usage_totals().map(move |(tool, it)| (tool.as_str(), value(it)));
    let used = of(|it| it.cpu_ms).map(|(tool, ms)| (tool, Duration::from_millis(ms)));
    let requested = of(|it| it.requested_cpu_us).map(|(tool, us)| (tool, Duration::from_micros(us)));
    page.counters("antfarm_tool_cpu_seconds_total", "CPU time of a tool's programs.", "tool", used);
    let help = "Running time of a tool's programs, multiplied by their requested CPUs.";
    page.counters("antfarm_tool_requested_cpu_seconds_total", help, "tool", requested);
    let help = "Attempts that were killed at their memory limit.";
    page.counters("antfarm_tool_out_of_memory_total", help, "tool", of(|it| it.out_of_memory));
    let help = "Highest memory use of any attempt of a tool.";
    page.gauges("antfarm_tool_peak_memory_bytes", help, "tool", of(|it| it.peak_memory_bytes));
    let help = "Largest memory request of any measured attempt of a tool.";
    page.gauges("antfarm_tool_requested_memory_bytes", help, "tool", of(|it| it.requested_memory_bytes));
}
