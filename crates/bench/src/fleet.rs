//! Runs thousands of foragers inside the benchmark's process, since that many processes would not fit on one machine.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use antfarm_env::{Net, SystemClocks, TcpNetwork};
use antfarm_forager::{Forager, ForagerConfig, ForagerHandle, Host, KeeperCommand, QueenAddress};
use antfarm_model::{Incarnation, Name};
use antfarm_storage::SystemDisk;
use anyhow::Context;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tempfile::TempDir;
use tokio::time::timeout;

use super::cluster::Cluster;

/// A RAM disk for the foragers' files. Each forager syncs a file at every election, which on a shared disk would delay
/// the queens' syncs.
const IN_MEMORY: &str = "/dev/shm";

const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct Fleet {
    /// Each forager, with its incarnation at the start of the benchmark.
    foragers: Vec<(ForagerHandle, Option<Incarnation>)>,
    _directory: TempDir,
}

impl Fleet {
    /// Starts `count` foragers, and returns once all have registered.
    pub(super) async fn start(cluster: &Cluster, count: u16) -> anyhow::Result<Self> {
        let parent = if Path::new(IN_MEMORY).is_dir() { IN_MEMORY.into() } else { std::env::temp_dir() };
        let directory = tempfile::Builder::new().prefix("antfarm-fleet-").tempdir_in(parent)?;
        let maximum = getrlimit(Resource::Nofile).maximum;
        let _ = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }); // only large fleets need it
        let queens = cluster.client.servers().iter().map(|server| server.parse());
        let queens: Vec<QueenAddress> = queens.collect::<Result<_, _>>()?;
        let host = Host::this(KeeperCommand::this_program())?;
        let mut foragers = Vec::new();
        for name in (1..=count).map(|number| format!("idle-{number}")) {
            let config = ForagerConfig::new(Name::new(&name)?, queens.clone(), directory.path().join(&name));
            let start =
                Forager::start(cluster.env.clone(), Arc::new(SystemDisk), Net::new(TcpNetwork), host.clone(), config);
            let forager = start.await.with_context(|| format!("cannot start {name}"))?;
            let mut status = forager.watch();
            let registered =
                timeout(REGISTRATION_TIMEOUT, status.wait_for(|status| status.incarnation.is_some())).await;
            let registered =
                registered.with_context(|| format!("{name} did not register; is `ulimit -Hn` too low?"))?;
            foragers.push((forager, registered?.incarnation));
        }
        Ok(Self { foragers, _directory: directory })
    }

    /// Waits until every forager has seen an epoch above `epoch`. Returns the time on `CLOCK_MONOTONIC`, or `None` for
    /// an empty fleet.
    pub(super) async fn above(&self, epoch: u64) -> Option<Duration> {
        for (forager, _) in &self.foragers {
            forager.watch().wait_for(|status| status.epoch_seen.0 > epoch).await.ok()?;
        }
        (!self.foragers.is_empty()).then(SystemClocks::monotonic)
    }

    /// The number of foragers that registered again, because the leader declared them lost.
    pub(super) fn registered_again(&self) -> usize {
        self.foragers.iter().filter(|(forager, first)| forager.status().incarnation != *first).count()
    }

    pub(super) async fn stop(self) {
        self.foragers.iter().for_each(|(forager, _)| forager.stop());
        for (forager, _) in self.foragers {
            let _ = forager.wait().await; // an error no longer affects the measurement
        }
    }
}
