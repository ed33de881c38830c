//! Enforces an attempt's kill deadline from the keeper, in case its sentry is paused.

use std::time::Duration;

use super::Context;
use crate::cgroup::AttemptGroup;
use crate::process::{PinnedProcess, Search, kill_descendants};

/// The longest sleep between clock checks. Timers pause while the machine is suspended, so a longer sleep could miss
/// the deadline.
const CHECK_INTERVAL: Duration = Duration::from_millis(250);

/// How long a sentry may take to send its final report after SIGCONT, before it is killed.
const REPORT_TIMEOUT: Duration = Duration::from_millis(500);

/// Waits for the kill deadline and kills the sentry's descendants. Then kills the sentry too, unless its final report
/// arrives first and the caller drops this future. The sentry is an unreaped child, so its pid cannot have been reused.
pub(super) async fn enforce(sentry: u32, context: &Context) -> ! {
    let (env, mut deadlines) = (&context.env, context.deadlines.clone());
    loop {
        let left = deadlines.borrow_and_update().deadlines().kill_at.saturating_sub(env.boot_time());
        if left.is_zero() {
            break;
        }
        tokio::select! {
            () = tokio::time::sleep(left.min(CHECK_INTERVAL)) => {}
            _ = deadlines.changed() => {}
        }
    }
    context.group.iter().for_each(AttemptGroup::kill);
    let mut search = Search::new();
    while let Some(pause) = search.record(&kill_descendants(sentry)) {
        tokio::time::sleep(pause).await;
    }
    let pinned = loop {
        match PinnedProcess::open(sentry) {
            Ok(Some(pinned)) => break pinned,
            Ok(None) => std::future::pending::<!>().await,
            Err(_) => tokio::time::sleep(CHECK_INTERVAL).await,
        }
    };
    pinned.resume();
    tokio::time::sleep(REPORT_TIMEOUT).await;
    tracing::warn!(sentry, "a sentry is unresponsive; killed it and its program");
    pinned.kill();
    // The caller notices the sentry's exit when the connection closes.
    std::future::pending().await
}
