//! What only the leader knows about the store: the foragers' reports, and the failures of its own writes.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use antfarm_model::{ForagerNo, Name, Span, StoreMarker};
use antfarm_protocol::{ForagerStore, StoreStatus, Transfer};
use antfarm_scheduler::AttemptId;
use tokio::time::Instant;

/// Written by the leader's tasks, and read for alarms, metrics and API responses.
#[derive(Default)]
pub(crate) struct SharedReports(Mutex<Reports>);

impl SharedReports {
    /// The caller must not read the replicated state while it holds the guard.
    pub(crate) fn lock(&self) -> MutexGuard<'_, Reports> {
        super::lock(&self.0)
    }
}

#[derive(Default)]
pub(crate) struct Reports {
    /// The foragers with an active session that have reported anything.
    pub(crate) foragers: BTreeMap<ForagerNo, ForagerReport>,
    /// Why the latest write of the marker or the heartbeat failed.
    pub(crate) write_error: Option<String>,
    /// When a client last had the leader test a write.
    pub(crate) write_checked_at: Option<Instant>,
    /// Why the latest sweep failed.
    pub(crate) sweep_error: Option<String>,
    pub(crate) incomplete: Option<IncompleteGraphs>,
    /// Why the latest round of each of the archiver's activities failed.
    pub(crate) archive_errors: BTreeMap<&'static str, String>,
    /// How long the oldest graph has been due for archiving.
    pub(crate) archive_lag: Span,
    /// Why the latest try to take or delete a backup failed.
    pub(crate) backup_error: Option<String>,
}

pub(crate) struct ForagerReport {
    pub(crate) name: Name,
    /// Whether the forager sees the cluster's current store.
    pub(crate) store: Option<ForagerStore>,
    /// The transfers of its open attempts.
    pub(crate) transfers: BTreeMap<AttemptId, Transfer>,
}

/// The graphs with committed outputs that a store lacks.
pub(crate) struct IncompleteGraphs {
    pub(crate) store: StoreMarker,
    pub(crate) count: usize,
    /// The id of the newest.
    pub(crate) newest: String,
}

impl Reports {
    /// Says what the store with this marker lacks, and what to do about it.
    pub(crate) fn missing_outputs(&self, marker: StoreMarker) -> Option<String> {
        let IncompleteGraphs { count, newest, .. } =
            self.incomplete.as_ref().filter(|it| it.store.is_same_store(marker))?;
        Some(format!(
            "graphs with committed outputs that the store lacks: {count} ({newest}); if the store was copied, copy the \
             missing objects too, or run `antfarm store adopt` to give them up"
        ))
    }

    /// Whether the forager has reported that its store is missing, unreachable or not the cluster's.
    pub(crate) fn has_failed_check(&self, forager: ForagerNo) -> bool {
        let report = self.foragers.get(&forager).and_then(|one| one.store.as_ref());
        report.is_some_and(|store| store.status != StoreStatus::Same)
    }

    /// The foragers that cannot read from the store or write to it, each with its name and its error.
    pub(crate) fn failing_foragers(&self) -> Vec<(ForagerNo, Name, String)> {
        let failing = self.foragers.iter().filter_map(|(no, one)| {
            let store = one.store.as_ref().filter(|store| store.status == StoreStatus::Unreachable)?;
            Some((*no, one.name.clone(), store.detail.clone()))
        });
        failing.collect()
    }

    /// All transfers in progress, each with the name of its forager.
    pub(crate) fn transfers(&self) -> impl Iterator<Item = (&Name, &Transfer)> {
        self.foragers.values().flat_map(|one| one.transfers.values().map(|transfer| (&one.name, transfer)))
    }
}
