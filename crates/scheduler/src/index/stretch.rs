//! The time for which a graph keeps its turn in the fair order, so that it can reuse a worker that holds resources.

use antfarm_model::{Elapsed, Span};

/// A stretch lasts this many times as long as its first attempt, which includes the start of the worker.
const FACTOR: u64 = 5;
const SHORTEST: Span = Span::from_secs(1);
const LONGEST: Span = Span::from_secs(120);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Stretch {
    pub(super) began: Elapsed,
    /// Known from the second assignment on.
    length: Option<Span>,
}

impl Stretch {
    pub(super) fn begin(now: Elapsed) -> Self {
        Self { began: now, length: None }
    }

    /// Records a further assignment to a worker.
    pub(super) fn measure(&mut self, now: Elapsed) {
        if now > self.began {
            self.length.get_or_insert(Span(now.since(self.began).0.saturating_mul(FACTOR)).clamp(SHORTEST, LONGEST));
        }
    }

    pub(super) fn is_over(self, now: Elapsed) -> bool {
        now.since(self.began) >= self.length.unwrap_or(LONGEST)
    }
}
