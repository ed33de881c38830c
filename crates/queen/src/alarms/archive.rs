//! The alarm about an archive that does not advance.

use std::time::Duration;

use antfarm_api::AlarmName;
use antfarm_api::views::Alarm;
use antfarm_model::Span;

use super::monitor::tick_while;
use super::rules::{Observations, warning};
use crate::store::StoreHandle;

/// How long a cause must last. One failed batch is repeated sooner than this.
const STALLED_AFTER: Duration = Duration::from_secs(5);

/// How long a graph may be due without an error. A batch waits for up to a minute to fill.
const MAX_LAG: Span = Span::from_secs(300);

/// What the leader reports about the archive. The default is a healthy archive, or none.
#[derive(Debug, Default)]
pub(super) struct ArchiveObservations {
    cause: Option<String>,
    stalled_for: Duration,
}

impl ArchiveObservations {
    /// Must be called once per tick.
    pub(super) fn observe(&mut self, store: &StoreHandle) {
        self.cause = store.with_reports(|reports| match reports.archive_errors.first_key_value() {
            Some((activity, error)) => Some(format!("cannot {activity} ({error})")),
            None => (reports.archive_lag > MAX_LAG).then(|| format!("is over {MAX_LAG} behind with archiving")),
        });
        tick_while(&mut self.stalled_for, self.cause.is_some());
    }
}

pub(super) fn archive_stalled(observed: &Observations) -> Vec<Alarm> {
    let (member, ArchiveObservations { cause, stalled_for }) = (observed.member, &observed.archive);
    let alarm = |cause| {
        let message = format!(
            "queen {member} {cause}; what is not archived stays in memory, so repair the store, or set \
             retention.archive = \"0s\""
        );
        warning(AlarmName::ArchiveStalled, Some(member), message)
    };
    cause.iter().filter(|_| *stalled_for >= STALLED_AFTER).map(alarm).collect()
}
