//! Reads the `secrets` of a node or of `defaults`.
//!
//! An invalid entry may be a secret's value, so no error repeats one.

use super::run::is_plain_run;
use crate::SecretNames;
use crate::document::errors::Errors;
use crate::document::path::Path;
use crate::document::place::Place;
use crate::document::{Tree, Value};

const ONLY_NAMES: &str = "takes only names, such as [DB_PASSWORD], and no values; a value belongs in a file that the forager lists under [secrets]";

pub(in crate::document) fn read(place: Place<'_, '_>, errors: &mut Errors) -> Option<SecretNames> {
    let items = match &place.tree.value {
        Value::List(items) => items,
        Value::Map(_) => return place.reject(errors, || ONLY_NAMES.to_owned()),
        Value::String(text) if has_value(text) => return place.reject(errors, || ONLY_NAMES.to_owned()),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            place.wrong_type(errors, "a list of names, such as [DB_PASSWORD]");
            return None;
        }
    };
    let read = |(index, tree)| name(Place { tree, path: &Path::Index(place.path, index) }, errors);
    let names: Vec<&str> = items.iter().enumerate().filter_map(read).collect();
    SecretNames::new(names).map_err(|why| place.report(errors, || why.to_string())).ok()
}

fn name<'t>(place: Place<'t, '_>, errors: &mut Errors) -> Option<&'t str> {
    let Some(text) = place.tree.as_str().filter(|text| !has_value(text)) else {
        return place.reject(errors, || ONLY_NAMES.to_owned());
    };
    SecretNames::check(text).map_err(|why| place.report(errors, || why.to_string())).ok().map(|()| text)
}

fn has_value(text: &str) -> bool {
    text.contains(['=', ':'])
}

/// Reports the variables that both `args` and `secrets` would set. The `args` of a persistent node are not variables.
pub(super) fn refuse_in_args(node: Place<'_, '_>, secrets: &SecretNames, errors: &mut Errors) {
    let Some(Tree { value: Value::Map(args), .. }) = node.tree.field("args") else { return };
    for (key, _) in args.iter().filter(|(key, _)| secrets.contains(&key.text) && is_plain_run(node.tree)) {
        let list = if node.tree.field("secrets").is_some() { "the node's secrets" } else { "defaults.secrets" };
        errors.add(&Path::Key(&Path::Key(node.path, "args"), &key.text), key.position, || {
            format!("is also in {list}, and a variable has only one value; remove one of them")
        });
    }
}
