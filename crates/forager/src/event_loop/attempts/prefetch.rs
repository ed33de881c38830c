//! Chooses how many attempts a forager queues beyond its slots (the prefetch depth), if `prefetch` is not configured.
//!
//! Time is divided into windows of a few commit latencies. The depth follows the number of short attempts that
//! succeeded within one window, so a full queue drains in about a window.

use std::collections::BTreeMap;
use std::time::Duration;

use antfarm_model::Name;
use antfarm_protocol::{AttemptRef, Prefetch};

use crate::config::MAX_SLOTS;

/// The length of a measurement window, as a multiple of the delay between reporting a result and receiving its
/// confirmation. A window is long enough for the prefetch depth to double.
const WINDOW_LATENCIES: u32 = 4;
const MIN_WINDOW: Duration = Duration::from_millis(50);
const MAX_WINDOW: Duration = Duration::from_millis(500);

/// An attempt that has waited this many measurement windows for a slot is returned to the leader.
const WAIT_WINDOWS: u32 = 4;

/// How long prefetching pauses after a queued attempt was returned to the leader for waiting too long, which shows that
/// run times are hard to predict.
const PAUSE: Duration = Duration::from_secs(5);

/// The prefetch depth divided by the number of attempts that wait in the keeper.
const PIPELINE_DIVISOR: u32 = 4;

/// If it is more than that share, this many attempts per slot wait there, but at most half of the depth.
const PIPELINED_PER_SLOT: u32 = 2;

/// Uses recent run times to choose how many attempts to prefetch, and of which tools. All times are on the monotonic
/// clock.
#[derive(Default)]
pub(super) struct Prefetcher {
    slots: u32,
    offer: Prefetch,
    /// The prefetch offer that was last sent to the current leader.
    sent: Option<Prefetch>,
    has_offered: bool,
    /// The prefetch depth of the previous measurement window. Assignments based on that depth may still arrive.
    previous_depth: u32,
    window: Duration,
    window_start: Duration,
    /// The count and total run time of each tool's attempts that ended in the current measurement window.
    runs: BTreeMap<Name, (u32, Duration)>,
    /// The number of attempts that succeeded in the current measurement window and ran for at most its length.
    short_runs: u32,
    /// The attempt that is sampled to measure the leader's confirmation latency, and when its result was sent.
    timed: Option<(AttemptRef, Option<Duration>)>,
    /// The shortest delay between reporting a result and its confirmation in the current measurement window.
    latency: Option<Duration>,
    paused_until: Duration,
}

impl Prefetcher {
    pub(super) fn new(slots: u32, now: Duration) -> Self {
        Self { slots, window: MIN_WINDOW, window_start: now, ..Self::default() }
    }

    /// Passes the prefetch offer to `send` unless the leader already has it. `send` returns whether it succeeded.
    pub(super) fn send_offer(&mut self, send: impl FnOnce(Prefetch) -> bool) {
        // An empty offer is sent only if the cluster may still have an earlier, non-empty one.
        self.has_offered |= self.offer.depth > 0;
        if self.has_offered && self.sent.as_ref() != Some(&self.offer) && send(self.offer.clone()) {
            self.sent = Some(self.offer.clone());
        }
    }

    /// Makes the next [`send_offer`](Self::send_offer) repeat the offer, for a new leader.
    pub(super) fn resend_offer(&mut self) {
        self.sent = None;
    }

    /// How many attempts to accept beyond the slots.
    pub(super) fn accepted_depth(&self) -> u32 {
        self.offer.depth.max(self.previous_depth)
    }

    /// How many of the prefetched attempts to pass to the keeper.
    pub(super) fn pipeline_depth(&self) -> u32 {
        (PIPELINED_PER_SLOT * self.slots).clamp(self.offer.depth / PIPELINE_DIVISOR, self.offer.depth / 2)
    }

    pub(super) fn longest_wait(&self) -> Duration {
        WAIT_WINDOWS * self.window
    }

    /// The time at which [`update`](Self::update) must run even if no attempt ends.
    pub(super) fn due_at(&self) -> Option<Duration> {
        (self.accepted_depth() > 0).then_some(self.window_start + self.window)
    }

