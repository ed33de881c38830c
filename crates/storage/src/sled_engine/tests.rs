//! Tests of the sled engine: damage, crashes, restarts and the stored format.

use std::fs;
use std::path::Path;

use tempfile::TempDir;

use crate::QueuedEngine;
use crate::engine_tests::{folder, record, records, wait};
use crate::sled_engine::SledEngine;
use crate::sled_engine::checkpoint::Checkpoint;
use crate::sled_engine::store::CloseGuard;

mod boundaries;
mod damage;
mod fuzz;
mod golden;
mod interrupted;
mod power_cuts;
mod restart;
mod syncs;

/// Changes the database directly, bypassing the engine. Deletes the checkpoint, which would become stale.
fn tamper(folder: &TempDir, change: impl FnOnce(&sled::Db)) {
    let _close_guard = CloseGuard::of(folder.path()).unwrap();
    remove_checkpoint(folder);
    let db = sled::Config::new().path(folder.path()).flush_every_ms(None).open().unwrap();
    change(&db);
    db.flush().unwrap();
}

fn remove_checkpoint(folder: &TempDir) {
    for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
        if Checkpoint::parse(entry.file_name().to_str().unwrap()).is_some() {
            fs::remove_file(entry.path()).unwrap();
        }
    }
}

fn copy_of(original: impl AsRef<Path>) -> TempDir {
    let copy = folder();
    for entry in fs::read_dir(original).unwrap().map(Result::unwrap) {
        if entry.file_type().unwrap().is_file() {
            fs::copy(entry.path(), copy.path().join(entry.file_name())).unwrap();
        }
    }
    copy
}

/// The content of sled's file.
fn data(folder: &TempDir) -> Vec<u8> {
    fs::read(folder.path().join("db")).unwrap()
}

fn open(folder: impl AsRef<Path>) -> QueuedEngine {
    SledEngine::open(folder.as_ref()).unwrap()
}
