//! Methods on the random number generator that mutations use.

use std::ops::Range;

use crate::random::Random;

impl Random {
    /// A random number below `end`, or 0 if `end` is 0.
    pub(crate) fn index(&mut self, end: usize) -> usize {
        self.in_range(0..end.max(1))
    }

    /// Returns true with a probability of 1 in `times`.
    pub(crate) fn once_in(&mut self, times: usize) -> bool {
        self.index(times) == 0
    }

    /// A random element of `choices`.
    pub(crate) fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.index(choices.len())]
    }

    /// A random, possibly empty range within `0..length`, biased towards short ones.
    pub(crate) fn range(&mut self, length: usize) -> Range<usize> {
        let start = self.index(length + 1);
        let max_length = if self.once_in(4) { length } else { 16 };
        start..(start + self.index(max_length + 1)).min(length)
    }
}
