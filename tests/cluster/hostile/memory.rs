//! Reads the peak memory of a process.

use std::fs;

use anyhow::Context;

/// The peak resident memory of a process in MiB, as the kernel reports it.
pub(crate) fn peak_mib(pid: i32) -> u64 {
    let read = || -> anyhow::Result<u64> {
        let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).context("no VmHWM")?;
        let kib: u64 = line.trim().trim_end_matches(" kB").parse()?;
        Ok(kib >> 10)
    };
    read().unwrap_or_else(|error| panic!("the memory of process {pid} cannot be read: {error:#}"))
}
