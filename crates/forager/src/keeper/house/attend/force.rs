//! Enforces an attempt's kill deadline from the keeper, in case its sentry is paused.

use std::convert::Infallible;
use std::time::Duration;

use antfarm_env::Env;
use tokio::sync::watch;

use super::Until;
use crate::process::{Held, Search, kill_below};

/// The longest sleep between clock checks. Timers do not count suspension, so a longer one could miss the deadline.
const LOOK: Duration = Duration::from_millis(250);

/// How long a resumed sentry may take to send its final report before it is killed.
const SENTRY_SPEAKS_WITHIN: Duration = Duration::from_millis(500);

/// Waits for the kill deadline and kills the sentry's descendants. Then kills the sentry too, unless it reports first,
/// which drops this future. The sentry is an unreaped child, so its pid cannot have been reused.
pub(super) async fn when_due(sentry: u32, env: Env, mut due: watch::Receiver<Until>) -> Infallible {
    loop {
        let left = due.borrow_and_update().due().kill_at.saturating_sub(env.boot_time());
        if left.is_zero() {
            break;
        }
        tokio::select! {
            () = tokio::time::sleep(left.min(LOOK)) => {}
            _ = due.changed() => {}
        }
    }
    let mut search = Search::new();
    while let Some(pause) = search.saw(&kill_below(sentry)) {
        tokio::time::sleep(pause).await;
    }
    let held = loop {
        match Held::open(sentry) {
            Ok(Some(held)) => break held,
            Ok(None) => return std::future::pending().await,
            Err(_) => tokio::time::sleep(LOOK).await,
        }
    };
    held.wake();
    tokio::time::sleep(SENTRY_SPEAKS_WITHIN).await;
    tracing::warn!(sentry, "a sentry is unresponsive; killed it and its program");
    held.kill();
    // The caller notices the exit when the connection closes.
    std::future::pending().await
}
