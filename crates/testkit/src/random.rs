//! The seeded random number generator of all tests: SplitMix64 (Steele, Lea, Flood, 2014).
//!
//! `antfarm-fuzzing` depends on no other crate and includes this file by its path, so use only `std` here.

use std::collections::BTreeSet;
use std::ops::Range;

/// A generator whose sequence depends only on its seed. Recorded seeds rely on that sequence, so it must not change.
#[derive(Debug, Clone)]
pub struct Random(u64);

impl Random {
    /// Creates a generator from a seed.
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Creates a generator from a seed and a name. Different names give different sequences.
    pub fn with_name(seed: u64, name: &str) -> Self {
        Self(name.bytes().fold(seed, |state, byte| (state ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)))
    }

    /// The next number of the sequence.
    #[expect(
        clippy::should_implement_trait,
        reason = "the sequence never ends, so an `Option` would only be unwrapped"
    )]
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    /// A number below `bound`, which must not be 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound
    }

    /// Returns true with a probability of `percent` %.
    pub fn percent(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    /// A random index into a list of length `len`, or `None` if the list is empty.
    pub fn pick(&mut self, len: usize) -> Option<usize> {
        (len > 0).then(|| self.in_range(0..len))
    }

    /// A random number in `range`, which must not be empty.
    pub fn in_range(&mut self, range: Range<usize>) -> usize {
        range.start + usize::try_from(self.below(range.len() as u64)).expect("it is below a usize")
    }

    /// `count` distinct random numbers in `range`, in ascending order.
    pub fn several_in_range(&mut self, count: usize, range: Range<usize>) -> Vec<usize> {
        assert!(range.len() >= count, "{range:?} has fewer than {count} numbers");
        let mut drawn = BTreeSet::new();
        while drawn.len() < count {
            drawn.insert(self.in_range(range.clone()));
        }
        drawn.into_iter().collect()
    }
}
