//! Names and functions kept for compatibility with earlier releases. Each has a newer replacement.

use std::path::Path;
use std::sync::Arc;

use antfarm_env::{Env, Net};
use antfarm_model::{FeatureLevel, Span, WallTime};
use antfarm_scheduler::{Outcome, State};
use antfarm_storage::{Disk, LogEngine};
use futures_util::future::BoxFuture;

use crate::offline::{NewCluster, OfflineError, Store};
use crate::{AsyncRuntime, ConfirmedLeadership, Gap, NotLeading, Outcomes, Replica, ReplicaConfig, StartError};

/// The former name of [`ConfirmedLeadership`].
#[deprecated(note = "use `ConfirmedLeadership`")]
pub type Office = ConfirmedLeadership;

impl Replica {
    /// Like [`Replica::start_with_max_level`], with the latest feature level.
    pub async fn start<R: AsyncRuntime>(
        config: ReplicaConfig,
        env: Env,
        net: Net,
        engine: Arc<dyn LogEngine>,
        disk: Arc<dyn Disk>,
        snapshots: &Path,
    ) -> Result<Self, StartError> {
        Self::start_with_max_level::<R>(config, env, net, engine, disk, snapshots, FeatureLevel::LATEST).await
    }

    /// The former name of [`Replica::confirm_leadership`].
    #[deprecated(note = "use `confirm_leadership`")]
    pub async fn open_office(&self) -> Result<ConfirmedLeadership, NotLeading> {
        self.confirm_leadership().await
    }
}

impl Outcomes {
    /// Waits for the next outcome. The stream continues after [`Gap::Lagged`] and [`Gap::Installed`].
    ///
    /// Cancel safe: dropping the future loses no outcome.
    pub async fn next(&mut self) -> Result<Arc<Outcome>, Gap> {
        self.next_with_time().await.map(|(outcome, _)| outcome)
    }

    /// Like [`next`](Self::next), with the time that the leader stamped on the entry.
    pub async fn next_with_time(&mut self) -> Result<(Arc<Outcome>, WallTime), Gap> {
        self.next_with_subjects().await.map(|(outcome, wall, _)| (outcome, wall))
    }
}

impl Store {
    /// Makes this empty store a member of a new cluster that continues from `state`, and returns the state that was
    /// written.
    ///
    /// Queens that restore the same state into the same [`NewCluster`] form one cluster. Its other voters may start
    /// empty.
    pub fn restore<'a>(
        &'a self,
        state: State,
        cluster: &'a NewCluster,
        env: &'a Env,
    ) -> BoxFuture<'a, Result<State, OfflineError>> {
        self.restore_assuming(state, cluster, Span(0), env)
    }
}
