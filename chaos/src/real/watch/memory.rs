//! Samples the resident memory of every process.

use std::time::Duration;

use crate::history::What;
use crate::real::harness::Harness;

/// The interval between samples.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Records each process's resident memory until the run ends.
pub(in crate::real) fn watch_memory(harness: &Harness<'_>) {
    let mut records = harness.recorder.writer("memory");
    while harness.is_open() {
        for process in harness.cluster.processes() {
            let life = process.life();
            if let Some(kib) = process.memory_kib().filter(|_| life == process.life()) {
                records.write(What::Memory { process: process.name().to_owned(), life, kib });
            }
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}
