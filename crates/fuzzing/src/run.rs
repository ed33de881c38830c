//! Runs one fuzz target on its samples and their prefixes, its corpus, worst-case inputs and mutations.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use crate::failure::Failure;
use crate::measure::{catch_panic, peak_bytes};
use crate::minimize::minimize;
use crate::mutation::mutated;
use crate::random::Random;
use crate::settings::Settings;
use crate::target::{ALLOWANCE_BYTES, Target};

/// The stack size of the decoding thread: half that of a tokio worker.
const STACK_BYTES: usize = 1 << 20;

/// The run aborts if decoding one input takes longer than this.
const HANG_TIMEOUT: Duration = Duration::from_mins(1);

const HANG_CHECK_INTERVAL: Duration = Duration::from_millis(20);

/// Each sample is also tried truncated to every length below this one.
const MAX_PREFIX_BYTES: usize = 2 << 10;

/// The maximum length of a dense input, which is one built to need much memory per byte.
const MAX_DENSE_BYTES: usize = 512 << 10;

/// How many mutated inputs that the decoder accepted are kept for further mutation, besides the samples and the corpus.
const MAX_KEPT_MUTATIONS: usize = 256;

/// The maximum size of an accepted input that is kept for further mutation. Larger inputs would slow the run down.
const MAX_KEPT_BYTES: usize = 4 << 10;

/// The state of one fuzz run of one target.
pub(crate) struct Run<'a, T> {
    target: Target,
    settings: Settings,
    decode: &'a (dyn Fn(&[u8]) -> Option<T> + Sync),
    properties: &'a (dyn Fn(&[u8], T) + Sync),
    /// When decoding of the current input started, and that input.
    current: Mutex<(Instant, Vec<u8>)>,
}

/// The statistics of a run.
#[derive(Default)]
struct Stats {
    cases: usize,
    accepted: usize,
    /// The highest ratio of peak memory to input size, in tenths. The memory that is allowed regardless of input size
    /// is subtracted from the peak first.
    tenths: usize,
}

impl<'a, T> Run<'a, T> {
    pub(crate) fn of(
        target: Target,
        settings: Settings,
        decode: &'a (dyn Fn(&[u8]) -> Option<T> + Sync),
        properties: &'a (dyn Fn(&[u8], T) + Sync),
    ) -> Self {
        Self { target, settings, decode, properties, current: Mutex::new((Instant::now(), Vec::new())) }
    }

