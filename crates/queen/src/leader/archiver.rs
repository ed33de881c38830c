//! Moves finished graphs and the changes made with tokens from the state into the archive, and expires the archive.
//!
//! The leader writes a batch under a new id, and then commits that id as the head in the command that removes the
//! batch's contents from the state. So everything is in exactly one of the two, and what a deposed leader writes is
//! never read.

mod changes;
mod encoder;
mod graphs;

use std::sync::Arc;
use std::time::Duration;

use antfarm_model::{Elapsed, Name, Namespace, Series, Span};
use antfarm_scheduler::{ArchiveCommand, State};
use antfarm_store::{Archive, ArchiveError, Batch, Inheritance, StoreError};
use tokio::sync::oneshot;
use tokio::time::sleep;

use super::context::Context;
use crate::proposal_queue::ProposeFailure;
use crate::store::SharedReports;

/// Interval between checks for work.
const POLL: Duration = Duration::from_secs(1);

/// The delay after a failure.
const RETRY: Duration = Duration::from_secs(2);

/// The archive expires in steps of this fraction of `retention.archive`, or at least of [`POLL`].
const EXPIRY_STEPS: u64 = 16;

const MAX_EXPIRY_STEP: Span = Span::from_secs(3_600);

/// A handle to the task. Dropping it stops the task.
pub(super) struct Archiver {
    _stop: oneshot::Sender<()>,
}

struct Task {
    context: Context,
    reports: Arc<SharedReports>,
}

/// Why the archive does not advance.
#[derive(Debug, thiserror::Error)]
enum Stall {
    #[error("this queen has neither store.url nor backup.url")]
    NoStore,
    #[error("this queen cannot use the cluster's store: {0}")]
    Unverified(String),
    #[error("it waits up to an hour for the logs of forager {forager}: {error}")]
    Logs { forager: Name, error: String },
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error("{0}; all queens need the same store, and `antfarm store adopt` begins a new archive if it was lost")]
    Lost(ArchiveError),
    #[error(transparent)]
    Proposal(#[from] ProposeFailure),
}

impl From<ArchiveError> for Stall {
    fn from(error: ArchiveError) -> Self {
        if let ArchiveError::Store(error) = error { Self::Store(error) } else { Self::Lost(error) }
    }
}

impl Archiver {
    /// Also runs on a queen without a store, which must report that it cannot archive.
    pub(super) fn start(context: &Context, reports: Arc<SharedReports>) -> Self {
        let (stop, stopped) = oneshot::channel();
        let task = Task { context: context.clone(), reports };
        context.shared.env.spawn(async move {
            let work =
                async { tokio::join!(task.supervise(), task.run_graphs(), task.run_changes(), task.run_expiry()) };
            tokio::select! {
                biased;
                _ = stopped => {}
                _ = Box::pin(work) => {}
            }
        });
        Self { _stop: stop }
    }
}

impl Task {
    /// Replicates the retention settings and publishes the lag. It never waits for the store, and never returns.
    async fn supervise(&self) {
        let settings = &self.context.shared.settings;
        loop {
            sleep(POLL).await;
            let lag = self.context.read(|state| self.lag(state));
            self.reports.lock().archive_lag = lag.unwrap_or_default();
            let pending = self.context.read(|state| {
                [settings.pending_archive(state, state.feature_level()), settings.pending_failed(state, None)]
            });
            for command in pending.into_iter().flatten() {
                let _ = self.propose(command).await; // the next round repeats it
            }
        }
    }

    async fn run_expiry(&self) {
        let mut deleted_before = Elapsed(0);
        loop {
            let result = self.expire(&mut deleted_before).await;
            self.pause("delete expired history", result.map(|()| false)).await;
        }
    }

