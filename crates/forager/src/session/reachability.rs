//! Decides when to warn that no queen is reachable.

use std::collections::BTreeMap;
use std::time::Duration;

/// How long an outage must last before the first warning, so that queens that are only starting or restarting trigger
/// no warning.
const FIRST_WARNING_AFTER: Duration = Duration::from_secs(2);

const WARNING_INTERVAL: Duration = Duration::from_secs(30);

/// Tracks open sessions and connection failures across all queens. Times are on the monotonic clock.
#[derive(Debug, Default)]
pub(crate) struct Reachability {
    sessions: usize,
    /// When the next warning is due. Set only while no queen is reachable.
    warn_at: Option<Duration>,
    has_warned: bool,
    /// The latest failure of each address since the last warning.
    causes: BTreeMap<String, String>,
}

impl Reachability {
    /// Records a new session. Returns whether it is the first session since a warning that no queen is reachable.
    pub(super) fn opened(&mut self) -> bool {
        self.sessions += 1;
        std::mem::take(&mut self.has_warned)
    }

    /// Records the end of a session. The warning timer is reset only if the session was stable, that is, did not close
    /// immediately.
    pub(super) fn closed(&mut self, was_stable: bool) {
        self.sessions -= 1;
        if was_stable {
            self.warn_at = None;
            self.causes.clear();
        }
    }

    /// Records a failure. Returns the causes by address when a warning is due.
    pub(super) fn failed(&mut self, address: &str, cause: String, now: Duration) -> Option<String> {
        if self.sessions > 0 {
            return None;
        }
        self.causes.insert(address.to_owned(), cause);
        if now < *self.warn_at.get_or_insert(now + FIRST_WARNING_AFTER) {
            return None;
        }
        (self.warn_at, self.has_warned) = (Some(now + WARNING_INTERVAL), true);
        let causes = std::mem::take(&mut self.causes).into_iter().map(|(address, cause)| format!("{address}: {cause}"));
        Some(causes.collect::<Vec<_>>().join("; "))
    }
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use super::*;

    fn warnings(reachability: &mut Reachability, seconds: Range<u64>) -> Vec<u64> {
        seconds.filter(|at| reachability.failed("a:1", "refused".into(), Duration::from_secs(*at)).is_some()).collect()
    }

    #[test]
    fn unreachable_queen_warnings_are_rate_limited_and_stop_while_any_queen_is_connected() {
        let mut reachability = Reachability::default();
        assert_eq!(warnings(&mut reachability, 0..40), [2, 32]);
        assert!(reachability.opened());
        reachability.closed(false);
        assert_eq!(warnings(&mut reachability, 40..70), [62]);
        reachability.opened();
        assert!(warnings(&mut reachability, 70..200).is_empty());
        reachability.closed(true);
        assert_eq!(warnings(&mut reachability, 200..210), [202]);
    }

    #[test]
    fn the_unreachable_warning_gives_the_cause_for_each_queen() {
        let mut reachability = Reachability::default();
        reachability.failed("a:1", "refused".into(), Duration::ZERO);
        let warning = reachability.failed("b:1", "timed out".into(), FIRST_WARNING_AFTER);
        assert_eq!(warning.as_deref(), Some("a:1: refused; b:1: timed out"));
    }
}
