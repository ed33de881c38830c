//! Makes a queen's disk return errors or run out of space.

use std::thread::sleep;

use anyhow::ensure;

use super::injection::{Confirmation, Injection, await_effect};
use super::status::{cluster_status, has_alarm};
use crate::crash_states::Condition;
use crate::history::{DiskStep, Goal};
use crate::real::backup::Backup;

/// Makes every write and sync fail with `EIO`.
pub(super) fn fail(injection: &mut Injection<'_>) -> Confirmation {
    refuse_writes(injection, Condition::Failing, "EIO")
}

/// Makes every write and sync fail with `ENOSPC`.
pub(super) fn exhaust(injection: &mut Injection<'_>) -> Confirmation {
    refuse_writes(injection, Condition::Exhausted, "ENOSPC")
}

/// Takes all free space once, as another program might. The queen may continue by releasing its reserved space, and
/// exits if a write fails first.
///
/// The `low_disk` alarm or a failed write confirms the fault.
pub(super) fn fill(injection: &mut Injection<'_>) -> Confirmation {
    let (cluster, victim, queen) = (injection.cluster, injection.victim(), injection.queen()?);
    let volume = cluster.machine(&victim)?.volume()?;
    let is_alarmed = || cluster_status(cluster, queen).map(|status| has_alarm(&status, "low_disk", queen));
    volume.health.set(Condition::Limited(volume.used_bytes()));
    let noticed =
        injection.hold_and_count(|| Ok(volume.health.failures() + u64::from(is_alarmed().unwrap_or(false))))?;
    let failures = volume.health.failures();
    volume.health.set(Condition::Healthy);
    if failures > 0 {
        return restart_after_failure(injection, &format!("{failures} operations failed with ENOSPC"));
    }
    injection.expect(Goal::Maintenance, || {
        ensure!(!is_alarmed()?, "{victim} still raises low_disk");
        Ok(())
    });
    Ok(noticed.map(|_| "the low_disk alarm".to_owned()))
}

/// Makes every write fail, after which the queen must exit. The count of failed operations confirms the fault.
fn refuse_writes(injection: &mut Injection<'_>, condition: Condition, error: &str) -> Confirmation {
    let health = &injection.cluster.machine(&injection.victim())?.volume()?.health;
    health.set(condition);
    let Some(failures) = await_effect(|| Ok(health.failures()))? else {
        health.set(Condition::Healthy);
        return Ok(None);
    };
    restart_after_failure(injection, &format!("{failures} operations failed with {error}"))
}

/// Waits for the queen to exit, and restarts it on a repaired disk. Unsynced data may be dropped, as Linux may do after
/// a failed sync.
fn restart_after_failure(injection: &mut Injection<'_>, failure: &str) -> Confirmation {
    let victim = injection.victim();
    let machine = injection.cluster.machine(&victim)?;
    injection.record_disk(DiskStep::Failed { what: failure.to_owned() })?;
    let status = injection.expect_exit(Goal::FailStop, &victim)?;
    // The exit status must be nonzero, because a supervisor does not restart a queen that reports success.
    if let Some(status) = status.filter(|status| status.success() || status.code().is_none()) {
        injection.record_crash(&victim, status)?;
    }
    machine.volume()?.health.set(Condition::Healthy);
    Backup(machine.volume()?.after_power_loss(&mut injection.random).files).restore(&machine.data)?;
    sleep(injection.hold / 2);
    injection.cluster.start(&victim)?;
    Ok(Some(status.map_or_else(|| failure.to_owned(), |status| format!("{failure}; {status}"))))
}
