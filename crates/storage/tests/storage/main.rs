//! Tests of the storage engines and file formats, through their public interfaces.

mod disk;
mod engine_conformance;
mod journal_file;
mod killed_process;
mod memory_engine;
mod scrub;
mod snapshot_files;
