//! The alarm about automatic backups that are not taken, or not pruned.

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

/// How many backups beyond `backup.keep` are tolerated.
const MAX_EXCESS: usize = 2;

/// How long a backup must be overdue, so that a cluster that has just started can take one.
const GRACE: Duration = Duration::from_secs(10);

/// The newest backup is too old, the first one is due, or old ones pile up.
#[derive(Debug, Clone)]
pub(super) struct Overdue {
    observed_for: Duration,
    age: Option<Span>,
    every: Span,
    /// The number of kept backups, if they are on time but too many.
    piled_up: Option<usize>,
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
        let is_late = age.map_or(is_due && has_joined, |age| age.0 > MAX_INTERVALS * every.0);
        // Only the leader's `backup.keep` applies.
        let kept = shared.published_wall().map(|_| shared.replica.read(|state| state.backups().kept.len()));
        let piled_up = kept.filter(|kept| !is_late && *kept > shared.options.backups_kept() as usize + MAX_EXCESS);
        (is_late || piled_up.is_some()).then(|| Self {
            observed_for: before.map_or(Duration::ZERO, |before| before + interval),
            age,
            every,
            piled_up,
            is_upgraded,
            error: shared.store.with_reports(|reports| reports.backup_error.clone()),
        })
    }
}

pub(super) fn backup_overdue(observed: &Observations) -> Vec<Alarm> {
    let alarm = |Overdue { age, every, piled_up, is_upgraded, error, .. }: &Overdue| {
        if let Some(kept) = piled_up {
            let cause = error.as_deref().unwrap_or("none is deleted until a second queen confirms a new one");
            return warning(
                AlarmName::BackupOverdue,
                None,
                format!("the store has {kept} backups, which is more than backup.keep; {cause}"),
            );
        }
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
