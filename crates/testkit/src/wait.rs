//! Polls a condition with a timeout. Tests use this instead of sleeping.

use std::time::{Duration, Instant};

use crate::seed;

/// The minimum interval between two polls.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The maximum interval between two polls. Long waits poll less often, to leave the CPU to the processes under test.
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Polls `check` until it returns `Ok`, and returns the value.
///
/// Panics after `within`, with a message that contains `what`, the last error and the seed.
pub fn wait_until<T>(what: &str, within: Duration, mut check: impl FnMut() -> anyhow::Result<T>) -> T {
    let began = Instant::now();
    let deadline = began + within;
    loop {
        match check() {
            Ok(found) => return found,
            Err(last) if Instant::now() >= deadline => {
                panic!(
                    "timed out after {within:?} waiting for {what}\n  last error: {last:#}\n  ANTFARM_SEED={}",
                    seed()
                );
            }
            Err(_) => std::thread::sleep((began.elapsed() / 20).clamp(POLL_INTERVAL, MAX_POLL_INTERVAL)),
        }
    }
}
