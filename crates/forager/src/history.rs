//! A bounded record of the attempts that this forager started, which the operator reviews after a restore.
//!
//! The journal discards an attempt once a leader confirms its end, but a restore can lose that confirmation. The
//! history has its own file, so that older versions can still read the journal.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;
use std::path::Path;
use std::sync::Arc;

use antfarm_model::{EffectClass, Fence, Incarnation};
use antfarm_protocol::session::{Assignment, AttemptEnd, Ending, Failure};
use antfarm_protocol::{
    AttemptRef, FailureKind, HistoryChunk, HistoryRead, PastAttempt, PastEnd, PastOutcome, PastStart,
};
use antfarm_storage::{Disk, JournalFile, StorageError};
use serde::{Deserialize, Serialize};

use crate::journal::{Compaction, JournalState};

/// How many ended attempts are kept in each of two lists: one for irrevocable attempts, and one for all others.
const MAX_ENDED: usize = 16_384;

/// The history file is not compacted until it reaches this size, except on a small disk.
const COMPACT_AFTER_BYTES: u64 = 4 << 20;

/// The disk space that is reserved for registrations.
const BASE_RESERVE_BYTES: u64 = 64 << 10;

/// The most that one attempt adds to the file, with its arguments and result escaped.
const ATTEMPT_BYTES: u64 = 4 << 10;

/// The maximum number of changes in one record of the history file.
const CHANGES_PER_RECORD: usize = 512;

/// A change to the history. Each record in the file is a JSON list of changes. A version that cannot read a record
/// starts a new history.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Change {
    Since { irrevocable: u64, others: u64 },
    Registered(Incarnation),
    Started(PastAttempt),
    Ended(AttemptRef, PastEnd),
    NeverRan(AttemptRef),
}

pub(crate) struct History {
    file: JournalFile,
    attempts: BTreeMap<(Fence, AttemptRef), PastAttempt>,
    irrevocable: Window,
    others: Window,
    incarnation: Option<Incarnation>,
    unwritten: Vec<Change>,
    must_sync: bool,
    compaction: Compaction,
}

/// A bounded list of the most recently ended attempts, oldest first.
#[derive(Default)]
struct Window {
    ended: VecDeque<AttemptRef>,
    /// Every attempt that ended after this wall-clock time is still in the list.
    since: u64,
}

impl History {
    /// Opens the history file, and updates it from the journal's state. `incarnation` is the last registration in the
    /// journal.
    pub(crate) fn open(
        disk: &Arc<dyn Disk>,
        path: &Path,
        (journaled, incarnation): (&JournalState, Option<Incarnation>),
        now: u64,
    ) -> Result<Self, StorageError> {
        let (file, records) = match JournalFile::open(Arc::clone(disk), path) {
            Err(StorageError::Damaged { what, .. }) => {
                let kept = path.with_extension("damaged");
                disk.rename(path, &kept)?;
                tracing::warn!(damage = %what, kept = %kept.display(), "the history of attempts is damaged; starting a new one");
                JournalFile::open(Arc::clone(disk), path)?
            }
            opened => opened?,
        };
        let (attempts, irrevocable, others, unwritten) = Default::default();
        let compaction = Compaction::new(disk.as_ref(), path, COMPACT_AFTER_BYTES);
        let mut history =
            Self { file, attempts, irrevocable, others, incarnation: None, unwritten, must_sync: false, compaction };
        let mut is_intact = !records.is_empty();
        for record in records {
            let changes: Option<Vec<Change>> = serde_json::from_slice(&record).ok();
            is_intact &= changes.is_some();
            changes.into_iter().flatten().for_each(|change| history.apply(change));
        }
        // If the journal has a different registration, an older version that keeps no history has run meanwhile, so the
        // history has a gap.
        if !is_intact || history.incarnation != incarnation {
            history.record(Change::Since { irrevocable: now, others: now });
            history.unwritten.extend(incarnation.map(Change::Registered));
            history.incarnation = incarnation;
        }
        history.catch_up(journaled, now);
        history.reserve(journaled.open.len())?;
        history.compact()?; // also drops unreadable records, which would be treated as a new gap at every start
        Ok(history)
    }

