//! The bounds that limit the state space of a model run.

/// The bounds of one run. All runs also have two foragers, one node, two attempts and at most one restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Scope {
    pub(super) name: &'static str,
    /// Whether a second leader can depose the first. The first leader may keep acting afterwards.
    pub(super) has_successor: bool,
    /// The maximum number of entries that the first leader has in flight. The second leader's entries commit at once,
    /// because the model already explores uncommitted entries with the first leader.
    pub(super) uncommitted: usize,
    /// The maximum number of times that foragers register again, in total. With 0, no forager restarts.
    pub(super) registrations: u8,
    /// Whether the first leader may record in the log that a forager is silent.
    pub(super) marks: bool,
    /// The tool's disconnect grace, in the same time units as the lease length.
    pub(super) grace: u8,
}

impl Scope {
    /// Two leaders. The first keeps acting as a leader after it is deposed.
    pub(super) const TWO_LEADERS: Self =
        Self { name: "two leaders", has_successor: true, uncommitted: 1, registrations: 1, marks: false, grace: 0 };

    /// Two leaders, the first with pipelined entries. This scope has millions of states, so only `--deep` runs it.
    pub(super) const DEEP: Self =
        Self { name: "two leaders, the first with a pipeline", uncommitted: 2, ..Self::TWO_LEADERS };

    /// One leader with up to two uncommitted entries. Foragers may register again up to twice in total.
    pub(super) const PIPELINE: Self = Self {
        name: "one leader with a pipeline",
        has_successor: false,
        uncommitted: 2,
        registrations: 2,
        ..Self::TWO_LEADERS
    };

    /// Two leaders. The first records in the Raft log that a forager is silent, so the second continues the wait for
    /// that forager's lease to expire.
    pub(super) const SILENCE: Self =
        Self { name: "two leaders and silence marks", marks: true, registrations: 0, ..Self::TWO_LEADERS };

    /// One leader, and a tool whose disconnect grace lets attempts outlive the lease.
    pub(super) const GRACE: Self =
        Self { name: "one leader and a disconnect grace", grace: 3, registrations: 1, ..Self::PIPELINE };

    /// `SILENCE` and `GRACE`, each with both a second leader and a restart. Only `--deep` runs them.
    pub(super) const DEEP_WAITS: [Self; 2] = [
        Self { name: "two leaders, silence marks and a restart", marks: true, ..Self::TWO_LEADERS },
        Self { name: "two leaders and a disconnect grace", grace: 3, ..Self::TWO_LEADERS },
    ];
}
