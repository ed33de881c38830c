//! Warns about a polling command whose retries end long before its deadline.

use crate::document::MAX_RETRIES;
use crate::{Backoff, Fault, Manifest, NodeDefinition, SHELL_TOOL, Span};

/// How a shell command or an inline script asks to be tried again.
const POLLS: [&str; 2] = ["exit 75", "exit(75)"];

impl NodeDefinition {
    /// Warns if the node polls, and its retries wait for less than half of `window`, the time from its start to its
    /// deadline. Assumes that the shell tool has its default manifest.
    pub(super) fn sensor_warning(&self, window: Span) -> Option<Fault> {
        if self.tool.as_str() != SHELL_TOOL || !POLLS.iter().any(|poll| self.args.json.contains(poll)) {
            return None;
        }
        let shell = Manifest::shell();
        let retries = self.retries.unwrap_or(shell.retries);
        let backoff = self.options.as_ref().and_then(|options| options.backoff).unwrap_or(shell.backoff);
        let total = total_wait(backoff, retries);
        (total.0 < window.0 / 2).then(|| {
            let enough = Span(window.0.div_ceil(u64::from(MAX_RETRIES) * 1_000).saturating_mul(1_000));
            let message = format!(
                "each poll uses a retry, so the node fails after waiting {total}, long before its deadline; raise \
                 retries or backoff, as in retries: {MAX_RETRIES} and backoff: {enough}"
            );
            Fault { path: format!("nodes.{}.retries", self.id), position: None, message }
        })
    }
}

/// The sum of the waits before `retries` retries.
fn total_wait(backoff: Backoff, retries: u32) -> Span {
    let (mut wait, mut total) = (backoff.after(1), 0_u64);
    for left in (1..=retries).rev() {
        let next = Backoff { initial: wait, ..backoff }.after(2);
        if next == wait {
            return Span(total.saturating_add(wait.0.saturating_mul(left.into())));
        }
        (wait, total) = (next, total.saturating_add(wait.0));
    }
    Span(total)
}
