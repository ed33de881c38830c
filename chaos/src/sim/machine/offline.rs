//! Runs restores and recoveries on the data of a stopped queen.

use std::sync::Arc;

use antfarm_env::Env;
use antfarm_model::Span;
use antfarm_queen::QueenConfig;
use antfarm_replication::offline::{NewCluster, Store};
use antfarm_scheduler::State;
use antfarm_storage::{Disk as _, MemoryEngine, SnapshotFiles};

use super::{Daemon, Machine};
use crate::sim::disk::SNAPSHOTS;

impl Machine {
    /// Reads the scheduler state that a stopped queen's durable snapshot and log produce.
    pub(in crate::sim) fn read_data(&self) -> anyhow::Result<State> {
        let log = Arc::new(self.state().durable.restart());
        Ok(Store::new(log, self.snapshot_files()?).read()?.state)
    }

    pub(in crate::sim) fn wipe_data(&self) -> anyhow::Result<()> {
        let (folder, files) = (self.queen_config().data_dir.join(SNAPSHOTS), self.disk.files());
        files.create_folders(&folder)?;
        files.list(&folder)?.iter().try_for_each(|name| files.remove(&folder.join(name)))?;
        files.sync_folder(&folder)?;
        self.disk_recorder.set_replacement(false);
        let mut state = self.state();
        (state.durable, state.has_old_disk) = (MemoryEngine::held(), false);
        Ok(())
    }

    /// Restores `state` onto this queen as a new cluster with the initial members, and returns that cluster's first
    /// state. Assumes that the previous cluster's leases last at most `lease` or the lease setting in `state`,
    /// whichever is longer.
    pub(in crate::sim) async fn restore(&self, state: State, lease: Span, env: &Env) -> anyhow::Result<State> {
        self.wipe_data()?;
        let config = self.queen_config().replica();
        let cluster =
            NewCluster { name: config.cluster, member: config.member, voters: config.initial_members, fence_above: 0 };
        let log = Arc::new(MemoryEngine::new());
        let store = Store::new(log.clone(), self.snapshot_files()?);
        let state = store.restore_assuming(state, &cluster, lease, env).await?;
        let durable = log.restart();
        durable.hold(true);
        self.state().durable = durable;
        Ok(state)
    }

    fn snapshot_files(&self) -> anyhow::Result<SnapshotFiles> {
        Ok(SnapshotFiles::open(Arc::new(self.disk.files().clone()), &self.queen_config().data_dir.join(SNAPSHOTS))?)
    }

    fn queen_config(&self) -> &QueenConfig {
        let Daemon::Queen(config, _) = &self.daemon else { panic!("{} is not a queen", self.name) };
        config
    }
}
