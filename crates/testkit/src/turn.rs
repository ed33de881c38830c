//! Limits how many clusters run at once, across all test processes of this machine.

use std::sync::Mutex;
use std::time::Duration;

use anyhow::Context;

use crate::lock::Lock;
use crate::wait_until;

/// The number of clusters that may run at once. Clusters mostly wait for timers, so two cores can run this many.
const MAX_CLUSTERS: u32 = 8;

/// How long to wait for a permit: long enough for all other tests to finish first.
const TIMEOUT: Duration = Duration::from_mins(30);

/// A permit to run a cluster, held until it is dropped.
#[derive(Debug)]
pub struct Turn(#[expect(dead_code, reason = "dropping the locks ends the turn")] Vec<Lock>);

impl Turn {
    /// Waits until there is room for another cluster.
    pub fn take() -> Self {
        static QUEUE: Mutex<()> = Mutex::new(());
        let _only_poller = QUEUE.lock();
        wait_until("a turn to run a cluster", TIMEOUT, || {
            (0..MAX_CLUSTERS).find_map(slot).map(|lock| Self(vec![lock])).context("others run")
        })
    }

    /// Waits until no cluster runs, and keeps others from starting. For tests that saturate the CPU or measure time.
    ///
    /// Such tests run last, and each blocks a test thread while it waits, so `RUST_TEST_THREADS` must leave enough
    /// threads for the other tests.
    pub fn exclusive() -> Self {
        static QUEUE: Mutex<()> = Mutex::new(());
        let _only_poller = QUEUE.lock();
        wait_until("all other clusters to end", TIMEOUT, || {
            (0..MAX_CLUSTERS).map(slot).collect::<Option<_>>().map(Self).context("others run")
        })
    }
}

fn slot(number: u32) -> Option<Lock> {
    Lock::try_take(&format!("turn-{number}"))
}
