//! The drill's clock, and polling with a deadline.

use std::time::Duration;

use antfarm_env::SystemClocks;
use anyhow::Context;
use tokio::time::{sleep, timeout};

const POLL: Duration = Duration::from_millis(25);

/// The time on this host's monotonic clock, which every measurement uses.
pub(crate) fn now() -> Duration {
    SystemClocks::monotonic()
}

pub(crate) async fn sleep_until(moment: Duration) {
    sleep(moment.saturating_sub(now())).await;
}

/// Repeats `check` until it succeeds. If that takes longer than `within`, returns the last error, prefixed with
/// `failure` and the time limit.
pub(crate) async fn until<T>(
    failure: &str,
    within: Duration,
    mut check: impl AsyncFnMut() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let mut last_error = anyhow::anyhow!("no response");
    let polling = async {
        loop {
            match check().await {
                Ok(value) => return value,
                Err(error) => last_error = error,
            }
            sleep(POLL).await;
        }
    };
    let value = timeout(within, polling).await;
    value.map_err(|_| last_error).with_context(|| format!("{failure} within {within:.0?}"))
}
