//! Open-file limits of the keeper and its programs.
//!
//! The keeper holds the descriptors of all attempts, so it raises its soft limit. Programs get the original one back:
//! `select` fails above descriptor 1,023, and some programs close every descriptor up to the limit when they start.

use std::fs;
use std::io;
use std::sync::LazyLock;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

use crate::config::ForagerConfig;
use crate::process::proc_files::malformed;

/// Passes the original soft limit from the keeper to a sentry.
const VARIABLE: &str = "ANTFARM_OPEN_FILES";

/// The descriptors that one slot needs: both ends of two pipes while a program runs, plus a socket and a pidfd each
/// for its sentry and for an idle sentry.
const PER_SLOT: u64 = 8;

/// The further descriptors of a slot's idle worker: three pipes, plus a socket and a pidfd for its sentry.
const PER_WORKER: u64 = 5;

/// The descriptors reserved for the keeper's own files, and for finding and killing processes.
const RESERVED: u64 = 64;

/// The limits that the keeper process started with.
static ORIGINAL: LazyLock<Rlimit> = LazyLock::new(|| getrlimit(Resource::Nofile));

/// Raises the keeper's soft limit to its hard limit.
pub(crate) fn raise() {
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: ORIGINAL.maximum, ..*ORIGINAL }) {
        tracing::warn!(%error, "cannot raise the open-file limit");
    }
}

/// The environment variable that [`restore`] reads.
pub(crate) fn sentry_variable() -> Option<(&'static str, String)> {
    ORIGINAL.current.map(|limit| (VARIABLE, limit.to_string()))
}

/// Gives a sentry, and so its programs, the original soft limit.
pub(crate) fn restore() {
    if let Some(limit) = std::env::var(VARIABLE).ok().and_then(|limit| limit.parse().ok()) {
        // An error is harmless: if limits cannot be changed, `raise` failed too.
        let _ = setrlimit(Resource::Nofile, Rlimit { current: Some(limit), ..getrlimit(Resource::Nofile) });
    }
}

/// Lowers the slot count to fit the open-file limits of both the running keeper and any keeper that replaces it.
///
/// The running keeper may have been started by an earlier forager, with another limit.
pub(crate) fn fit_slots(config: &mut ForagerConfig, may_have_workers: bool, keeper: u32) {
    let per_slot = PER_SLOT + if may_have_workers { PER_WORKER } else { 0 };
    let own = getrlimit(Resource::Nofile);
    let running = soft_limit_of(keeper).ok().or(own.current);
    let limit = running.into_iter().chain(own.maximum).min().unwrap_or(u64::MAX);
    let slots = u32::try_from(limit.saturating_sub(RESERVED) / per_slot).unwrap_or(u32::MAX).max(1);
    if slots < config.slots {
        tracing::warn!(
            "offering {slots} of {} slots because the keeper's open-file limit is {limit}; raise the hard limit to {} \
             (ulimit -Hn, LimitNOFILE), then stop and start the forager",
            config.slots,
            RESERVED + per_slot * u64::from(config.slots)
        );
        config.slots = slots;
        config.class_slots.values_mut().for_each(|class| *class = slots.min(*class));
    }
}

fn soft_limit_of(id: u32) -> io::Result<u64> {
    let path = format!("/proc/{id}/limits");
    let limits = fs::read_to_string(&path)?;
    let values = limits.lines().find_map(|line| line.strip_prefix("Max open files"));
    values.and_then(|values| values.split_whitespace().next()?.parse().ok()).ok_or_else(|| malformed(&path))
}
