//! Distributes a series of seeds over threads. Each seed runs independently on one thread.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use super::plan::Plan;
use super::report::Report;
use super::verdict::{Verdict, Violated, judge};

/// The interval between progress messages.
const PROGRESS_PERIOD: Duration = Duration::from_secs(15);

/// A range of seeds to run, and their results so far.
pub(super) struct Seeds {
    next: AtomicU64,
    end: u64,
    pub(super) all_slow: bool,
    pub(super) keep_going: bool,
    began: Instant,
    done: Mutex<Done>,
}

struct Done {
    report: Report,
    violated: Option<Violated>,
    last_printed: Instant,
}

impl Seeds {
    pub(super) fn new(seeds: Range<u64>, all_slow: bool) -> Self {
        let began = Instant::now();
        let done = Done { report: Report::default(), violated: None, last_printed: began };
        let (end, next) = (seeds.end, AtomicU64::new(seeds.start));
        Self { next, end, all_slow, keep_going: false, began, done: Mutex::new(done) }
    }

    /// Runs seeds until none is left. A violation stops the series unless `keep_going` is set.
    pub(super) fn work(&self) {
        loop {
            let seed = self.next.fetch_add(1, Ordering::Relaxed);
            if seed >= self.end {
                return;
            }
            let verdict = judge(&Plan::in_series(seed, self.all_slow));
            let mut done = self.done.lock().unwrap_or_else(PoisonError::into_inner);
            match verdict {
                Verdict::Sound(report) => done.report.add(&report),
                Verdict::Violated(violated) => {
                    if self.keep_going {
                        eprintln!("seed {seed}: {}", violated.what.join("; "));
                    } else {
                        self.next.store(self.end, Ordering::Relaxed);
                    }
                    let is_first = done.violated.as_ref().is_none_or(|other| violated.plan.seed < other.plan.seed);
                    if is_first {
                        done.violated = Some(*violated);
                    }
                }
            }
            if done.last_printed.elapsed() >= PROGRESS_PERIOD {
                done.last_printed = Instant::now();
                let ratio = done.report.ratio(self.began.elapsed());
                eprintln!("{} seeds, {ratio:.0} times real time", done.report.seeds);
            }
        }
    }

    /// The totals of the seeds that passed, the elapsed time, and the violation with the lowest seed.
    pub(super) fn end(&self) -> (Report, Duration, Option<Violated>) {
        let mut done = self.done.lock().unwrap_or_else(PoisonError::into_inner);
        (std::mem::take(&mut done.report), self.began.elapsed(), done.violated.take())
    }
}
