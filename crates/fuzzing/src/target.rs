//! The builder for a fuzz target: its samples, memory limit and mutation options.

use std::path::{Path, PathBuf};

use crate::run::Run;
use crate::settings::Settings;

/// The memory that every decoder may use regardless of its input size, in bytes.
pub(crate) const ALLOWANCE_BYTES: usize = 64 << 10;

/// The default memory limit per byte of input.
const DEFAULT_FACTOR: usize = 2;

/// Builds a worst-case input with about the given number of elements.
pub(crate) type Dense = Box<dyn Fn(usize) -> Vec<u8> + Send + Sync>;

/// The samples and limits with which a decoder is fuzzed.
#[must_use = "a target does nothing before it runs"]
pub struct Target {
    pub(crate) name: &'static str,
    pub(crate) corpus: PathBuf,
    pub(crate) samples: Vec<Vec<u8>>,
    pub(crate) tokens: &'static [&'static str],
    pub(crate) factor: usize,
    pub(crate) extra_bytes: usize,
    pub(crate) dense: Vec<Dense>,
    pub(crate) repair: Option<fn(&mut Vec<u8>)>,
}

impl Target {
    /// Creates a target whose corpus is in the crate's `tests/corpus/NAME`. Pass `env!("CARGO_MANIFEST_DIR")`.
    pub fn new(crate_folder: &str, name: &'static str) -> Self {
        Self {
            name,
            corpus: Path::new(crate_folder).join("tests/corpus").join(name),
            samples: Vec::new(),
            tokens: &[],
            factor: DEFAULT_FACTOR,
            extra_bytes: 0,
            dense: Vec::new(),
            repair: None,
        }
    }

    /// Adds a valid input. A target needs at least one.
    pub fn sample(mut self, bytes: impl Into<Vec<u8>>) -> Self {
        self.samples.push(bytes.into());
        self
    }

    /// Adds several valid inputs.
    pub fn samples(mut self, all: impl IntoIterator<Item = impl Into<Vec<u8>>>) -> Self {
        self.samples.extend(all.into_iter().map(Into::into));
        self
    }

    /// Sets the format's tokens, which mutations insert at random positions.
    pub fn tokens(mut self, tokens: &'static [&'static str]) -> Self {
        self.tokens = tokens;
        self
    }

    /// Limits the decoder's memory to `factor` times its input size, plus a fixed allowance. For a factor above 2, give
    /// the reason in `DESIGN.md`, and pass an input that needs that much memory to [`Target::dense`].
    pub fn takes(mut self, factor: usize) -> Self {
        self.factor = factor;
        self
    }

    /// Adds `bytes` to the decoder's memory limit regardless of the input size, for buffers that have their own limit.
    pub fn beside(mut self, bytes: usize) -> Self {
        self.extra_bytes = bytes;
        self
    }

    /// Adds inputs that need much memory per byte. `make` builds one with about the given number of elements.
    pub fn dense(mut self, make: impl Fn(usize) -> Vec<u8> + Send + Sync + 'static) -> Self {
        self.dense.push(Box::new(make));
        self
    }

    /// Sets a function that repairs the checksums of half the mutated inputs, so that they get past checksum
    /// validation.
    pub fn repaired_by(mut self, repair: fn(&mut Vec<u8>)) -> Self {
        self.repair = Some(repair);
        self
    }

    /// Fuzzes `decode`, which returns `None` for a refused input. `properties` checks the properties of each decoded
    /// value, and panics on a violation. Only the memory of `decode` is measured.
    ///
    /// # Panics
    /// If the decoder fails on any input. The message includes the minimized input.
    pub fn run<T>(self, decode: impl Fn(&[u8]) -> Option<T> + Sync, properties: impl Fn(&[u8], T) + Sync) {
        Run::of(self, Settings::from_environment(), &decode, &properties).on_a_small_stack();
    }
}
