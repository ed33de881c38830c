//! A lazily computed value that is cached until its owner changes.

use std::sync::OnceLock;

/// A cache for data derived from the struct that contains it. It is not part of that struct's value: a clone starts
/// empty, and all memos compare equal.
#[derive(Debug)]
pub(crate) struct Memo<T>(OnceLock<T>);

impl<T> Memo<T> {
    /// Returns the cached value, calling `compute` if there is none.
    pub(crate) fn of(&self, compute: impl FnOnce() -> T) -> &T {
        self.0.get_or_init(compute)
    }

    /// Clears the cache. Call this whenever the owner changes.
    pub(crate) fn clear(&mut self) {
        self.0.take();
    }
}

impl<T> Default for Memo<T> {
    fn default() -> Self {
        Self(OnceLock::new())
    }
}

impl<T> Clone for Memo<T> {
    fn clone(&self) -> Self {
        Self::default()
    }
}

impl<T> PartialEq for Memo<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Memo<T> {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_cached_until_cleared_and_clones_start_empty() {
        let mut memo = Memo::default();
        assert_eq!((*memo.of(|| 1), *memo.of(|| 2)), (1, 1));
        let copy = memo.clone();
        assert_eq!(*copy.of(|| 3), 3);
        memo.clear();
        assert_eq!(*memo.of(|| 4), 4);
        assert_eq!(memo, copy);
    }
}
