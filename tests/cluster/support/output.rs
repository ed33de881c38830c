//! Waits for text in what a cluster shows.

use antfarm_testkit::{Cluster, wait_until};
use anyhow::ensure;

use super::fixtures::GRAPH_TIMEOUT;

/// Repeats a command until its output has all `parts`.
pub(crate) fn wait_for_output(cluster: &Cluster, command: &[&str], parts: &[&str]) {
    wait_for_text(parts, || Ok(cluster.antfarm(command).stdout));
}

/// Repeats `read` until its text has all `parts`.
pub(crate) fn wait_for_text(parts: &[&str], read: impl Fn() -> anyhow::Result<String>) {
    wait_until(&format!("{parts:?}"), GRAPH_TIMEOUT, || {
        let text = read()?;
        ensure!(parts.iter().all(|part| text.contains(part)), "{text}");
        Ok(())
    });
}
