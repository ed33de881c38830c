//! Delays every sync of a dynamically linked process through a preloaded library.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use super::preload::Preload;

/// An adjustable sync delay, shared by the processes that it is attached to. It starts at zero.
pub(super) struct SlowDisk {
    library: Preload,
    delay: PathBuf,
    count: PathBuf,
}

impl SlowDisk {
    /// A delay longer than any fault, so that syncs block until the delay is lowered.
    pub(super) const STALL: Duration = Duration::from_mins(10);

    /// Compiles the library into `folder`. `name` distinguishes this delay's control files from others in that folder.
    pub(super) fn build(folder: &Path, name: &str) -> anyhow::Result<Self> {
        Ok(Self {
            library: Preload::build(folder, "slow_disk", include_str!("slow_disk.c"))?,
            delay: folder.join(format!("{name}.sync-delay")),
            count: folder.join(format!("{name}.sync-count")),
        })
    }

    pub(super) fn attach(&self, command: &mut Command) {
        self.library.attach(command);
        command.env("CHAOS_SYNC_DELAY", &self.delay).env("CHAOS_SYNC_COUNT", &self.count);
    }

    /// Sets the delay, also for syncs that are already waiting.
    pub(super) fn set(&self, delay: Duration) -> anyhow::Result<()> {
        let next = self.delay.with_extension("next");
        fs::write(&next, delay.as_micros().to_string())?;
        Ok(fs::rename(next, &self.delay)?)
    }

    /// The number of syncs that have been delayed so far, including those still waiting.
    pub(super) fn delayed_syncs(&self) -> u64 {
        fs::metadata(&self.count).map_or(0, |file| file.len())
    }
}
