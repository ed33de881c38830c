//! Tunes a queen's allocator and threads for the way in which its memory is limited.
//!
//! The kernel frees a killed process's memory before it closes its sockets, and peers notice the death only then. With
//! 4 KiB pages that takes 0.1 ms per MiB, which dominates a failover at a few hundred MiB of state. So a queen normally
//! uses 2 MiB pages.
//!
//! `RLIMIT_DATA` and `RLIMIT_AS` also count pages that are not resident: whole thread stacks, and every range that the
//! allocator keeps for reuse. Under a low limit of that kind, the queen keeps both small instead.

use std::os::unix::process::CommandExt;

use antfarm_store::directory_requests;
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

/// A stack takes 2 MiB, so this allows 1/64 of a low limit for the workers.
const BYTES_PER_WORKER: u64 = 128 << 20;

/// The store and the backup store can each hang with all their blocking threads. The queen's own work gets as many.
const BLOCKING_SHARES: usize = 3;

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
    low_limit().map_or_else(Builder::new_multi_thread, compact_runtime)
}

fn compact_runtime(limit: u64) -> Builder {
    let workers = usize::try_from(limit / BYTES_PER_WORKER).unwrap_or(usize::MAX).max(2);
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(std::thread::available_parallelism().map_or(1, usize::from).min(workers));
    builder.max_blocking_threads(BLOCKING_SHARES * directory_requests(Some(limit)));
    builder
}

fn low_limit() -> Option<u64> {
    let limits = [Resource::Data, Resource::As].into_iter().filter_map(|resource| getrlimit(resource).current);
    limits.min().filter(|limit| *limit <= LOW_LIMIT_BYTES)
}

#[cfg(test)]
mod tests {
    use std::sync::{RwLock, mpsc};
    use std::time::Duration;

    use super::*;

    #[test]
    fn a_small_queen_keeps_four_blocking_threads_while_both_stores_hang() {
        static FILE_SYSTEM: RwLock<()> = RwLock::new(());
        for limit in [128 << 20, 384 << 20, LOW_LIMIT_BYTES] {
            let runtime = compact_runtime(limit).build().expect("threads can start");
            let (_hang, (sender, started)) = (FILE_SYSTEM.write(), mpsc::channel());
            for _ in 0..2 * directory_requests(Some(limit)) + 4 {
                let sender = sender.clone();
                runtime.spawn_blocking(move || drop((sender.send(()), FILE_SYSTEM.read())));
                started.recv_timeout(Duration::from_mins(1)).expect("a thread is free");
            }
        }
    }
}
