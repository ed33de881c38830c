//! Records attempt events in the journal and the attempt history, and decides which records must be synced.

use std::time::Duration;

use antfarm_model::EffectClass;
use antfarm_protocol::session::{Assignment, AttemptEnd, Task};
use antfarm_storage::StorageError;

use crate::event_loop::cluster::Identity;
use crate::event_loop::table::AttemptTable;
use crate::history::History;
use crate::journal::{Journal, Record, Registration};

/// The journal's reserve for registrations, confirmations and the ends of attempts that never start.
const BASE_RESERVE_BYTES: u64 = 1 << 20;

/// The pause after a compaction that freed little space, or found no room.
const FREE_SPACE_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Recorder {
    journal: Journal,
    history: History,
    /// On the monotonic clock.
    free_space_at: Duration,
}

impl Recorder {
    pub(crate) fn new(journal: Journal, history: History) -> Self {
        Self { journal, history, free_space_at: Duration::ZERO }
    }

    pub(crate) fn history(&self) -> &History {
        &self.history
    }

    /// Allocates disk space for all further records of `attempts`, which each add at most `attempt_bytes` to the
    /// journal. Returns whether the disk had room.
    pub(super) fn reserve(&mut self, attempts: usize, attempt_bytes: u64) -> Result<bool, StorageError> {
        Ok(self.history.reserve(attempts)?
            && self.journal.reserve(BASE_RESERVE_BYTES + attempts as u64 * attempt_bytes)?)
    }

    /// Records a registration. It is synced, so that it is durable before any attempt of its incarnation starts.
    pub(crate) fn registered(&mut self, registration: Registration) -> Result<(), StorageError> {
        self.history.registered(registration.incarnation);
        self.journal.append_synced(&Record::Registered(registration))
    }

    /// Records an attempt's start. It is synced for guarded and irrevocable attempts, which must not run twice
    /// unnoticed even after a power cut.
    pub(super) fn started(&mut self, assign: &Assignment, mark: u64, wall_ms: u64) -> Result<(), StorageError> {
        let Task { class, effects, .. } = *assign.task;
        self.history.started(assign, wall_ms);
        let record = Record::Started { attempt: assign.attempt, mark, class, effects };
        match effects {
            EffectClass::Guarded | EffectClass::Irrevocable => self.journal.append_synced(&record),
            EffectClass::Pure | EffectClass::Idempotent => self.journal.append(&record),
        }
    }

    /// Records an attempt's outcome. It is not synced for a pure attempt, which can run again after a power cut.
    pub(super) fn ended(
        &mut self,
        report: &AttemptEnd,
        effects: EffectClass,
        wall_ms: u64,
    ) -> Result<(), StorageError> {
        if effects == EffectClass::Pure {
            self.journal.append_report(report.clone())?;
        } else {
            self.journal.append_report_synced(report.clone())?;
        }
        self.history.ended(report, wall_ms);
        Ok(())
    }

    /// Appends a journal record without requesting a sync, so a power cut may lose it.
    pub(super) fn append(&mut self, record: &Record) -> Result<(), StorageError> {
        self.journal.append(record)
    }

    /// Writes the records of this iteration. Compacts the journal to the given state if it has grown enough.
    pub(super) fn commit(&mut self, identity: &Identity, table: &AttemptTable) -> Result<(), StorageError> {
        if self.journal.wants_compaction() {
            self.compact(identity, table)?;
        }
        self.journal.commit()?;
        self.history.commit()
    }

    /// Compacts the journal if it exceeds `max_bytes` and is mostly confirmed results. It could otherwise fill a small
    /// disk before it becomes due.
    pub(super) fn free_space(
        &mut self,
        max_bytes: u64,
        identity: &Identity,
        table: &AttemptTable,
        now: Duration,
    ) -> Result<(), StorageError> {
        let max_bytes = max_bytes.max(BASE_RESERVE_BYTES + 2 * table.ended_bytes() as u64);
        if now < self.free_space_at || self.journal.length() <= max_bytes {
            return Ok(());
        }
        self.compact(identity, table)?;
        if self.journal.length() > max_bytes / 2 {
            self.free_space_at = now + FREE_SPACE_INTERVAL;
        }
        Ok(())
    }

    /// Drops the records about the outputs of confirmed attempts, so that version 0.1.1 can use the data directory again.
    pub(in crate::event_loop) fn close(
        &mut self,
        identity: &Identity,
        table: &AttemptTable,
    ) -> Result<(), StorageError> {
        if self.journal.is_released() { Ok(()) } else { self.compact(identity, table) }
    }

    fn compact(&mut self, identity: &Identity, table: &AttemptTable) -> Result<(), StorageError> {
        self.journal.commit()?;
        self.journal.compact(identity.registration().map(Record::Registered).into_iter().chain(table.records()))
    }
}
