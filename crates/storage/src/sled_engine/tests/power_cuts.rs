//! Power cuts between two syncs, which keep any part of what sled wrote in between.

use std::fs;
use std::sync::mpsc::{Receiver, channel};

use antfarm_testkit::Random;
use tempfile::TempDir;

use super::{copy_of, data, folder, open, record, wait};
use crate::QueuedEngine;
use crate::engine::{LogEngine, Record};
use crate::sled_engine::SledEngine;
use crate::sled_engine::data_file::{HEADER_BYTES, SEGMENT_BYTES};

const SEGMENT: usize = SEGMENT_BYTES as usize;
const HEADER: usize = HEADER_BYTES as usize;

#[test]
fn a_power_cut_that_keeps_only_a_new_segment_header_loses_no_acknowledged_write() {
    let folder = folder();
    let (engine, syncs) = open_observed(&folder);
    let written: Vec<_> = (0..13).map(|index| record(index, &vec![7; 300_000])).collect();
    wait(|done| engine.append(written[..1].to_vec(), done)).unwrap();
    let mut durable = data(&syncs.try_iter().last().unwrap());
    wait(|done| engine.append(written[1..11].to_vec(), done)).unwrap();
    wait(|done| engine.purge_to(9, done)).unwrap();
    wait(|done| engine.append(written[11..].to_vec(), done)).unwrap();
    drop(engine);
    for unsynced in syncs {
        let (all_lost, next) = (with_data(&unsynced, &durable), data(&unsynced));
        let expected = contents(&open(&all_lost));
        durable.resize(next.len(), 0);
        for at in (0..next.len()).step_by(SEGMENT).filter(|at| durable[*at..][..HEADER] != next[*at..][..HEADER]) {
            let cut = with_data(&unsynced, &[&durable[..at], &next[at..][..HEADER], &durable[at + HEADER..]].concat());
            assert!(contents(&open(&cut)) == expected, "the header at {at}");
        }
        durable = next;
    }
    assert!(contents(&open(&folder)) == written[10..]);
}

#[test]
fn a_log_survives_a_series_of_random_power_cuts() {
    survive_power_cuts(15);
}

#[test]
#[ignore = "long: thousands of recoveries"]
fn long_check_a_log_survives_many_random_power_cuts() {
    survive_power_cuts(2_000);
}

/// Each round continues from the state that the last power cut left.
fn survive_power_cuts(rounds: u32) {
    let (mut random, mut folder, mut log) = (Random::named("power cuts"), folder(), Vec::new());
    for round in 0..rounds {
        let (engine, syncs) = open_observed(&folder);
        assert!(contents(&engine) == log, "the second recovery before round {round} differs");
        let mut durable = data(&syncs.recv().unwrap());
        for _ in 0..random.below(4) {
            change(&engine, &mut random);
            durable = data(&syncs.try_iter().last().unwrap());
        }
        let before = contents(&engine);
        change(&engine, &mut random);
        let after = contents(&engine);
        drop(engine);
        let (shorter, longer) = if before.len() < after.len() { (before, after) } else { (after, before) };
        let mut recovered = Vec::new();
        for unsynced in syncs {
            let next = data(&unsynced);
            let cut = with_data(&unsynced, &partly_written(durable, &next, &mut random));
            let found = contents(&open(&cut));
            let is_between = found.starts_with(&shorter) && longer.starts_with(&found);
            assert!(is_between || found == shorter || found == longer, "round {round}");
            recovered.push((cut, found));
            durable = next;
        }
        (folder, log) = recovered.swap_remove(random.in_range(0..recovered.len()));
    }
}

fn change(engine: &QueuedEngine, random: &mut Random) {
    let bounds = engine.bounds();
    if bounds.next() - bounds.first <= 4 {
        let limit = [100, 30_000, 100_000, 500_000][random.in_range(0..4)];
        let indices = bounds.next()..=bounds.next() + random.below(5);
        let records =
            indices.map(|index| record(index, &vec![[0, 7][random.in_range(0..2)]; random.in_range(0..limit)]));
        wait(|done| engine.append(records.collect(), done)).unwrap();
    } else if random.percent(50) {
        wait(|done| engine.purge_to(bounds.next() - 2, done)).unwrap();
    } else {
        wait(|done| engine.truncate_after(Some(bounds.first), done)).unwrap();
    }
}

/// Overwrites random pages or segments of `old` with those of `new`, and usually takes its length.
fn partly_written(mut old: Vec<u8>, new: &[u8], random: &mut Random) -> Vec<u8> {
    if random.percent(75) {
        old.resize(new.len(), 0);
    }
    let (unit, percent) = ([4096, 65_536, SEGMENT][random.in_range(0..3)], [10, 50, 90, 99][random.in_range(0..4)]);
    for (old, new) in old.chunks_mut(unit).zip(new.chunks(unit)).filter(|_| random.percent(percent)) {
        let length = old.len().min(new.len());
        old[..length].copy_from_slice(&new[..length]);
    }
    old
}

/// Opens the log. The channel gets a copy of its directory once sled is open, and then before each sync.
fn open_observed(folder: &TempDir) -> (QueuedEngine, Receiver<TempDir>) {
    let (path, (sender, copies)) = (folder.path().to_owned(), channel());
    let observe = move || sender.send(copy_of(&path)).unwrap();
    let engine = SledEngine::open_with(folder.path(), |mut sync| {
        observe();
        Box::new(move || {
            observe();
            sync()
        })
    });
    (engine.unwrap(), copies)
}

fn with_data(folder: &TempDir, data: &[u8]) -> TempDir {
    let copy = copy_of(folder);
    fs::write(copy.path().join("db"), data).unwrap();
    copy
}

fn contents(engine: &QueuedEngine) -> Vec<Record> {
    engine.read(engine.bounds().first, u64::MAX, usize::MAX).unwrap()
}
