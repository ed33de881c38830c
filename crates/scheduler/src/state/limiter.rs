//! The replicated state of a tool's limits, and how many attempts they permit.
//!
//! A rate limit is enforced twice. The generic cell rate algorithm (GCRA) spaces out assignments. Delayed assignments
//! could still start in a burst, so a sliding window also counts each attempt from its assignment until one period
//! after its start is reported.

use antfarm_model::{Elapsed, Rate, Span, ToolLimits};
use antfarm_planted::{Bug, planted};

/// How late an assignment may be, in microseconds, without delaying later assignments.
const SLACK_US: u64 = 5_000;

/// A start stays in the sliding window for one period plus a margin: a tenth of the period, but at most this long. The
/// margin is needed because the remote server counts requests, and programs send theirs at varying delays after they
/// start.
const MAX_MARGIN: Span = Span(100);

/// The window divides a period into this many parts. Starts within the same part share one entry.
const WINDOW_PARTS: u64 = 256;

/// The attempt counts of a limited tool.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ToolUsage {
    /// Open attempts.
    pub open: u32,
    /// Open attempts whose start is not known yet.
    pub unstarted: u32,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Limiter {
    pub(crate) limits: ToolLimits,
    /// The theoretical arrival time of GCRA: when the next assignment is due without a burst, in microseconds of the
    /// monotonic clock.
    pub(crate) due_us: u64,
    /// Recent starts, oldest first. Each element covers `1 / WINDOW_PARTS` of the period, and holds the time of its
    /// last start and its number of starts.
    pub(crate) starts: Vec<(Elapsed, u32)>,
}

impl Limiter {
    /// Replaces the limits. Recent starts still count against the new rate, and the next assignment waits at most one
    /// interval of the new rate.
    pub(crate) fn set(&mut self, limits: ToolLimits, now: Elapsed) {
        match limits.rate {
            Some(rate) if self.limits.rate != Some(rate) => {
                self.due_us = self.due_us.min(micros(now).saturating_add(interval_us(rate)));
            }
            Some(_) => {}
            None => (self.due_us, self.starts) = (0, Vec::new()),
        }
        self.limits = limits;
    }

    /// How many more attempts `max_concurrent` allows.
    pub(crate) fn free(&self, open: u32) -> u32 {
        self.limits.max_concurrent.map_or(u32::MAX, |most| most.saturating_sub(open))
    }

    /// How many more attempts the rate allows at `now`.
    pub(crate) fn due(&self, unstarted: u32, now: Elapsed) -> u32 {
        let Some(rate) = self.limits.rate else { return u32::MAX };
        let ahead = micros(now).saturating_add(burst_us(rate)).checked_sub(self.base_us(now));
        let spaced = ahead.map_or(0, |ahead| (ahead / interval_us(rate)).saturating_add(1));
        let recent = self.starts.iter().rev().take_while(|(at, _)| leaves_window(*at, rate) > now);
        let counted = recent.map(|(_, count)| u64::from(*count)).sum::<u64>() + u64::from(unstarted);
        u32::try_from(spaced.min(window_limit(rate).saturating_sub(counted))).unwrap_or(u32::MAX)
    }

    pub(crate) fn permits(&self, usage: ToolUsage, now: Elapsed) -> u32 {
        self.free(usage.counted()).min(self.due(usage.unstarted, now))
    }

    /// The earliest time at which one more attempt is permitted. `None` if an attempt must start or end first.
    pub(crate) fn next_permit(&self, usage: ToolUsage) -> Option<Elapsed> {
        if self.free(usage.counted()) == 0 {
            return None;
        }
        let Some(rate) = self.limits.rate else { return Some(Elapsed(0)) };
        let spaced = Elapsed(self.due_us.saturating_sub(burst_us(rate)).div_ceil(1_000));
        let mut room = window_limit(rate).checked_sub(u64::from(usage.unstarted) + 1)?;
        for (at, count) in self.starts.iter().rev() {
            let Some(left) = room.checked_sub(u64::from(*count)) else {
                return Some(spaced.max(leaves_window(*at, rate)));
            };
            room = left;
        }
        Some(spaced)
    }

    pub(crate) fn note_assigned(&mut self, count: u32, now: Elapsed) {
        if let Some(rate) = self.limits.rate {
            self.due_us = self.base_us(now).saturating_add(interval_us(rate).saturating_mul(u64::from(count)));
        }
    }

    /// Records attempts that have started by `now`, or may have.
    pub(crate) fn note_started(&mut self, count: u32, now: Elapsed) {
        let Some(rate) = self.limits.rate else { return };
        let expired = self.starts.partition_point(|(at, _)| leaves_window(*at, rate) <= now);
        self.starts.drain(..expired);
        let part = |at: Elapsed| at.0 / rate.per.0.div_ceil(WINDOW_PARTS).max(1);
        let before = self.starts.pop_if(|(at, _)| part(*at) == part(now)).map_or(0, |(_, count)| count);
        self.starts.push((now, before.saturating_add(count)));
    }

    fn base_us(&self, now: Elapsed) -> u64 {
        self.due_us.max(micros(now).saturating_sub(SLACK_US))
    }
}

impl ToolUsage {
    /// The attempts that count against `max_concurrent`.
    pub(crate) fn counted(self) -> u32 {
        if planted(Bug::UnstartedNotCounted) { self.open - self.unstarted } else { self.open }
    }
}

fn window_limit(rate: Rate) -> u64 {
    if planted(Bug::RateIgnoresDelay) { u64::MAX } else { rate.window_limit() }
}

fn micros(time: Elapsed) -> u64 {
    time.0.saturating_mul(1_000)
}

fn interval_us(rate: Rate) -> u64 {
    rate.per.0.saturating_mul(1_000).div_ceil(u64::from(rate.count.max(1))).max(1)
}

fn burst_us(rate: Rate) -> u64 {
    interval_us(rate).saturating_mul(u64::from(rate.burst.saturating_sub(1)))
}

/// When a start leaves the sliding window: after one period plus a margin. The margin is at least one millisecond,
/// because times are rounded down.
fn leaves_window(started_at: Elapsed, rate: Rate) -> Elapsed {
    started_at.plus(rate.per).plus(Span((rate.per.0 / 10).clamp(1, MAX_MARGIN.0)))
}
