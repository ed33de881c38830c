//! A copy-on-write vector: a clone costs one pointer per chunk, and a write copies at most one chunk.

use std::ops::Range;
use std::sync::Arc;

use super::heap::{COUNTERS, allocated};
use super::memo::Memo;

/// Elements per chunk.
pub(crate) const CHUNK: usize = 256;

/// A vector whose clones share unchanged chunks. Equal adjacent chunks are shared too, so a million equal elements
/// take one chunk of 256 plus the chunk pointers.
#[derive(Debug, Clone, PartialEq)]
pub struct Chunked<T> {
    chunks: Vec<Arc<Chunk<T>>>,
    len: usize,
}

/// Up to `CHUNK` elements, with their cached digest and heap size.
#[derive(Debug, Clone, PartialEq)]
struct Chunk<T> {
    elements: Vec<T>,
    digest: Memo<[u8; 32]>,
    owned_bytes: Memo<usize>,
}

impl<T> From<Vec<T>> for Chunk<T> {
    fn from(elements: Vec<T>) -> Self {
        Self { elements, digest: Memo::default(), owned_bytes: Memo::default() }
    }
}

impl<T: Clone> Chunk<T> {
    /// Mutable access to the elements. Copies a shared chunk first, and clears the cached values.
    fn change(shared: &mut Arc<Self>) -> &mut Vec<T> {
        let chunk = Arc::make_mut(shared);
        chunk.digest.clear();
        chunk.owned_bytes.clear();
        &mut chunk.elements
    }
}

impl<T> Default for Chunked<T> {
    fn default() -> Self {
        Self { chunks: Vec::new(), len: 0 }
    }
}

impl<T: Clone + PartialEq> Chunked<T> {
    /// The number of elements.
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is no element.
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The element at `position`.
    pub fn get(&self, position: usize) -> Option<&T> {
        self.chunks.get(position / CHUNK)?.elements.get(position % CHUNK)
    }

    /// Mutable access to the element at `position`. Its chunk is copied if it is shared.
    pub fn get_mut(&mut self, position: usize) -> Option<&mut T> {
        Chunk::change(self.chunks.get_mut(position / CHUNK)?).get_mut(position % CHUNK)
    }

    /// Lazily yields the leading elements of `range` that equal the range's first element.
    pub(crate) fn equal(&self, range: Range<usize>) -> impl Iterator<Item = &T> {
        let first = self.get(range.start);
        let within = pieces(range).filter_map(|(number, within)| self.chunks.get(number)?.elements.get(within));
        within.flatten().take_while(move |one| Some(*one) == first)
    }

    /// Applies `change` to the first of a range of equal elements, and clones the result over the rest.
    pub(crate) fn change_equal(&mut self, range: Range<usize>, change: impl FnOnce(&mut T)) {
        let Some(first) = self.get_mut(range.start) else { return };
        change(first);
        if range.len() > 1 {
            let changed = first.clone();
            for (number, within) in pieces(range.start + 1..range.end) {
                Chunk::change(&mut self.chunks[number])[within].fill(changed.clone());
            }
        }
    }

    /// Appends an element. If it equals the last element, stores a clone of the last element instead, so that both
    /// share their allocations. A chunk that becomes full and equals the previous chunk is shared with it.
    pub fn push(&mut self, element: T) {
        let before = self.len.checked_sub(1).and_then(|last| self.get(last));
        let element = before.filter(|before| **before == element).cloned().unwrap_or(element);
        if self.len.is_multiple_of(CHUNK) {
            self.chunks.push(Arc::new(Vec::with_capacity(1).into()));
        }
        let Some(last) = self.chunks.last_mut() else { return };
        Chunk::change(last).push(element);
        self.len += 1;
        if self.len.is_multiple_of(CHUNK)
            && let [.., before, last] = self.chunks.as_mut_slice()
            && before == last
        {
            *last = Arc::clone(before);
        }
    }

    /// Appends `count` copies of an element. O(chunks).
    pub(crate) fn push_copies(&mut self, element: &T, count: usize) {
        let (start, end) = (self.len, self.len + count);
        while self.len < end {
            // Once a whole chunk holds only copies, all further full chunks share its allocation.
            if self.len.is_multiple_of(CHUNK) && self.len >= start + CHUNK && self.len + CHUNK <= end {
                self.chunks.extend(self.chunks.last().cloned());
                self.len += CHUNK;
            } else {
                self.push(element.clone());
            }
        }
    }

