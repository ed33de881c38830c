//! Appends records to `history.jsonl` during a run.

use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use anyhow::Context;

use super::record::{Record, What};

/// The history file, shared by all observers.
#[derive(Debug)]
pub(crate) struct Recorder {
    began: Instant,
    file: Mutex<(BufWriter<File>, Option<std::io::Error>)>,
}

/// One observer's handle for writing records.
#[derive(Debug)]
pub(crate) struct RecordWriter<'a> {
    recorder: &'a Recorder,
    by: String,
    seq: u64,
}

impl Recorder {
    /// Creates the history file in `folder`.
    pub(crate) fn create(folder: &Path) -> anyhow::Result<Self> {
        let path = folder.join("history.jsonl");
        let file = File::create(&path).with_context(|| format!("{} cannot be written", path.display()))?;
        Ok(Self { began: Instant::now(), file: Mutex::new((BufWriter::new(file), None)) })
    }

    /// A writer whose records have the author `by`.
    pub(crate) fn writer(&self, by: impl Into<String>) -> RecordWriter<'_> {
        RecordWriter { recorder: self, by: by.into(), seq: 0 }
    }

    /// Makes the records so far readable in the file.
    pub(crate) fn flush(&self) -> std::io::Result<()> {
        self.file.lock().unwrap_or_else(PoisonError::into_inner).0.flush()
    }

    /// Flushes the history. Fails if any write failed, because an incomplete history cannot be checked.
    pub(crate) fn finish(self) -> anyhow::Result<()> {
        let (mut file, error) = self.file.into_inner().unwrap_or_else(PoisonError::into_inner);
        file.flush()?;
        error.map_or(Ok(()), |error| Err(error).context("the history could not be written"))
    }
}

impl RecordWriter<'_> {
    /// Appends a record. The clock is read under the lock, so timestamps never decrease.
    pub(crate) fn write(&mut self, what: What) {
        let mut file = self.recorder.file.lock().unwrap_or_else(PoisonError::into_inner);
        let at_us = u64::try_from(self.recorder.began.elapsed().as_micros()).unwrap_or(u64::MAX);
        let record = Record { at_us, by: self.by.clone(), seq: self.seq, what };
        let line = serde_json::to_string(&record).expect("a record is plain JSON");
        if let Err(error) = writeln!(file.0, "{line}") {
            file.1.get_or_insert(error);
        }
        self.seq += 1;
    }
}
