//! A mounted directory for a real process, which can inject I/O errors, fill up and simulate a power loss.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use antfarm_testkit::is_alive;
use fuser::BackgroundSession;

use crate::crash_states::condition::Health;
use crate::crash_states::crash_point::{Change, CrashPoint, Persistence, SECTOR_BYTES};
use crate::crash_states::files::position;
use crate::crash_states::recorder::Recorder;
use crate::crash_states::recording_mount::mount;
use crate::random::Random;

/// A volume's name in the mount table is this prefix followed by the owner's pid.
const NAME_PREFIX: &str = "antfarm-chaos-";

/// A recording mount at a given path. Dropping it unmounts it and removes the mount point.
pub(crate) struct Volume {
    path: PathBuf,
    recorder: Recorder,
    pub(crate) health: Health,
    _session: BackgroundSession,
}

/// The state of a volume after a power loss.
pub(crate) struct SurvivingState {
    /// Contents by path relative to the volume.
    pub(crate) files: BTreeMap<PathBuf, Vec<u8>>,
    /// The number of unsynced bytes that the power loss discarded.
    pub(crate) lost_bytes: usize,
}

impl Volume {
    /// Creates the directory and mounts an empty volume on it.
    pub(crate) fn mount(path: &Path) -> anyhow::Result<Self> {
        fs::create_dir(path)?;
        let (recorder, health) = (Recorder::default(), Health::default());
        let name = format!("{NAME_PREFIX}{}", std::process::id());
        let session = mount(recorder.clone(), health.clone(), path, name)?;
        Ok(Self { path: path.to_owned(), recorder, health, _session: session })
    }

    /// Unmounts the volumes of processes that were killed.
    pub(crate) fn remove_leftovers() {
        for line in fs::read_to_string("/proc/mounts").unwrap_or_default().lines() {
            let mut fields = line.split(' ');
            let owner = fields.next().and_then(|name| name.strip_prefix(NAME_PREFIX)?.parse().ok());
            if let Some(path) = fields.next().filter(|_| owner.is_some_and(|pid| !is_alive(pid))) {
                detach(Path::new(path));
            }
        }
    }

    /// The total length of the files.
    pub(crate) fn used_bytes(&self) -> u64 {
        self.recorder.recorded().files.used_bytes()
    }

    /// The number of bytes that were written and not yet synced.
    pub(crate) fn unsynced_bytes(&self) -> usize {
        self.crash_point().pending.iter().map(length).sum()
    }

    /// The files after a power loss now. Either every unsynced change is lost, or each is lost, kept or torn at random.
    pub(crate) fn after_power_loss(&self, random: &mut Random) -> SurvivingState {
        let crash_point = self.crash_point();
        let loses_all = random.percent(50);
        let mut outcomes: Vec<Persistence> = crash_point
            .pending
            .iter()
            .map(|change| if loses_all { Persistence::Lost } else { persistence(change, random) })
            .collect();
        if let Some(last_write) = crash_point.pending.iter().rposition(|change| length(change) > 0) {
            outcomes[last_write] = Persistence::Lost; // always lose a write, or this would look like a process kill
        }
        let lost = crash_point.pending.iter().zip(&outcomes).map(|(change, persistence)| match persistence {
            Persistence::Lost => length(change),
            Persistence::Kept => 0,
            Persistence::Torn(kept) | Persistence::ZeroFilled(kept) => length(change) - kept,
        });
        let left = crash_point.files(&outcomes);
        let files = left
            .names
            .iter()
            .map(|(path, file)| (path.strip_prefix("/").unwrap_or(path).to_owned(), left.content(*file).to_vec()));
        SurvivingState { files: files.collect(), lost_bytes: lost.sum() }
    }

    fn crash_point(&self) -> CrashPoint {
        let recording = self.recorder.recording();
        let mut crash_point = CrashPoint::before(&recording);
        recording.operations.iter().for_each(|operation| crash_point.advance(operation));
        crash_point
    }
}

impl Drop for Volume {
    /// Does not join the FUSE session, because every `ip netns exec` on this machine copies the mount into a new mount
    /// namespace. Removing the mount point detaches those copies, which ends the session.
    fn drop(&mut self) {
        detach(&self.path);
        if let Err(error) = fs::remove_dir(&self.path) {
            eprintln!("cannot remove the mount point {}: {error}", self.path.display());
        }
    }
}

fn detach(path: &Path) {
    let _ = Command::new("umount").arg("--lazy").arg(path).stderr(Stdio::null()).status(); // may be unmounted already
}

fn length(change: &Change) -> usize {
    if let Change::Write { bytes, .. } = change { bytes.len() } else { 0 }
}

fn persistence(change: &Change, random: &mut Random) -> Persistence {
    let first_sector = if let Change::Write { offset, .. } = change { SECTOR_BYTES - offset % SECTOR_BYTES } else { 0 };
    match random.below(3) {
        0 => Persistence::Kept,
        1 if position(first_sector) < length(change) => Persistence::Torn(position(first_sector)),
        _ => Persistence::Lost,
    }
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::io::{ErrorKind, Write};

    use super::*;
    use crate::crash_states::Condition;

    #[test]
    #[ignore = "needs root and /dev/fuse"]
    fn a_power_loss_keeps_synced_bytes_and_discards_unsynced_bytes() -> anyhow::Result<()> {
        let folder = tempfile::tempdir()?;
        let volume = Volume::mount(&folder.path().join("data"))?;
        let mut file = File::create(volume.path.join("log"))?;
        file.write_all(b"synced")?;
        file.sync_data()?;
        File::open(&volume.path)?.sync_all()?;
        file.write_all(b", unsynced")?;
        for seed in 0..20 {
            let remains = volume.after_power_loss(&mut Random::new(seed));
            assert_eq!((&remains.files[Path::new("log")][..], remains.lost_bytes), (&b"synced"[..], 10), "seed {seed}");
        }
        Ok(())
    }

    #[test]
    #[ignore = "needs root and /dev/fuse"]
    fn a_full_volume_refuses_growth_until_a_file_is_removed() -> anyhow::Result<()> {
        let folder = tempfile::tempdir()?;
        let volume = Volume::mount(&folder.path().join("data"))?;
        let (old, new) = (volume.path.join("old"), volume.path.join("new"));
        fs::write(&old, [1; 100])?;
        volume.health.set(Condition::Limited(volume.used_bytes()));
        assert_eq!(fs::write(&new, [2; 100]).map_err(|error| error.kind()), Err(ErrorKind::StorageFull));
        fs::remove_file(&old)?;
        fs::write(&new, [2; 100])?;
        assert_eq!(volume.health.failures(), 1);
        Ok(())
    }
}
