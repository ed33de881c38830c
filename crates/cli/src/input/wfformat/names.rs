//! Derives valid, unique and deterministic node names from task ids.

use std::collections::BTreeSet;

use antfarm_model::Name;

use super::Names;

/// Maps task ids to node names. An id that is a valid name is kept. Any other id is sanitized, and gets a numeric
/// suffix if the result is taken.
pub(super) fn of<'d>(ids: impl Iterator<Item = &'d str> + Clone) -> Names<'d> {
    let mut taken: BTreeSet<String> = ids.clone().filter(|id| Name::new(id).is_ok()).map(str::to_owned).collect();
    let mut names = Names::new();
    for id in ids {
        let name = if taken.contains(id) { id.to_owned() } else { unused_name(&sanitized(id), &taken) };
        taken.insert(name.clone());
        names.insert(id, name);
    }
    names
}

/// Turns `text` into a valid name: replaces invalid characters with `_`, prepends `t` unless it starts with a letter or
/// digit, and truncates it.
pub(crate) fn sanitized(text: &str) -> String {
    let mut name: String =
        text.chars().map(|c| if c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-') { c } else { '_' }).collect();
    if !name.starts_with(|c: char| c.is_ascii_alphanumeric()) {
        name.insert(0, 't');
    }
    name.truncate(Name::MAX_LENGTH);
    name
}

/// The first of `name`, `name-2`, `name-3` … that is not taken.
fn unused_name(name: &str, taken: &BTreeSet<String>) -> String {
    let numbered = (2..).map(|number: u64| {
        let suffix = format!("-{number}");
        let kept = name.len().min(Name::MAX_LENGTH - suffix.len());
        format!("{}{suffix}", &name[..kept])
    });
    std::iter::once(name.to_owned())
        .chain(numbered)
        .find(|name| !taken.contains(name))
        .expect("there are more numbers than names")
}
