//! Merge keys of YAML: `<<: *base` adds the entries of other maps to a map.

use std::collections::BTreeSet;

use super::{Key, Tree, Value};

type Entry<'a> = (Key<'a>, Tree<'a>);

/// Inserts the entries of `source`, a map or a list of maps, at `index`. Existing keys take precedence over merged
/// ones, and earlier sources over later ones. Returns `None` if `source` has any other type.
pub(super) fn merge<'a>(entries: &mut Vec<Entry<'a>>, index: usize, source: Tree<'a>) -> Option<()> {
    let sources = if let Value::List(items) = source.value { items } else { vec![source] };
    let mut seen: BTreeSet<_> = entries.iter().map(|(key, _)| key.text.clone()).collect();
    let mut merged = Vec::new();
    for source in sources {
        let Value::Map(more) = source.value else { return None };
        merged.extend(more.into_iter().filter(|(key, _)| seen.insert(key.text.clone())));
    }
    entries.splice(index..index, merged);
    Some(())
}
