//! Enables huge pages, so that peers notice a killed queen sooner.
//!
//! The kernel frees a killed process's memory before it closes its sockets, and peers notice the death only then. With
//! 4 KiB pages that takes 0.1 ms per MiB, which dominates a failover at a few hundred MiB of state. jemalloc uses 2 MiB
//! pages only if it is configured to at process start.

use std::os::unix::process::CommandExt;

use crate::daemon::same_command_line;

/// The variable from which jemalloc reads its settings at process start.
const SETTINGS: &str = "_RJEM_MALLOC_CONF";

/// The jemalloc settings: huge pages, and two arenas instead of four per CPU. More arenas would waste huge pages on an
/// idle queen, and a single arena would cause contention.
const ALLOCATOR_OPTIONS: &str = "thp:always,narenas:2";

/// Re-executes this process with huge pages enabled, keeping its pid and arguments. Does nothing if `_RJEM_MALLOC_CONF`
/// is already set.
pub(crate) fn enable() {
    if std::env::var_os(SETTINGS).is_some() {
        return;
    }
    let Ok(program) = std::env::current_exe() else { return };
    // `exec` returns only on failure. The queen then runs with normal pages, which only slows a failover.
    let _ = same_command_line(&program).env(SETTINGS, ALLOCATOR_OPTIONS).exec();
}
