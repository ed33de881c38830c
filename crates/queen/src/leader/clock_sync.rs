//! Synchronizes the leader's wall time with the wall clocks of a majority of voters.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::{FeatureLevel, MemberId, Span, WallTime};
use antfarm_replication::Replica;
use antfarm_scheduler::{Rule, State};
use tokio::sync::oneshot;

use super::clock::Clock;
use crate::shared::Shared;

/// Interval between readings of the voters' clocks during a leadership.
const INTERVAL: Duration = Duration::from_secs(1);

/// Timeout of one reading of the voters' clocks.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Timeouts for successive tries to read the voters' clocks at the start of a leadership. The first is short, because a
/// failover waits that long if any voter other than the previous leader is unresponsive. The longer ones allow for a
/// slow network.
const START_TIMEOUTS: [Duration; 3] = [Duration::from_millis(30), Duration::from_millis(200), TIMEOUT];

/// Clock differences below this are not corrected.
const TOLERANCE: Span = Span(500);

/// A reading of the voters' clocks that took longer than this is discarded, because this process must have stalled.
const MAX_READING_TIME: Span = Span::from_secs(5);

/// Keeps correcting the leader's clock until this value is dropped.
pub(super) struct ClockSync {
    _stop: oneshot::Sender<()>,
}

impl ClockSync {
    pub(super) fn start(shared: &Shared, clock: Clock) -> Self {
        let (stop, stopped) = oneshot::channel();
        let replica = shared.replica.clone();
        shared.env.spawn(async move {
            tokio::select! {
                biased;
                _ = stopped => {}
                () = follow_majority(&replica, &clock) => {}
            }
        });
        Self { _stop: stop }
    }
}

async fn follow_majority(replica: &Replica, clock: &Clock) {
    loop {
        tokio::time::sleep(INTERVAL).await;
        let level = replica.read(State::feature_level);
        let requested_at = clock.unclamped_wall();
        if let Some(majority) = MajorityTime::of(&replica.wall_clocks(TIMEOUT).await)
            && clock.unclamped_wall() <= requested_at.plus(MAX_READING_TIME)
        {
            majority.correct(clock, requested_at, level);
        }
    }
}

/// Returns the clock of a new leadership, or `None` if fewer than a quorum of voters reply.
///
/// There is no fallback to the time of the last entry. That time may be hours old, so the leader would assign nodes
/// whose deadlines have passed.
pub(super) async fn start_clock(shared: &Shared) -> Option<Clock> {
    let majority = quorum_time(|timeout| shared.replica.wall_clocks(timeout)).await?;
    let (wall, elapsed, level) = shared.replica.read(|state| (state.wall(), state.elapsed(), state.feature_level()));
    let clock = Clock::new(shared.env.clone(), wall.max(majority.at_least), elapsed);
    majority.correct(&clock, wall, level);
    Some(clock)
}

async fn quorum_time<A>(mut read_clocks: impl FnMut(Duration) -> A) -> Option<MajorityTime>
where
    A: Future<Output = BTreeMap<MemberId, Option<WallTime>>>,
{
    for timeout in START_TIMEOUTS {
        if let Some(majority) = MajorityTime::of(&read_clocks(timeout).await) {
            return Some(majority);
        }
    }
    None
}

/// Bounds on the current time: a majority of all voters' clocks show at least `at_least`, and a majority show at most
/// `at_most`. A voter that does not reply is in neither majority.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct MajorityTime {
    at_least: WallTime,
    at_most: WallTime,
}

impl MajorityTime {
    fn of(clocks: &BTreeMap<MemberId, Option<WallTime>>) -> Option<Self> {
        let mut readings: Vec<WallTime> = clocks.values().flatten().copied().collect();
        readings.sort_unstable();
        let minority = clocks.len() / 2;
        Some(Self { at_least: *readings.iter().nth_back(minority)?, at_most: *readings.get(minority)? })
    }

    /// Moves the clock to the nearer bound if it is outside the bounds. The voters read their clocks between `requested_at`
    /// and now, and the comparison allows for that, so network delay never looks like clock skew.
    fn correct(self, clock: &Clock, requested_at: WallTime, level: FeatureLevel) {
        let can_rewind = Rule::WallRewind.applies_at(level);
        clock.set_wall_floor(if can_rewind { WallTime::default() } else { clock.now().wall });
        let from = clock.unclamped_wall();
        let to = if self.at_least > from.plus(TOLERANCE) {
            self.at_least
        } else if self.at_most.plus(TOLERANCE) < requested_at {
            self.at_most
        } else {
            return;
        };
        clock.set_wall(to);
        if can_rewind || to > from {
            tracing::warn!(%from, %to, "cluster time set to the wall clocks of a majority of voters");
        } else {
            tracing::warn!(
                %from, %to,
                "cluster time is ahead of a majority of voters and cannot go back at feature level 1; it stops \
                 until their clocks reach it or you run `antfarm cluster upgrade`"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;

    /// Builds the voters' clock readings. Zero stands for a voter that does not reply.
    fn clocks(readings: &[u64]) -> BTreeMap<MemberId, Option<WallTime>> {
        (1..).map(MemberId).zip(readings.iter().map(|ms| (*ms > 0).then_some(WallTime(*ms)))).collect()
    }

    #[test]
    fn time_bounds_from_a_majority_of_clocks_contain_the_true_time_even_if_a_minority_is_wrong() {
        for (readings, bounds) in [
            (&[100, 101, 9_999][..], Some((101, 101))),
            (&[100, 101, 1], Some((100, 100))),
            (&[100, 0, 9_999], Some((100, 9_999))),
            (&[100, 0, 1], Some((1, 100))),
            (&[4, 1, 3, 2], Some((2, 3))),
            (&[0, 0, 9_999], None),
            (&[], None),
        ] {
            let found = MajorityTime::of(&clocks(readings)).map(|time| (time.at_least.0, time.at_most.0));
            assert_eq!(found, bounds, "{readings:?}");
        }
    }

    #[tokio::test]
    async fn a_new_leader_needs_clock_readings_from_a_quorum_to_choose_its_start_time() {
        let mut replies = [clocks(&[900, 0, 0]), clocks(&[900, 0, 905])].into_iter();
        let time = quorum_time(|_| ready(replies.next().expect("two are enough"))).await;
        assert_eq!(time.map(|time| time.at_least), Some(WallTime(900)));
        assert_eq!(quorum_time(|_| ready(clocks(&[900, 0, 0]))).await, None, "its own clock may be the wrong one");
    }
}
