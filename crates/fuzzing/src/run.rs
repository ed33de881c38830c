//! Runs one fuzz target on its samples and their prefixes, its corpus, worst-case inputs and mutations.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use crate::fault::Fault;
use crate::measure::{caught, peak_bytes};
use crate::mutation::mutated;
use crate::random::Random;
use crate::session::Session;
use crate::smallest::smallest;
use crate::target::{ALLOWANCE_BYTES, Target};

/// The stack size of the decoding thread: half that of a tokio worker.
const STACK_BYTES: usize = 1 << 20;

/// An input that takes longer than this counts as a hang.
const HANGS_AFTER: Duration = Duration::from_mins(1);

/// Interval between checks for a hang.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Every prefix of a sample is tried, up to this length.
const CUT_EVERYWHERE_BYTES: usize = 2 << 10;

/// The maximum length of a dense input, which is one built to need much memory per byte.
const DENSE_BYTES: usize = 512 << 10;

/// The maximum number of accepted mutations kept for further mutation, in addition to the samples and the corpus.
const MAX_FOUND: usize = 256;

/// Longer accepted inputs are not mutated further, because they slow the run down.
const LONGEST_FOUND_BYTES: usize = 4 << 10;

/// One run of one target.
pub(crate) struct Run<'a, T> {
    target: Target,
    session: Session,
    decode: &'a (dyn Fn(&[u8]) -> Option<T> + Sync),
    promises: &'a (dyn Fn(&[u8], T) + Sync),
    /// When decoding of the current input started, and that input.
    current: Mutex<(Instant, Vec<u8>)>,
}

/// The statistics of a run.
#[derive(Default)]
struct Tally {
    cases: usize,
    accepted: usize,
    /// The highest ratio of peak memory to input size, in tenths, not counting the fixed allowance.
    tenths: usize,
}

impl<'a, T> Run<'a, T> {
    pub(crate) fn of(
        target: Target,
        session: Session,
        decode: &'a (dyn Fn(&[u8]) -> Option<T> + Sync),
        promises: &'a (dyn Fn(&[u8], T) + Sync),
    ) -> Self {
        Self { target, session, decode, promises, current: Mutex::new((Instant::now(), Vec::new())) }
    }

    pub(crate) fn on_a_small_stack(&self) {
        println!("{}: ANTFARM_SEED={}", self.target.name, self.session.seed);
        let told = thread::scope(|scope| {
            let builder = thread::Builder::new().name(self.target.name.to_owned()).stack_size(STACK_BYTES);
            let run = builder.spawn_scoped(scope, || self.all()).expect("threads can be had");
            while !run.is_finished() {
                thread::sleep(LOOK_EVERY);
                self.end_if_it_hangs();
            }
            run.join()
        });
        match told {
            Ok(Ok(line)) => println!("{line}"),
            Ok(Err(failure)) => panic!("{failure}"),
            Err(panic) => std::panic::resume_unwind(panic),
        }
    }

    /// Aborts the whole process if the current input hangs, because the decoding thread cannot be stopped.
    fn end_if_it_hangs(&self) {
        let current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
        if current.0.elapsed() > HANGS_AFTER {
            eprintln!("{}", self.described(&current.1, "it takes for ever"));
            std::process::abort();
        }
    }

    /// Runs all inputs. Returns a summary line, or a report of the first failure.
    fn all(&self) -> Result<String, String> {
        let mut tally = Tally::default();
        let mut pool = self.known(&mut tally)?;
        for make in &self.target.dense {
            // Each size is one more than a power of two, the point at which a `Vec` has just doubled its capacity.
            let sizes = (2..20).map(|power| (1 << power) + 1);
            for input in sizes.map(make).take_while(|input| input.len() <= DENSE_BYTES) {
                self.case(&input, &mut tally)?;
            }
        }
        let known = pool.len();
        let mut random = Random::with_name(self.session.seed, self.target.name);
        let began = Instant::now();
        let mut cases = 0;
        while cases < self.session.cases && began.elapsed() < self.session.within {
            cases += 1;
            let mut input = mutated(&mut random, &pool, self.target.tokens);
            if let Some(repair) = self.target.repair.filter(|_| random.once_in(2)) {
                repair(&mut input);
            }
            if self.case(&input, &mut tally)? {
                if input.len() > LONGEST_FOUND_BYTES {
                    continue;
                }
                let at = if pool.len() < known + MAX_FOUND { pool.len() } else { known + random.index(MAX_FOUND) };
                if at == pool.len() { pool.push(input) } else { pool[at] = input }
            }
        }
        Ok(self.told(&tally, cases as u128 * 1_000_000 / began.elapsed().as_micros().max(1)))
    }

