//! An in-memory model of a forager process that follows the protocol.

use std::collections::{BTreeMap, BTreeSet};

use antfarm_model::{EffectClass, Epoch, Incarnation};
use antfarm_scheduler::AttemptId;

/// A message from a leader to a forager.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ToForager {
    Assign { attempt: AttemptId, effects: EffectClass },
    Cancel { attempt: AttemptId },
    Lease { until: u64 },
}

/// The safety rules that foragers and leaders follow. Disabling any one of them must cause a violation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a rule of its own, switched off alone")]
pub(super) struct Rules {
    /// A forager ignores messages with a lower epoch than the highest it has seen.
    pub(super) fencing: bool,
    /// A forager kills guarded attempts when its lease ends.
    pub(super) lease: bool,
    /// A forager's journal prevents it from starting an attempt that already started, ended or was cancelled.
    pub(super) journal: bool,
    /// A leader sends no work or lease to an incarnation after proposing to declare it lost or to replace it.
    pub(super) withholding: bool,
    /// A leader records only the secrets that the forager's current process has.
    pub(super) exact_secrets: bool,
}

impl Default for Rules {
    fn default() -> Self {
        Self { fencing: true, lease: true, journal: true, withholding: true, exact_secrets: true }
    }
}

#[derive(Debug, Default)]
pub(super) struct Forager {
    pub(super) rules: Rules,
    /// The index of the forager's name. Two processes compete for each name.
    pub(super) name: usize,
    /// The random process id that the forager chose at startup.
    pub(super) process: u64,
    /// The previous process's incarnation, inherited through the journal.
    pub(super) former: Option<Incarnation>,
    pub(super) incarnation: Option<Incarnation>,
    pub(super) epoch_seen: Epoch,
    pub(super) lease_until: u64,
    pub(super) running: BTreeMap<AttemptId, EffectClass>,
    /// Models the journal: attempts that started, ended or were cancelled, and must not start again.
    pub(super) known: BTreeSet<AttemptId>,
    /// Unacknowledged results: `true` if the attempt succeeded, `false` if it was interrupted.
    pub(super) ended: BTreeMap<AttemptId, bool>,
    /// The forager is partitioned until this time.
    pub(super) cut_until: u64,
    /// If set, the partition separates the forager only from the leader of this term.
    pub(super) cut_from: Option<u64>,
}

impl Forager {
    /// Whether the forager is cut off from the leader of `term`.
    pub(super) fn is_cut_from(&self, term: u64, now: u64) -> bool {
        now < self.cut_until && self.cut_from.is_none_or(|from| from == term)
    }

    /// Replaces the process with a new one that uses the same journal.
    pub(super) fn restart(&mut self, process: u64) {
        self.former = self.incarnation.or(self.former);
        self.incarnation = None;
        self.process = process;
        self.lease_until = 0;
    }

    /// Records the highest epoch seen, and returns whether a message with this epoch is accepted.
    pub(super) fn accepts(&mut self, epoch: Epoch) -> bool {
        let fresh = epoch >= self.epoch_seen || !self.rules.fencing;
        self.epoch_seen = self.epoch_seen.max(epoch);
        fresh
    }

    /// Starts an assigned attempt unless it lacks a required lease or is a duplicate. Returns whether it started.
    pub(super) fn starts(&mut self, attempt: AttemptId, effects: EffectClass, now: u64) -> bool {
        let unleased = self.rules.lease && !effects.may_overlap() && now >= self.lease_until;
        if unleased || (!self.known.insert(attempt) && self.rules.journal) {
            return false;
        }
        self.running.insert(attempt, effects);
        true
    }

    /// Ends an attempt and returns whether it was running.
    pub(super) fn ends(&mut self, attempt: AttemptId, succeeded: bool) -> bool {
        let ran = self.running.remove(&attempt).is_some();
        self.known.insert(attempt);
        if ran {
            self.ended.insert(attempt, succeeded);
        }
        ran
    }

    /// The guarded attempts to kill because the lease has expired. Irrevocable attempts keep running.
    pub(super) fn unleased(&self, now: u64) -> Vec<AttemptId> {
        let over = self.rules.lease && now >= self.lease_until;
        self.running
            .iter()
            .filter(|(_, effects)| over && **effects == EffectClass::Guarded)
            .map(|(id, _)| *id)
            .collect()
    }
}
