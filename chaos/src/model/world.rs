//! One state of the model: the committed state, two leaders, two foragers, messages in flight and past violations.

use super::clocks::LONG_AGO;
use super::messages::SentMessages;
use super::model_command::{AttemptSet, Ended, ModelCommand};
use super::state_cache::StateNo;

pub(super) const LEADERS: usize = 2;
pub(super) const FORAGERS: usize = 2;

/// The maximum number of proposed attempts. It exceeds `MAX_OPENED` by one, because an election can lose a proposal.
pub(super) const ATTEMPTS: usize = 3;

/// The maximum number of committed attempts.
pub(super) const MAX_OPENED: usize = 2;

/// The maximum number of forager restarts, in total.
pub(super) const MAX_RESTARTS: u8 = 1;

/// A bit set of violated properties.
pub(super) type Broken = u8;

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct World {
    /// The scheduler state after all committed entries.
    pub(super) committed: StateNo,
    pub(super) leaders: [Leader; LEADERS],
    pub(super) foragers: [Forager; FORAGERS],
    pub(super) messages: SentMessages,
    /// The forager for which each attempt was proposed.
    pub(super) owners: Vec<usize>,
    /// Attempts that have started.
    pub(super) started: AttemptSet,
    pub(super) restarts: u8,
    /// For each forager, the ticks since it was recorded as silent or since its loss was proposed.
    pub(super) waited: [u8; FORAGERS],
    /// The properties violated so far.
    pub(super) broken: Broken,
}

/// A queen's leadership status.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Role {
    /// The queen has not been elected yet.
    NotElected,
    /// The queen is the current leader.
    Current,
    /// The queen was deposed, but still acts as a leader.
    Deposed,
    /// The queen was deposed, and every forager ignores it.
    Fenced,
}

/// A queen in its role as a future, current or deposed leader.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Leader {
    pub(super) role: Role,
    /// The state that this queen has applied.
    pub(super) applied: StateNo,
    /// The entries that this queen has proposed and not applied yet.
    pub(super) uncommitted: Vec<Vec<ModelCommand>>,
    /// How many entries at the start of `uncommitted` this queen proposed before restarting in the same term.
    pub(super) entries_before_restart: usize,
    /// How many entries at the start of `uncommitted` survived the election.
    pub(super) kept: usize,
    pub(super) restart_count: u8,
    /// Ticks since this queen became leader, capped at `LONG_AGO`.
    pub(super) since: u8,
    /// Ticks since each forager's last heartbeat, or `None` if its current incarnation has not contacted this leader.
    pub(super) contacts: [Option<u8>; FORAGERS],
}

/// The status of an attempt on a forager and its keeper.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum AttemptStatus {
    /// The forager has no record of the attempt.
    Unknown,
    /// The attempt was assigned in this epoch to this incarnation, and waits for a lease.
    Unstarted { epoch: u8, incarnation: u8 },
    /// The attempt's program is running.
    Running,
    /// The attempt has ended, and no queen has confirmed the result yet.
    Ended(Ended),
    /// The attempt has ended, and a queen has confirmed the result.
    Confirmed,
}

/// A forager with its keeper and its data directory.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Forager {
    /// The number of restarts, which identifies the current process.
    pub(super) process: u8,
    /// Whether this process is registered. If so, `journal` is its incarnation.
    pub(super) is_registered: bool,
    /// The incarnation recorded in the journal.
    pub(super) journal: u8,
    /// The highest epoch that the forager has seen.
    pub(super) seen: u8,
    /// The remaining lease time on the forager's clock.
    pub(super) lease: u8,
    /// The remaining lease time plus the disconnect grace.
    pub(super) lease_and_grace: u8,
    pub(super) attempts: [AttemptStatus; ATTEMPTS],
}

impl Forager {
    /// The incarnation of this process; `None` until it has registered.
    pub(super) fn incarnation(&self) -> Option<u8> {
        self.is_registered.then_some(self.journal)
    }

    /// The set of attempts whose status matches `which`.
    pub(super) fn attempts_where(&self, which: impl Fn(AttemptStatus) -> bool) -> AttemptSet {
        (0..ATTEMPTS).filter(|attempt| which(self.attempts[*attempt])).fold(0, |set, attempt| set | 1 << attempt)
    }
}

impl World {
    pub(super) fn first(cached: StateNo) -> Self {
        let leader = |role| Leader {
            role,
            applied: cached,
            uncommitted: Vec::new(),
            entries_before_restart: 0,
            kept: 0,
            restart_count: 0,
            since: LONG_AGO,
            contacts: [Some(0); FORAGERS],
        };
        let forager = Forager {
            process: 0,
            is_registered: true,
            journal: 0,
            seen: 1,
            lease: 0,
            lease_and_grace: 0,
            attempts: [AttemptStatus::Unknown; ATTEMPTS],
        };
        Self {
            committed: cached,
            leaders: [leader(Role::Current), leader(Role::NotElected)],
            foragers: [forager.clone(), forager],
            messages: SentMessages::default(),
            owners: Vec::new(),
            started: 0,
            restarts: 0,
            waited: [0; FORAGERS],
            broken: 0,
        }
    }
}