    /// Records an attempt whose result is about to be reported. A failure adds no depth, or a job that fails at full
    /// speed would fill the queue with its retries.
    pub(super) fn ended(&mut self, attempt: AttemptRef, tool: &Name, took: Duration, is_success: bool) {
        self.short_runs = self.short_runs.saturating_add(u32::from(is_success && took <= self.window));
        self.timed.get_or_insert((attempt, None));
        if let Some((count, total)) = self.runs.get_mut(tool) {
            (*count, *total) = (count.saturating_add(1), total.saturating_add(took));
        } else {
            self.runs.insert(tool.clone(), (1, took));
        }
    }

    /// Records that all results so far were sent. The time that they spent in a batch is not the leader's latency.
    pub(super) fn reports_sent(&mut self, now: Duration) {
        if let Some((_, sent_at)) = &mut self.timed {
            sent_at.get_or_insert(now);
        }
    }

    pub(super) fn confirmed(&mut self, attempts: &[AttemptRef], now: Duration) {
        if let Some((_, Some(sent_at))) = self.timed.take_if(|(attempt, _)| attempts.contains(attempt)) {
            self.latency = self.latency.into_iter().chain([now.saturating_sub(sent_at)]).min();
        }
    }

    /// Disables prefetching for `PAUSE`, because an attempt has waited too long for a slot.
    pub(super) fn pause(&mut self, now: Duration) {
        (self.offer, self.previous_depth, self.paused_until) = (Prefetch::default(), 0, now + PAUSE);
    }

    /// Recomputes the prefetch depth from the number of short attempts in the current measurement window. The depth
    /// rises immediately, but falls only when the window ends.
    pub(super) fn update(&mut self, now: Duration) {
        // Prefetching helps only if each slot finishes at least two attempts per window. Otherwise slots spend little
        // of their time waiting for the leader.
        let is_busy = self.short_runs >= 2 * self.slots && now >= self.paused_until;
        // Rounding down to a power of two would leave too little work for the time that reports spend in batches.
        let justified = if is_busy { 1 << self.short_runs.saturating_add(self.short_runs / 2).ilog2() } else { 0 };
        let justified = Prefetch::MAX_DEPTH.min(MAX_SLOTS - self.slots).min(justified);
        let (depth, has_ended) = (self.offer.depth, now >= self.window_start + self.window);
        if justified > depth || has_ended {
            let is_small_drop = is_busy && justified < depth && self.short_runs >= depth / 2;
            self.set_depth(if is_small_drop { depth } else { justified });
        }
        if has_ended {
            if let Some(latency) = self.latency.take() {
                self.window = latency.saturating_mul(WINDOW_LATENCIES).clamp(MIN_WINDOW, MAX_WINDOW);
            }
            (self.previous_depth, self.window_start, self.short_runs) = (depth, now, 0);
            self.runs.clear();
        }
    }

    /// Sets the offered depth, and updates the offered tools: a tool is removed once its average run time in a window
    /// exceeds the window's length.
    fn set_depth(&mut self, depth: u32) {
        let tools = &mut self.offer.tools;
        for (tool, (count, total)) in &self.runs {
            match (tools.binary_search(tool), *total / *count <= self.window) {
                (Err(at), true) => tools.insert(at, tool.clone()),
                (Ok(at), false) => drop(tools.remove(at)),
                (Ok(_), true) | (Err(_), false) => {}
            }
        }
        self.offer.depth = depth;
        if depth == 0 || tools.is_empty() {
            self.offer = Prefetch::default();
        }
    }
}

#[cfg(test)]
mod tests {
    use antfarm_model::{Fence, GraphNo, NodeNo};

    use super::*;

    const ATTEMPT: AttemptRef = AttemptRef { graph: GraphNo(1), node: NodeNo(0), index: 0, fence: Fence(1) };

    fn ms(milliseconds: u64) -> Duration {
        Duration::from_millis(milliseconds)
    }

