//! The records of the journal.

use antfarm_model::{CostClass, EffectClass};
use antfarm_protocol::AttemptRef;
use antfarm_protocol::session::AttemptEnd;

use crate::files::WantedOutputs;
use crate::journal::Registration;
use crate::process::ProcessMark;

/// A journal record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Record {
    /// A leader assigned this process an incarnation, during this boot of the machine.
    Registered(Registration),
    /// An attempt is about to start. `mark` is the random number that identifies its processes through their
    /// environment; the next forager process needs the other fields to resume the attempt.
    Started { attempt: AttemptRef, mark: u64, class: CostClass, effects: EffectClass },
    /// The attempt's program has started.
    Process { attempt: AttemptRef, process: ProcessMark },
    /// The final reports of attempts that have ended or will never start.
    Ended(Vec<AttemptEnd>),
    /// The leader has confirmed the reports of these attempts.
    Confirmed(Vec<AttemptRef>),
    /// The attempt that is about to start must store these outputs.
    Outputs { attempt: AttemptRef, outputs: Box<WantedOutputs> },
    /// The program of an attempt with outputs has succeeded. The attempt ends in this way once they are stored.
    Uploading(AttemptEnd),
}

impl Record {
    /// The record of a program's end whose upload is about to begin. The next forager process resumes the upload of a
    /// success, and reports a failure without its files.
    pub(crate) fn before_upload(end: AttemptEnd) -> Self {
        if end.ending.is_success() { Self::Uploading(end) } else { Self::Ended(vec![end]) }
    }
}
