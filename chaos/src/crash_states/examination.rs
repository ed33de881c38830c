//! Recovers a store from each crash state and checks the recovered contents.

use std::time::{Duration, Instant};

use crate::crash_states::contents::Contents;
use crate::crash_states::damage::{self, DamageClass, Damaged};
use crate::crash_states::enumeration::{Bounds, Class, CrashState, Enumeration};
use crate::crash_states::files::Files;
use crate::crash_states::judge::{self, Verdict};
use crate::crash_states::operation::Operation;
use crate::crash_states::recorder::Recording;
use crate::crash_states::subject::{RecordedRun, Recovered, Store};
use crate::crash_states::tally::{Row, Tally};
use crate::random::Random;

/// The time limit for recovering one of these small stores, even on a busy machine.
const RECOVERY_LIMIT: Duration = Duration::from_secs(5);

/// The bounds for crashes during or after a recovery. They are small because there are many short recoveries.
const IN_RECOVERY: Bounds = Bounds { subsets: 16, torn: 2 };

/// Limits on how many states are examined.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Scope {
    /// One in this many recoveries is also repeated, and interrupted by another crash.
    pub(crate) recoveries_every: usize,
    pub(crate) bounds: Bounds,
    /// The maximum number of crash states. If there are more, a random sample is examined.
    pub(crate) max_states: usize,
    /// The maximum number of corruptions. If there are more, a random sample is examined.
    pub(crate) max_damaged: usize,
    pub(crate) seed: u64,
}

/// Creates a store for one worker thread.
pub(crate) type MakeStore<'a> = &'a (dyn Fn() -> Box<dyn Store> + Sync);

/// Checks recovery from a workload's crash states. Then damages the workload's final files in each way that
/// `must_detect` lists, and checks recovery from those.
pub(crate) fn examine(
    recorded_run: &RecordedRun,
    scope: Scope,
    must_detect: &[DamageClass],
    store: MakeStore<'_>,
) -> Tally {
    let mut random = Random::new(scope.seed);
    let mut enumeration = Enumeration::of(&recorded_run.recording, 0, scope.bounds, &mut random);
    let mut tally = Tally::of(enumeration.states.len());
    subsample(&mut enumeration.states, scope.max_states, &mut random);
    tally.add(in_parallel(enumeration.states.len(), store, &|number, store, tally| {
        let is_repeated = number.is_multiple_of(scope.recoveries_every);
        Examiner { recorded_run, enumeration: &enumeration, store, tally }
            .crash(&enumeration.states[number], is_repeated);
    }));
    let mut damaged = damage::of(recorded_run, &mut random);
    damaged.retain(|damaged| must_detect.contains(&damaged.class()));
    subsample(&mut damaged, scope.max_damaged, &mut random);
    let whole = recorded_run.recording.files();
    tally.add(in_parallel(damaged.len(), store, &|number, store, tally| {
        examine_damage(&recorded_run.history, &whole, &damaged[number], store, tally);
    }));
    tally
}

fn in_parallel(count: usize, store: MakeStore<'_>, each: &(dyn Fn(usize, &mut dyn Store, &mut Tally) + Sync)) -> Tally {
    let workers = std::thread::available_parallelism().map_or(1, usize::from);
    let mut tally = Tally::default();
    std::thread::scope(|scope| {
        let worker = |first: usize| {
            scope.spawn(move || {
                let (mut store, mut tally) = (store(), Tally::default());
                (first..count).step_by(workers).for_each(|number| each(number, store.as_mut(), &mut tally));
                tally
            })
        };
        let workers: Vec<_> = (0..workers).map(worker).collect();
        for worker in workers {
            tally.add(worker.join().expect("a worker does not panic"));
        }
    });
    tally
}

fn subsample<T>(from: &mut Vec<T>, limit: usize, random: &mut Random) {
    while from.len() > limit {
        from.swap_remove(random.pick(from.len()).unwrap_or_default());
    }
}

fn examine_damage(history: &[Contents], whole: &Files, damaged: &Damaged, store: &mut dyn Store, tally: &mut Tally) {
    let files = damaged.apply(whole);
    let began = Instant::now();
    let verdict = judge::after_damage(history, &store.recover(&files));
    tally.count(Row::Damage(damaged.class()), &enforce_time_limit(began, verdict), began.elapsed(), || {
        damaged.to_string()
    });
}