    /// Ends `count` attempts of `tool` at time `now`, and returns the offer.
    fn end(prefetcher: &mut Prefetcher, count: u32, tool: &str, took: u64, now: u64) -> String {
        let tool = Name::new(tool).expect("it is a name");
        (0..count).for_each(|_| prefetcher.ended(ATTEMPT, &tool, ms(took), true));
        prefetcher.update(ms(now));
        let tools: Vec<&str> = prefetcher.offer.tools.iter().map(Name::as_str).collect();
        format!("{} {tools:?}", prefetcher.offer.depth)
    }

    #[test]
    fn the_prefetch_depth_follows_the_rate_of_short_attempts_and_drops_to_zero_without_them() {
        let mut prefetcher = Prefetcher::new(8, ms(0));
        assert_eq!(end(&mut prefetcher, 15, "a", 1, 10), "0 []");
        assert_eq!(end(&mut prefetcher, 1, "a", 1, 11), r#"16 ["a"]"#);
        assert_eq!(end(&mut prefetcher, 9_000, "a", 1, 50), r#"1024 ["a"]"#);
        assert_eq!(end(&mut prefetcher, 600, "a", 1, 100), r#"1024 ["a"]"#, "a small drop costs no log entry");
        assert_eq!(end(&mut prefetcher, 100, "a", 1, 150), r#"128 ["a"]"#);
        assert_eq!(prefetcher.accepted_depth(), 1_024);
        assert_eq!(end(&mut prefetcher, 0, "a", 1, 200), "0 []");
        prefetcher.update(ms(250));
        assert_eq!((prefetcher.accepted_depth(), prefetcher.due_at()), (0, None));
    }

    #[test]
    fn quick_failures_cause_no_prefetch() {
        let (mut prefetcher, tool) = (Prefetcher::new(8, ms(0)), Name::new("a").expect("it is a name"));
        (0..1_000).for_each(|_| prefetcher.ended(ATTEMPT, &tool, ms(1), false));
        assert_eq!(end(&mut prefetcher, 15, "a", 1, 10), "0 []");
    }

    #[test]
    fn long_running_tools_are_never_offered_for_prefetch() {
        let mut prefetcher = Prefetcher::new(8, ms(0));
        assert_eq!(end(&mut prefetcher, 500, "long", 51, 10), "0 []");
        assert_eq!(end(&mut prefetcher, 40, "short", 1, 50), r#"32 ["short"]"#);
        end(&mut prefetcher, 40, "other", 1, 60);
        assert_eq!(end(&mut prefetcher, 1, "short", 900, 100), r#"32 ["other"]"#);
    }

    #[test]
    fn tools_with_longer_attempts_are_prefetched_when_the_leader_is_slow_to_confirm_results() {
        let mut prefetcher = Prefetcher::new(8, ms(0));
        end(&mut prefetcher, 8, "a", 60, 5);
        prefetcher.reports_sent(ms(5));
        prefetcher.confirmed(&[ATTEMPT], ms(50));
        assert_eq!(end(&mut prefetcher, 0, "a", 60, 50), "0 []");
        assert_eq!(end(&mut prefetcher, 16, "a", 60, 220), r#"16 ["a"]"#);
        assert_eq!(prefetcher.longest_wait(), ms(720));
    }

    #[test]
    fn the_time_that_a_result_waits_in_a_batch_does_not_widen_the_window() {
        let mut prefetcher = Prefetcher::new(8, ms(0));
        end(&mut prefetcher, 1, "a", 1, 5);
        prefetcher.reports_sent(ms(25));
        prefetcher.reports_sent(ms(30));
        prefetcher.confirmed(&[ATTEMPT], ms(40));
        prefetcher.update(ms(50));
        assert_eq!(prefetcher.window, WINDOW_LATENCIES * ms(15));
    }

    #[test]
    fn pausing_prefetch_sets_its_depth_to_zero_for_five_seconds() {
        let mut prefetcher = Prefetcher::new(1, ms(0));
        assert_eq!(end(&mut prefetcher, 4, "a", 1, 10), r#"4 ["a"]"#);
        prefetcher.pause(ms(20));
        assert_eq!(end(&mut prefetcher, 4, "a", 1, 5_000), "0 []");
        assert_eq!(end(&mut prefetcher, 4, "a", 1, 5_020), r#"4 ["a"]"#);
    }
}
