//! Tests of the syncs that move the checkpoint in the middle of a large write.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tempfile::TempDir;

use super::{folder, open, record, wait};
use crate::QueuedEngine;
use crate::engine::{LogEngine, Record};
use crate::sled_engine::SledEngine;

const RECORD_BYTES: usize = 300_000;

#[test]
fn every_sync_is_timed_once_and_the_bytes_of_a_write_are_counted_once() {
    let folder = folder();
    let (engine, syncs) = open_counted(&folder, None);
    let clock = Arc::clone(&syncs);
    engine.time_syncs(Box::new(move || Duration::from_secs(clock.load(Ordering::SeqCst))));
    // The writer looks for purged records after its first commit. In a large log, that can sync in the background.
    wait(|done| engine.save_vote(b"vote".to_vec(), done)).unwrap();
    wait(|done| engine.append(large_records(), done)).unwrap();
    let (syncs, times) = (syncs.load(Ordering::SeqCst), engine.sync_times());
    assert!(syncs > 2, "the write must span several batches");
    assert_eq!((times.counts.iter().sum(), times.total.as_secs()), (syncs, syncs));
    assert_eq!(times.bytes / RECORD_BYTES as u64, large_records().len() as u64);
}

#[test]
fn a_failed_checkpoint_sync_fails_the_write_and_is_not_retried() {
    let (folder, written) = (folder(), large_records());
    let (engine, syncs) = open_counted(&folder, Some(2));
    wait(|done| engine.append(vec![record(0, b"acknowledged")], done)).unwrap();
    let error = wait(|done| engine.append(written[1..].to_vec(), done)).unwrap_err();
    assert!(format!("{error:?}").contains("injected"), "{error:?}");
    drop(engine);
    assert_eq!(syncs.load(Ordering::SeqCst), 2);
    let found = open(&folder).read(0, u64::MAX, usize::MAX).unwrap();
    assert_eq!(found[0], record(0, b"acknowledged"));
    assert!(found.len() < written.len() && written[1..].starts_with(&found[1..]));
}

fn large_records() -> Vec<Record> {
    (0..20).map(|index| record(index, &vec![7; RECORD_BYTES])).collect()
}

/// Opens the log and counts its syncs. The sync numbered `failing`, counted from 1, returns an error.
fn open_counted(folder: &TempDir, failing: Option<u64>) -> (QueuedEngine, Arc<AtomicU64>) {
    let syncs = Arc::new(AtomicU64::new(0));
    let count = Arc::clone(&syncs);
    let engine = SledEngine::open_with(folder.path(), |mut sync| {
        Box::new(move || {
            let number = count.fetch_add(1, Ordering::SeqCst) + 1;
            if failing == Some(number) { Err(io::Error::other("injected")) } else { sync() }
        })
    });
    (engine.unwrap(), syncs)
}
