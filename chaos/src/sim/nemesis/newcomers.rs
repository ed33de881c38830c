//! Membership faults: a spare queen joins the running cluster, becomes a voter and is removed.

use std::sync::Arc;
use std::time::Duration;

use antfarm_client::{Client, ClientError};
use anyhow::ensure;
use tokio::time::{Instant, sleep, sleep_until};

use super::One;
use crate::sim::field::{Field, PATIENCE, RAFT_PORT, http};
use crate::sim::machine::Machine;
use crate::sim::network::Host;

/// The minimum duration of this fault. Joining takes longer than most faults last.
const STAYS_FOR: Duration = Duration::from_secs(2);

/// How long a removal is retried while faults are active.
const TRIES_FOR: Duration = Duration::from_secs(2);

/// The time limit for a removal after the faults have ended.
const GOES_WITHIN: Duration = Duration::from_secs(30);

/// The delay between retries.
const TRY_EVERY: Duration = Duration::from_millis(150);

impl One {
    /// Adds a spare queen and promotes it. In half of the cases, also tries to remove it when the fault ends.
    pub(super) async fn welcome(&self) -> Option<String> {
        let newcomer = self.field.newcomer()?;
        newcomer.start();
        let until = Instant::now() + self.fault.lasts.max(STAYS_FOR);
        let comes = Wish::Come.granted(&self.field, newcomer.host, until).await;
        let votes = comes && Wish::Vote.granted(&self.field, newcomer.host, until).await;
        sleep_until(until).await;
        if self.fault.pick.is_multiple_of(2) {
            dismiss(&self.field, &newcomer, Instant::now() + TRIES_FOR).await;
        }
        comes.then(|| format!("{} came{}", newcomer.name, if votes { ", and had a vote" } else { "" }))
    }
}

/// Removes all spare queens, which restores the initial membership.
pub(in crate::sim) async fn dismiss_all(field: &Field) -> anyhow::Result<()> {
    for newcomer in field.newcomers().iter().filter(|newcomer| newcomer.lives() > 0) {
        let gone = dismiss(field, newcomer, Instant::now() + GOES_WITHIN).await;
        ensure!(gone, "{} cannot be removed", newcomer.name);
    }
    Ok(())
}

/// Allows a spare queen to exit, and removes it from the cluster. Returns whether the removal succeeded.
async fn dismiss(field: &Field, newcomer: &Arc<Machine>, until: Instant) -> bool {
    newcomer.dismiss();
    let gone = Wish::Go.granted(field, newcomer.host, until).await;
    if gone {
        newcomer.kill();
    }
    gone
}

/// A membership change: add, promote or remove.
#[derive(Debug, Clone, Copy)]
enum Wish {
    Come,
    Vote,
    Go,
}

impl Wish {
    /// Retries the change until it succeeds or `until` passes. Returns whether it succeeded.
    async fn granted(self, field: &Field, newcomer: Host, until: Instant) -> bool {
        let client = field.client(&field.queen_ids(), PATIENCE);
        while Instant::now() < until {
            if self.ask(&client, newcomer).await.is_ok() {
                return true;
            }
            sleep(TRY_EVERY).await;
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
