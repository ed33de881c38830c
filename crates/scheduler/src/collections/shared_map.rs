//! A copy-on-write sorted map: a clone costs one pointer per block, and a write copies at most two blocks.

use std::sync::Arc;

use super::heap::{COUNTERS, allocated};

/// Maximum number of entries per block.
const BLOCK: usize = 256;

/// A two-level B-tree whose clones share unchanged blocks.
#[derive(Debug, Clone)]
pub(crate) struct SharedMap<K, V> {
    /// No block is empty, and all keys in a block are less than those in the next.
    blocks: Vec<Arc<Vec<(K, V)>>>,
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        Self { blocks: Vec::new() }
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    /// The value of a key.
    #[inline]
    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.blocks.first()?; // most maps of a graph are empty, and every access to an instance reads one
        let (block, at) = self.place(key).ok()?;
        Some(&self.blocks[block][at].1)
    }

    /// Mutable access to a key's value. Its block is copied if it is shared.
    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let (block, at) = self.place(key).ok()?;
        Some(&mut Arc::make_mut(&mut self.blocks[block])[at].1)
    }

    /// Whether the map contains the key.
    pub(crate) fn contains_key(&self, key: &K) -> bool {
        self.place(key).is_ok()
    }

    /// Sets the value of a key.
    pub(crate) fn insert(&mut self, key: K, value: V) {
        match self.place(&key) {
            Ok((block, at)) => Arc::make_mut(&mut self.blocks[block])[at].1 = value,
            Err(_) if self.blocks.is_empty() => self.blocks.push(Arc::new(vec![(key, value)])),
            Err((block, at)) => {
                let entries = Arc::make_mut(&mut self.blocks[block]);
                entries.insert(at, (key, value));
                if entries.len() > BLOCK {
                    let upper = entries.split_off(BLOCK / 2);
                    self.blocks.insert(block + 1, Arc::new(upper));
                }
            }
        }
    }

    /// Removes a key and its value.
    pub(crate) fn remove(&mut self, key: &K) {
        let Ok((block, at)) = self.place(key) else { return };
        let entries = Arc::make_mut(&mut self.blocks[block]);
        entries.remove(at);
        if entries.is_empty() {
            self.blocks.remove(block);
            return;
        }
        self.join(block);
        self.join(block.saturating_sub(1));
    }

    /// Merges a block with the next block if together they fill at most half a block.
    fn join(&mut self, block: usize) {
        let few = |pair: &[Arc<Vec<(K, V)>>]| pair.iter().map(|entries| entries.len()).sum::<usize>() <= BLOCK / 2;
        if self.blocks.get(block..block + 2).is_some_and(few) {
            let next = self.blocks.remove(block + 1);
            Arc::make_mut(&mut self.blocks[block]).extend(next.iter().cloned());
        }
    }

    /// The number of entries. O(blocks).
    pub(crate) fn len(&self) -> usize {
        self.blocks.iter().map(|block| block.len()).sum()
    }

    /// All entries, in key order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.blocks.iter().flat_map(|block| block.iter()).map(|(key, value)| (key, value))
    }

    /// The values from the first key that is not `is_before` on, in key order. The seek costs O(log n).
    pub(crate) fn values_from(&self, is_before: impl Fn(&K) -> bool) -> impl Iterator<Item = &V> {
        let first = self.blocks.partition_point(|block| block.last().is_some_and(|(key, _)| is_before(key)));
        (self.blocks[first..].iter())
            .flat_map(move |block| &block[block.partition_point(|(key, _)| is_before(key))..])
            .map(|(_, value)| value)
    }

    /// Memory use in bytes, excluding allocations that the entries own.
    pub(crate) fn bytes(&self) -> usize {
        let entries = |block: &Arc<Vec<(K, V)>>| allocated(block.capacity() * size_of::<(K, V)>());
        let block = |block| allocated(COUNTERS + size_of::<Vec<(K, V)>>()) + entries(block);
        self.blocks.iter().map(block).sum()
    }

    /// Binary search: `Ok` with the key's block and offset, or `Err` with its insertion point.
    fn place(&self, key: &K) -> Result<(usize, usize), (usize, usize)> {
        let not_behind = |block: &Arc<Vec<(K, V)>>| block.first().is_some_and(|(first, _)| first <= key);
        let block = self.blocks.partition_point(not_behind).saturating_sub(1);
        let entries = self.blocks.get(block).map_or(&[][..], |entries| entries.as_slice());
        let place = entries.binary_search_by(|(other, _)| other.cmp(key));
        place.map(|at| (block, at)).map_err(|at| (block, at))
    }
}

/// Maps with the same entries are equal, regardless of block boundaries.
impl<K: Ord + Clone, V: Clone + PartialEq> PartialEq for SharedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    /// A permutation of the numbers below 4,096.
    fn shuffled() -> impl Iterator<Item = u32> {
        (0..4_096_u32).map(|number| number.wrapping_mul(2_731).wrapping_add(17) % 4_096)
    }

    #[test]
    fn a_shared_map_behaves_like_a_btree_map() {
        let (mut shared, mut sorted) = (SharedMap::default(), BTreeMap::new());
        for key in shuffled() {
            shared.insert(key, key / 2);
            sorted.insert(key, key / 2);
        }
        shared.insert(7, 0);
        sorted.insert(7, 0);
        assert!(shared.iter().eq(sorted.iter()));
        for key in shuffled().skip(5).step_by(3).chain([5_000]) {
            shared.remove(&key);
            sorted.remove(&key);
            assert_eq!((shared.get(&key), shared.contains_key(&key)), (None, false));
        }
        assert!(shared.iter().eq(sorted.iter()));
        assert!((0..4_200).all(|key| shared.get(&key) == sorted.get(&key)));
        for key in sorted.keys() {
            shared.remove(key);
        }
        assert!(shared.blocks.is_empty());
    }

    #[test]
    fn full_blocks_split_and_sparse_blocks_merge() {
        let mut shared = SharedMap::default();
        shuffled().for_each(|key| shared.insert(key, ()));
        assert!(shared.blocks.iter().all(|block| block.len() <= BLOCK));
        (0..4_096).filter(|key| key % 64 != 0).for_each(|key| shared.remove(&key));
        assert_eq!(shared.iter().count(), 64);
        assert!(shared.blocks.len() <= 4, "{} blocks", shared.blocks.len());
    }

    #[test]
    fn a_clone_shares_unchanged_blocks_with_the_original() {
        let mut shared: SharedMap<u32, u32> = SharedMap::default();
        shuffled().for_each(|key| shared.insert(key, 0));
        let copy = shared.clone();
        shared.insert(2_000, 1);
        assert_eq!((copy.get(&2_000), shared.get(&2_000)), (Some(&0), Some(&1)));
        let unshared = shared.blocks.iter().zip(&copy.blocks).filter(|(own, others)| !Arc::ptr_eq(own, others));
        assert_eq!(unshared.count(), 1);
        assert!(copy != shared);
    }
}
