//! Reads the labels that a node requires of a forager.

use crate::document::Value;
use crate::document::errors::Errors;
use crate::document::path::Path;
use crate::document::place::Place;
use crate::{Labels, MAX_LABEL_BYTES, MAX_LABELS, Name, Resource};

/// Reads a node's `requires` field. Returns `None` if the field has no valid label.
pub(in crate::document) fn read(place: Place<'_, '_>, errors: &mut Errors) -> Option<Labels> {
    let entries = place.entries("a map of labels, such as {gpu: a100}", errors)?;
    if entries.len() > MAX_LABELS {
        return place.reject(errors, || format!("has {} labels; at most {MAX_LABELS} are allowed", entries.len()));
    }
    let mut labels = Labels::new();
    for (key, tree) in entries {
        let place = Place { tree, path: &Path::Key(place.path, &key.text) };
        if place.report_missing_space(key, errors) {
            continue;
        }
        if let Value::Number(amount) = &tree.value
            && key.text.parse().is_ok_and(|it| !matches!(it, Resource::Named(_)))
        {
            place.report(errors, || {
                format!("must be a string; to request an amount, write resources: {{{}: {amount:.20}}}", key.text)
            });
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
        return place.reject(errors, || format!("must be a string; put it in quotes: \"{value}\""));
    }
    let text = place.text(errors)?;
    if text.len() > MAX_LABEL_BYTES {
        return place.reject(errors, || format!("must have at most {MAX_LABEL_BYTES} bytes, not {}", text.len()));
    }
    Some(text.to_owned())
}
