//! Both engines find damage and missing files while they are open, and find nothing in a healthy log.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, mpsc};

use antfarm_storage::{LogEngine, QueuedEngine, Record, SegmentEngine, SledEngine, StorageError, SystemDisk};

const ENGINES: [fn(&Path) -> QueuedEngine; 2] = [
    |folder| SegmentEngine::open(Arc::new(SystemDisk), folder).expect("the log opens"),
    |folder| SledEngine::open(folder).expect("the log opens"),
];

fn append(engine: &QueuedEngine, byte: u8, length: usize) {
    let (done, wait) = mpsc::channel();
    let record = Record { index: engine.bounds().next(), payload: vec![byte; length].into() };
    engine.append(vec![record], Box::new(move |result| done.send(result).expect("the test waits")));
    wait.recv().expect("the engine calls back").expect("the write succeeds");
}

fn scrub(engine: &QueuedEngine) -> Result<(), StorageError> {
    let mut cursor = 0;
    while let Some(next) = engine.scrub(cursor)? {
        cursor = next;
    }
    Ok(())
}

/// The first file that holds records.
fn data_file(folder: &Path) -> PathBuf {
    let paths = fs::read_dir(folder).expect("the log exists").map(|entry| entry.expect("it is listed").path());
    let is_data = |path: &PathBuf| path.ends_with("db") || path.extension().is_some_and(|it| it == "segment");
    paths.filter(is_data).min().expect("the log has a file")
}

#[test]
fn writes_purges_and_restarts_cause_no_finding() {
    for open in ENGINES {
        let folder = tempfile::tempdir().expect("a temporary directory");
        for _ in 0..4 {
            let engine = open(folder.path());
            std::thread::scope(|scope| {
                engine.check_files().and_then(|()| scrub(&engine)).expect("an opened log is intact");
                let writer = scope.spawn(|| {
                    for number in 0..150 {
                        append(&engine, number, usize::from(number) * 7_919 % 40_000);
                        engine.purge_to(engine.bounds().next().saturating_sub(10), Box::new(drop));
                    }
                });
                while !writer.is_finished() {
                    engine.check_files().and_then(|()| scrub(&engine)).expect("a busy log is intact");
                }
            });
        }
    }
}

#[test]
fn a_flipped_bit_is_found_whichever_process_wrote_the_record() {
    for (open, restarts) in ENGINES.into_iter().flat_map(|open| [(open, false), (open, true)]) {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let mut engine = open(folder.path());
        append(&engine, b'a', 100);
        (0..40).for_each(|_| append(&engine, b'b', 30_000));
        if restarts {
            drop(engine);
            engine = open(folder.path());
        }
        let path = data_file(folder.path());
        let file = fs::File::options().write(true).open(&path).expect("the file opens");
        // sled keeps outdated copies of a record too.
        for (at, _) in fs::read(&path).expect("it reads").windows(100).enumerate().filter(|(_, it)| **it == [b'a'; 100])
        {
            file.write_all_at(b"c", at as u64).expect("it writes");
        }
        assert!(matches!(scrub(&engine), Err(StorageError::Damaged { .. })), "{path:?}, restarts: {restarts}");
        append(&engine, b'd', 100);
    }
}

#[test]
fn a_deleted_or_replaced_file_is_noticed() {
    type Mistake = fn(&Path, &[u8]) -> std::io::Result<()>;
    let mistakes: [Mistake; 4] = [
        |path, _| fs::remove_file(path),
        |path, _| fs::remove_file(path.with_file_name("acknowledged")),
        |path, _| fs::copy(path, path.with_extension("new")).and_then(|_| fs::rename(path.with_extension("new"), path)),
        |path, older| fs::write(path, older),
    ];
    for open in ENGINES {
        for (number, mistake) in mistakes.iter().enumerate() {
            let folder = tempfile::tempdir().expect("a temporary directory");
            let engine = open(folder.path());
            append(&engine, b'a', 100);
            let path = data_file(folder.path());
            let older = fs::read(&path).expect("it reads");
            append(&engine, b'b', 100);
            engine.check_files().expect("nothing has happened yet");
            mistake(&path, &older).expect("the test owns the files");
            append(&engine, b'c', 100);
            assert!(engine.check_files().is_err_and(|error| error.is_not_found()), "mistake {number} on {path:?}");
        }
    }
}

#[test]
fn a_write_that_finds_its_files_gone_stalls_and_the_log_stays_readable() {
    for open in ENGINES {
        let folder = tempfile::tempdir().expect("a temporary directory");
        let (engine, (done, results)) = (open(folder.path()), std::sync::mpsc::channel());
        engine.stall_on_lost_files();
        fs::remove_dir_all(folder.path()).expect("the test owns the files");
        // Both engines need their directory for this much data.
        let records = (0..40).map(|index| Record { index, payload: vec![b'a'; 30_000].into() });
        engine.append(records.collect(), Box::new(move |result| drop(done.send(result))));
        while matches!(engine.check_files(), Err(StorageError::Io { operation: "looking for", .. })) {
            assert!(results.recv_timeout(std::time::Duration::from_millis(1)).is_err(), "the write has ended");
        }
        assert!(engine.check_files().is_err_and(|error| error.is_not_found()));
        assert_eq!(engine.read(0, 1, usize::MAX).expect("it is in memory").len(), 1);
        assert!(results.try_recv().is_err(), "the write has ended");
        drop(engine);
        assert!(results.recv().expect("closing ends the write").is_err());
    }
}
