//! Steps the wall clocks of queens, and steps them back. The clock skew that a victim reports confirms the fault.

use super::injection::{Confirmation, Injection};
use super::status::cluster_status;

const YEAR: i64 = 365 * 86_400;

const STEPS_SECONDS: [i64; 6] = [-YEAR, -3_600, -10, 10, 3_600, YEAR];

pub(super) fn step(injection: &mut Injection<'_>) -> Confirmation {
    let (step, queen) = (injection.choose(&STEPS_SECONDS), injection.queen()?);
    set_offset(injection, step)?;
    let skew_ms = injection.hold_and_count(|| {
        let status = cluster_status(injection.cluster, queen).unwrap_or_default();
        let members = status["members"].as_array().into_iter().flatten();
        let skews = members.filter_map(|member| member["clock_skew_ms"].as_i64().map(i64::unsigned_abs));
        Ok(skews.filter(|skew_ms| *skew_ms >= step.unsigned_abs() * 500).max().unwrap_or(0))
    })?;
    set_offset(injection, 0)?;
    Ok(skew_ms.map(|skew_ms| format!("a skew of {skew_ms} ms after a step of {step} s")))
}

fn set_offset(injection: &Injection<'_>, seconds: i64) -> anyhow::Result<()> {
    injection.victims.iter().try_for_each(|victim| injection.cluster.machine(victim)?.clock()?.set(seconds))
}
