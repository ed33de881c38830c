//! Finds, identifies and kills processes: groups, descendants, and those that a previous forager left running.
//!
//! A lookup has three results: running, exited, or an error. An error is never treated as proof that a process has
//! exited.

mod backoff;
mod held_files;
mod leftovers;
mod mark;
mod memory;
pub(crate) mod open_files;
mod pinned;
mod proc_files;
mod requirements;
mod search;
mod tree;
mod worker_tree;

pub(crate) use backoff::Backoff;
pub(crate) use held_files::held_inodes;
pub(crate) use leftovers::{Leftover, kill_leftovers};
pub use mark::{InvalidProcessMark, ProcessMark};
pub(crate) use memory::TreeMemory;
pub(crate) use pinned::PinnedProcess;
#[cfg(test)]
pub(crate) use pinned::is_running;
pub(crate) use proc_files::{
    boot_id, is_mentioned, lease_sentry_mark, listed_children, load_average_percent, sentry_grace_ms, sentry_mark,
};
pub(crate) use requirements::check_requirements;
pub(crate) use search::{Search, sum_all};
pub(crate) use tree::{children, descendants, kill_descendants};
pub(crate) use worker_tree::WorkerTree;

/// The environment variable that identifies a sentry. Programs do not inherit it.
pub const SENTRY_VARIABLE: &str = "ANTFARM_SENTRY";

/// The prefix of `SENTRY_VARIABLE`'s value for a sentry that is reused for guarded attempts. A forager of version 0.1.0
/// cannot parse such a value, and so kills the sentry and its descendants when the lease ends.
pub(crate) const LEASE_PREFIX: &str = "lease-";

/// The environment variable of such a sentry that holds its disconnect grace in milliseconds.
pub(crate) const GRACE_VARIABLE: &str = "ANTFARM_SENTRY_GRACE";

/// The environment variable that identifies an attempt's processes, even those that left its process group.
#[doc(hidden)]
pub const MARK_VARIABLE: &str = "ANTFARM_RUN";

/// Moves the pipes from the standard streams to descriptors 3 and 4, and becomes the worker whose command follows.
/// `std::process` can pass only the standard streams without unsafe code.
#[doc(hidden)]
pub const AS_WORKER: [&str; 4] = ["/bin/sh", "-c", r#"exec "$@" 3<&0 4>&1 </dev/null >&2"#, "antfarm"];
