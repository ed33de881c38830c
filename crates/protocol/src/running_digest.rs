//! An incrementally updated digest of a set of attempts.

use crate::attempt::AttemptRef;

/// An order-independent digest of a set of attempts. It lets a forager and a queen detect that their sets differ, but
/// does not protect against forgery.
///
/// It is the XOR of one hash per attempt. A hash starts at 0. The fields `graph`, `node`, `index` and `fence` are added
/// in this order, and each addition is followed by the SplitMix64 finalizer (Steele, Lea, Flood, 2014).
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RunningDigest(u64);

impl RunningDigest {
    /// Adds an attempt that is not in the set, or removes one that is.
    pub fn toggle(&mut self, attempt: &AttemptRef) {
        let fields = [attempt.graph.0, u64::from(attempt.node.0), u64::from(attempt.index), attempt.fence.0];
        self.0 ^= fields.into_iter().fold(0, |state: u64, field| splitmix64(state.wrapping_add(field)));
    }

    /// The digest's value, as sent in heartbeats.
    pub const fn value(self) -> u64 {
        self.0
    }
}

impl<'a> FromIterator<&'a AttemptRef> for RunningDigest {
    fn from_iter<I: IntoIterator<Item = &'a AttemptRef>>(attempts: I) -> Self {
        let mut digest = Self::default();
        attempts.into_iter().for_each(|attempt| digest.toggle(attempt));
        digest
    }
}

/// The SplitMix64 finalizer (Steele, Lea and Flood, 2014), a bijection that decorrelates adjacent inputs.
#[doc(hidden)]
pub const fn splitmix64(number: u64) -> u64 {
    let number = number.wrapping_add(0x9e37_79b9_7f4a_7c15);
    let number = (number ^ (number >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let number = (number ^ (number >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    number ^ (number >> 31)
}
