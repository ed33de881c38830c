//! Binds the forager to the first cluster whose leader it follows, and refuses sessions with any other.
//!
//! Epochs, incarnations and attempt ids have meaning in one cluster only. A foreign epoch would fence the real leader.
//! A restored cluster is the exception: it continues above the epochs of its predecessor, so the forager moves to it.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::Name;
use antfarm_protocol::AttemptRef;
use antfarm_storage::StorageError;

use crate::binding_file::BindingFile;
use crate::cluster_identity::ClusterIdentity;
use crate::config::QueenAddress;
use crate::event_loop::EventLoop;
use crate::session::SessionNo;

/// A refused queen is dialed again every few seconds, but logged only this often.
const LOG_INTERVAL: Duration = Duration::from_mins(1);

pub(crate) struct Binding {
    file: BindingFile,
    /// The cluster of each admitted session.
    sessions: BTreeMap<SessionNo, ClusterIdentity>,
    /// When each refused address was last logged, in monotonic time.
    logged: BTreeMap<QueenAddress, (ClusterIdentity, Duration)>,
    /// The restore base of the cluster whose leader was followed last.
    restore_base: u64,
}

impl Binding {
    pub(crate) fn new(file: BindingFile) -> Self {
        Self { file, sessions: BTreeMap::new(), logged: BTreeMap::new(), restore_base: 0 }
    }

    /// Whether the bound cluster's predecessor assigned an attempt.
    pub(super) fn precedes_restore(&self, attempt: &AttemptRef) -> bool {
        attempt.fence.0 < self.restore_base
    }

    pub(super) fn cluster_name(&self) -> Option<Name> {
        self.file.cluster().name.clone()
    }
}

impl EventLoop {
    /// Whether a new session may be used. If not, the caller drops it unread.
    pub(super) fn admit(&mut self, session: SessionNo, address: &QueenAddress, cluster: ClusterIdentity) -> bool {
        let (binding, configured) = (&mut self.parts.binding, self.parts.config.cluster_id.as_ref());
        let bound = binding.file.cluster();
        let (seen, restore_base) = (self.parts.epoch.seen(), bound.restored_as(&cluster));
        let is_successor = restore_base.is_some_and(|base| base > seen.0);
        if cluster.may_be_named(configured) && (bound.admits(&cluster) || is_successor) {
            binding.sessions.retain(|session, _| self.parts.sessions.is_open(*session));
            binding.sessions.insert(session, cluster);
            return true;
        }
        let now = self.parts.runner.context().env.monotonic();
        binding.logged.retain(|_, (_, logged_at)| now < *logged_at + LOG_INTERVAL);
        if binding.logged.get(address).is_some_and(|(logged, _)| *logged == cluster) {
            return false;
        }
        if let Some(name) = configured.filter(|_| !cluster.may_be_named(configured)) {
            tracing::error!(queen = %address, "refused a queen of another cluster: it belongs to {cluster}, but `cluster_id` is {name}; check `cluster_id` and the queen addresses");
        } else if let Some(base) = restore_base {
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
                self.parts.config.data_dir.display()
            );
        }
        binding.logged.insert(address.clone(), (cluster, now));
        false
    }

    /// Stores a session's cluster durably, and closes other clusters' sessions. Call before its epoch has any effect.
    pub(super) fn bind(&mut self, session: SessionNo) -> Result<(), StorageError> {
        let Binding { file, sessions, restore_base, .. } = &mut self.parts.binding;
        *restore_base = sessions.get(&session).and_then(|cluster| cluster.restore_base).unwrap_or(0).max(*restore_base);
        let merged = sessions.get(&session).map(|cluster| file.cluster().merged(cluster));
        let Some(merged) = merged.filter(|merged| merged != file.cluster()) else { return Ok(()) };
        file.store(merged)?;
        tracing::info!("bound to {}", file.cluster());
        for (foreign, _) in sessions.iter().filter(|(_, cluster)| !file.cluster().admits(cluster)) {
            self.parts.sessions.remove(*foreign);
        }
        Ok(())
    }
}
