//! Membership faults: a spare queen joins the running cluster, becomes a voter and is removed.

use std::sync::Arc;
use std::time::Duration;

use antfarm_client::{Client, ClientError};
use anyhow::ensure;
use tokio::time::{Instant, sleep, sleep_until};

use super::Injection;
use crate::sim::harness::{Harness, RAFT_PORT, TIMEOUT, http};
use crate::sim::machine::Machine;
use crate::sim::network::Host;

/// The minimum duration of this fault. Joining takes longer than most faults last.
const MIN_DURATION: Duration = Duration::from_secs(2);

/// How long a removal is retried while faults are active.
const RETRY_WINDOW: Duration = Duration::from_secs(2);

/// The time limit for a removal after the faults have ended.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);

/// The delay between retries.
const RETRY_INTERVAL: Duration = Duration::from_millis(150);

impl Injection {
    /// Adds a spare queen and promotes it. In half of the cases, also tries to remove it when the fault ends.
    pub(super) async fn welcome(&self) -> Option<String> {
        let newcomer = self.harness.newcomer()?;
        newcomer.start();
        let until = Instant::now() + self.fault.lasts.max(MIN_DURATION);
        let comes = MemberChange::Come.granted(&self.harness, newcomer.host, until).await;
        let votes = comes && MemberChange::Vote.granted(&self.harness, newcomer.host, until).await;
        sleep_until(until).await;
        if self.fault.pick.is_multiple_of(2) {
            dismiss(&self.harness, &newcomer, Instant::now() + RETRY_WINDOW).await;
        }
        comes.then(|| format!("{} came{}", newcomer.name, if votes { ", and had a vote" } else { "" }))
    }
}

/// Removes all spare queens, which restores the initial membership.
pub(in crate::sim) async fn dismiss_all(harness: &Harness) -> anyhow::Result<()> {
    for newcomer in harness.newcomers().iter().filter(|newcomer| newcomer.lives() > 0) {
        let gone = dismiss(harness, newcomer, Instant::now() + REMOVAL_TIMEOUT).await;
        ensure!(gone, "{} cannot be removed", newcomer.name);
    }
    Ok(())
}

/// Allows a spare queen to exit, and removes it from the cluster. Returns whether the removal succeeded.
async fn dismiss(harness: &Harness, newcomer: &Arc<Machine>, until: Instant) -> bool {
    newcomer.dismiss();
    let gone = MemberChange::Go.granted(harness, newcomer.host, until).await;
    if gone {
        newcomer.kill();
    }
    gone
}

/// A membership change: add, promote or remove.
#[derive(Debug, Clone, Copy)]
enum MemberChange {
    Come,
    Vote,
    Go,
}

impl MemberChange {
    /// Retries the change until it succeeds or `until` passes. Returns whether it succeeded.
    async fn granted(self, harness: &Harness, newcomer: Host, until: Instant) -> bool {
        let client = harness.client(&harness.queen_ids(), TIMEOUT);
        while Instant::now() < until {
            if self.ask(&client, newcomer).await.is_ok() {
                return true;
            }
            sleep(RETRY_INTERVAL).await;
        }
        false
    }

    async fn ask(self, client: &Client, newcomer: Host) -> Result<(), ClientError> {
        let id = u64::from(newcomer.0);
        match self {
            Self::Come => client.add_member(id, &http(newcomer.0), &newcomer.address(RAFT_PORT)).await.map(drop),
            Self::Vote => client.promote_member(id).await.map(drop),
            Self::Go => match client.remove_member(id, false).await {
                Err(ClientError::Refused(problem)) if problem.status == 404 => Ok(()), // removed, or never added
                removed => removed,
            },
        }
    }
}
