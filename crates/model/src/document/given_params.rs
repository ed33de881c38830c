//! Finds the values that a submission gives to a document's parameters, so that a revision can keep them.

use super::{Key, ReadOptions, Tree, Value, read};
use crate::{GivenParams, Limits};

/// The field in which a client that substitutes the parameters itself reports their values.
pub const GIVEN_PARAMS_KEY: &str = "x-antfarm-params";

/// The parameters of a document as written.
pub(super) fn of(tree: &Tree<'_>, options: &ReadOptions) -> GivenParams {
    let reported = entries(tree, GIVEN_PARAMS_KEY).map(|(key, value)| (key, value.as_str().map(str::to_owned)));
    let declared = entries(tree, "params").map(|(key, _)| (key, options.params.get(&*key.text).cloned()));
    let mut params = GivenParams::new();
    for (key, value) in declared.chain(reported) {
        let known = params.entry(key.text.to_string()).or_default();
        *known = known.take().or(value);
    }
    params
}

/// Adds those of the `earlier` values to `options` that the document declares and that are not given. Reading an invalid
/// document reports its errors later.
pub fn keep_params(bytes: &[u8], limits: &Limits, earlier: &GivenParams, options: &mut ReadOptions) {
    if earlier.values().all(Option::is_none) {
        return;
    }
    let Ok(read::Parsed { tree, .. }) = read::read(bytes, limits, options.format) else { return };
    let given = of(&tree, options);
    for (key, _) in entries(&tree, "params").filter(|(key, _)| given[&*key.text].is_none()) {
        if let Some(Some(value)) = earlier.get(&*key.text) {
            options.params.entry(key.text.to_string()).or_insert_with(|| value.clone());
        }
    }
}

fn entries<'t, 'a>(tree: &'t Tree<'a>, field: &str) -> impl Iterator<Item = &'t (Key<'a>, Tree<'a>)> {
    let map = tree.field(field).and_then(|it| if let Value::Map(entries) = &it.value { Some(entries) } else { None });
    map.into_iter().flatten()
}
