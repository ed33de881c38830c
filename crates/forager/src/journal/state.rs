//! The state that results from replaying the journal.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{CostClass, EffectClass, Incarnation};
use antfarm_protocol::AttemptRef;

use crate::journal::record::Record;
use crate::process::ProcessMark;
use crate::report::Report;

/// The state that the previous forager process left.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct JournalState {
    /// The latest registration.
    pub(crate) registered: Option<Registration>,
    /// Attempts that were started and have no journaled outcome.
    pub(crate) open: BTreeMap<AttemptRef, OpenAttempt>,
    /// Final reports that no leader has confirmed.
    pub(crate) reports: BTreeMap<AttemptRef, Report>,
}

/// A forager process's registration with the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Registration {
    pub(crate) incarnation: Incarnation,
    /// The machine's boot id at the registration.
    pub(crate) boot_id: Arc<str>,
}

/// An attempt whose start is in the journal, and whose outcome is not.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OpenAttempt {
    /// A number that identifies the attempt's processes, and is set in their environment.
    pub(crate) mark: u64,
    pub(crate) class: CostClass,
    pub(crate) effects: EffectClass,
    /// The program's process, if it was journaled.
    pub(crate) process: Option<ProcessMark>,
}

impl JournalState {
    /// Applies the next record. Returns `None` if it contradicts earlier ones.
    pub(crate) fn apply(&mut self, record: Record) -> Option<()> {
        match record {
            Record::Registered(registration) => self.registered = Some(registration),
            Record::Started { attempt, mark, class, effects } => {
                self.open.insert(attempt, OpenAttempt { mark, class, effects, process: None });
            }
            Record::Process { attempt, process } => self.open.get_mut(&attempt)?.process = Some(process),
            Record::Ended(reports) => {
                for report in reports {
                    self.open.remove(&report.attempt());
                    self.reports.insert(report.attempt(), report);
                }
            }
            Record::Confirmed(attempts) => {
                for attempt in attempts {
                    self.reports.remove(&attempt)?;
                }
            }
        }
        Some(())
    }
}
