//! Tests of logs that end at or near the end of a sled segment. Filler messages put the end at an exact position.

use std::fs;

use sled::Serialize;
use tempfile::TempDir;

use super::{data, folder, open, records, remove_checkpoint, wait};
use crate::engine::LogEngine;
use crate::error::{Damage, StorageError};
use crate::sled_engine::SledEngine;
use crate::sled_engine::data_file::{Header, SEGMENT_BYTES};

const SEGMENT: usize = SEGMENT_BYTES as usize;
const CANCELLED: u8 = 1;
pub(super) const BATCH: u8 = 3;

#[test]
fn a_log_that_ends_anywhere_near_the_end_of_a_segment_can_be_continued() {
    for free_bytes in 0..60 {
        assert_can_continue(&log_ending_at(SEGMENT - free_bytes, &[]));
    }
}

#[test]
fn an_incomplete_batch_at_the_end_of_a_segment_does_not_hide_later_writes() {
    let start = message(BATCH, &(3 * i64::from(SEGMENT_BYTES)).to_le_bytes());
    for free_bytes in 32..60 {
        assert_can_continue(&log_ending_at(SEGMENT - free_bytes, &start));
    }
}

#[test]
fn a_lost_segment_after_the_checkpoint_is_the_end_of_the_log() {
    assert_can_continue(&log_without_second_segment());
}

#[test]
fn without_a_checkpoint_a_lost_stable_segment_is_reported_and_the_file_is_kept() {
    let folder = log_without_second_segment();
    remove_checkpoint(&folder);
    let before = data(&folder);
    let opened = SledEngine::open(folder.path());
    assert!(matches!(opened, Err(StorageError::Damaged { what: Damage::Engine, .. })), "{opened:?}");
    assert!(data(&folder) == before);
}

/// Encodes a message of the first segment.
pub(super) fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    let header = [&[kind], &(body.len() as u64).serialize()[..], &[0, 0]].concat();
    let checksum = !crc32fast::hash(&[body, &header].concat());
    [&checksum.to_le_bytes(), &header[..], body].concat()
}

/// A log of five records whose messages end at `end`, followed by `rest`.
fn log_ending_at(end: usize, rest: &[u8]) -> TempDir {
    const FILLER_HEADER_BYTES: usize = 11;
    let folder = folder();
    let engine = open(&folder);
    wait(|done| engine.append(records(0..5), done)).unwrap();
    drop(engine);
    let mut bytes = data(&folder);
    bytes.extend(message(CANCELLED, &vec![0; end - bytes.len() - FILLER_HEADER_BYTES]));
    assert_eq!(bytes.len(), end);
    fs::write(folder.path().join("db"), [&bytes, rest].concat()).unwrap();
    folder
}

/// A log whose third segment declares a part of the second one stable.
fn log_without_second_segment() -> TempDir {
    let third = Header { lsn: (2 * SEGMENT_BYTES).into(), stable_lsn: (SEGMENT_BYTES + 100).into() };
    log_ending_at(SEGMENT, &[&vec![0; SEGMENT][..], &third.encode()].concat())
}

fn assert_can_continue(folder: &TempDir) {
    for next in 5..8 {
        let engine = open(folder);
        assert_eq!(engine.read(0, u64::MAX, usize::MAX).unwrap(), records(0..next));
        wait(|done| engine.append(records(next..next + 1), done)).unwrap();
    }
}
