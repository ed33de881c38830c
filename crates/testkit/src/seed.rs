//! The seed of a test process, which makes its random choices reproducible.

use std::hash::{BuildHasher, RandomState};
use std::sync::OnceLock;

use crate::Random;

/// The seed of this test process: `ANTFARM_SEED`, or else a random number. Timeout messages include the seed.
pub fn seed() -> u64 {
    static SEED: OnceLock<u64> = OnceLock::new();
    *SEED.get_or_init(|| match std::env::var("ANTFARM_SEED") {
        Ok(text) => text.parse().expect("ANTFARM_SEED is a number"),
        Err(_) => random_seed(),
    })
}

impl Random {
    /// Creates a generator from the process's [`seed`] and the test's name, and prints the seed.
    pub fn named(name: &str) -> Self {
        println!("{name}: ANTFARM_SEED={}", seed());
        Self::with_name(seed(), name)
    }
}

/// A seed that differs at every call, for choices that affect no test result.
pub(crate) fn random_seed() -> u64 {
    RandomState::new().hash_one("seed")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_always_produces_the_same_random_sequence() {
        let mut random = Random::new(0);
        assert_eq!([random.next(), random.next()], [0xe220_a839_7b1d_cdaf, 0x6e78_9e6a_a1b9_65f4]);
        assert_eq!(Random::with_name(1, "name").next(), 0xf23a_fbbc_b90a_01c2);
    }
}
