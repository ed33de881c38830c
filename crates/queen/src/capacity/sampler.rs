//! Measures this queen's memory and disk, and frees disk space when it is scarce.

use std::sync::Arc;
use std::time::Duration;

use antfarm_api::views::Resources;
use antfarm_storage::{Disk, DiskSpace, Reserve, StorageError};

use super::watermarks::{self, Demand, Pressure};
use crate::shared::Shared;

const INTERVAL: Duration = Duration::from_millis(250);
const MEMORY_INTERVAL: Duration = Duration::from_secs(1);

/// The pause between two measurements of the state, as a multiple of a measurement's duration.
const PAUSE_FACTOR: u32 = 50;

pub(crate) struct Sampler {
    shared: Shared,
    disk: Arc<dyn Disk>,
    reserve: Reserve,
    memory_due_at: Duration,
    /// Whether the last attempt to free or reserve space failed, so that repeated failures are logged only once.
    failing: bool,
}

impl Sampler {
    /// Takes the first sample, so that no request is admitted without one.
    pub(crate) async fn start(shared: Shared, disk: Arc<dyn Disk>) -> Self {
        let reserve = Reserve::new(disk.clone(), &shared.config.data_dir);
        let memory_due_at = shared.env.monotonic() + MEMORY_INTERVAL;
        Self { shared, disk, reserve, memory_due_at, failing: false }.step().await
    }

    /// Samples memory and disk periodically. Never returns.
    pub(crate) async fn run(mut self) {
        loop {
            tokio::time::sleep(INTERVAL).await;
            self = self.step().await;
        }
    }

    async fn step(mut self) -> Self {
        self.shared.capacity.measure(PAUSE_FACTOR).await;
        let env = self.shared.env.clone();
        env.blocking(move || {
            self.sample();
            self
        })
        .await
    }

    fn sample(&mut self) {
        let shared = self.shared.clone();
        let (capacity, now) = (&shared.capacity, shared.env.monotonic());
        if now >= self.memory_due_at {
            self.memory_due_at = now + MEMORY_INTERVAL;
            let limit = watermarks::usable_memory(shared.env.memory_limit(), shared.config.storage.engine);
            capacity.accounting().memory_bytes = limit;
        }
        let (usage, space) = (shared.replica.compaction().usage(), self.disk.space(&shared.config.data_dir));
        let default_limit = capacity.memory_bytes().map(watermarks::default_state_limit);
        let default_min_free = space.map_or(0, |space| watermarks::default_min_free(space.total_bytes));
        let resources = Resources {
            state_limit_bytes: shared.options.state_bytes.map(|size| size.0).or(default_limit),
            disk_free_bytes: space.map(|space| space.free_bytes.saturating_add(usage.partial_bytes)),
            min_free_bytes: shared.options.min_free.map_or(default_min_free, |size| size.0),
            snapshot_bytes: usage.snapshot_bytes,
        };
        capacity.report(shared.config.id, resources, usage.applied_bytes);
        // The reserve file and older snapshots are not essential, so an error here does not stop the queen.
        let failure = space.and_then(|space| self.manage_space(space, &resources).err());
        if let (false, Some(error)) = (std::mem::replace(&mut self.failing, failure.is_some()), failure) {
            tracing::warn!(%error, "cannot free or reserve disk space; retrying");
        }
    }

    fn manage_space(&mut self, space: DiskSpace, resources: &Resources) -> Result<(), StorageError> {
        let (compaction, state_bytes) = (self.shared.replica.compaction(), self.shared.capacity.state_bytes());
        if watermarks::should_compact(resources, state_bytes, self.shared.log.log_bytes()) {
            compaction.request();
        }
        if self.reserve.release_if_full(space)? {
            tracing::warn!("the disk is full; released the reserve file");
        }
        if watermarks::disk_pressure(resources, Demand { state_bytes, log_bytes: 0 }) == Pressure::Normal {
            self.reserve.allocate_if_room(space)
        } else {
            compaction.remove_older_snapshots()
        }
    }
}
