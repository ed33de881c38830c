//! An ordered map of vectors that finds the first one under a bound without visiting the others.

use std::fmt;
use std::sync::Arc;

/// The most entries or children of a node.
const FANOUT: usize = 8;

/// A B-tree in which each child carries the component-wise minimum of its values, as in a database's zone map. A
/// search skips the children whose minimum fails. Clones share their nodes.
///
/// Empty nodes are removed, but sparse ones are not merged, so the height is O(log n) in the number of insertions.
#[derive(Clone)]
pub(crate) struct ZoneMap<K, const N: usize>(Option<Zone<K, N>>);

/// An entry, or a subtree with its first key and its minimum.
#[derive(Clone)]
struct Zone<K, const N: usize> {
    first: K,
    least: [u64; N],
    children: Option<Arc<Vec<Self>>>,
}

impl<K: Ord + Copy, const N: usize> ZoneMap<K, N> {
    /// The component-wise minimum of all values.
    pub(crate) fn least(&self) -> Option<&[u64; N]> {
        self.0.as_ref().map(|root| &root.least)
    }

    /// Sets or removes the value of a key.
    pub(crate) fn set(&mut self, key: K, value: Option<[u64; N]>) {
        let Some(root) = &mut self.0 else {
            self.0 = value.map(|least| Zone::of(vec![Zone { first: key, least, children: None }]));
            return;
        };
        if let Some(sibling) = root.set(key, value) {
            *root = Zone::of(vec![root.clone(), sibling]);
        }
        match root.children() {
            [] => self.0 = None,
            [only] if only.children.is_some() => *root = only.clone(),
            _ => {}
        }
    }

    /// The first result of `visit` for the keys from `from` on whose values are `accepted`. Whenever a value is
    /// accepted, so must be every smaller one.
    pub(crate) fn find_map<T>(
        &self,
        from: K,
        accepted: &impl Fn(&[u64; N]) -> bool,
        visit: &impl Fn(K) -> Option<T>,
    ) -> Option<T> {
        self.0.as_ref().filter(|root| accepted(&root.least))?.find_map(from, accepted, visit)
    }

    /// Approximate memory use in bytes with `len` entries.
    pub(crate) const fn bytes(len: usize) -> usize {
        2 * len * size_of::<Zone<K, N>>()
    }

    fn entries(&self) -> Vec<(K, [u64; N])> {
        let mut level: Vec<_> = self.0.iter().collect();
        while level.first().is_some_and(|zone| zone.children.is_some()) {
            level = level.into_iter().flat_map(Zone::children).collect();
        }
        level.into_iter().map(|entry| (entry.first, entry.least)).collect()
    }
}

impl<K: Ord + Copy, const N: usize> Zone<K, N> {
    fn of(children: Vec<Self>) -> Self {
        Self { first: children[0].first, least: Self::least_of(&children), children: Some(Arc::new(children)) }
    }

    fn least_of(zones: &[Self]) -> [u64; N] {
        let mut least = [u64::MAX; N];
        for zone in zones {
            least.iter_mut().zip(&zone.least).for_each(|(least, value)| *least = (*least).min(*value));
        }
        least
    }

    fn children(&self) -> &[Self] {
        self.children.as_deref().map_or(&[], Vec::as_slice)
    }

    /// The position of the child that a key belongs to.
    fn position(&self, key: K) -> usize {
        self.children().iter().skip(1).take_while(|child| child.first <= key).count()
    }

    /// Changes a subtree. If it overflows, returns the part that was split off.
    fn set(&mut self, key: K, value: Option<[u64; N]>) -> Option<Self> {
        let at = self.position(key);
        let children = Arc::make_mut(self.children.as_mut()?);
        let child = &mut children[at];
        let (first, before) = (child.first, child.least);
        if child.children.is_some() {
            match child.set(key, value) {
                Some(sibling) => children.insert(at + 1, sibling),
                None if child.children().is_empty() => drop(children.remove(at)),
                None if child.least.iter().eq(&before) => {
                    self.first = children[0].first;
                    return None;
                }
                None => {}
            }
        } else {
            match value {
                Some(least) if first == key && least.iter().eq(&before) => return None,
                Some(least) if first == key => child.least = least,
                Some(least) => {
                    children.insert(at + usize::from(first < key), Self { first: key, least, children: None });
                }
                None if first == key => drop(children.remove(at)),
                None => return None,
            }
        }
        let sibling = (children.len() > FANOUT).then(|| Self::of(children.split_off(FANOUT * 2 / 3)));
        (self.first, self.least) = (children.first()?.first, Self::least_of(children));
        sibling
    }

    fn find_map<T>(
        &self,
        from: K,
        accepted: &impl Fn(&[u64; N]) -> bool,
        visit: &impl Fn(K) -> Option<T>,
    ) -> Option<T> {
        let later = self.children()[self.position(from)..].iter();
        later.filter(|child| accepted(&child.least)).find_map(|child| match child.children {
            Some(_) => child.find_map(from, accepted, visit),
            None if child.first >= from => visit(child.first),
            None => None,
        })
    }
}

impl<K, const N: usize> Default for ZoneMap<K, N> {
    fn default() -> Self {
        Self(None)
    }
}

impl<K: Ord + Copy, const N: usize> PartialEq for ZoneMap<K, N> {
    fn eq(&self, other: &Self) -> bool {
        self.least() == other.least() && self.entries() == other.entries()
    }
}

impl<K: Ord + Copy + fmt::Debug, const N: usize> fmt::Debug for ZoneMap<K, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.entries()).finish()
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(16))]
        #[test]
        fn a_search_agrees_with_a_scan_of_a_plain_map(
            steps in prop::collection::vec((0..400_u32, prop::option::of([0..50_u64, 0..50]), [0..20_u64, 0..20]), 0..1_000),
        ) {
            let (mut zones, mut plain) = (ZoneMap::default(), BTreeMap::new());
            let removals = steps.iter().map(|(key, _, bound)| (*key, None, *bound));
            for (key, value, bound) in steps.iter().copied().chain(removals) {
                zones.set(key, value);
                plain.remove(&key);
                plain.extend(value.map(|value| (key, value)));
                let accepted = |value: &[u64; 2]| value[0] <= bound[0] && value[1] <= bound[1];
                let expected = plain.range(key / 2..).find(|(_, value)| accepted(value)).map(|(key, _)| *key);
                prop_assert_eq!(zones.find_map(key / 2, &accepted, &Some), expected);
                prop_assert_eq!(zones.least().map(|least| least[1]), plain.values().map(|value| value[1]).min());
            }
        }
    }

    #[test]
    fn a_search_skips_values_that_are_too_large() {
        let mut zones = ZoneMap::default();
        (0..10_000).for_each(|key| zones.set(key, Some([if key == 9_000 { 1 } else { 2 + key }])));
        let tests = Cell::new(0);
        let accepted = |value: &[u64; 1]| {
            tests.set(tests.get() + 1);
            value[0] <= 1
        };
        assert_eq!(zones.find_map(0, &accepted, &Some), Some(9_000));
        assert!(tests.get() < 6 * FANOUT, "{tests:?}");
    }
}
