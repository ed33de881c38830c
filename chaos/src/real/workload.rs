//! The load during a run: clients that submit, resubmit, cancel and read graphs, a client that decides unknown
//! outcomes, a client that sends garbage, and the operators of the run's workload.

use std::time::{SystemTime, UNIX_EPOCH};

mod client;
mod context;
mod decider;
mod hostile;
mod operators;

pub(super) use client::work;
pub(super) use decider::decide;
pub(super) use hostile::send_garbage;
pub(super) use operators::start_operators;

/// The wall time, in milliseconds since 1970.
pub(super) fn wall_ms() -> u64 {
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since_1970.as_millis()).unwrap_or(u64::MAX)
}