struct Examiner<'a> {
    recorded_run: &'a RecordedRun,
    enumeration: &'a Enumeration,
    store: &'a mut dyn Store,
    tally: &'a mut Tally,
}

impl Examiner<'_> {
    fn crash(&mut self, state: &CrashState, is_repeated: bool) {
        let crash_point = &self.enumeration.crash_points[state.crash_point];
        let files = self.enumeration.files(state);
        let last =
            crash_point.operations.checked_sub(1).and_then(|last| self.recorded_run.recording.operations.get(last));
        let last = last.map_or_default(ToString::to_string);
        let place = || {
            format!(
                "after {} operations ({last}), {}: {}",
                crash_point.operations,
                state.class,
                state.describe(crash_point)
            )
        };
        let began = Instant::now();
        let found = self.store.recover(&files);
        let took = began.elapsed();
        let verdict =
            judge::after_crash(&self.recorded_run.history, crash_point.acknowledged, crash_point.began, &found);
        let verdict = enforce_time_limit(began, verdict);
        self.tally.count(Row::Crash(state.class), &verdict, took, place);
        if let Verdict::Sound(steps) = verdict
            && is_repeated
        {
            let recovered = self.store.recover_recorded(&files);
            self.recover_again(&recovered, steps, &place);
            self.crash_in_recovery(state, files, recovered.recording, steps, &place);
        }
    }

    /// Checks that a second recovery returns the same contents as the first.
    fn recover_again(&mut self, first: &Recovered, steps: usize, place: &dyn Fn() -> String) {
        let began = Instant::now();
        let second = self.store.recover(&first.recording.files());
        let verdict = judge::after_crash(&self.recorded_run.history, steps, steps, &second);
        self.tally.count(Row::Again, &verdict, began.elapsed(), || format!("recovered twice {}", place()));
    }

    /// Checks power losses during and after a recovery. Contents that a completed recovery returned must be durable.
    fn crash_in_recovery(
        &mut self,
        state: &CrashState,
        files: Files,
        recovery: Recording,
        steps: usize,
        place: &dyn Fn() -> String,
    ) {
        let changes = recovery.operations.iter().any(|operation| !operation.is_sync());
        let killed = state.class == Class::Killed;
        if recovery.operations.is_empty() || !(changes || killed) {
            return;
        }
        let crash_point = &self.enumeration.crash_points[state.crash_point];
        let mut whole = if killed {
            // Only the process died, so the changes that it had not synced can still be lost in the next crash.
            let before = &self.recorded_run.recording;
            Recording { base: before.base.clone(), operations: before.operations[..crash_point.operations].to_vec() }
        } else {
            let marks = vec![Operation::Began(crash_point.began), Operation::Acknowledged(crash_point.acknowledged)];
            Recording { base: files, operations: marks }
        };
        let from = whole.operations.len();
        whole.operations.extend(recovery.operations);
        whole.operations.extend([Operation::Began(steps), Operation::Acknowledged(steps)]);
        let nested = Enumeration::of(&whole, from, IN_RECOVERY, &mut Random::new(from as u64));
        for state in &nested.states {
            let crash_point = &nested.crash_points[state.crash_point];
            // `began` can briefly lag behind `acknowledged`, so take the greater count.
            let latest = crash_point.began.max(crash_point.acknowledged);
            let began = Instant::now();
            let found = self.store.recover(&nested.files(state));
            let verdict = judge::after_crash(&self.recorded_run.history, crash_point.acknowledged, latest, &found);
            self.tally.count(Row::InRecovery, &enforce_time_limit(began, verdict), began.elapsed(), || {
                let inner = state.describe(crash_point);
                format!(
                    "{}; then {} operations of a recovery, {}: {inner}",
                    place(),
                    crash_point.operations - from,
                    state.class
                )
            });
        }
    }
}

fn enforce_time_limit(began: Instant, verdict: Verdict) -> Verdict {
    let took = began.elapsed();
    if took > RECOVERY_LIMIT { Verdict::Violation(format!("the recovery took {took:?}")) } else { verdict }
}