    pub(crate) fn on_a_small_stack(&self) {
        println!("{}: ANTFARM_SEED={}", self.target.name, self.settings.seed);
        let result = thread::scope(|scope| {
            let builder = thread::Builder::new().name(self.target.name.to_owned()).stack_size(STACK_BYTES);
            let run = builder.spawn_scoped(scope, || self.run_all_inputs()).expect("threads can be had");
            while !run.is_finished() {
                thread::sleep(HANG_CHECK_INTERVAL);
                self.abort_if_hung();
            }
            run.join()
        });
        match result {
            Ok(Ok(line)) => println!("{line}"),
            Ok(Err(report)) => panic!("{report}"),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }

    /// Aborts the whole process if the current input hangs, because the decoding thread cannot be stopped.
    fn abort_if_hung(&self) {
        let current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if current.0.elapsed() > HANG_TIMEOUT {
            eprintln!("{}", self.failure_report(&current.1, "it takes for ever"));
            std::process::abort();
        }
    }

    /// Runs all inputs. Returns a summary line, or a report of the first failure.
    fn run_all_inputs(&self) -> Result<String, String> {
        let mut stats = Stats::default();
        let mut pool = self.run_seed_inputs(&mut stats)?;
        for make in &self.target.dense {
            // Each size is one more than a power of two, the point at which a `Vec` has just doubled its capacity.
            let sizes = (2..20).map(|power| (1 << power) + 1);
            for input in sizes.map(make).take_while(|input| input.len() <= MAX_DENSE_BYTES) {
                self.run_case(&input, &mut stats)?;
            }
        }
        let seed_inputs = pool.len();
        let mut random = Random::with_name(self.settings.seed, self.target.name);
        let began = Instant::now();
        let mut cases = 0;
        while cases < self.settings.cases && began.elapsed() < self.settings.time_limit {
            cases += 1;
            let mut input = mutated(&mut random, &pool, self.target.tokens);
            if let Some(repair) = self.target.repair.filter(|_| random.once_in(2)) {
                repair(&mut input);
            }
            if self.run_case(&input, &mut stats)? {
                if input.len() > MAX_KEPT_BYTES {
                    continue;
                }
                let at = if pool.len() < seed_inputs + MAX_KEPT_MUTATIONS {
                    pool.len()
                } else {
                    seed_inputs + random.index(MAX_KEPT_MUTATIONS)
                };
                if at == pool.len() { pool.push(input) } else { pool[at] = input }
            }
        }
        Ok(self.summary(&stats, cases as u128 * 1_000_000 / began.elapsed().as_micros().max(1)))
    }

    fn summary(&self, stats: &Stats, per_second: u128) -> String {
        let Stats { cases, accepted, tenths } = stats;
        let (name, allowed) = (self.target.name, self.target.factor);
        format!(
            "fuzzed {name}: {cases} inputs, {accepted} accepted, {per_second} a second, \
             memory {}.{} times the input of {allowed} allowed",
            tenths / 10,
            tenths % 10,
        )
    }

    /// Runs the samples, their prefixes and the corpus. Returns the initial pool of inputs to mutate.
    fn run_seed_inputs(&self, stats: &mut Stats) -> Result<Vec<Vec<u8>>, String> {
        let mut pool = self.target.samples.clone();
        assert!(!pool.is_empty(), "{} has no sample", self.target.name);
        for sample in &pool {
            let accepted = self.run_case(sample, stats)?;
            assert!(accepted, "{}: a sample is refused: {}", self.target.name, sample.escape_ascii());
            for end in 0..sample.len().min(MAX_PREFIX_BYTES) {
                self.run_case(&sample[..end], stats)?;
            }
        }
        for input in self.corpus() {
            self.run_case(&input, stats)?;
            pool.push(input);
        }
        Ok(pool)
    }

    fn corpus(&self) -> Vec<Vec<u8>> {
        let Ok(folder) = std::fs::read_dir(&self.target.corpus) else { return Vec::new() };
        let mut paths: Vec<PathBuf> = folder.map(|entry| entry.expect("a folder can be read").path()).collect();
        paths.sort();
        paths.iter().map(|path| std::fs::read(path).expect("a corpus can be read")).collect()
    }

    /// Decodes one input, and returns whether it was accepted.
    fn run_case(&self, input: &[u8], stats: &mut Stats) -> Result<bool, String> {
        if let Some(trace) = &self.settings.trace {
            std::fs::write(trace, input).expect("the trace can be written");
        }
        {
            let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
            current.0 = Instant::now();
            current.1.clear();
            current.1.extend_from_slice(input);
        }
        stats.cases += 1;
        match self.check_input(input, stats) {
            Ok(accepted) => {
                stats.accepted += usize::from(accepted);
                Ok(accepted)
            }
            Err(failure) => Err(self.minimize_and_report(input, &failure)),
        }
    }

    fn check_input(&self, input: &[u8], stats: &mut Stats) -> Result<bool, Failure> {
        let (read, peak) = peak_bytes(|| (self.decode)(input));
        let read = read.map_err(Failure::Panicked)?;
        let always = ALLOWANCE_BYTES + self.target.extra_bytes;
        let beyond = peak.saturating_sub(always);
        stats.tenths = stats.tenths.max((beyond * 10).div_ceil(input.len().max(1)));
        let allowed = self.target.factor * input.len() + always;
        if peak > allowed {
            return Err(Failure::ExceededMemory { peak, allowed });
        }
        let Some(value) = read else { return Ok(false) };
        catch_panic(|| (self.properties)(input, value)).map_err(Failure::ViolatedProperty)?;
        Ok(true)
    }

    /// Minimizes a failing input and returns the failure report.
    fn minimize_and_report(&self, input: &[u8], failure: &Failure) -> String {
        let found = |candidate: &[u8]| self.check_input(candidate, &mut Stats::default()).err();
        let small = minimize(input, |candidate| found(candidate).is_some_and(|other| other.is_same_kind(failure)));
        let failure = found(&small).unwrap_or_else(|| failure.clone());
        self.failure_report(&small, &failure.to_string())
    }

    fn failure_report(&self, small: &[u8], failure: &str) -> String {
        let path = std::env::temp_dir().join(format!("antfarm-{}-{:08x}", self.target.name, fnv1a(small)));
        let kept = std::fs::write(&path, small);
        let mut text = format!("{}: {failure}\n  input: {} bytes", self.target.name, small.len());
        let (shown, rest) = small.split_at(small.len().min(SHOWN_BYTES));
        let dots = if rest.is_empty() { "" } else { "…" };
        let _ = write!(text, ": {}{dots}", shown.escape_ascii()); // writing to a `String` cannot fail
        if kept.is_ok() {
            let _ = write!(text, "\n  kept: {}, for {}", path.display(), self.target.corpus.display());
        }
        text
    }
}

/// How many bytes of a failing input are printed.
const SHOWN_BYTES: usize = 500;

/// The FNV-1a hash of an input, for its file name.
fn fnv1a(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

#[cfg(test)]
mod tests;
