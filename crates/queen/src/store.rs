//! This queen's access to the object store, and what it knows about the store's health.

mod check;
mod missing;
mod reports;

use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::Name;
use antfarm_protocol::{ForagerStore, StoreStatus, Transfer};
use antfarm_scheduler::AttemptId;
use antfarm_store::{ConfigError, Store, StoreError};
use tokio::time::Instant;

use crate::config::QueenOptions;
pub(crate) use check::{Check, run};
pub(crate) use missing::Comparison;
pub(crate) use reports::{ForagerReport, IncompleteGraphs, Reports, SharedReports};

const WRITE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The store of one queen. No method waits for the store or for the state.
pub(crate) struct StoreHandle {
    /// `None` if the queen has no `[store]`.
    opened: Option<Result<Store, ConfigError>>,
    /// Holds backups and archives.
    backups: Option<Store>,
    latest: Mutex<Check>,
    /// Owned by the current leadership, if there is one.
    reports: Mutex<Weak<SharedReports>>,
}

impl StoreHandle {
    /// Makes no request. An invalid configuration raises an alarm, and does not keep the queen from starting.
    pub(crate) fn open(options: &QueenOptions, env: &Env, wrap: impl Fn(Store) -> Store) -> Self {
        let opened = options.open_store(env).map(|opened| opened.map(&wrap));
        let (status, detail) = match &opened {
            None => (StoreStatus::Unconfigured, check::UNCONFIGURED.to_owned()),
            Some(Ok(store)) => (StoreStatus::Unreachable, format!("{} has not responded yet", store.url())),
            Some(Err(error)) => (StoreStatus::Unreachable, error.to_string()),
        };
        Self {
            opened,
            backups: options.open_backup_store(env).map(&wrap),
            latest: Mutex::new(Check { marker: None, status, detail }),
            reports: Mutex::default(),
        }
    }

    pub(crate) fn get(&self) -> Option<&Store> {
        self.opened.as_ref()?.as_ref().ok()
    }

    /// The store for backups and archives, which is the `[store]` unless `[backup]` names another. In a separate
    /// directory, writes fail until the leader has written a marker there.
    pub(crate) fn backups(&self) -> Option<&Store> {
        self.backups.as_ref()
    }

    /// The result of this queen's latest check, with the store's URL or the error.
    pub(crate) fn status(&self) -> (StoreStatus, String) {
        let Check { status, detail, .. } = self.latest();
        (status, detail)
    }

    pub(crate) fn latest(&self) -> Check {
        lock(&self.latest).clone()
    }

    /// The progress that a forager last reported for an attempt. `None` on a follower.
    pub(crate) fn transfer(&self, attempt: &AttemptId) -> Option<Transfer> {
        self.with_reports(|reports| reports.foragers.values().find_map(|one| one.transfers.get(attempt)).cloned())
    }

    /// What the connected foragers reported about the cluster's store, sorted by name. Empty on a follower.
    pub(crate) fn foragers(&self) -> Vec<(Name, ForagerStore)> {
        let mut all: Vec<_> = self.with_reports(|reports| {
            reports.foragers.values().filter_map(|one| Some((one.name.clone(), one.store.clone()?))).collect()
        });
        all.sort_by(|a, b| a.0.cmp(&b.0));
        all
    }

    /// Reads the leader's reports. Returns the default value on a follower.
    pub(crate) fn with_reports<T: Default>(&self, f: impl FnOnce(&Reports) -> T) -> T {
        let reports = lock(&self.reports).upgrade();
        reports.map_or_default(|reports| f(&reports.lock()))
    }

    /// Publishes the outcome of a write of the leader, for the alarm and the status. Returns whether it succeeded.
    pub(crate) fn record_write(&self, result: Result<(), StoreError>) -> bool {
        let (reports, is_written) = (lock(&self.reports).upgrade(), result.is_ok());
        if let Some(reports) = reports {
            reports.lock().write_error = result.err().map(|error| error.to_string());
        }
        is_written
    }

    /// Whether a client's request may test a write now. Any reader can ask, so the rate is limited while writes work.
    pub(crate) fn begin_write_check(&self) -> bool {
        let Some(reports) = lock(&self.reports).upgrade() else { return true };
        let mut reports = reports.lock();
        let is_due = reports.write_checked_at.is_none_or(|at| at.elapsed() >= WRITE_CHECK_INTERVAL);
        if is_due {
            reports.write_checked_at = Some(Instant::now());
        }
        is_due || reports.write_error.is_some()
    }

    /// Starts the reports of a new leadership. They are visible until the returned value is dropped.
    pub(crate) fn start_reports(&self) -> Arc<SharedReports> {
        let reports = Arc::default();
        *lock(&self.reports) = Arc::downgrade(&reports);
        reports
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
