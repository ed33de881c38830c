//! Tests of the sled engine: damage, crashes, restarts and the stored format.

use std::path::Path;

use tempfile::TempDir;

use crate::QueuedEngine;
use crate::engine_tests::{folder, record, records, wait};
use crate::sled_engine::SledEngine;
use crate::sled_engine::store::CloseGuard;

mod damage;
mod fuzz;
mod golden;
mod interrupted;
mod restart;

/// Changes the database directly, bypassing the engine.
fn tamper(folder: &TempDir, change: impl FnOnce(&sled::Db)) {
    let _close_guard = CloseGuard::of(folder.path()).unwrap();
    let db = sled::Config::new().path(folder.path()).flush_every_ms(None).open().unwrap();
    change(&db);
    db.flush().unwrap();
}

fn open(folder: impl AsRef<Path>) -> QueuedEngine {
    SledEngine::open(folder.as_ref()).unwrap()
}
