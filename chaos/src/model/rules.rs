//! The safety rules that the model can disable. Disabling any one of them must cause a violation.
//!
//! Step numbers refer to the lease proof in `crates/scheduler/DESIGN.md`.

/// The safety rules that are enabled in a model run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a rule of its own, switched off alone")]
pub(super) struct Rules {
    /// A leader dispatches only committed assignments.
    pub(super) commit_before_dispatch: bool,
    /// A restarted leader never resumes its old term.
    pub(super) one_process_per_term: bool,
    /// An attempt that must not overlap starts only under a lease, and a guarded one is killed when the lease expires.
    pub(super) lease: bool,
    /// A forager's journal records across restarts which attempts started and ended.
    pub(super) journal: bool,
    /// A forager ignores messages with a lower epoch than the highest it has seen.
    pub(super) fencing: bool,
    /// An attempt assigned to a former incarnation does not start under the next incarnation's lease (lease proof, step
    /// 10).
    pub(super) incarnation_check: bool,
    /// A leader's lease grants are bounded by its last quorum acknowledgement (lease proof, step 2).
    pub(super) bounded_grants: bool,
    /// An incarnation gets no work or lease once its loss or replacement is proposed (lease proof, step 8).
    pub(super) withholding: bool,
    /// A leader waits for the lease length plus an allowance for clock drift (lease proof, steps 4 to 6).
    pub(super) drift_allowance: bool,
    /// A forager that the log marks as silent gets no lease (lease proof, step S1).
    pub(super) silence: bool,
    /// After a forager's loss, a leader waits for the disconnect grace before it reassigns work (lease proof, step G3).
    pub(super) grace_wait: bool,
}

impl Rules {
    /// All rules enabled, as in the product.
    pub(super) const ALL: Self = Self {
        commit_before_dispatch: true,
        one_process_per_term: true,
        lease: true,
        journal: true,
        fencing: true,
        incarnation_check: true,
        bounded_grants: true,
        withholding: true,
        drift_allowance: true,
        silence: true,
        grace_wait: true,
    };
}
