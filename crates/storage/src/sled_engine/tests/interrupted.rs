//! Tests that the engine opens after crashes from which sled alone would not recover.

use std::fs;

use tempfile::TempDir;

use super::{copy_of, data, folder, open, record, records, tamper, wait};
use crate::engine::LogEngine;
use crate::sled_engine::anchor;
use crate::sled_engine::data_file::SEGMENT_BYTES;
use crate::sled_engine::store::remove_stale_files;

#[test]
fn earlier_records_survive_if_the_first_write_after_reopening_the_log_is_torn() {
    let before = folder();
    let engine = open(&before);
    wait(|done| engine.append(records(0..5), done)).unwrap();
    drop(engine);
    drop(open(&before));
    let after = copy_of(&before);
    let engine = open(&after);
    wait(|done| engine.append(vec![record(5, &[7; 3000]), record(6, &[8; 3000])], done)).unwrap();
    drop(engine);
    let [old, new] = [&before, &after].map(data);
    let first = old.iter().zip(&new).position(|(old, new)| old != new).unwrap();
    let last = old.iter().zip(&new).rposition(|(old, new)| old != new).unwrap();

    for arrived in (first..last).step_by(8) {
        let torn = copy_of(&before);
        fs::write(torn.path().join("db"), [&new[..arrived], &old[arrived..]].concat()).unwrap();
        let engine = open(&torn);
        let found = engine.read(0, u64::MAX, usize::MAX).unwrap();
        assert_eq!(found[..5], records(0..5), "{} bytes of the write arrived", arrived - first);
    }
}

#[test]
fn the_log_opens_after_a_power_cut_during_its_creation() {
    let whole = folder();
    drop(open(&whole));
    let settings = fs::read(whole.path().join("conf")).unwrap();
    for arrived in 0..settings.len() {
        let cut = folder();
        fs::write(cut.path().join("conf"), &settings[..arrived]).unwrap();
        fs::write(cut.path().join("db"), []).unwrap();
        let engine = open(&cut);
        wait(|done| engine.append(records(0..1), done)).unwrap();
    }
}

#[test]
fn reopening_repeatedly_without_writing_loses_no_records() {
    // As if a release that moves the anchor afterwards had died right after sled's own recovery.
    assert_rewritten_log_survives(|folder| tamper(folder, |_| {}));
}

#[test]
fn a_power_cut_while_opening_loses_no_records_even_if_the_snapshot_is_lost() {
    assert_rewritten_log_survives(|folder| {
        anchor::advance(folder.path()).unwrap();
        remove_stale_files(folder.path()).unwrap();
        tamper(folder, |_| {});
        remove_stale_files(folder.path()).unwrap(); // sled does not sync the name of its new snapshot
    });
}

/// Repeatedly rewriting one record leaves whole sled segments without a live page, including the segment from which
/// sled's recovery starts.
fn assert_rewritten_log_survives(interrupted_start: impl Fn(&TempDir)) {
    let folder = folder();
    for round in 0..16 {
        let written = vec![record(0, &[round; 4_000])];
        let engine = open(&folder);
        for _ in 0..60 + 10 * round {
            wait(|done| engine.truncate_after(None, done)).unwrap();
            wait(|done| engine.append(written.clone(), done)).unwrap();
        }
        drop(engine);
        interrupted_start(&folder);
        for _ in 0..2 {
            assert_eq!(open(&folder).read(0, u64::MAX, usize::MAX).unwrap(), written, "round {round}");
        }
    }
}

/// Opening the engine rewrites the header of a live segment in place, which changes the header's checksum and stable
/// position. The header can tear only until it is synced, before anything else is written to the log.
#[test]
fn a_torn_rewrite_of_a_sled_segment_header_loses_no_records() {
    let folder = folder();
    let written: Vec<_> = (0..30).map(|index| record(index, &vec![7; 40_000])).collect();
    let engine = open(&folder);
    for one in &written {
        wait(|done| engine.append(vec![one.clone()], done)).unwrap();
    }
    drop(engine);
    let old = data(&folder);
    anchor::advance(folder.path()).unwrap();
    let new = data(&folder);
    // A release that moves the anchor after sled's recovery leaves sled's snapshot, and no checkpoint.
    let released = copy_of(&folder);
    remove_stale_files(released.path()).unwrap();
    tamper(&released, |_| {});
    let is_rewritten = |at: &usize| old[*at..][..20] != new[*at..][..20] && old[*at..][4..12] == new[*at..][4..12];
    let anchor = (0..old.len()).step_by(SEGMENT_BYTES as usize).find(is_rewritten).expect("opening moved the anchor");
    for kept in [1, 4, 13] {
        let mut bytes = new.clone();
        bytes[anchor + kept..anchor + 20].copy_from_slice(&old[anchor + kept..anchor + 20]);
        for torn in [&folder, &released].map(copy_of) {
            fs::write(torn.path().join("db"), &bytes).unwrap();
            assert_eq!(open(&torn).read(0, u64::MAX, usize::MAX).unwrap(), written, "torn after {kept} bytes");
        }
    }
}
