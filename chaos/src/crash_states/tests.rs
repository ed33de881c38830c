//! Checks that the enumeration catches faulty stores and passes correct ones.

use std::path::Path;
use std::sync::Arc;

use antfarm_storage::{Disk, JournalFile};

use crate::crash_states::contents::Contents;
use crate::crash_states::examination::examine;
use crate::crash_states::operation::Operation;
use crate::crash_states::recorder::{Recorder, Recording};
use crate::crash_states::recording_disk::RecordingDisk;
use crate::crash_states::sled::{self, Recoverer};
use crate::crash_states::subject::{FOLDER, RecordedRun, Refusal, Subject};
use crate::crash_states::subjects::{self, journal, log, small_file, snapshots};
use crate::crash_states::tally::Tally;
use crate::crash_states::{QUICK, Scope};

const SCOPE: Scope = Scope { max_states: 400, max_damaged: 400, ..QUICK };

#[test]
fn every_disk_backed_store_recovers_from_its_crash_states() {
    for subject in subjects::ON_DISK {
        let tally = tally_of(subject, &subject.recorded_run().unwrap());
        assert_eq!(tally.violated(), 0, "{}: {tally}{:#?}", subject.name, tally.messages().collect::<Vec<_>>());
        assert!(tally.examined() > 50, "{}: {tally}", subject.name);
    }
}

#[test]
fn a_missing_file_sync_before_acknowledging_is_caught() {
    for subject in subjects::ON_DISK {
        assert_omission_is_caught(subject, |operation| matches!(operation, Operation::SyncFile { .. }));
    }
}

#[test]
fn a_missing_directory_sync_after_a_rename_is_caught() {
    for subject in [snapshots::SNAPSHOTS, small_file::SMALL_FILE] {
        assert_omission_is_caught(subject, |operation| matches!(operation, Operation::SyncFolder { .. }));
    }
}

#[test]
fn a_journal_that_treats_mid_file_corruption_as_a_torn_tail_is_caught() {
    let careless = Subject { open: open_carelessly, ..journal::JOURNAL };
    let tally = tally_of(careless, &careless.recorded_run().unwrap());
    let messages: Vec<_> = tally.messages().filter(|messages| messages.contains("promised")).collect();
    assert!(messages.iter().any(|messages| messages.contains("bit")), "{tally}{messages:#?}");
}

#[test]
#[ignore = "needs root and /dev/fuse"]
fn a_missing_sync_of_the_sled_file_is_caught() {
    let recorded_run = sled::recorded_run(log::varied()).expect("a FUSE file system can be mounted");
    let files = recorded_run.recording.files();
    let synced = files.names[&Path::new(FOLDER).join("log/db")];
    let sloppy =
        without(&recorded_run, |operation| matches!(operation, Operation::SyncFile { file } if *file == synced));
    let judged = |recorded_run: &RecordedRun| {
        examine(recorded_run, Scope { max_states: 60, max_damaged: 0, ..SCOPE }, &[], &|| {
            Box::new(Recoverer::in_process().unwrap())
        })
    };
    let tally = judged(&recorded_run);
    assert_eq!(tally.violated(), 0, "{tally}{:#?}", tally.messages().collect::<Vec<_>>());
    let tally = judged(&sloppy);
    assert!(tally.messages().any(|messages| messages.contains("promised")), "{tally}");
}

fn assert_omission_is_caught(subject: Subject, lost: fn(&Operation) -> bool) {
    let tally = tally_of(subject, &without(&subject.recorded_run().unwrap(), lost));
    assert!(tally.violated() > 0, "{}: {tally}", subject.name);
}

/// Returns a copy of the run without the operations that match `forgotten`, as if the store had omitted them.
fn without(recorded_run: &RecordedRun, forgotten: impl Fn(&Operation) -> bool) -> RecordedRun {
    let Recording { base, operations } = &recorded_run.recording;
    let operations = operations.iter().filter(|operation| !forgotten(operation)).cloned().collect();
    RecordedRun { recording: Recording { base: base.clone(), operations }, history: recorded_run.history.clone() }
}

fn tally_of(subject: Subject, recorded_run: &RecordedRun) -> Tally {
    examine(recorded_run, SCOPE, subject.must_detect, &|| Box::new(subject))
}

/// A deliberately faulty recovery. It resets the journal's record of the synced length, so any corrupt record is
/// treated as a torn tail.
fn open_carelessly(disk: &Arc<dyn Disk>) -> Result<Contents, Refusal> {
    let other: Arc<dyn Disk> = Arc::new(RecordingDisk::new(Recorder::default()));
    other.create_folders(Path::new(FOLDER))?;
    drop(JournalFile::open(Arc::clone(&other), &journal::path())?);
    let mark = other.read(&journal::path())?;
    if disk.exists(&journal::path())? {
        disk.open_file(&journal::path())?.write_at(0, &mark)?;
    }
    (journal::JOURNAL.open)(disk)
}
