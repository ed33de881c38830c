//! The state that results from replaying the journal.

use std::collections::BTreeMap;
use std::sync::Arc;

use antfarm_model::{CostClass, EffectClass, Incarnation};
use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::AttemptEnd;

use crate::files::WantedOutputs;
use crate::journal::record::Record;
use crate::process::ProcessMark;

/// The state that the previous forager process left.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct JournalState {
    /// The latest registration.
    pub(crate) registered: Option<Registration>,
    /// Attempts that were started and have no journaled outcome.
    pub(crate) open: BTreeMap<AttemptRef, OpenAttempt>,
    /// Final reports that no leader has confirmed.
    pub(crate) reports: BTreeMap<AttemptRef, AttemptEnd>,
}

/// A forager process's registration with the cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Registration {
    pub(crate) incarnation: Incarnation,
    /// The machine's boot id at the registration.
    pub(crate) boot_id: Arc<str>,
}

/// An attempt whose start is in the journal, and whose outcome is not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct OpenAttempt {
    /// A number that identifies the attempt's processes, and is set in their environment.
    pub(crate) mark: u64,
    pub(crate) class: CostClass,
    pub(crate) effects: EffectClass,
    /// The program's process, if it was journaled.
    pub(crate) process: Option<ProcessMark>,
    pub(crate) outputs: Option<Box<WantedOutputs>>,
    /// The program's result, if it has succeeded and only the upload of `outputs` remains.
    pub(crate) success: Option<AttemptEnd>,
}

impl OpenAttempt {
    /// An attempt that has only its start in the journal.
    pub(crate) fn new(mark: u64, class: CostClass, effects: EffectClass) -> Self {
        Self { mark, class, effects, process: None, outputs: None, success: None }
    }
}

impl JournalState {
    /// Applies the next record. Returns `None` if it contradicts earlier ones.
    pub(crate) fn apply(&mut self, record: Record) -> Option<()> {
        match record {
            Record::Registered(registration) => self.registered = Some(registration),
            Record::Started { attempt, mark, class, effects } => {
                self.open.insert(attempt, OpenAttempt::new(mark, class, effects));
            }
            Record::Process { attempt, process } => self.open.get_mut(&attempt)?.process = Some(process),
            Record::Outputs { attempt, outputs } => self.open.get_mut(&attempt)?.outputs = Some(outputs),
            Record::Uploading(end) => {
                let open = self.open.get_mut(&end.attempt).filter(|open| open.outputs.is_some())?;
                open.success = Some(end);
            }
            Record::Ended(reports) => {
                for report in reports {
                    self.open.remove(&report.attempt);
                    self.reports.insert(report.attempt, report);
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
