//! Steps the wall clock of one process through a preloaded library. The machine's clock never changes.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::ensure;

use super::preload::Preload;
use super::system::run;
use super::workload::wall_ms;

/// An offset from the machine's clock, shared by the processes that it is attached to. It starts at zero.
pub(super) struct WallClock {
    library: Preload,
    path: PathBuf,
    offset: File,
}

impl WallClock {
    /// Compiles the library into `folder`. `name` distinguishes this clock's offset file from others in that folder.
    pub(super) fn build(folder: &Path, name: &str) -> anyhow::Result<Self> {
        let library = Preload::build(folder, "wall_clock", include_str!("wall_clock.c"))?;
        let path = folder.join(format!("{name}.clock-offset"));
        let clock = Self { library, offset: File::create(&path)?, path };
        clock.set(0)?;
        Ok(clock)
    }

    pub(super) fn attach(&self, command: &mut Command) {
        self.library.attach(command);
        command.env("CHAOS_CLOCK_OFFSET", &self.path);
    }

    /// Sets the offset, which takes effect immediately.
    pub(super) fn set(&self, offset_seconds: i64) -> anyhow::Result<()> {
        Ok(self.offset.write_all_at(&offset_seconds.to_ne_bytes(), 0)?)
    }

    /// Checks that the library works on this machine, by stepping the clock of a `date` process.
    pub(super) fn probe(folder: &Path) -> anyhow::Result<()> {
        const DAY: u32 = 86_400;
        let clock = Self::build(folder, "probe")?;
        clock.set(DAY.into())?;
        let mut date = Command::new("date");
        clock.attach(&mut date);
        let expected = wall_ms() / 1_000 + u64::from(DAY);
        ensure!(run(date.arg("+%s"))?.trim().parse::<u64>()? >= expected, "the clock offset has no effect");
        Ok(())
    }
}
