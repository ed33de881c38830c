//! Reads the labels that a node requires of a forager.

use crate::document::Value;
use crate::document::errors::Errors;
use crate::document::path::Path;
use crate::document::place::Place;
use crate::{Labels, MAX_LABEL_BYTES, MAX_LABELS, Name};

/// Reads a node's `requires` field. Returns `None` if the field has no valid label.
pub(super) fn read(place: Place<'_, '_>, errors: &mut Errors) -> Option<Labels> {
    let Value::Map(entries) = &place.tree.value else {
        place.wrong_type(errors, "a map of labels, such as {gpu: a100}");
        return None;
    };
    if entries.len() > MAX_LABELS {
        place.report(errors, || format!("has {} labels; at most {MAX_LABELS} are allowed", entries.len()));
        return None;
    }
    let mut labels = Labels::new();
    for (key, tree) in entries {
        let place = Place { tree, path: &Path::Key(place.path, &key.text) };
        if let Some((name, _)) = key.text.split_once(':').filter(|_| tree.value == Value::Null) {
            errors.add(place.path, key.position, || format!("a space is missing after \"{name:.64}:\""));
            continue;
        }
        let name = Name::new(&key.text).map_err(|why| errors.add(place.path, key.position, || why.to_string()));
        labels.extend(name.ok().zip(value(place, errors)));
    }
    (!labels.is_empty()).then_some(labels)
}

/// Reads a label value. Labels are compared as text, so numbers and booleans, which have several spellings, must be
/// quoted.
fn value(place: Place<'_, '_>, errors: &mut Errors) -> Option<String> {
    if let Value::Bool(value) = place.tree.value {
        place.report(errors, || format!("must be a string; put it in quotes: \"{value}\""));
        return None;
    }
    let text = place.text(errors)?;
    if text.len() > MAX_LABEL_BYTES {
        place.report(errors, || format!("must have at most {MAX_LABEL_BYTES} bytes, not {}", text.len()));
        return None;
    }
    Some(text.to_owned())
}
