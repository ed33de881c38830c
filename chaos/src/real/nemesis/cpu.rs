//! Starves one process of CPU time. The kernel's count of throttled periods confirms the fault.

use std::time::Duration;

use anyhow::Context;

use super::injection::{Confirmation, Injection};
use crate::real::cpu_quota::{CpuQuota, PERIOD};

/// The CPU quotas per period to choose from. The kernel's minimum is 1 ms.
const QUOTAS_MS: [u64; 2] = [1, 2];

pub(super) fn starve(injection: &mut Injection<'_>) -> Confirmation {
    let quota = Duration::from_millis(injection.choose(&QUOTAS_MS));
    let pid = injection.cluster.process(&injection.victim())?.pid().context("the victim is not running")?;
    let group = CpuQuota::new(quota)?;
    group.confine(pid)?;
    let throttled = injection.hold_and_count(|| group.throttled_periods())?;
    Ok(throttled.map(|periods| format!("throttled in {periods} periods at {quota:?} per {PERIOD:?}")))
}
