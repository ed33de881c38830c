//! The alarm about the age of the newest automatic backup.

use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_api::views::Alarm;
use antfarm_model::Span;
use antfarm_scheduler::Rule;

use super::rules::{Observations, warning};
use crate::backups::{is_due, newest_age};
use crate::shared::Shared;

/// A backup is overdue at this many times `backup.every`.
const MAX_INTERVALS: u64 = 2;

/// How long a backup must be overdue, so that a cluster that has just started can take one.
const GRACE: Duration = Duration::from_secs(10);

/// The newest backup is too old, or the first one is due.
#[derive(Debug, Clone)]
pub(super) struct Overdue {
    observed_for: Duration,
    age: Option<Span>,
    every: Span,
    is_upgraded: bool,
    /// The latest error, if this queen leads.
    error: Option<String>,
}

impl Overdue {
    /// Followers look too, so that a leader without `backup.every` is noticed. `interval` has passed since the last call.
    pub(super) fn observe(shared: &Shared, interval: Duration) -> Option<Self> {
        let (every, now) = (shared.options.backup_every?, shared.cluster_wall());
        let (age, is_due, is_upgraded) = shared
            .replica
            .read(|state| (newest_age(state, now), is_due(state, every, now), state.follows(Rule::Files)));
        let before = shared.alarms.alarm_state().work.backup.as_ref().map(|overdue| overdue.observed_for);
        let has_joined = shared.replica.applied().borrow().0 > 0;
        age.map_or(is_due && has_joined, |age| age.0 > MAX_INTERVALS * every.0).then(|| Self {
            observed_for: before.map_or(Duration::ZERO, |before| before + interval),
            age,
            every,
            is_upgraded,
            error: shared.store.with_reports(|reports| reports.backup_error.clone()),
        })
    }
}

pub(super) fn backup_overdue(observed: &Observations) -> Vec<Alarm> {
    let alarm = |Overdue { age, every, is_upgraded, error, .. }: &Overdue| {
        let finding = match age {
            Some(age) => format!("the newest backup is {} old", Span::from_secs(age.0 / 1_000)),
            None => "the cluster has no backup".to_owned(),
        };
        let cause = match error {
            Some(error) => error,
            None if *is_upgraded => "`antfarm cluster backups` shows the leader's settings and its latest error",
            None => "backups begin after `antfarm cluster upgrade`",
        };
        warning(AlarmName::BackupOverdue, None, format!("{finding}, and backup.every is {every}; {cause}"))
    };
    observed.work.backup.iter().filter(|overdue| overdue.observed_for >= GRACE).map(alarm).collect()
}
