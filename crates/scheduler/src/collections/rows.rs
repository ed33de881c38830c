//! Stores many short lists in two allocations: their concatenated elements, and the end offset of each list.

use std::ops::Range;

/// Append-only lists in compressed sparse row layout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Rows<T> {
    ends: Ends,
    elements: Vec<T>,
}

impl<T> Rows<T> {
    /// Creates an empty table with capacity for `lists` rows.
    pub(crate) fn with_capacity(lists: usize) -> Self {
        Self { ends: Ends(Vec::with_capacity(lists)), elements: Vec::new() }
    }

    /// Appends a list.
    pub(crate) fn push(&mut self, list: impl IntoIterator<Item = T>) {
        self.elements.extend(list);
        self.ends.push(self.elements.len());
    }

    /// The list at `row`; empty if `row` is out of range.
    pub(crate) fn get(&self, row: usize) -> &[T] {
        self.ends.range(row).map_or(&[], |range| &self.elements[range])
    }

    /// Releases unused capacity.
    pub(crate) fn shrink(&mut self) {
        self.ends.0.shrink_to_fit();
        self.elements.shrink_to_fit();
    }

    /// Memory use in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.ends.bytes() + self.elements.capacity() * size_of::<T>()
    }
}

/// Append-only strings in one buffer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Texts {
    ends: Ends,
    all: String,
}

impl Texts {
    /// Creates an empty table with capacity for `texts` rows of `bytes` in total.
    pub(crate) fn with_capacity(texts: usize, bytes: usize) -> Self {
        Self { ends: Ends(Vec::with_capacity(texts)), all: String::with_capacity(bytes) }
    }

    /// Appends a string.
    pub(crate) fn push(&mut self, text: &str) {
        self.all.push_str(text);
        self.ends.push(self.all.len());
    }

    /// The string at `row`; empty if `row` is out of range.
    pub(crate) fn get(&self, row: usize) -> &str {
        self.ends.range(row).map_or("", |range| &self.all[range])
    }

    /// The bytes of [`Self::get`]. They sort like the string, and slicing them checks no character boundaries.
    pub(crate) fn sort_key(&self, row: usize) -> &[u8] {
        self.ends.range(row).map_or(&[], |range| &self.all.as_bytes()[range])
    }

    /// The number of strings.
    pub(crate) fn len(&self) -> usize {
        self.ends.0.len()
    }

    /// Releases unused capacity.
    pub(crate) fn shrink(&mut self) {
        self.ends.0.shrink_to_fit();
        self.all.shrink_to_fit();
    }

    /// Memory use in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.ends.bytes() + self.all.capacity()
    }
}

/// The end offset of each row. A row starts where the previous one ends.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Ends(Vec<u32>);

impl Ends {
    fn push(&mut self, end: usize) {
        self.0
            .push(u32::try_from(end).expect("a graph has at most 128 MiB of text, and every element stands for some"));
    }

    fn range(&self, row: usize) -> Option<Range<usize>> {
        let end = *self.0.get(row)?;
        let start = if row == 0 { 0 } else { self.0[row - 1] };
        Some(start as usize..end as usize)
    }

    fn bytes(&self) -> usize {
        self.0.capacity() * size_of::<u32>()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn appended_lists_are_read_back_unchanged() {
        let lists: [&[u8]; 5] = [&[], &[1, 2], &[], &[3], &[]];
        let mut rows = Rows::with_capacity(0);
        for list in lists {
            rows.push(list.iter().copied());
        }
        rows.shrink();
        assert!((0..5).map(|row| rows.get(row)).eq(lists));
        assert_eq!(rows.get(5), &[] as &[u8]);
        assert_eq!(rows.bytes(), 5 * 4 + 3);
    }

    #[test]
    fn appended_strings_are_read_back_unchanged() {
        let mut texts = Texts::with_capacity(9, 0);
        for text in ["", "é", "", "ab"] {
            texts.push(text);
        }
        texts.shrink();
        assert!((0..4).map(|row| texts.get(row)).eq(["", "é", "", "ab"]));
        assert_eq!((texts.get(4), texts.len(), texts.bytes()), ("", 4, 4 * 4 + 4));
    }
}
