//! A copy-on-write map from graph numbers, which are mostly consecutive: a clone costs one pointer per block.

use std::collections::VecDeque;
use std::ops::{Index, RangeBounds};
use std::sync::Arc;

use antfarm_model::GraphNo;

use super::heap::{allocated, of_shared};
use super::memo::Memo;

/// Numbers per block. A graph that outlives its neighbors keeps a whole block.
const BLOCK: u8 = 64;

/// A sorted map whose clones share unchanged blocks. A lookup costs O(1) unless a later block has been emptied, and
/// then O(log n).
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct GraphMap<T> {
    /// The blocks that are not empty, each with its first number, in order.
    blocks: VecDeque<(u64, Arc<Block<T>>)>,
    len: usize,
}

#[derive(Debug, Clone, PartialEq)]
struct Block<T> {
    slots: [Option<T>; BLOCK as usize],
    owned_bytes: Memo<usize>,
}

impl<T> Default for GraphMap<T> {
    fn default() -> Self {
        Self { blocks: VecDeque::new(), len: 0 }
    }
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "keys are borrowed, as in the state's other maps")]
impl<T: Clone> GraphMap<T> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub(crate) fn get(&self, no: &GraphNo) -> Option<&T> {
        let (first, slot) = split(*no);
        self.blocks[self.place(first).ok()?].1.slots[slot].as_ref()
    }

    /// Mutable access to a value. Its block is copied if it is shared.
    pub(crate) fn get_mut(&mut self, no: &GraphNo) -> Option<&mut T> {
        let (first, slot) = split(*no);
        let at = self.place(first).ok()?;
        change(&mut self.blocks[at].1)[slot].as_mut()
    }

    pub(crate) fn insert(&mut self, no: GraphNo, value: T) {
        let (first, slot) = split(no);
        let at = self.place(first).unwrap_or_else(|at| {
            let block = Block { slots: [const { None }; _], owned_bytes: Memo::default() };
            self.blocks.insert(at, (first, Arc::new(block)));
            at
        });
        self.len += usize::from(change(&mut self.blocks[at].1)[slot].replace(value).is_none());
    }

    pub(crate) fn remove(&mut self, no: &GraphNo) -> Option<T> {
        let (first, slot) = split(*no);
        let at = self.place(first).ok()?;
        let slots = change(&mut self.blocks[at].1);
        let value = slots[slot].take()?;
        if slots.iter().all(Option::is_none) {
            self.blocks.remove(at);
        }
        self.len -= 1;
        Some(value)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = GraphNo> {
        self.entries(..).map(|(no, _)| no)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &T> {
        self.blocks.iter().flat_map(|(_, block)| block.slots.iter().flatten())
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.blocks.iter_mut().flat_map(|(_, block)| change(block).iter_mut().flatten())
    }

    /// The values of `start` and higher numbers, in order. The seek costs O(log n).
    pub(crate) fn values_from(&self, start: GraphNo) -> impl DoubleEndedIterator<Item = &T> {
        let (Ok(at) | Err(at)) = self.place(split(start).0);
        self.entries(at..).filter_map(move |(no, value)| (no >= start).then_some(value))
    }

    /// The values of the numbers below `end`, in order. The seek costs O(log n).
    pub(crate) fn values_before(&self, end: GraphNo) -> impl DoubleEndedIterator<Item = &T> {
        let blocks = self.blocks.partition_point(|(first, _)| *first < end.0);
        self.entries(..blocks).filter_map(move |(no, value)| (no < end).then_some(value))
    }

    /// Memory use in bytes. `heap_bytes` returns what a value owns, and is cached until its block changes.
    pub(crate) fn bytes(&self, heap_bytes: impl Fn(&T) -> usize) -> usize {
        let owned = |block: &Block<T>| *block.owned_bytes.of(|| block.slots.iter().flatten().map(&heap_bytes).sum());
        let blocks: usize = self.blocks.iter().map(|(_, block)| of_shared::<Block<T>>() + owned(block)).sum();
        blocks + allocated(self.blocks.len() * size_of::<(u64, Arc<Block<T>>)>())
    }

    fn entries(&self, blocks: impl RangeBounds<usize>) -> impl DoubleEndedIterator<Item = (GraphNo, &T)> {
        self.blocks.range(blocks).flat_map(|(first, block)| {
            let slots = (0..BLOCK).zip(&block.slots);
            slots.filter_map(move |(slot, value)| Some((GraphNo(first + u64::from(slot)), value.as_ref()?)))
        })
    }

    /// `Ok` with the position of the block that starts at `first`, or `Err` with its insertion point.
    #[inline]
    fn place(&self, first: u64) -> Result<usize, usize> {
        match self.blocks.back() {
            Some((last, _)) if *last == first => Ok(self.blocks.len() - 1),
            Some(_) | None => self.search(first),
        }
    }

    #[inline(never)]
    fn search(&self, first: u64) -> Result<usize, usize> {
        let without_gaps = || {
            let later = self.blocks.back()?.0.checked_sub(first)? / u64::from(BLOCK);
            (self.blocks.len() - 1).checked_sub(usize::try_from(later).ok()?)
        };
        match without_gaps() {
            Some(at) if self.blocks[at].0 == first => Ok(at),
            Some(_) | None => self.blocks.binary_search_by_key(&first, |(first, _)| *first),
        }
    }
}

impl<T: Clone> Index<&GraphNo> for GraphMap<T> {
    type Output = T;

    fn index(&self, no: &GraphNo) -> &T {
        self.get(no).expect("the graph exists")
    }
}

/// The first number of a graph's block, and the graph's slot in it.
#[expect(clippy::cast_possible_truncation, reason = "a slot is below `BLOCK`")]
const fn split(GraphNo(no): GraphNo) -> (u64, usize) {
    let slot = no % BLOCK as u64;
    (no - slot, slot as usize)
}

/// Mutable access to a block's slots. Copies a shared block first, and clears its cached size.
fn change<T: Clone>(shared: &mut Arc<Block<T>>) -> &mut [Option<T>] {
    let block = Arc::make_mut(shared);
    block.owned_bytes.clear();
    &mut block.slots
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    fn number() -> impl Strategy<Value = GraphNo> {
        let near_a_boundary = (0..6_u64, 0..3_u64).prop_map(|(block, offset)| block * u64::from(BLOCK) + offset);
        near_a_boundary.prop_map(|no| GraphNo(no.wrapping_sub(1)))
    }

    proptest! {
        #[test]
        fn it_behaves_like_a_btree_map_and_leaves_its_clones_unchanged(
            steps in proptest::collection::vec((number(), 0..3, number()), 0..60),
        ) {
            let (mut map, mut model) = (GraphMap::default(), BTreeMap::new());
            for (value, (no, action, probe)) in steps.into_iter().enumerate() {
                let before = (map.clone(), model.clone());
                let set = |old: &mut usize| std::mem::replace(old, value);
                match action {
                    0 => assert_eq!(map.remove(&no), model.remove(&no)),
                    1 => assert_eq!(map.get_mut(&no).map(set), model.get_mut(&no).map(set)),
                    _ => {
                        map.insert(no, value);
                        model.insert(no, value);
                    }
                }
                assert!(before.0.values().eq(before.1.values()));
                assert_eq!((map.len(), map.get(&probe)), (model.len(), model.get(&probe)));
                assert!(map.keys().eq(model.keys().copied()));
                assert!(map.values_from(probe).eq(model.range(probe..).map(|(_, value)| value)));
                assert!(map.values_before(probe).rev().eq(model.range(..probe).rev().map(|(_, value)| value)));
                let mut rebuilt = GraphMap::default();
                for (no, value) in &model {
                    rebuilt.insert(*no, *value);
                }
                assert_eq!((map.bytes(|value| *value), &map), (rebuilt.bytes(|value| *value), &rebuilt));
            }
        }
    }

    #[test]
    fn measuring_a_clone_visits_only_the_blocks_that_changed_since_the_last_time() {
        let (mut map, visits) = (GraphMap::default(), Cell::new(0));
        let measure = |clone: GraphMap<u8>| {
            clone.bytes(|_| visits.replace(visits.get() + 1));
            visits.take()
        };
        (0..1_000).for_each(|no| map.insert(GraphNo(no), 0));
        assert_eq!(measure(map.clone()), 1_000);
        map.insert(GraphNo(500), 1);
        assert_eq!(measure(map.clone()), usize::from(BLOCK));
    }
}
