//! Collects the records and the daemons' log lines of a simulated run.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::clock::Time;
use super::features::{Feature, Features};
use super::process::SimulatedProcess;
use crate::history::{Record, What};

/// The history of a run. Clones share it.
#[derive(Debug, Clone)]
pub(super) struct Collector {
    time: Time,
    inner: Arc<Mutex<Inner>>,
}

#[derive(Debug, Default)]
struct Inner {
    records: Vec<Record>,
    /// Log lines and records in chronological order. A record is stored as its position in `records`.
    lines: Vec<Line>,
    /// The number of records derived from log lines.
    from_logs: u64,
    /// The features that were explicitly marked as having taken effect. Other features are inferred from the records.
    used: Features,
    /// The Raft identity that each queen last started with.
    identities: BTreeMap<u16, u16>,
}

#[derive(Debug)]
enum Line {
    Record(usize),
    Text(String),
}

/// One observer's handle for writing records.
#[derive(Debug)]
pub(super) struct RecordWriter {
    collector: Collector,
    by: String,
    seq: u64,
}

impl Collector {
    pub(super) fn new(time: Time) -> Self {
        Self { time, inner: Arc::default() }
    }

    /// A writer whose records have the author `by`.
    pub(super) fn writer(&self, by: impl Into<String>) -> RecordWriter {
        RecordWriter { collector: self.clone(), by: by.into(), seq: 0 }
    }

    /// The current record timestamp, in microseconds since the run began.
    pub(super) fn now_us(&self) -> u64 {
        u64::try_from(self.time.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Adds a process's log line to the trace.
    pub(super) fn log_line(&self, process: &SimulatedProcess, text: &str) {
        let at_ms = self.time.elapsed().as_millis();
        let line = format!("{at_ms:>7} {}.{} {text}", process.name(), process.number());
        self.inner().lines.push(Line::Text(line));
    }

    /// Appends a record that was derived from a log line.
    pub(super) fn note(&self, what: What) {
        let mut inner = self.inner();
        let seq = inner.from_logs;
        inner.from_logs += 1;
        drop(inner);
        self.write("logs", seq, what);
    }

    pub(super) fn set_identity(&self, queen: u16, identity: u16) {
        self.inner().identities.insert(queen, identity);
    }

    pub(super) fn identity(&self, queen: u16) -> u16 {
        self.inner().identities.get(&queen).copied().unwrap_or(queen)
    }

    pub(super) fn mark_used(&self, feature: Feature) {
        let mut inner = self.inner();
        inner.used = inner.used.with([feature]);
    }

    pub(super) fn used(&self) -> Features {
        self.inner().used
    }

    pub(super) fn records(&self) -> Vec<Record> {
        self.inner().records.clone()
    }

    /// The trace: all records and log lines in chronological order.
    pub(super) fn text(&self) -> String {
        let inner = self.inner();
        let mut text = String::new();
        for line in &inner.lines {
            let _ = match line {
                Line::Record(place) => {
                    writeln!(text, "{}", serde_json::to_string(&inner.records[*place]).expect("a record is plain JSON"))
                }
                Line::Text(line) => writeln!(text, "{line}"),
            }; // writing to a `String` cannot fail
        }
        text
    }

    fn write(&self, by: &str, seq: u64, what: What) {
        let at_us = self.now_us();
        let mut inner = self.inner();
        let place = inner.records.len();
        inner.records.push(Record { at_us, by: by.to_owned(), seq, what });
        inner.lines.push(Line::Record(place));
    }

    fn inner(&self) -> MutexGuard<'_, Inner> {
        self.inner.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl RecordWriter {
    /// Appends a record.
    pub(super) fn write(&mut self, what: What) {
        self.collector.write(&self.by, self.seq, what);
        self.seq += 1;
    }
}
