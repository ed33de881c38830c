//! The components that all tasks of one queen share.

use std::sync::{Arc, PoisonError, RwLock};

use antfarm_env::{Env, Net};
use antfarm_model::{FeatureLevel, WallTime};
use antfarm_replication::Replica;
use antfarm_scheduler::{Command, Liveness, Now};
use antfarm_storage::LogEngine;
use antfarm_tls::Tls;

use crate::alarms::Alarms;
use crate::capacity::Capacity;
use crate::config::{QueenConfig, QueenOptions};
use crate::events::Events;
use crate::faults::Faults;
use crate::history::Recorder;
use crate::metrics::Metrics;
use crate::notify::Notifier;
use crate::peers::pool::Pool;
use crate::proposal_queue::ProposalQueue;
use crate::sessions::Sessions;
use crate::settings::ClusterSettings;
use crate::store::StoreHandle;

/// A cheap handle to one queen's components.
#[derive(Clone)]
pub(crate) struct Shared(Arc<Parts>);

pub(crate) struct Parts {
    pub(crate) config: QueenConfig,
    pub(crate) options: QueenOptions,
    /// The effective settings, which take precedence over `config` for the values that are replicated.
    pub(crate) settings: ClusterSettings,
    pub(crate) env: Env,
    /// The network, wrapped in TLS if `tls` is set.
    pub(crate) net: Net,
    /// The network without any wrapper, which knows about failed name lookups.
    pub(crate) names: Net,
    pub(crate) tls: Option<Tls>,
    pub(crate) pool: Pool,
    /// The Raft log, used here only for statistics. Only the replica writes to it.
    pub(crate) log: Arc<dyn LogEngine>,
    pub(crate) replica: Replica,
    pub(crate) proposal_queue: ProposalQueue,
    pub(crate) alarms: Alarms,
    pub(crate) capacity: Capacity,
    pub(crate) events: Events,
    pub(crate) faults: Faults,
    pub(crate) history: Recorder,
    pub(crate) metrics: Metrics,
    pub(crate) notifier: Notifier,
    pub(crate) sessions: Sessions,
    pub(crate) store: StoreHandle,
    /// The leader's forager liveness data and clock reading, as of the last tick. `None` on a follower.
    pub(crate) liveness: RwLock<Option<(Liveness, Now)>>,
}

impl Shared {
    /// The commands that raise the feature level and set the cluster's unique id. They must share an entry, so that
    /// every cluster above level 1 has such an id.
    pub(crate) fn commands_to_raise(&self, level: FeatureLevel) -> [Command; 2] {
        [Command::RaiseFeatureLevel { level }, Command::SetClusterUid([self.env.random(), self.env.random()])]
    }

    /// The latest forager liveness that the leader task published, with the time of publication. `None` on a follower.
    pub(crate) fn published_liveness(&self) -> Option<(Liveness, Now)> {
        self.liveness.read().unwrap_or_else(PoisonError::into_inner).clone().filter(|_| self.is_presumed_leader())
    }

    /// The wall time of that publication, without a copy of every forager's liveness.
    pub(crate) fn published_wall(&self) -> Option<WallTime> {
        let wall = self.liveness.read().unwrap_or_else(PoisonError::into_inner).as_ref().map(|(_, now)| now.wall);
        // A leader task that is stuck does not withdraw its publication.
        wall.filter(|_| self.is_presumed_leader())
    }

    /// The cluster's time, which one wrong clock does not change. A follower estimates it from the members' clocks.
    pub(crate) fn cluster_wall(&self) -> WallTime {
        let estimate = || WallTime(self.env.wall_ms().saturating_add_signed(self.alarms.median_skew_ms()));
        self.published_wall().unwrap_or_else(estimate)
    }

    pub(crate) fn new(parts: Parts) -> Self {
        Self(Arc::new(parts))
    }
}

impl std::ops::Deref for Shared {
    type Target = Parts;

    fn deref(&self) -> &Parts {
        &self.0
    }
}
