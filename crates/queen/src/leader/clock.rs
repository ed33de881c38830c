//! The leader's clock: advances the state's wall and elapsed time by the local monotonic clock.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_env::Env;
use antfarm_model::{Elapsed, MemberId, WallTime};
use antfarm_planted::{Bug, planted};
use antfarm_scheduler::Now;

/// Timeouts for successive tries to read the voters' wall clocks. A dead voter adds the first one to every failover; the
/// longer ones allow for a slow network.
const CLOCK_TIMEOUTS: [Duration; 3] = [Duration::from_millis(30), Duration::from_millis(200), Duration::from_secs(1)];

#[derive(Debug, Clone)]
pub(super) struct Clock {
    env: Env,
    began: Duration,
    boot_ahead: Duration,
    wall: WallTime,
    elapsed: Elapsed,
}

impl Clock {
    /// Starts the clock at these readings.
    pub(super) fn new(env: Env, wall: WallTime, elapsed: Elapsed) -> Self {
        // A delay between the two readings must overestimate suspensions, so boot time is read first here and last in
        // `suspended`.
        let boot_time = env.boot_time();
        let began = env.monotonic();
        let boot_ahead = boot_time.saturating_sub(began);
        Self { env, began, boot_ahead, wall, elapsed }
    }

    /// The elapsed time at which the leadership started.
    pub(super) fn started_at(&self) -> Elapsed {
        self.elapsed
    }

    pub(super) fn now(&self) -> Now {
        let passed = self.env.monotonic().saturating_sub(self.began);
        let mut millis = u64::try_from(passed.as_millis()).unwrap_or(u64::MAX);
        if planted(Bug::WallClockLease) {
            millis = self.env.wall_ms().saturating_sub(self.wall.0);
        }
        Now {
            wall: WallTime(self.wall.0.saturating_add(millis)),
            elapsed: Elapsed(self.elapsed.0.saturating_add(millis)),
        }
    }

    /// Local monotonic time, for latencies.
    pub(super) fn monotonic(&self) -> Duration {
        self.env.monotonic()
    }

    /// Local time including suspension, for leases.
    pub(super) fn boot_time(&self) -> Duration {
        self.env.boot_time()
    }

    /// Upper bound on how long the machine has been suspended since the clock started.
    pub(super) fn suspended(&self) -> Duration {
        let monotonic = self.env.monotonic();
        self.env.boot_time().saturating_sub(monotonic).saturating_sub(self.boot_ahead)
    }
}

/// The lower median of the voters' wall clocks, or `None` if fewer than a quorum reply.
///
/// The only fallback would be the time of the last entry, which may be hours old. A leader starting from it would stay
/// that far behind and assign expired nodes.
pub(super) async fn quorum_time<A>(mut ask: impl FnMut(Duration) -> A) -> Option<WallTime>
where
    A: Future<Output = BTreeMap<MemberId, Option<WallTime>>>,
{
    for timeout in CLOCK_TIMEOUTS {
        let clocks = ask(timeout).await;
        if clocks.values().flatten().count() > clocks.len() / 2 {
            return Some(lower_median(clocks.into_values()));
        }
    }
    None
}

/// A voter that did not reply counts as lowest.
fn lower_median(clocks: impl Iterator<Item = Option<WallTime>>) -> WallTime {
    let mut readings: Vec<WallTime> = clocks.map(Option::unwrap_or_default).collect();
    readings.sort_unstable();
    readings.get(readings.len().saturating_sub(1) / 2).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;

    #[test]
    fn one_wrong_clock_among_three_moves_nothing() {
        let median = |clocks: [Option<u64>; 3]| lower_median(clocks.into_iter().map(|clock| clock.map(WallTime))).0;
        assert_eq!(median([Some(100), Some(101), Some(9_999)]), 101);
        assert_eq!(median([Some(100), Some(101), Some(1)]), 100);
        assert_eq!(median([Some(100), None, Some(9_999)]), 100);
        assert_eq!(median([None, None, Some(9_999)]), 0);
    }

    #[tokio::test]
    async fn a_leadership_waits_until_a_quorum_has_told_the_time() {
        let clocks = |told: [Option<u64>; 3]| (1..).map(MemberId).zip(told.map(|clock| clock.map(WallTime))).collect();
        let alone = || clocks([Some(900), None, None]);
        let mut answers = [alone(), clocks([Some(900), None, Some(905)])].into_iter();
        assert_eq!(quorum_time(|_| ready(answers.next().expect("two are enough"))).await, Some(WallTime(900)));
        assert_eq!(quorum_time(|_| ready(alone())).await, None, "its own clock may be the wrong one");
    }

    #[test]
    fn of_an_even_number_the_lower_middle_counts() {
        assert_eq!(lower_median([4, 1, 3, 2].map(|clock| Some(WallTime(clock))).into_iter()).0, 2);
        assert_eq!(lower_median(std::iter::empty()).0, 0);
    }
}
