//! Tracks whether a quorum must confirm the leadership again.

/// The state of the leader's quorum check. While a check is pending, the leader neither proposes nor dispatches.
#[derive(Debug, Default)]
pub(super) struct QuorumCheck(Phase);

#[derive(Debug, Default, PartialEq, Eq)]
enum Phase {
    #[default]
    Passed,
    Required,
    Running,
}

impl QuorumCheck {
    /// Requests a quorum check, because this queen may no longer be the leader.
    pub(super) fn require(&mut self) {
        self.0 = Phase::Required;
    }

    /// Returns true once after [`require`](Self::require). The caller must then run a quorum read.
    pub(super) fn start(&mut self) -> bool {
        let required = self.0 == Phase::Required;
        if required {
            self.0 = Phase::Running;
        }
        required
    }

    /// Records a successful quorum read.
    pub(super) fn pass(&mut self) {
        if self.0 == Phase::Running {
            self.0 = Phase::Passed;
        }
    }

    pub(super) fn is_pending(&self) -> bool {
        self.0 != Phase::Passed
    }
}
