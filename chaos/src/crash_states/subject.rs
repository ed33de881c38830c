//! Describes a store under test: its workload, and how to recover it from files.

use std::path::Path;
use std::sync::Arc;

use antfarm_storage::{Disk, StorageError};

use crate::crash_states::contents::Contents;
use crate::crash_states::damage::DamageClass;
use crate::crash_states::files::Files;
use crate::crash_states::operation::Operation;
use crate::crash_states::recorder::{Recorder, Recording};
use crate::crash_states::recording_disk::RecordingDisk;

/// The directory of the store on every recorded disk.
pub(crate) const FOLDER: &str = "/data";

/// A recorded workload, with the contents expected after each step.
#[derive(Debug, Clone)]
pub(crate) struct RecordedRun {
    pub(crate) recording: Recording,
    /// The expected contents, indexed by the number of completed steps. Index 0 is the empty store.
    pub(crate) history: Vec<Contents>,
}

/// The error with which a store failed to open.
#[derive(Debug, Clone)]
pub(crate) struct Refusal {
    /// The error message.
    pub(crate) text: String,
    /// Whether the error reports damaged data and its location.
    pub(crate) damage: bool,
}

impl From<StorageError> for Refusal {
    fn from(error: StorageError) -> Self {
        Self { text: error.to_string(), damage: matches!(error, StorageError::Damaged { .. }) }
    }
}

/// The result of a recovery, and the file operations that it performed.
#[derive(Debug)]
pub(crate) struct Recovered {
    pub(crate) contents: Result<Contents, Refusal>,
    pub(crate) recording: Recording,
}

/// A store that can be recovered from files. Each worker thread has its own instance.
pub(crate) trait Store {
    /// Opens the store on these files and reads its contents.
    fn recover(&mut self, files: &Files) -> Result<Contents, Refusal>;

    /// Like `recover`, and also records the recovery's file operations.
    fn recover_recorded(&mut self, files: &Files) -> Recovered;
}

/// A store that is written through the [`Disk`] trait.
#[derive(Clone, Copy)]
pub(crate) struct Subject {
    pub(crate) name: &'static str,
    /// Runs the workload, and returns the contents expected after each step.
    pub(crate) work: fn(&WorkloadDisk<'_>) -> Result<Vec<Contents>, StorageError>,
    /// Opens the store and reads its contents.
    pub(crate) open: fn(&Arc<dyn Disk>) -> Result<Contents, Refusal>,
    /// The kinds of damage that the store must detect without the help of other files.
    pub(crate) must_detect: &'static [DamageClass],
}

/// The disk that a workload writes to, and the recorder for its progress markers.
pub(crate) struct WorkloadDisk<'a> {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) recorder: &'a Recorder,
}

impl WorkloadDisk<'_> {
    /// Marks that this many steps have started and may have taken effect.
    pub(crate) fn began(&self, steps: usize) {
        self.recorder.mark(Operation::Began(steps));
    }

    /// Marks that this many steps were acknowledged as durable.
    pub(crate) fn acknowledged(&self, steps: usize) {
        self.recorder.mark(Operation::Acknowledged(steps));
    }
}

impl Subject {
    /// Runs the workload on an empty disk and records it.
    pub(crate) fn recorded_run(&self) -> Result<RecordedRun, StorageError> {
        let recorder = Recorder::default();
        let disk = Arc::new(RecordingDisk::new(recorder.clone()));
        disk.create_folders(Path::new(FOLDER))?;
        let recorder = Recorder::on(recorder.recording().files());
        let disk = Arc::new(RecordingDisk::new(recorder.clone()));
        let history = (self.work)(&WorkloadDisk { disk, recorder: &recorder })?;
        Ok(RecordedRun { recording: recorder.recording(), history })
    }
}

impl Store for Subject {
    fn recover(&mut self, files: &Files) -> Result<Contents, Refusal> {
        self.recover_recorded(files).contents
    }

    fn recover_recorded(&mut self, files: &Files) -> Recovered {
        let recorder = Recorder::on(files.clone());
        let disk: Arc<dyn Disk> = Arc::new(RecordingDisk::new(recorder.clone()));
        let contents = (self.open)(&disk);
        Recovered { contents, recording: recorder.recording() }
    }
}
