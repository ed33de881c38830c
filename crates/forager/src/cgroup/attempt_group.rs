//! The cgroup of one attempt.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use antfarm_model::ResourceUsage;
use serde::{Deserialize, Serialize};

use super::{counter, create, current, enter, read, subgroups, write};
use crate::attempt::Allocation;
use crate::keeper::KeeperError;
use crate::process::Backoff;

const PREFIX: &str = "attempt-";

/// How long the processes that a keeper has left may take to exit.
const CLEAR_TIMEOUT: Duration = Duration::from_secs(10);

/// The period of the CPU quota, and the lowest quota that the kernel accepts.
const CPU_PERIOD_US: u64 = 100_000;
const MIN_CPU_QUOTA_US: u64 = 1_000;

/// The path of an attempt's group, which need not exist.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct AttemptGroup(PathBuf);

impl AttemptGroup {
    /// The group of the attempt whose processes `mark` identifies, if its forager uses cgroups.
    pub(crate) fn of(allocation: &Allocation, mark: u64) -> Option<Self> {
        Some(Self(allocation.cgroup.as_ref()?.join(format!("{PREFIX}{mark:016x}"))))
    }

    /// Kills and removes the groups of all attempts below `root`, whose keeper must have exited.
    pub(crate) async fn clear_all(root: &Path) -> Result<(), KeeperError> {
        let is_attempt =
            |path: &PathBuf| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with(PREFIX));
        let groups: Vec<_> = subgroups(root).filter(is_attempt).map(Self).inspect(Self::kill).collect();
        for group in groups {
            let cleared = tokio::time::timeout(CLEAR_TIMEOUT, group.clear()).await;
            cleared.map_err(|_| KeeperError::Unkillable(read(&group.0, "cgroup.procs").lines().count().max(1)))?;
        }
        Ok(())
    }

    /// Moves this process into the group, and returns the one that it has left.
    pub(crate) fn enter(&self) -> io::Result<PathBuf> {
        let left = current()?;
        enter(&self.0).map(|()| left)
    }

    pub(crate) fn create(&self, allocation: &Allocation) -> io::Result<()> {
        create(&self.0)?;
        self.limit(allocation)
    }

    /// Sets the limits. A file may be missing, because the kernel does not account swap, or because the controllers are
    /// off until the forager has restarted.
    pub(crate) fn limit(&self, allocation: &Allocation) -> io::Result<()> {
        let set = |file, text: &str| match write(&self.0, file, text) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            written => written,
        };
        if let Some(bytes) = allocation.memory_bytes {
            set("memory.oom.group", "1")?;
            set("memory.swap.max", "0")?;
            set("memory.max", &bytes.to_string())?;
        }
        if let Some(millicpus) = allocation.millicpus {
            let quota_us = millicpus.saturating_mul(CPU_PERIOD_US / 1_000).max(MIN_CPU_QUOTA_US);
            set("cpu.max", &format!("{quota_us} {CPU_PERIOD_US}"))?;
        }
        Ok(())
    }

    /// What the kernel has counted. Its peak includes the page cache, and so is used only after a kill at the limit.
    pub(crate) fn usage(&self) -> ResourceUsage {
        // A kill without an `oom` event was for the limit of an ancestor or of the machine.
        let out_of_memory =
            counter(&self.0, "memory.events.local", "oom") > 0 && counter(&self.0, "memory.events", "oom_kill") > 0;
        let peak = || ["memory.peak", "memory.max"].iter().find_map(|file| read(&self.0, file).trim().parse().ok());
        let peak_memory_bytes = out_of_memory.then(peak).flatten().unwrap_or(0);
        let cpu_ms = counter(&self.0, "cpu.stat", "usage_usec") / 1_000;
        ResourceUsage { cpu_ms, run_ms: 0, peak_memory_bytes, out_of_memory }
    }

    /// Kills all processes of the group, also those of other users.
    pub(crate) fn kill(&self) {
        let _ = write(&self.0, "cgroup.kill", "1"); // needs Linux 5.14; the process tree is killed in any case
    }

    /// Kills the remaining processes, waits until they are gone, and removes the group.
    pub(crate) async fn clear(&self) {
        let mut backoff = Backoff::new();
        while counter(&self.0, "cgroup.events", "populated") > 0 {
            self.kill();
            tokio::time::sleep(backoff.next()).await;
        }
        if let Some(error) = remove(&self.0).err().filter(|error| error.kind() != io::ErrorKind::NotFound) {
            tracing::warn!(%error, group = %self.0.display(), "cannot remove an empty cgroup");
        }
    }
}

/// Removes a group with those that a program, such as a container runtime, has made in it.
fn remove(group: &Path) -> io::Result<()> {
    subgroups(group).try_for_each(|subgroup| remove(&subgroup))?;
    std::fs::remove_dir(group)
}
