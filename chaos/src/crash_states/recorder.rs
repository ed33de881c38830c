//! Records file operations in order.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::crash_states::files::Files;
use crate::crash_states::operation::Operation;

/// In-memory files that record every operation. Clones share the files and the recording.
#[derive(Debug, Clone, Default)]
pub(crate) struct Recorder(Arc<Mutex<Recorded>>);

/// The current files, and the operations that produced them.
#[derive(Debug, Default)]
pub(crate) struct Recorded {
    pub(crate) files: Files,
    pub(crate) recording: Recording,
}

/// A set of initial files and the operations performed on them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Recording {
    /// The files that were durable before the first operation.
    pub(crate) base: Files,
    pub(crate) operations: Vec<Operation>,
}

impl Recorder {
    /// Starts a recording with `base` as the durable initial files.
    pub(crate) fn on(base: Files) -> Self {
        let recorded = Recorded { files: base.clone(), recording: Recording { base, operations: Vec::new() } };
        Self(Arc::new(Mutex::new(recorded)))
    }

    /// Locks the files and the recording. Change them only through [`Recorded::perform`].
    pub(crate) fn recorded(&self) -> MutexGuard<'_, Recorded> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a marker of the workload's progress.
    pub(crate) fn mark(&self, mark: Operation) {
        self.recorded().perform(mark);
    }

    /// A copy of the recording so far.
    pub(crate) fn recording(&self) -> Recording {
        self.recorded().recording.clone()
    }
}

impl Recorded {
    /// Applies an operation to the files and records it.
    pub(crate) fn perform(&mut self, operation: Operation) {
        self.files.apply(&operation);
        self.recording.operations.push(operation);
    }
}

impl Recording {
    /// How many operations there are of each kind.
    pub(crate) fn kinds(&self) -> BTreeMap<&'static str, usize> {
        let mut kinds = BTreeMap::new();
        for operation in &self.operations {
            *kinds.entry(operation.kind()).or_default() += 1;
        }
        kinds
    }

    /// The files after all operations, with nothing lost.
    pub(crate) fn files(&self) -> Files {
        let mut files = self.base.clone();
        self.operations.iter().for_each(|operation| files.apply(operation));
        files
    }
}