    fn catch_up(&mut self, journaled: &JournalState, now: u64) {
        let running = self.attempts.values().filter(|past| past.end.is_none()).map(|past| past.attempt);
        for attempt in running.filter(|attempt| !journaled.open.contains_key(attempt)).collect::<Vec<_>>() {
            match journaled.reports.get(&attempt) {
                Some(report) => self.ended(report, now),
                None => {
                    self.record(Change::Ended(
                        attempt,
                        PastEnd { at: now, outcome: PastOutcome::Unknown, result: None },
                    ));
                }
            }
        }
        for (&attempt, open) in &journaled.open {
            if !self.attempts.contains_key(&(attempt.fence, attempt)) {
                self.record(Change::Started(PastAttempt { attempt, effects: open.effects, start: None, end: None }));
            }
        }
    }

    pub(crate) fn registered(&mut self, incarnation: Incarnation) {
        self.must_sync = true;
        self.record(Change::Registered(incarnation));
    }

    /// Records an attempt's start. For an irrevocable attempt, the record is durable after the next
    /// [`History::commit`].
    pub(crate) fn started(&mut self, Assignment { attempt, task, .. }: &Assignment, now: u64) {
        let is_irrevocable = task.effects == EffectClass::Irrevocable;
        let args = task.command.args().as_str();
        let args_digest = is_irrevocable.then(|| PastStart::digest(args));
        let args = is_irrevocable.then(|| args[..args.floor_char_boundary(PastStart::MAX_ARGS_BYTES)].into());
        let start = PastStart {
            at: now,
            graph: task.graph_id.clone(),
            node: task.node_id.clone(),
            array: task.array,
            args,
            args_digest,
        };
        self.must_sync |= is_irrevocable;
        self.record(Change::Started(PastAttempt {
            attempt: *attempt,
            effects: task.effects,
            start: Some(start),
            end: None,
        }));
    }

    pub(crate) fn ended(&mut self, report: &AttemptEnd, now: u64) {
        let attempt = report.attempt;
        let Some(past) = self.attempts.get(&(attempt.fence, attempt)) else { return };
        // A result in which secrets were masked is not kept: an operator who accepts it after a restore would store it
        // without the masked flag.
        let is_kept = |result: &&str| {
            past.effects == EffectClass::Irrevocable
                && !report.ending.is_masked()
                && result.len() <= PastEnd::MAX_RESULT_BYTES
        };
        let change = outcome_of(&report.ending).map_or(Change::NeverRan(attempt), |(outcome, result)| {
            Change::Ended(attempt, PastEnd { at: now, outcome, result: result.filter(is_kept).map(Arc::from) })
        });
        self.record(change);
    }

    /// Allocates disk space for the buffered changes, and for the start and end of this many attempts. Returns whether
    /// the disk had room.
    pub(crate) fn reserve(&mut self, attempts: usize) -> Result<bool, StorageError> {
        self.file.reserve(BASE_RESERVE_BYTES + (attempts + self.unwritten.len()) as u64 * ATTEMPT_BYTES)
    }

    /// Writes the buffered changes to the history file, and syncs or compacts the file if needed.
    pub(crate) fn commit(&mut self) -> Result<(), StorageError> {
        for changes in std::mem::take(&mut self.unwritten).chunks(CHANGES_PER_RECORD) {
            self.file.append(&encode(changes))?;
        }
        if std::mem::take(&mut self.must_sync) {
            self.file.sync()?;
        }
        if self.compaction.is_due(self.file.length()) { self.compact() } else { Ok(()) }
    }

    pub(crate) fn read(&self, HistoryRead { request, from, before, after }: HistoryRead) -> HistoryChunk {
        let start = after.map_or(Bound::Unbounded, |after| Bound::Excluded((after.fence, after)));
        let all = self.attempts.range((start, Bound::Unbounded)).map(|(_, past)| past);
        let mut wanted = (all.take_while(|past| past.attempt.fence < before))
            .filter(|past| past.attempt.fence >= from || past.end.is_none());
        HistoryChunk {
            request,
            irrevocable_since: self.irrevocable.since,
            others_since: self.others.since,
            attempts: wanted.by_ref().take(HistoryChunk::MAX_ATTEMPTS).cloned().collect(),
            more: wanted.next().is_some(),
        }
    }

