//! Delays every sync of a dynamically linked process through a preloaded library.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};

/// One delay, shared by the processes that it is attached to. It starts at zero.
pub(super) struct SlowDisk {
    library: PathBuf,
    delay: PathBuf,
}

impl SlowDisk {
    /// Compiles the library into `folder` with `cc`.
    pub(super) fn build(folder: &Path) -> anyhow::Result<Self> {
        let (source, library) = (folder.join("slow_disk.c"), folder.join("slow_disk.so"));
        fs::write(&source, include_str!("slow_disk.c"))?;
        let status = Command::new("cc").args(["-shared", "-fPIC", "-o"]).args([&library, &source]).status();
        ensure!(status.context("cannot run cc")?.success(), "cannot compile {}", source.display());
        Ok(Self { library, delay: folder.join("sync-delay") })
    }

    pub(super) fn attach(&self, command: &mut Command) {
        command.env("LD_PRELOAD", &self.library).env("CHAOS_SYNC_DELAY", &self.delay);
    }

    /// Takes effect with the next sync.
    pub(super) fn set(&self, delay: Duration) -> anyhow::Result<()> {
        let next = self.delay.with_extension("next");
        fs::write(&next, delay.as_micros().to_string())?;
        Ok(fs::rename(next, &self.delay)?)
    }
}
