//! The backups of a run: one during the faults, and one before each destruction of the cluster.

use std::io::Cursor;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use antfarm_replication::backup;
use antfarm_scheduler::State;
use anyhow::ensure;
use tokio::time::sleep;

use super::{RESTORE_TIMEOUT, applied_fence, last_fence};
use crate::random::Random;
use crate::sim::features::Feature;
use crate::sim::harness::Harness;
use crate::sim::plan::{CALM, Plan};

/// The percentage of restores that use the latest backup instead of a random one. Attempts recorded in the latest
/// backup may still be running.
const LATEST_PERCENT: u64 = 60;

/// The backups taken so far. Clones share them.
#[derive(Clone, Default)]
pub(in crate::sim) struct Backups(Arc<Mutex<Vec<Backup>>>);

#[derive(Clone)]
pub(super) struct Backup {
    pub(super) cluster: usize,
    bytes: Vec<u8>,
    /// The fence of the last entry that was applied before the backup began.
    required: u64,
}

impl Backups {
    /// Takes a backup at a random time during the faults. Does nothing if a fault steps a queen's clock, because the
    /// backup could then hold future timestamps.
    pub(in crate::sim) fn start(harness: &Harness, plan: &Plan) -> Self {
        let backups = Self::default();
        if plan.has(Feature::Restore) && !plan.sets_clocks_of_queens() {
            let last = plan.faults.last().map_or(Duration::ZERO, |fault| fault.at);
            let percent = u32::try_from(Random::new(plan.seed ^ 0xea21).below(100)).unwrap_or(0);
            let (own, backups) = (harness.clone(), backups.clone());
            harness.clients.spawn(Box::pin(async move {
                sleep(CALM + last * percent / 100).await;
                let _ = backups.take(&own, 0).await; // a fault may interrupt the backup
            }));
        }
        backups
    }

    pub(super) async fn take(&self, harness: &Harness, cluster: usize) -> anyhow::Result<()> {
        let required = last_fence(harness);
        let (mut stream, mut bytes) =
            (harness.client(&harness.queen_ids(), RESTORE_TIMEOUT).backup(false).await?, Vec::new());
        while let Some(chunk) = stream.next_chunk().await? {
            bytes.extend(chunk);
        }
        backup::load(Cursor::new(&bytes))?;
        self.lock().push(Backup { cluster, bytes, required });
        Ok(())
    }

    pub(super) fn choose(&self, random: &mut Random) -> Backup {
        let all = self.lock();
        let any = random.pick(all.len()).filter(|_| !random.percent(LATEST_PERCENT));
        all[any.unwrap_or(all.len() - 1)].clone()
    }

    fn lock(&self) -> MutexGuard<'_, Vec<Backup>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Backup {
    /// Reads the backup's state. Fails if the backup lacks a write that was acknowledged before it began.
    pub(super) fn load(&self) -> anyhow::Result<State> {
        let (_, state) = backup::load(Cursor::new(&self.bytes))?;
        let (last, required) = (applied_fence(&state), self.required);
        ensure!(last >= required, "a backup ends at fence {last}, but {required} was applied before it began");
        Ok(state)
    }
}
