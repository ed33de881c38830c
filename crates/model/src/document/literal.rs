//! The escape `{$ref: {$literal: VALUE}}`, which passes `VALUE` as data even if it contains special keys.
//!
//! The escape reuses `$ref`, because a new special key would change the meaning of graphs that already use that key as
//! data. The escape stays in the tree, so it survives when a client expands a document and submits it as JSON.

use std::borrow::Cow;

use super::{Key, Tree, Value};

const OUTER_KEY: &str = "$ref";
const INNER_KEY: &str = "$literal";

/// Keys that turn a map in `args` into a reference or a variable instead of data.
pub(super) const SPECIAL_KEYS: [&str; 3] = ["$ref", "$item", "$failures"];

/// The hint appended to an error about a `$ref` that may have been meant as data.
pub(super) const HINT: &str = "to pass a $ref key on as data, wrap its map: {$ref: {$literal: {$ref: ...}}}";

/// Returns `VALUE` if `tree` is `{$ref: {$literal: VALUE}}`.
pub(super) fn content<'t, 'a>(tree: &'t Tree<'a>) -> Option<&'t Tree<'a>> {
    tree.only_field(OUTER_KEY)?.only_field(INNER_KEY)
}

/// Escapes the outermost maps that have a special key, so that the whole tree is read as data.
pub(super) fn protect(tree: &mut Tree<'_>) {
    match &mut tree.value {
        Value::Map(entries) if entries.iter().any(|(key, _)| SPECIAL_KEYS.contains(&&*key.text)) => {
            for name in [INNER_KEY, OUTER_KEY] {
                let position = tree.position;
                let inner = Tree { value: std::mem::replace(&mut tree.value, Value::Null), position };
                tree.value = Value::Map(vec![(Key { text: Cow::Borrowed(name), position }, inner)]);
            }
        }
        Value::Map(entries) => entries.iter_mut().for_each(|(_, value)| protect(value)),
        Value::List(items) => items.iter_mut().for_each(protect),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
