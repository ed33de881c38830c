//! Samples the resident memory of every process.

use std::time::Duration;

use crate::history::What;
use crate::real::field::Field;

/// The interval between samples.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// Records samples until the run closes.
pub(in crate::real) fn watch_memory(field: &Field<'_>) {
    let mut scribe = field.recorder.scribe("memory");
    while field.is_open() {
        for process in field.cluster.processes() {
            let life = process.life();
            if let Some(kib) = process.memory_kib().filter(|_| life == process.life()) {
                scribe.write(What::Memory { process: process.name().to_owned(), life, kib });
            }
        }
        std::thread::sleep(LOOK_EVERY);
    }
}