    fn record(&mut self, change: Change) {
        self.unwritten.push(change.clone());
        self.apply(change);
    }

    fn apply(&mut self, change: Change) {
        match change {
            Change::Since { irrevocable, others } => {
                self.irrevocable.since = self.irrevocable.since.max(irrevocable);
                self.others.since = self.others.since.max(others);
            }
            Change::Registered(incarnation) => self.incarnation = Some(incarnation),
            Change::Started(past) => {
                let (attempt, effects, has_ended) = (past.attempt, past.effects, past.end.is_some());
                self.attempts.insert((attempt.fence, attempt), past);
                if has_ended {
                    self.retire(attempt, effects);
                }
            }
            Change::Ended(attempt, end) => {
                if let Some(past) = self.attempts.get_mut(&(attempt.fence, attempt)).filter(|past| past.end.is_none()) {
                    past.end = Some(end);
                    let effects = past.effects;
                    self.retire(attempt, effects);
                }
            }
            Change::NeverRan(attempt) => {
                if self.attempts.get(&(attempt.fence, attempt)).is_some_and(|past| past.end.is_none()) {
                    self.attempts.remove(&(attempt.fence, attempt));
                }
            }
        }
    }

    /// Adds an ended attempt to the bounded list for its effect class, and evicts the oldest attempt if the list is
    /// full.
    fn retire(&mut self, attempt: AttemptRef, effects: EffectClass) {
        let window = if effects == EffectClass::Irrevocable { &mut self.irrevocable } else { &mut self.others };
        window.ended.push_back(attempt);
        if window.ended.len() > MAX_ENDED
            && let Some(oldest) = window.ended.pop_front()
            && let Some(end) = self.attempts.remove(&(oldest.fence, oldest)).and_then(|past| past.end)
        {
            window.since = window.since.max(end.at);
        }
    }

    fn compact(&mut self) -> Result<(), StorageError> {
        let ended = self.irrevocable.ended.iter().chain(&self.others.ended);
        let ended = ended.filter_map(|attempt| self.attempts.get(&(attempt.fence, *attempt)));
        let attempts = ended.chain(self.attempts.values().filter(|past| past.end.is_none()));
        let changes: Vec<Change> = [Change::Since { irrevocable: self.irrevocable.since, others: self.others.since }]
            .into_iter()
            .chain(self.incarnation.map(Change::Registered))
            .chain(attempts.cloned().map(Change::Started))
            .collect();
        let is_done = self.file.rewrite_if_room(changes.chunks(CHANGES_PER_RECORD).map(encode))?;
        self.compaction.record(self.file.length(), is_done);
        if is_done {
            self.unwritten.clear();
        }
        Ok(())
    }
}

fn encode(changes: &[Change]) -> Vec<u8> {
    serde_json::to_vec(changes).expect("names and numbers serialize")
}

/// The outcome and the JSON result of an attempt. Returns `None` if it never ran.
fn outcome_of(ending: &Ending) -> Option<(PastOutcome, Option<&str>)> {
    let outcome = match ending {
        Ending::Succeeded { result, .. } => return Some((PastOutcome::Succeeded, Some(result.as_str()))),
        Ending::Failed(Failure { kind: FailureKind::Signal, .. }) | Ending::Interrupted => PastOutcome::Interrupted,
        // The program exited with status 0, so it probably had its effect.
        Ending::Failed(Failure { kind: FailureKind::BadResult | FailureKind::ResultTooLarge, .. }) => {
            PastOutcome::Unknown
        }
        Ending::Failed(_) => PastOutcome::Failed,
        Ending::Cancelled { started: true } => PastOutcome::Cancelled,
        Ending::Cancelled { started: false } | Ending::Rejected(_) | Ending::Returned => return None,
    };
    Some((outcome, None))
}
