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

/// The minimum duration of a membership fault, because joining takes longer than most planned faults last.
const MIN_DURATION: Duration = Duration::from_secs(2);

/// How long a removal is retried while faults are active.
const RETRY_WINDOW: Duration = Duration::from_secs(2);

/// The time limit for a removal after the faults have ended.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);

/// The delay between retries.
const RETRY_INTERVAL: Duration = Duration::from_millis(150);

impl Injection {
    /// Adds a spare queen and promotes it. In half of the cases, also tries to remove that queen when the fault ends.
    pub(super) async fn add_spare_queen(&self) -> Option<String> {
        let spare = self.harness.take_spare_queen()?;
        spare.start();
        let until = Instant::now() + self.fault.lasts.max(MIN_DURATION);
        let was_added = MemberChange::Add.retry_until(&self.harness, spare.host, until).await;
        let was_promoted = was_added && MemberChange::Promote.retry_until(&self.harness, spare.host, until).await;
        sleep_until(until).await;
        if self.fault.pick.is_multiple_of(2) {
            remove_spare_queen(&self.harness, &spare, Instant::now() + RETRY_WINDOW).await;
        }
        was_added.then(|| format!("{} came{}", spare.name, if was_promoted { ", and had a vote" } else { "" }))
    }
}

/// Removes all spare queens, which restores the initial membership.
pub(in crate::sim) async fn remove_spare_queens(harness: &Harness) -> anyhow::Result<()> {
    for spare in harness.spare_queens().iter().filter(|spare| spare.start_count() > 0) {
        let was_removed = remove_spare_queen(harness, spare, Instant::now() + REMOVAL_TIMEOUT).await;
        ensure!(was_removed, "{} cannot be removed", spare.name);
    }
    Ok(())
}

/// Allows a spare queen to exit, and removes it from the cluster. Returns whether the removal succeeded.
async fn remove_spare_queen(harness: &Harness, spare: &Arc<Machine>, until: Instant) -> bool {
    spare.expect_exit();
    let was_removed = MemberChange::Remove.retry_until(harness, spare.host, until).await;
    if was_removed {
        spare.kill();
    }
    was_removed
}

/// A membership change: add, mark as a spare, promote or remove.
#[derive(Debug, Clone, Copy)]
pub(in crate::sim) enum MemberChange {
    Add,
    Mark,
    Promote,
    Remove,
}

impl MemberChange {
    /// Retries the change until it succeeds or `until` passes. Returns whether it succeeded.
    pub(in crate::sim) async fn retry_until(self, harness: &Harness, spare: Host, until: Instant) -> bool {
        let client = harness.client(&harness.queen_ids(), TIMEOUT);
        while Instant::now() < until {
            if self.request(&client, spare).await.is_ok() {
                return true;
            }
            sleep(RETRY_INTERVAL).await;
        }
        false
    }

    async fn request(self, client: &Client, spare: Host) -> Result<(), ClientError> {
        let id = u64::from(spare.0);
        match self {
            Self::Add => client.add_member(id, &http(spare.0), &spare.address(RAFT_PORT)).await.map(drop),
            Self::Mark => client.set_spare(id, true).await.map(drop),
            Self::Promote => client.promote_member(id).await.map(drop),
            Self::Remove => match client.remove_member(id, false).await {
                Err(ClientError::Refused(problem)) if problem.status == 404 => Ok(()), // removed, or never added
                removed => removed,
            },
        }
    }
}