    /// Commits the horizon before it deletes anything, so that no reader or writer can need a deleted object.
    async fn expire(&self, deleted_before: &mut Elapsed) -> Result<(), Stall> {
        let root = self.context.read(State::archive);
        let Some(retention) = root.retention.filter(|_| root.is_on()) else { return Ok(()) };
        let horizon = Elapsed(self.context.clock.now().elapsed.0.saturating_sub(retention.0));
        let step = Span(retention.0 / EXPIRY_STEPS).min(MAX_EXPIRY_STEP);
        if horizon > root.horizon.plus(step) && Series::ALL.iter().any(|series| root.head(*series).is_some()) {
            self.propose(ArchiveCommand::Expire(horizon)).await?;
        }
        if root.horizon > *deleted_before {
            let (archive, namespace) = self.open(Series::Graphs).await?;
            self.context.shared.metrics.store_deleted(archive.store.delete_expired(namespace, root.horizon).await?);
            *deleted_before = root.horizon;
        }
        Ok(())
    }

    /// Returns once a restored cluster has taken over what its predecessor, or an earlier restore, archived after the
    /// backup.
    async fn inherit(&self, series: Series, activity: &'static str) {
        loop {
            let (root, own) = self.context.read(|state| (state.archive(), state.namespace()));
            let has_written = root.head(series).is_some_and(|head| Some(head.namespace) == own);
            let Some(predecessor) = root.predecessor.filter(|_| !has_written) else { return };
            let Some(store) = self.context.shared.store.backups() else { return };
            let take_over = async {
                let own = Archive { store: store.clone(), head: root.head(series), horizon: root.horizon };
                let Inheritance { head, diverged } = own.inheritance(predecessor, series).await?;
                for uid in diverged {
                    let series = series.as_str();
                    tracing::warn!(%uid, series, "the archive omits the history of a cluster that ran beside the previous one");
                }
                Ok(head == own.head || self.propose(ArchiveCommand::move_head(series, own.head, head)).await?)
            };
            match if root.is_on() { take_over.await } else { Ok(false) } {
                Ok(true) => return,
                result => self.pause(activity, result).await,
            }
        }
    }

    async fn open(&self, series: Series) -> Result<(Archive, Namespace), Stall> {
        let shared = &self.context.shared;
        let store = shared.store.backups().ok_or(Stall::NoStore)?.clone();
        if !shared.options.has_separate_backup_store() {
            self.verify_store().await?;
        }
        let (root, namespace) = self.context.read(|state| (state.archive(), state.namespace()));
        let namespace = namespace.ok_or(ProposeFailure::NotLeading)?;
        Ok((Archive { store, head: root.head(series), horizon: root.horizon }, namespace))
    }

    async fn verify_store(&self) -> Result<(), Stall> {
        let shared = &self.context.shared;
        shared.verify_store().await.map(drop).ok_or_else(|| Stall::Unverified(shared.store.status().1))
    }

    /// Proposes the command of a written batch. Returns whether it was accepted, and discards the batch if it never can be.
    async fn commit(
        &self,
        series: Series,
        batch: Batch,
        written: Result<ArchiveCommand, Stall>,
    ) -> Result<bool, Stall> {
        let accepted = match written {
            Ok(command) => Ok(self.propose(command).await?),
            Err(stall) => Err(stall),
        };
        if matches!(accepted, Ok(true)) {
            self.context.shared.metrics.archived(series, batch.count());
            batch.publish(series).await?;
        } else {
            let _ = batch.discard().await; // expiry deletes what remains
        }
        accepted
    }

    /// Returns whether the command was accepted.
    async fn propose(&self, command: ArchiveCommand) -> Result<bool, ProposeFailure> {
        Ok(matches!(*self.context.shared.proposal_queue.propose(vec![command.into()]).await?, [Ok(_)]))
    }

    /// Publishes a round's error for the alarm, and waits unless the round returned that more work is ready.
    async fn pause(&self, activity: &'static str, result: Result<bool, Stall>) {
        match result {
            Ok(has_more) => {
                self.reports.lock().archive_errors.remove(activity);
                if !has_more {
                    sleep(POLL).await;
                }
            }
            Err(stall) => {
                self.reports.lock().archive_errors.insert(activity, stall.to_string());
                sleep(RETRY).await;
            }
        }
    }
}