    fn told(&self, tally: &Tally, per_second: u128) -> String {
        let Tally { cases, accepted, tenths } = tally;
        let (name, allowed) = (self.target.name, self.target.factor);
        format!(
            "fuzzed {name}: {cases} inputs, {accepted} accepted, {per_second} a second, \
             memory {}.{} times the input of {allowed} allowed",
            tenths / 10,
            tenths % 10,
        )
    }

    /// Runs the samples, their prefixes and the corpus. Returns the initial pool of inputs to mutate.
    fn known(&self, tally: &mut Tally) -> Result<Vec<Vec<u8>>, String> {
        let mut pool = self.target.samples.clone();
        assert!(!pool.is_empty(), "{} has no sample", self.target.name);
        for sample in &pool {
            let accepted = self.case(sample, tally)?;
            assert!(accepted, "{}: a sample is refused: {}", self.target.name, sample.escape_ascii());
            for end in 0..sample.len().min(CUT_EVERYWHERE_BYTES) {
                self.case(&sample[..end], tally)?;
            }
        }
        for input in self.corpus() {
            self.case(&input, tally)?;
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
    fn case(&self, input: &[u8], tally: &mut Tally) -> Result<bool, String> {
        if let Some(trace) = &self.session.trace {
            std::fs::write(trace, input).expect("the trace can be written");
        }
        {
            let mut current = self.current.lock().unwrap_or_else(PoisonError::into_inner);
            current.0 = Instant::now();
            current.1.clear();
            current.1.extend_from_slice(input);
        }
        tally.cases += 1;
        match self.trial(input, tally) {
            Ok(accepted) => {
                tally.accepted += usize::from(accepted);
                Ok(accepted)
            }
            Err(fault) => Err(self.failure(input, &fault)),
        }
    }

    fn trial(&self, input: &[u8], tally: &mut Tally) -> Result<bool, Fault> {
        let (read, peak) = peak_bytes(|| (self.decode)(input));
        let read = read.map_err(Fault::Panicked)?;
        let always = ALLOWANCE_BYTES + self.target.beside;
        let beyond = peak.saturating_sub(always);
        tally.tenths = tally.tenths.max((beyond * 10).div_ceil(input.len().max(1)));
        let allowed = self.target.factor * input.len() + always;
        if peak > allowed {
            return Err(Fault::TookTooMuch { peak, allowed });
        }
        let Some(value) = read else { return Ok(false) };
        caught(|| (self.promises)(input, value)).map_err(Fault::BrokeAPromise)?;
        Ok(true)
    }

    /// Minimizes a failing input and returns the failure report.
    fn failure(&self, input: &[u8], fault: &Fault) -> String {
        let found = |candidate: &[u8]| self.trial(candidate, &mut Tally::default()).err();
        let small = smallest(input, |candidate| found(candidate).is_some_and(|other| other.is_like(fault)));
        let fault = found(&small).unwrap_or_else(|| fault.clone());
        self.described(&small, &fault.to_string())
    }

    fn described(&self, small: &[u8], fault: &str) -> String {
        let path = std::env::temp_dir().join(format!("antfarm-{}-{:08x}", self.target.name, name_of(small)));
        let kept = std::fs::write(&path, small);
        let mut text = format!("{}: {fault}\n  input: {} bytes", self.target.name, small.len());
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
fn name_of(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(*byte)).wrapping_mul(0x0100_0193))
}

#[cfg(test)]
mod tests;