    /// Replaces every element of `range` with `to` if all of them equal `from`. Returns whether they were replaced.
    /// O(chunks) if the chunks are shared.
    pub(crate) fn replace(&mut self, range: Range<usize>, from: &T, to: &T) -> bool {
        let mut known: Option<&Arc<Chunk<T>>> = None;
        for (number, within) in pieces(range.clone()) {
            let Some(chunk) = self.chunks.get(number) else { return false };
            let is_known = known.is_some_and(|known| Arc::ptr_eq(known, chunk));
            if !is_known && !chunk.elements.get(within).is_some_and(|all| all.iter().all(|one| one == from)) {
                return false;
            }
            known = is_whole(number, &range).then_some(chunk);
        }
        let mut whole = None;
        for (number, within) in pieces(range.clone()) {
            if is_whole(number, &range) {
                let filled = whole.get_or_insert_with(|| Arc::new(Chunk::from(vec![to.clone(); CHUNK])));
                self.chunks[number] = Arc::clone(filled);
            } else {
                Chunk::change(&mut self.chunks[number])[within].fill(to.clone());
            }
        }
        true
    }

    /// All elements, in order.
    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.chunks.iter().flat_map(|chunk| chunk.elements.iter())
    }

    /// The digest of each chunk, in order. `of` computes a digest, which is cached until the chunk changes.
    pub(crate) fn digests(&self, of: impl Fn(&[T]) -> [u8; 32]) -> impl Iterator<Item = &[u8; 32]> {
        self.chunks.iter().map(move |chunk| chunk.digest.of(|| of(&chunk.elements)))
    }

    /// The number of chunks that are not shared with `other`.
    #[cfg(test)]
    pub(crate) fn unshared_with(&self, other: &Self) -> usize {
        self.chunks.iter().zip(&other.chunks).filter(|(own, others)| !Arc::ptr_eq(own, others)).count()
    }

    /// Memory use in bytes. `heap_bytes` returns the heap bytes that a chunk's elements own, and is cached until the chunk
    /// changes. Adjacent shared chunks count once.
    pub(crate) fn bytes(&self, heap_bytes: impl Fn(&[T]) -> usize) -> usize {
        let of_chunk = |chunk: &Arc<Chunk<T>>| {
            let elements = &chunk.elements;
            let owned = chunk.owned_bytes.of(|| heap_bytes(elements));
            allocated(COUNTERS + size_of::<Chunk<T>>()) + allocated(elements.capacity() * size_of::<T>()) + owned
        };
        let mut before: Option<&Arc<Chunk<T>>> = None;
        let mut total = allocated(self.chunks.capacity() * size_of::<Arc<Chunk<T>>>());
        for chunk in &self.chunks {
            let is_shared = before.replace(chunk).is_some_and(|before| Arc::ptr_eq(before, chunk));
            total += if is_shared { 0 } else { of_chunk(chunk) };
        }
        total
    }
}

/// Splits a range into chunk numbers, each with the range within that chunk.
fn pieces(range: Range<usize>) -> impl Iterator<Item = (usize, Range<usize>)> {
    (range.start / CHUNK..range.end.div_ceil(CHUNK)).map(move |number| {
        let first = number * CHUNK;
        let (start, end) = (range.start.max(first) - first, range.end.min(first + CHUNK) - first);
        (number, start..end)
    })
}

/// Whether `range` covers the whole chunk.
fn is_whole(number: usize, range: &Range<usize>) -> bool {
    range.start <= number * CHUNK && (number + 1) * CHUNK <= range.end
}

