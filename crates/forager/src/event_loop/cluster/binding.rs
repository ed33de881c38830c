//! Binds the forager to the first cluster whose leader it follows, and refuses sessions with other clusters.
//!
//! Epochs, incarnations and attempt ids have meaning in one cluster only. A higher epoch from another cluster would
//! make the forager reject its real leader. A restored cluster is the exception: its epochs lie above those of the
//! original cluster, so the forager moves to it.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{Epoch, Name};
use antfarm_storage::StorageError;

use crate::binding_file::BindingFile;
use crate::cluster_identity::ClusterIdentity;
use crate::config::{ForagerConfig, QueenAddress};
use crate::event_loop::sessions::Sessions;
use crate::session::SessionNo;

/// The forager reconnects to a refused queen every few seconds, but logs the refusal only this often.
const LOG_INTERVAL: Duration = Duration::from_mins(1);

pub(super) struct Binding {
    file: BindingFile,
    /// For each refused address, the cluster that it reported and the monotonic time at which the refusal was last
    /// logged.
    logged: BTreeMap<QueenAddress, (ClusterIdentity, Duration)>,
    /// If the current cluster was restored from a backup, a number that all its epochs and fencing tokens exceed;
    /// otherwise 0.
    restore_base: u64,
}

impl Binding {
    pub(super) fn new(file: BindingFile) -> Self {
        Self { file, logged: BTreeMap::new(), restore_base: 0 }
    }

    pub(super) fn restore_base(&self) -> u64 {
        self.restore_base
    }

    pub(super) fn cluster_uid(&self) -> Option<&Name> {
        self.file.cluster().uid.as_ref()
    }

    pub(super) fn cluster_name(&self) -> Option<Name> {
        self.file.cluster().name.clone()
    }

    /// Whether a session with a queen of `cluster` may be used, given the highest epoch seen.
    pub(super) fn admits(&self, cluster: &ClusterIdentity, config: &ForagerConfig, seen: Epoch) -> bool {
        let bound = self.file.cluster();
        let is_successor = bound.restore_base_of(cluster).is_some_and(|base| base > seen.0);
        cluster.matches_name(config.cluster_id.as_ref()) && (bound.admits(cluster) || is_successor)
    }

    /// Logs why a queen was not admitted, unless that was logged recently.
    pub(super) fn log_refusal(
        &mut self,
        address: QueenAddress,
        cluster: ClusterIdentity,
        config: &ForagerConfig,
        seen: Epoch,
        now: Duration,
    ) {
        let (bound, configured) = (self.file.cluster(), config.cluster_id.as_ref());
        self.logged.retain(|_, (_, logged_at)| now < *logged_at + LOG_INTERVAL);
        if self.logged.get(&address).is_some_and(|(logged, _)| *logged == cluster) {
            return;
        }
        if let Some(name) = configured.filter(|_| !cluster.matches_name(configured)) {
            tracing::error!(queen = %address, "refused a queen of another cluster: it belongs to {cluster}, but `cluster_id` is {name}; check `cluster_id` and the queen addresses");
        } else if let Some(base) = bound.restore_base_of(&cluster) {
            tracing::error!(
                queen = %address,
                "refused a queen of {cluster}: its epochs start at {base}, but this forager has seen epoch {seen}; if a \
                 later restore replaced that cluster, stop its queens; if it is the latest, a clock was wrong: restore \
                 again with correct clocks or with --fence-above"
            );
        } else if cluster.uid.is_none() && cluster.uid_from_bootstrap && cluster.name == bound.name {
            tracing::info!(queen = %address, "waiting for a queen that has not loaded its cluster's unique id yet");
        } else {
            tracing::error!(
                queen = %address,
                "refused a queen of another cluster: it reports {cluster}, but this forager is bound to {bound}; check \
                 the queen addresses. If the queens lost their data, restore a backup on them. Otherwise, to rebind the \
                 forager, stop it and start it with an empty data directory in place of {}",
                config.data_dir.display()
            );
        }
        self.logged.insert(address, (cluster, now));
    }

    /// Durably binds the forager to a session's cluster, and closes sessions with other clusters. Call this before
    /// acting on that session's epoch.
    pub(super) fn bind(&mut self, session: SessionNo, sessions: &mut Sessions) -> Result<(), StorageError> {
        let Some(cluster) = sessions.cluster(session) else { return Ok(()) };
        self.restore_base = cluster.restore_base.unwrap_or(0).max(self.restore_base);
        let merged = self.file.cluster().merged(cluster);
        if merged != *self.file.cluster() {
            self.file.store(merged)?;
            tracing::info!("bound to {}", self.file.cluster());
            sessions.remove_foreign(self.file.cluster());
        }
        Ok(())
    }
}
