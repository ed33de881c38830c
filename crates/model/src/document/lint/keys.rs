//! Warns about special keys such as `$ref` that do not insert what their author expects.

use super::scope::{NodeScope, PASS_ITEM};
use crate::document::quote::quote;
use crate::document::{Tree, Value};

const SPECIAL_KEYS: [&str; 4] = ["$ref", "$param", "$item", "$failures"];

/// The warning about `tree` itself, without its children.
pub(super) fn warning(tree: &Tree<'_>, scope: &NodeScope<'_, '_>) -> Option<String> {
    if let Some(text) = tree.as_str() {
        let key = leading_key(text.strip_prefix('{')?.trim_start())?;
        return Some(format!("{} is a string, so {key} has no effect; remove the quotes", quote(text)));
    }
    let Value::Map(entries) = &tree.value else { return None };
    let [(key, value)] = entries.as_slice() else { return None };
    if let Some(key) = leading_key(&key.text) {
        return Some(format!("is passed on as data, because a space is missing after \"{key}:\""));
    }
    let target = value.as_str().filter(|_| key.text.starts_with('$'))?;
    let node = super::referenced_node(target);
    let as_data = |advice: &str| format!("{} is passed on as data; {advice}", quote(&key.text));
    match &*key.text {
        "$ref" => scope.graph.null_result(node),
        "$param" => scope.graph.params.is_empty().then(|| as_data(&format!("declare {} under params", quote(target)))),
        "$item" if !scope.has_item && scope.graph.has_outer_item => {
            Some(as_data(&format!("{PASS_ITEM}, and write {{$param: item}} here")))
        }
        "$item" => (!scope.has_item).then(|| as_data("add for_each to the node")),
        "$failures" => (!scope.has_when).then(|| as_data("add when: failure to the node")),
        "$secret" | "$secrets" => {
            Some(as_data("list the name under the node's secrets, and read the environment variable of that name"))
        }
        other => {
            let meant = scope.graph.speller.meant(other, SPECIAL_KEYS)?;
            (meant != "$ref" || scope.graph.has_node(node)).then(|| as_data(&format!("did you mean \"{meant}\"?")))
        }
    }
}

fn leading_key(text: &str) -> Option<&'static str> {
    SPECIAL_KEYS.into_iter().find(|key| text.strip_prefix(key).is_some_and(|rest| rest.starts_with(':')))
}
