//! A sparse bit set of forager numbers, so that an intersection handles 64 foragers at a time.

use std::collections::BTreeMap;

use antfarm_model::ForagerNo;

use crate::collections::of_map;

/// Foragers per block.
const BLOCK: u32 = u64::BITS;

/// A set of foragers.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ForagerSet(
    /// One bit per forager, by block number. Empty blocks are not stored.
    BTreeMap<u32, u64>,
);

impl ForagerSet {
    pub(super) fn insert(&mut self, no: ForagerNo) {
        *self.0.entry(no.0 / BLOCK).or_default() |= bit(no);
    }

    pub(super) fn remove(&mut self, no: ForagerNo) {
        let Some(bits) = self.0.get_mut(&(no.0 / BLOCK)) else { return };
        *bits &= !bit(no);
        if *bits == 0 {
            self.0.remove(&(no.0 / BLOCK));
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn contains(&self, no: ForagerNo) -> bool {
        self.0.get(&(no.0 / BLOCK)).is_some_and(|bits| bits & bit(no) != 0)
    }

    pub(super) fn intersect(mut self, other: &Self) -> Self {
        self.0.retain(|block, bits| {
            *bits &= other.0.get(block).unwrap_or(&0);
            *bits != 0
        });
        self
    }

    pub(super) fn bytes(&self) -> usize {
        of_map(&self.0)
    }

    /// The members from `first` on, in registry order.
    pub(super) fn from(&self, first: ForagerNo) -> impl Iterator<Item = ForagerNo> + use<'_> {
        self.blocks_from(first).flat_map(members)
    }

    /// The intersection with `other` from `first` on, in registry order. O(log n) per block of the smaller set.
    pub(super) fn common<'a>(&'a self, other: &'a Self, first: ForagerNo) -> impl Iterator<Item = ForagerNo> + use<'a> {
        let (few, many) = if self.0.len() < other.0.len() { (self, other) } else { (other, self) };
        let both = |(block, bits)| many.0.get(&block).map(|others| (block, bits & others));
        few.blocks_from(first).filter_map(both).flat_map(members)
    }

    fn blocks_from(&self, first: ForagerNo) -> impl Iterator<Item = (u32, u64)> + use<'_> {
        let (from, before) = (first.0 / BLOCK, bit(first) - 1);
        self.0.range(from..).map(move |(block, bits)| (*block, if *block == from { bits & !before } else { *bits }))
    }
}

/// Removes a forager from the set of `key`, and that set once it is empty.
pub(super) fn leave<K: Ord>(sets: &mut BTreeMap<K, ForagerSet>, key: &K, forager: ForagerNo) {
    if let Some(foragers) = sets.get_mut(key) {
        foragers.remove(forager);
        if foragers.is_empty() {
            sets.remove(key);
        }
    }
}

fn bit(no: ForagerNo) -> u64 {
    1 << (no.0 % BLOCK)
}

fn members((block, mut bits): (u32, u64)) -> impl Iterator<Item = ForagerNo> {
    std::iter::from_fn(move || {
        let place = (bits != 0).then(|| bits.trailing_zeros())?;
        bits &= bits - 1;
        Some(ForagerNo(block * BLOCK + place))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(numbers: impl IntoIterator<Item = u32>) -> ForagerSet {
        let mut set = ForagerSet::default();
        numbers.into_iter().for_each(|no| set.insert(ForagerNo(no)));
        set
    }

    #[test]
    fn iteration_yields_foragers_in_ascending_order_from_the_given_start() {
        let set = set([300, 63, 64, 0, 65, u32::MAX]);
        let from = |first| set.from(ForagerNo(first)).map(|no| no.0).collect::<Vec<_>>();
        assert_eq!(from(0), [0, 63, 64, 65, 300, u32::MAX]);
        assert_eq!(from(64), [64, 65, 300, u32::MAX]);
        assert_eq!(from(65), [65, 300, u32::MAX]);
        assert_eq!(from(301), [u32::MAX]);
    }

    #[test]
    fn intersection_is_symmetric() {
        let (twos, threes) = (set((0..1_000).step_by(2)), set((300..600).step_by(3)));
        let expected: Vec<_> = (330..600).step_by(6).map(ForagerNo).collect();
        assert!(twos.common(&threes, ForagerNo(325)).eq(expected.iter().copied()));
        assert!(threes.common(&twos, ForagerNo(325)).eq(expected));
    }

    #[test]
    fn an_emptied_set_equals_a_new_set() {
        let mut set = set([5, 70]);
        [70, 5, 6].map(ForagerNo).into_iter().for_each(|no| set.remove(no));
        assert!(set.is_empty());
        assert_eq!(set, ForagerSet::default());
    }
}
