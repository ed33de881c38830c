//! The disk and wall clock of one queen, with the mounts and preloaded libraries that the run's faults need.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::Context;

use super::backup::Backup;
use super::capability::Capability;
use super::slow_disk::SlowDisk;
use super::wall_clock::WallClock;
use crate::crash_states::Volume;

/// The disk and wall clock of a queen, which outlast restarts of its process.
pub(super) struct Machine {
    pub(super) data: PathBuf,
    volume: Mutex<Option<Arc<Volume>>>,
    disk: Option<SlowDisk>,
    clock: Option<WallClock>,
}

impl Machine {
    pub(super) fn new(folder: &Path, name: &str, capabilities: &[Capability]) -> anyhow::Result<Self> {
        let data = folder.join(name);
        let volume = capabilities.contains(&Capability::Fuse).then(|| Volume::mount(&data)).transpose()?;
        Ok(Self {
            volume: Mutex::new(volume.map(Arc::new)),
            disk: capabilities.contains(&Capability::SyncDelay).then(|| SlowDisk::build(folder, name)).transpose()?,
            clock: capabilities
                .contains(&Capability::ClockOffset)
                .then(|| WallClock::build(folder, name))
                .transpose()?,
            data,
        })
    }

    pub(super) fn attach(&self, command: &mut Command) {
        if let Some(disk) = &self.disk {
            disk.attach(command);
        }
        if let Some(clock) = &self.clock {
            clock.attach(command);
        }
    }

    pub(super) fn volume(&self) -> anyhow::Result<Arc<Volume>> {
        self.mounted().clone().context("this run mounts no volumes")
    }

    /// Gives a stopped queen an empty disk.
    pub(super) fn replace_disk(&self) -> anyhow::Result<()> {
        let mut mounted = self.mounted();
        if mounted.take().is_some() {
            *mounted = Some(Arc::new(Volume::mount(&self.data)?));
        } else {
            fs::remove_dir_all(&self.data)?;
        }
        Ok(())
    }

    fn mounted(&self) -> MutexGuard<'_, Option<Arc<Volume>>> {
        self.volume.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn disk(&self) -> anyhow::Result<&SlowDisk> {
        self.disk.as_ref().context("this run cannot delay syncs")
    }

    pub(super) fn clock(&self) -> anyhow::Result<&WallClock> {
        self.clock.as_ref().context("this run cannot step clocks")
    }

    /// Replaces the volume by an ordinary directory, so that the data of a failed run can be examined.
    fn unmount(&self) -> anyhow::Result<()> {
        let Some(volume) = self.mounted().take() else { return Ok(()) };
        let backup = Backup::read(&self.data)?;
        drop(volume);
        fs::create_dir(&self.data)?;
        backup.restore(&self.data).map(drop)
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if let Err(error) = self.unmount() {
            eprintln!("cannot keep the contents of {}: {error:#}", self.data.display());
        }
    }
}
