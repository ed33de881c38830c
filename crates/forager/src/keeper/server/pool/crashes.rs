//! Delays the next start of a kind of worker that crashed at its start.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use crate::keeper::server::call::WorkerKind;

const FIRST_DELAY: Duration = Duration::from_millis(100);
const MAX_DELAY: Duration = Duration::from_secs(10);

/// A crash this long after the end of the last delay counts as the first.
const RESET_AFTER: Duration = Duration::from_mins(5);

/// The maximum number of kinds that are remembered.
const MAX_KINDS: usize = 64;

#[derive(Default)]
pub(super) struct Crashes(VecDeque<Crash>);

struct Crash {
    kind: Arc<WorkerKind>,
    delay: Duration,
    until: Duration,
}

impl Crashes {
    pub(super) fn allows(&self, kind: &WorkerKind, now: Duration) -> bool {
        !self.0.iter().any(|crash| now < crash.until && *crash.kind == *kind)
    }

    /// Doubles the delay, unless it is still running: workers that crash together count once.
    pub(super) fn record(&mut self, kind: &Arc<WorkerKind>, now: Duration) {
        if !self.allows(kind, now) {
            return;
        }
        let last = self.0.iter().find(|crash| crash.kind == *kind && now < crash.until + RESET_AFTER);
        let delay = last.map_or(FIRST_DELAY, |last| (2 * last.delay).min(MAX_DELAY));
        self.forget(kind);
        self.0.push_front(Crash { kind: Arc::clone(kind), delay, until: now + delay });
        self.0.truncate(MAX_KINDS);
    }

    pub(super) fn forget(&mut self, kind: &WorkerKind) {
        self.0.retain(|crash| *crash.kind != *kind);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_of_one_kind_doubles_once_per_round_of_crashes_up_to_its_limit() {
        let (mut crashes, kind, mut now) = (Crashes::default(), Arc::<WorkerKind>::default(), Duration::ZERO);
        for delay_ms in [100, 200, 400, 800, 1_600, 3_200, 6_400, 10_000, 10_000] {
            crashes.record(&kind, now);
            crashes.record(&kind, now);
            assert!(crashes.allows(&WorkerKind { bundle: Some([1; 32]), ..WorkerKind::default() }, now));
            assert!(!crashes.allows(&kind, now + Duration::from_millis(delay_ms - 1)));
            now += Duration::from_millis(delay_ms);
            assert!(crashes.allows(&kind, now));
        }
        crashes.record(&kind, now + RESET_AFTER);
        assert!(crashes.allows(&kind, now + RESET_AFTER + FIRST_DELAY));
    }
}
