//! Reports each duplicate key as an error, and keeps the first occurrence.

use std::collections::BTreeMap;

use super::errors::Errors;
use super::path::Path;
use super::quote::quote;
use super::{Key, Tree};

/// Maps up to this length are checked by comparing all pairs of keys.
const MAX_PAIRWISE_KEYS: usize = 8;

/// Removes and reports each entry whose key occurs earlier in the map.
pub(super) fn remove<'a>(entries: &mut Vec<(Key<'a>, Tree<'a>)>, path: &Path<'_>, errors: &mut Errors) {
    let first_of = find(entries);
    if first_of.is_empty() {
        return;
    }
    for (&index, &first) in &first_of {
        let key = &entries[index].0;
        let (line, column) = entries[first].0.position;
        errors.add(&Path::Key(path, &key.text), key.position, || {
            format!("duplicate key {}; first defined at {line}:{column}", quote(&key.text))
        });
    }
    let mut index = 0;
    entries.retain(|_| {
        index += 1;
        !first_of.contains_key(&(index - 1))
    });
}

/// Maps the index of each duplicate entry to the index of the first entry with the same key.
fn find(entries: &[(Key<'_>, Tree<'_>)]) -> BTreeMap<usize, usize> {
    let text = |index: usize| &*entries[index].0.text;
    let is_sorted = || (1..entries.len()).all(|index| text(index - 1) < text(index));
    let all_distinct = || (1..entries.len()).all(|index| (0..index).all(|other| text(index) != text(other)));
    if if entries.len() <= MAX_PAIRWISE_KEYS { all_distinct() } else { is_sorted() } {
        return BTreeMap::new();
    }
    let mut order: Vec<usize> = (0..entries.len()).collect();
    order.sort_by_key(|index| text(*index));
    let groups = order.chunk_by(|a, b| text(*a) == text(*b));
    groups.flat_map(|group| group[1..].iter().map(|index| (*index, group[0]))).collect()
}
