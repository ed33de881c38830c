//! Tunes a queen's allocator and threads for the way in which its memory is limited.
//!
//! The kernel frees a killed process's memory before it closes its sockets, and peers notice the death only then. With
//! 4 KiB pages that takes 0.1 ms per MiB, which dominates a failover at a few hundred MiB of state. So a queen normally
//! uses 2 MiB pages.
//!
//! `RLIMIT_DATA` and `RLIMIT_AS` also count pages that are not resident: whole thread stacks, and every range that the
//! allocator keeps for reuse. Under a low limit of that kind, the queen keeps both small instead.

use std::os::unix::process::CommandExt;

use rustix::process::{Resource, getrlimit};
use tokio::runtime::Builder;

use crate::daemon::same_command_line;

/// The variable from which jemalloc reads its settings at process start.
const SETTINGS: &str = "_RJEM_MALLOC_CONF";

/// Huge pages, and two arenas instead of four per CPU. More arenas would waste huge pages on an idle queen, and a single
/// arena would cause contention.
const HUGE_PAGES: &str = "thp:always,narenas:2";

/// One arena, so that any thread can reuse a freed range. Ranges of 1 MiB are unmapped at once, and others within a second.
const COMPACT: &str = "narenas:1,oversize_threshold:1048576,retain:false,dirty_decay_ms:1000";

/// Above this limit, stacks and unused ranges are a small part of it.
const LOW_LIMIT_BYTES: u64 = 4 << 30;

/// A stack takes 2 MiB, so these allow 1/64 of a low limit for the workers and 1/16 for the blocking threads.
const BYTES_PER_WORKER: u64 = 128 << 20;
const BYTES_PER_BLOCKING_THREAD: u64 = 32 << 20;

/// Added to the blocking threads, because two hung stores can keep all the others.
const SPARE_BLOCKING_THREADS: usize = 2;

/// The store's least number of requests, for each of the two.
const MIN_BLOCKING_THREADS: usize = 8;

/// Re-executes this process with the allocator's settings, keeping its pid and arguments. Does nothing if
/// `_RJEM_MALLOC_CONF` is already set.
pub(crate) fn tune_allocator() {
    if std::env::var_os(SETTINGS).is_some() {
        return;
    }
    let Ok(program) = std::env::current_exe() else { return };
    let settings = if low_limit().is_some() { COMPACT } else { HUGE_PAGES };
    // `exec` returns only on failure. The queen then runs with the allocator's defaults.
    let _ = same_command_line(&program).env(SETTINGS, settings).exec();
}

/// The builder of the queen's main runtime.
pub(crate) fn runtime() -> Builder {
    let mut builder = Builder::new_multi_thread();
    if let Some(limit) = low_limit() {
        let count = |bytes| usize::try_from(limit / bytes).unwrap_or(usize::MAX);
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        builder.worker_threads(cores.min(count(BYTES_PER_WORKER).max(2)));
        builder
            .max_blocking_threads(count(BYTES_PER_BLOCKING_THREAD).max(MIN_BLOCKING_THREADS) + SPARE_BLOCKING_THREADS);
    }
    builder
}

fn low_limit() -> Option<u64> {
    let limits = [Resource::Data, Resource::As].into_iter().filter_map(|resource| getrlimit(resource).current);
    limits.min().filter(|limit| *limit <= LOW_LIMIT_BYTES)
}
