//! The alarms about the object store.

use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_api::views::Alarm;
use antfarm_protocol::StoreStatus;

use super::monitor::tick_while;
use super::rules::{Observations, warning};
use crate::store::{Check, Reports, StoreHandle};

/// How long requests must fail before an alarm is raised. One failed request is repeated sooner than this.
const UNREACHABLE_AFTER: Duration = Duration::from_secs(3);

/// What one queen observes about the store. The default is a healthy store, or none.
#[derive(Debug, Default)]
pub(super) struct StoreObservations {
    /// The error of this queen's latest check, write or sweep.
    pub(super) error: Option<String>,
    pub(super) error_for: Duration,
    /// Why this queen does not see the cluster's store.
    pub(super) mismatch: Option<String>,
    /// What the leader has found missing from it.
    pub(super) missing: Option<String>,
    pub(super) foragers: ForagerObservations,
    pub(super) forager_errors_for: Duration,
}

/// A summary of the foragers' reports. Empty on a follower.
#[derive(Debug, Default)]
pub(super) struct ForagerObservations {
    /// The transfers that are being retried.
    pub(super) delayed: Option<Affected>,
    pub(super) unreachable: Option<Affected>,
    pub(super) different: Option<Affected>,
}

/// How many transfers or foragers have a problem, and the first forager's name with its error.
#[derive(Debug)]
pub(super) struct Affected {
    pub(super) count: usize,
    pub(super) first: String,
}

impl StoreObservations {
    /// Must be called once per tick.
    pub(super) fn observe(&mut self, store: &StoreHandle) {
        let Check { marker, status, detail } = store.latest();
        let leader_error = || store.with_reports(|all| all.write_error.clone().or_else(|| all.sweep_error.clone()));
        (self.error, self.mismatch) = match status {
            StoreStatus::Unreachable => (Some(detail), None),
            StoreStatus::Different | StoreStatus::Unconfigured if marker.is_some() => (None, Some(detail)),
            StoreStatus::Same | StoreStatus::Different | StoreStatus::Unconfigured => (leader_error(), None),
        };
        self.missing = store.with_reports(|reports| reports.missing_outputs(marker?));
        self.foragers = store.with_reports(ForagerObservations::of);
        tick_while(&mut self.error_for, self.error.is_some());
        let ForagerObservations { delayed, unreachable, .. } = &self.foragers;
        tick_while(&mut self.forager_errors_for, delayed.is_some() || unreachable.is_some());
    }
}

impl ForagerObservations {
    fn of(reports: &Reports) -> Self {
        let errors = reports.transfers().filter_map(|(name, transfer)| Some((name.as_str(), transfer.error.as_ref()?)));
        let with_status = |status| {
            Affected::of(reports.foragers.values().filter_map(|one| {
                Some((one.name.as_str(), &one.store.as_ref().filter(|store| store.status == status)?.detail))
            }))
        };
        Self {
            delayed: Affected::of(errors),
            unreachable: with_status(StoreStatus::Unreachable),
            different: with_status(StoreStatus::Different),
        }
    }
}

impl Affected {
    fn of<'a>(mut all: impl Iterator<Item = (&'a str, &'a String)>) -> Option<Self> {
        let (name, detail) = all.next()?;
        Some(Self { count: 1 + all.count(), first: format!("forager {name}: {detail}") })
    }
}

/// Raises one alarm about this queen and one about all foragers. The latter is critical while it delays transfers.
pub(super) fn store_unreachable(observed: &Observations) -> Vec<Alarm> {
    const REMEDY: &str = "check the store, the network and the credentials";
    let (member, store) = (observed.member, &observed.store);
    let own = store.error.as_ref().filter(|_| store.error_for >= UNREACHABLE_AFTER).map(|error| {
        let message = format!("queen {member} cannot use the object store ({error}); {REMEDY}");
        warning(AlarmName::StoreUnreachable, Some(member), message)
    });
    let about_foragers = |what: &str, Affected { count, first }: &Affected| {
        warning(AlarmName::StoreUnreachable, None, format!("{what}: {count} ({first}); {REMEDY}"))
    };
    let foragers = match &store.foragers {
        _ if store.forager_errors_for < UNREACHABLE_AFTER => None,
        ForagerObservations { delayed: Some(delayed), .. } => {
            Some(Alarm { critical: true, ..about_foragers("delayed file transfers", delayed) })
        }
        ForagerObservations { unreachable, .. } => {
            unreachable.as_ref().map(|all| about_foragers("foragers that cannot use the object store", all))
        }
    };
    own.into_iter().chain(foragers).collect()
}

/// A forager without a store raises no alarm, because it can still run nodes without inputs and outputs.
pub(super) fn store_mismatch(observed: &Observations) -> Vec<Alarm> {
    const REMEDY: &str = "give all queens and foragers the same [store]";
    let (member, store) = (observed.member, &observed.store);
    let own = store.mismatch.as_ref().map(|cause| {
        let message = format!(
            "queen {member} does not see the cluster's object store ({cause}); {REMEDY}, or run `antfarm store adopt` \
             if you replaced the store"
        );
        warning(AlarmName::StoreMismatch, Some(member), message)
    });
    let foragers = store.foragers.different.as_ref().map(|Affected { count, first }| {
        let message = format!("foragers that see another object store: {count} ({first}); {REMEDY}");
        warning(AlarmName::StoreMismatch, None, message)
    });
    let missing = store.missing.clone().map(|message| warning(AlarmName::StoreMismatch, Some(member), message));
    own.or(missing).into_iter().chain(foragers).collect()
}
