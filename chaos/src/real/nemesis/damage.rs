//! Damages the data directory of a killed queen, which must refuse to start. The intact files are then put back.
//!
//! The changed file and the queen's error message confirm the fault.

use std::path::{Path, PathBuf};

use anyhow::Context;

use super::injection::{Confirmation, Injection, await_effect};
use super::status::{applied, last_index};
use crate::crash_states::Engine;
use crate::history::{DiskStep, Goal};
use crate::real::backup::Backup;

/// The offset of a byte within the first record of a segment file.
const FIRST_RECORD: usize = 550;

/// Text in the error with which a queen refuses damaged data. An exit without this text is recorded as a crash.
const REFUSAL: &str = " is damaged: ";

#[derive(Debug, Clone, Copy)]
enum Damage {
    LogRemoved,
    LogTruncated,
    /// A bit is flipped in the log. Used only with the segment engine, because sled does not detect every flipped bit.
    LogBitFlipped,
    SnapshotBitFlipped,
}

pub(super) fn damage(injection: &mut Injection<'_>) -> Confirmation {
    let victim = injection.victim();
    let data = &injection.cluster.machine(&victim)?.data;
    // Wait until the queen's newest log segment holds an acknowledged entry. A queen opens a new segment at each start,
    // and damage to a segment without such an entry is harmless.
    let (cluster, queen) = (injection.cluster, injection.queen()?);
    let Some(last) = await_effect(|| Ok(last_index(cluster, queen).unwrap_or(0)))? else { return Ok(None) };
    if await_effect(|| Ok(applied(cluster, queen).unwrap_or(0).saturating_sub(last + 1)))?.is_none() {
        return Ok(None);
    }
    injection.kill(&victim)?;
    let intact = Backup::read(data)?;
    let choices = possible_damage(&intact, injection.cluster.setup.engine)?;
    let (damage, file) = &choices[injection.random.pick(choices.len()).unwrap_or(0)];
    let changed = damaged(&intact, *damage, file)?.restore(data)?;
    injection.record_disk(DiskStep::Damaged { file: file.display().to_string(), how: format!("{damage:?}") })?;

    injection.cluster.start(&victim)?;
    let Some(status) = injection.expect_exit(Goal::DamageRefused, &victim)? else {
        // The queen did not refuse the damaged data and has changed it, so the intact copy is out of date.
        injection.cluster.start(&victim)?;
        return Ok(Some(format!("{damage:?} in {}", file.display())));
    };
    let process = cluster.process(&victim)?;
    if status.success() || !std::fs::read_to_string(process.log(process.life()))?.contains(REFUSAL) {
        injection.record_crash(&victim, status)?;
    }
    intact.restore(data)?;
    injection.cluster.start(&victim)?;
    Ok((changed > 0).then(|| format!("{damage:?} in {}; {status}", file.display())))
}

/// The kinds of damage that the queen must detect at its next start, each with the file to damage.
fn possible_damage(data: &Backup, engine: Engine) -> anyhow::Result<Vec<(Damage, PathBuf)>> {
    let last = |suffix: &str| data.0.keys().rfind(|path| path.to_string_lossy().ends_with(suffix)).cloned();
    let mut choices = Vec::new();
    let log = match engine {
        Engine::Segments => last(".segment"),
        Engine::Sled => last("/db"),
    };
    let log = log.with_context(|| format!("no log among {:?}", data.0.keys()))?;
    choices.extend([(Damage::LogRemoved, log.clone()), (Damage::LogTruncated, log.clone())]);
    choices.extend((engine == Engine::Segments).then_some((Damage::LogBitFlipped, log)));
    choices.extend(last(".snap").map(|file| (Damage::SnapshotBitFlipped, file)));
    Ok(choices)
}

fn damaged(intact: &Backup, damage: Damage, file: &Path) -> anyhow::Result<Backup> {
    let mut data = intact.clone();
    let content = data.0.get_mut(file).context("the file is part of the backup")?;
    let middle = content.len() / 2;
    match damage {
        Damage::LogRemoved => drop(data.0.remove(file)),
        Damage::LogTruncated => content.truncate(FIRST_RECORD),
        Damage::LogBitFlipped => *content.get_mut(FIRST_RECORD).context("the segment has no record")? ^= 1,
        Damage::SnapshotBitFlipped => content[middle] ^= 1,
    }
    Ok(data)
}
