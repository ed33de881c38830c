//! The values that stay fixed for one leadership.

use std::time::Duration;

use antfarm_model::{Epoch, FeatureLevel};
use antfarm_replication::ProposeError;
use antfarm_scheduler::{Activation, Command, Entry, Settings, State};

use super::clock::Clock;
use super::clock_sync::start_clock;
use crate::settings::{differences, values};
use crate::shared::Shared;

/// Base timeout for committing a barrier entry at the start of a leadership.
const BARRIER_TIMEOUT: Duration = Duration::from_secs(1);

/// The fixed values of one leadership, shared read-only by all of its parts.
#[derive(Clone)]
pub(super) struct Context {
    pub(super) shared: Shared,
    pub(super) epoch: Epoch,
    term: u64,
    pub(super) clock: Clock,
    pub(super) settings: Settings,
}

/// Why a queen that a quorum confirmed cannot start leading.
#[derive(Debug, thiserror::Error)]
pub(super) enum EstablishError {
    #[error("barrier entry failed: {0}")]
    Barrier(#[from] ProposeError),
    #[error("fewer than a quorum of voters reported their wall clocks")]
    NoQuorumTime,
    #[error("the replica has failed")]
    ReplicaFailed,
    #[error("the restored cluster was activated, which changes the epoch")]
    Activated,
}

impl Context {
    /// Prepares a leadership in an epoch that a quorum has confirmed.
    ///
    /// If this queen already led in `epoch`, its earlier proposals may still be in flight. It then commits a barrier
    /// entry, which is applied after all of them. The first leader of a new cluster also commits a barrier entry, to
    /// set the feature level and the unique id. So does a leader with changed settings, which are safe to commit here
    /// because this leadership has granted no lease yet.
    pub(super) async fn establish(shared: &Shared, epoch: Epoch, led_before: bool) -> Result<Self, EstablishError> {
        let replica = &shared.replica;
        let check_replica = || if replica.has_failed() { Err(EstablishError::ReplicaFailed) } else { Ok(()) };
        check_replica()?;
        if replica.read(State::awaits_activation) {
            activate(shared, epoch).await?;
            return Err(EstablishError::Activated);
        }
        let (level, before) = replica.read(|state| (state.feature_level(), shared.settings.refresh(state)));
        let initial_level = initial_level(shared, level).await;
        let raise = initial_level.map(|level| shared.commands_to_raise(level));
        let configure = shared.settings.pending(initial_level.unwrap_or(level)).map(Box::new).map(Command::Configure);
        // The archive must be on before the first decision, which could remove graphs.
        let archive = replica.read(|state| shared.settings.pending_archive(state, initial_level.unwrap_or(level)));
        let failed = replica.read(|state| shared.settings.pending_failed(state, initial_level));
        let retention = archive.into_iter().chain(failed).map(Command::from);
        let commands: Vec<Command> = raise.into_iter().flatten().chain(configure).chain(retention).collect();
        if led_before || !commands.is_empty() {
            commit_barrier(shared, epoch, commands).await?;
        }
        let clock = start_clock(shared).await.ok_or(EstablishError::NoQuorumTime)?;
        check_replica()?;
        let settings = replica.read(|state| shared.settings.refresh(state));
        if settings != before {
            tracing::info!("settings changed: {}", differences(&values(&settings), &values(&before)).join(", "));
        }
        let term = replica.read(|state| epoch.0.saturating_sub(state.epoch(0).0));
        Ok(Self { shared: shared.clone(), epoch, term, settings, clock })
    }

    pub(super) fn term(&self) -> u64 {
        self.term
    }

    /// Reads the applied state. No entry is applied while `f` runs.
    pub(super) fn read<T>(&self, f: impl FnOnce(&State) -> T) -> T {
        self.shared.replica.read(f)
    }
}

/// The feature level that a new cluster's members agreed on but have not committed yet. It is lowered if a member has
/// since restarted with an older version. An unreachable member is assumed to support the agreed level.
async fn initial_level(shared: &Shared, current: FeatureLevel) -> Option<FeatureLevel> {
    let agreed = shared.replica.pending_initial_level().filter(|_| current == FeatureLevel::V1)?;
    let supported = shared.replica.supported_levels().await.into_values().flatten();
    Some(supported.fold(agreed, FeatureLevel::min)).filter(|level| *level > current)
}

/// Commits the first entry of a restored cluster. That changes the epoch, so the caller must confirm leadership again.
async fn activate(shared: &Shared, epoch: Epoch) -> Result<(), EstablishError> {
    let now = start_clock(shared).await.ok_or(EstablishError::NoQuorumTime)?.now().wall;
    let lease_wait = shared.config.policy().lease().patience();
    let activation = Activation { now, random: shared.env.random(), lease_wait };
    commit_barrier(shared, epoch, vec![Command::Activate(activation)]).await?;
    if let (Some(uid), Some(base)) = shared.replica.read(|state| (state.cluster_uid(), state.restore_base())) {
        tracing::info!(%uid, "activated the restored cluster; epochs and fences continue above {base}");
    }
    Ok(())
}

/// Commits an entry that leaves the cluster's clocks unchanged, and waits until it is applied.
async fn commit_barrier(shared: &Shared, epoch: Epoch, commands: Vec<Command>) -> Result<(), ProposeError> {
    let replica = &shared.replica;
    let (wall, elapsed) = replica.read(|state| (state.wall(), state.elapsed()));
    let entry = Entry { epoch, wall, elapsed, commands };
    let barrier = async { replica.propose(&entry).await?.await };
    let time_limit = BARRIER_TIMEOUT + 2 * replica.latency().commit();
    tokio::time::timeout(time_limit, barrier).await.unwrap_or(Err(ProposeError::OutcomeUnknown)).map(drop)
}
