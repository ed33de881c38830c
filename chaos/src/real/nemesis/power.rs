//! Power loss: queens are killed in the middle of a sync, and their disks drop unsynced data.
//!
//! The dropped bytes and the files that changed as a result confirm the fault.

use std::thread::sleep;
use std::time::Duration;

use super::injection::{Confirmation, Injection, await_effect};
use super::sync::{begin_stall, set_delay};
use crate::real::backup::Backup;

/// How long syncs hang before the power fails. This gives a faulty queen time to acknowledge unsynced writes.
const LAST_SYNC: Duration = Duration::from_millis(150);

pub(super) fn cut(injection: &mut Injection<'_>) -> Confirmation {
    let victims = injection.victims.clone();
    await_effect(|| stall_on_unsynced_data(injection))?;
    for victim in &victims {
        injection.kill(victim)?;
    }
    set_delay(injection, Duration::ZERO)?;
    let (mut bytes, mut files) = (0, 0);
    for victim in &victims {
        let machine = injection.cluster.machine(victim)?;
        let remains = machine.volume()?.after_power_loss(&mut injection.random);
        bytes += remains.lost_bytes;
        files += Backup(remains.files).restore(&machine.data)?;
    }
    sleep(injection.hold / 2);
    for victim in &victims {
        injection.cluster.start(victim)?;
    }
    Ok((bytes > 0 && files > 0).then(|| format!("{bytes} unsynced bytes dropped from {files} files")))
}

/// Stalls the victims' disks and returns how many hold unsynced data. If none does, as can happen during startup, ends
/// the stall.
fn stall_on_unsynced_data(injection: &Injection<'_>) -> anyhow::Result<u64> {
    begin_stall(injection)?;
    sleep(LAST_SYNC);
    let mut count = 0;
    for victim in &injection.victims {
        count += u64::from(injection.cluster.machine(victim)?.volume()?.unsynced_bytes() > 0);
    }
    if count == 0 {
        set_delay(injection, Duration::ZERO)?;
        sleep(LAST_SYNC);
    }
    Ok(count)
}