impl<T: Clone + PartialEq> FromIterator<T> for Chunked<T> {
    fn from_iter<I: IntoIterator<Item = T>>(elements: I) -> Self {
        let mut all = Self::default();
        for element in elements {
            all.push(element);
        }
        all
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn a_clone_is_unaffected_by_later_changes_to_the_original() {
        let mut numbers: Chunked<usize> = (0..1_000).collect();
        let copy = numbers.clone();
        *numbers.get_mut(700).expect("there are a thousand") = 0;
        numbers.push(1_000);
        assert_eq!((copy.get(700), copy.len()), (Some(&700), 1_000));
        assert_eq!((numbers.get(700), numbers.len()), (Some(&0), 1_001));
        assert!(copy.iter().copied().eq(0..1_000));
    }

    #[test]
    fn appending_copies_of_a_value_works_across_chunk_boundaries() {
        for (before, count) in [(0, 0), (0, 1_024), (1, 1_023), (255, 900), (256, 257)] {
            let mut numbers: Chunked<usize> = (0..before).collect();
            numbers.push_copies(&7, count);
            assert_eq!(numbers, (0..before).chain(std::iter::repeat_n(7, count)).collect());
        }
    }

    #[test]
    fn a_write_copies_only_the_chunk_that_it_changes() {
        let mut numbers: Chunked<usize> = (0..1_000).collect();
        let copy = numbers.clone();
        *numbers.get_mut(300).expect("there are a thousand") = 0;
        assert_eq!(numbers.unshared_with(&copy), 1);
    }

    #[test]
    fn equal_chunks_are_shared_until_one_changes() {
        let mut numbers: Chunked<usize> = std::iter::repeat_n(7, 1_000).collect();
        let bytes = numbers.bytes(|_| 0);
        assert!(bytes < 2 * CHUNK * size_of::<usize>() + 512, "one chunk, and the rest of another: {bytes}");
        *numbers.get_mut(300).expect("there are a thousand") = 8;
        assert!(numbers.iter().enumerate().all(|(at, number)| *number == if at == 300 { 8 } else { 7 }));
        assert!(numbers.bytes(|_| 0) > bytes);
    }

    #[test]
    fn replace_changes_a_range_only_if_all_its_elements_match() {
        for range in [0..1_000, 0..256, 255..257, 100..900, 512..768, 990..1_000, 300..301, 5..5] {
            let mut numbers: Chunked<usize> = std::iter::repeat_n(7, 1_000).collect();
            assert!(numbers.replace(range.clone(), &7, &8));
            let expected = (0..1_000).map(|at| if range.contains(&at) { 8 } else { 7 });
            assert!(numbers.iter().copied().eq(expected), "{range:?}");
        }
        for odd in [0, 255, 256, 600, 999] {
            let mut numbers: Chunked<usize> = std::iter::repeat_n(7, 1_000).collect();
            *numbers.get_mut(odd).expect("there are a thousand") = 9;
            let before = numbers.clone();
            assert!(!numbers.replace(0..1_000, &7, &8));
            assert!(numbers == before, "{odd}");
        }
        let mut numbers: Chunked<usize> = (0..10).collect();
        assert!(!numbers.replace(0..11, &0, &1), "there are fewer");
    }

    #[test]
    fn changing_a_range_of_equal_elements_calls_the_closure_only_once() {
        let numbers: Chunked<usize> = (0..1_000).map(|at| usize::from(at >= 700)).collect();
        assert_eq!(
            [0..1_000, 100..300, 699..1_000, 700..1_000, 1_000..1_001].map(|range| numbers.equal(range).count()),
            [700, 200, 1, 300, 0]
        );
        for range in [0..700, 255..257, 10..11, 256..512] {
            let mut numbers = numbers.clone();
            let calls = Cell::new(0);
            numbers.change_equal(range.clone(), |number| {
                calls.set(calls.get() + 1);
                *number += 5;
            });
            let expected = (0..1_000).map(|at| usize::from(at >= 700) + if range.contains(&at) { 5 } else { 0 });
            assert!(numbers.iter().copied().eq(expected) && calls.get() == 1, "{range:?}");
        }
    }

    #[test]
    fn only_changed_chunks_recompute_their_digest_and_size() {
        let mut numbers: Chunked<usize> = (0..1_000).collect();
        let (digest_calls, counted) = (Cell::new(0), Cell::new(0));
        let measure = |numbers: &Chunked<usize>| -> Vec<[u8; 32]> {
            let digest = |all: &[usize]| {
                digest_calls.set(digest_calls.get() + 1);
                [u8::try_from(all.iter().sum::<usize>() % 251).expect("less than 251"); 32]
            };
            let heap_bytes = |all: &[usize]| {
                counted.set(counted.get() + all.len());
                all.len()
            };
            assert_eq!(numbers.bytes(heap_bytes) - numbers.bytes(|_| 0), 0, "what was counted is kept");
            numbers.digests(digest).copied().collect()
        };
        let before = measure(&numbers);
        assert_eq!((digest_calls.get(), counted.get()), (4, 1_000));
        let copy = numbers.clone();
        *numbers.get_mut(300).expect("there are a thousand") = 0;
        let after = measure(&numbers);
        assert_eq!((digest_calls.get(), counted.get()), (5, 1_256));
        assert!((0..4).all(|chunk| (before[chunk] == after[chunk]) == (chunk != 1)));
        assert_eq!((measure(&copy), digest_calls.get()), (before, 5));
    }
}
