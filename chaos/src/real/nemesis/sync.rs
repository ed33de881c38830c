//! Slows or stalls the syncs of queens. The preloaded library's count of delayed syncs confirms the fault.

use std::time::{Duration, Instant};

use super::injection::{Confirmation, Injection, await_effect};
use crate::history::{DiskStep, Goal};
use crate::real::closing::{fresh_graph, submit};
use crate::real::slow_disk::SlowDisk;

/// The sync delays to choose from. 250 ms is the supported limit.
const DELAYS_MS: [u64; 4] = [20, 100, 250, 600];

/// How long a disk stalls. It exceeds the time after which L6 requires a leader with a stalled disk to step down.
const STALL_DURATION: Duration = Duration::from_secs(6);

pub(super) fn slow(injection: &mut Injection<'_>) -> Confirmation {
    let delay_ms = injection.choose(&DELAYS_MS);
    let before = delayed_syncs(injection)?;
    set_delay(injection, Duration::from_millis(delay_ms))?;
    let delayed = injection.hold_and_count(|| Ok(delayed_syncs(injection)? - before))?;
    set_delay(injection, Duration::ZERO)?;
    Ok(delayed.map(|delayed| format!("{delayed} syncs delayed by {delay_ms} ms")))
}

/// Blocks every sync. The other queens must accept a submission meanwhile, and a stalled leader must step down.
pub(super) fn stall(injection: &mut Injection<'_>) -> Confirmation {
    let stalled = begin_stall(injection)?;
    if stalled.is_some() {
        let began = Instant::now();
        injection.record_disk(DiskStep::Stalled)?;
        let (harness, other) = (injection.harness, injection.cluster.queen_after(injection.queen()?));
        let id = format!("during-fault-{}", injection.number);
        let (graph, mut client) = (fresh_graph(&id), harness.recorder.writer(id));
        injection.expect(Goal::ServesAgain, || submit(harness, &mut client, other, &graph));
        std::thread::sleep(STALL_DURATION.saturating_sub(began.elapsed()));
        injection.record_disk(DiskStep::Resumed)?;
    }
    set_delay(injection, Duration::ZERO)?;
    Ok(stalled.map(|stalled| format!("{stalled} syncs held for {STALL_DURATION:?}")))
}

/// Stalls the victims' disks and waits until a sync hangs. Returns the number of hanging syncs.
pub(super) fn begin_stall(injection: &Injection<'_>) -> anyhow::Result<Option<u64>> {
    let before = delayed_syncs(injection)?;
    set_delay(injection, SlowDisk::STALL)?;
    await_effect(|| Ok(delayed_syncs(injection)? - before))
}

pub(super) fn set_delay(injection: &Injection<'_>, delay: Duration) -> anyhow::Result<()> {
    injection.victims.iter().try_for_each(|victim| injection.cluster.machine(victim)?.disk()?.set(delay))
}

fn delayed_syncs(injection: &Injection<'_>) -> anyhow::Result<u64> {
    injection.victims.iter().map(|victim| Ok(injection.cluster.machine(victim)?.disk()?.delayed_syncs())).sum()
}
