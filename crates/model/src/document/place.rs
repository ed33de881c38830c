//! Typed readers for a value at a known path in a document.

use std::fmt::Display;
use std::ops::RangeInclusive;
use std::str::FromStr;

use super::errors::Errors;
use super::path::Path;
use super::quote::quote;
use super::{Key, Tree, Value, suggestion};

/// A document value with its path. Each method returns the typed value, or records an error and returns `None`.
#[derive(Clone, Copy)]
pub(super) struct Place<'t, 'p> {
    pub(super) tree: &'t Tree<'t>,
    pub(super) path: &'p Path<'p>,
}

impl<'t> Place<'t, '_> {
    pub(super) fn report(self, errors: &mut Errors, message: impl FnOnce() -> String) {
        errors.add(self.path, self.tree.position, message);
    }

    /// Reports an error and returns `None`.
    pub(super) fn reject<T>(self, errors: &mut Errors, message: impl FnOnce() -> String) -> Option<T> {
        self.report(errors, message);
        None
    }

    /// Reads a map. `expected` describes the map in the error for any other type.
    pub(super) fn entries(self, expected: &str, errors: &mut Errors) -> Option<&'t [(Key<'t>, Tree<'t>)]> {
        let Value::Map(entries) = &self.tree.value else {
            self.wrong_type(errors, expected);
            return None;
        };
        Some(entries.as_slice())
    }

    /// Reads a string.
    pub(super) fn text(self, errors: &mut Errors) -> Option<&'t str> {
        match &self.tree.value {
            Value::String(text) => return Some(text),
            Value::Null => {
                self.report(errors, || "must be a string, not null; omit an optional field instead".to_owned());
            }
            Value::Number(text) => {
                self.report(errors, || format!("must be a string; put it in quotes: \"{text:.64}\""));
            }
            Value::Bool(_) | Value::List(_) | Value::Map(_) => self.wrong_type(errors, "a string"),
        }
        None
    }

    /// Reads an integer within `range`.
    pub(super) fn whole_number(self, range: RangeInclusive<u32>, errors: &mut Errors) -> Option<u32> {
        let Value::Number(text) = &self.tree.value else {
            self.wrong_type(errors, "a whole number");
            return None;
        };
        let number = text.parse().ok().filter(|number| range.contains(number));
        if number.is_none() {
            let (least, most) = (range.start(), range.end());
            self.report(errors, || format!("must be a whole number from {least} to {most}, not {text:.64}"));
        }
        number
    }

    /// Reads a string that must be one of `words`, and returns the matching value.
    pub(super) fn one_of<T: Copy>(self, words: &[(&str, T)], errors: &mut Errors) -> Option<T> {
        let text = self.text(errors)?;
        let found = words.iter().find(|(word, _)| *word == text).map(|(_, value)| *value);
        if found.is_none() {
            let known = || words.iter().map(|(word, _)| *word);
            let list: Vec<_> = known().collect();
            let suggestion = suggestion::did_you_mean(text, known());
            self.report(errors, || format!("must be one of {}, not {}{suggestion}", list.join(", "), quote(text)));
        }
        found
    }

    /// Reports `{name:value}`, which YAML reads as one key without a value. Returns whether `key` is such a key.
    pub(super) fn report_missing_space(self, key: &Key<'_>, errors: &mut Errors) -> bool {
        let Some((name, _)) = key.text.split_once(':').filter(|_| self.tree.value == Value::Null) else { return false };
        errors.add(self.path, key.position, || format!("a space is missing after \"{name:.64}:\""));
        true
    }

    pub(super) fn wrong_type(self, errors: &mut Errors, expected: &str) {
        self.report(errors, || format!("must be {expected}, not {}", self.tree.value.kind()));
    }
}

/// The longest name, time or duration that is parsed, in bytes.
const LONGEST_TEXT: usize = 256;

/// Parses a string with `FromStr`.
pub(super) fn parsed<T: FromStr<Err: Display>>(place: Place<'_, '_>, errors: &mut Errors) -> Option<T> {
    // Do not suggest quotes for a number that would be invalid as a string too, such as a duration without a unit.
    if let Value::Number(text) = &place.tree.value
        && let Err(why) = text.parse::<T>()
    {
        return place.reject(errors, || why.to_string());
    }
    let text = place.text(errors)?;
    if text.len() > LONGEST_TEXT {
        return place.reject(errors, || format!("must have at most {LONGEST_TEXT} bytes, not {}", text.len()));
    }
    text.parse().map_err(|why: T::Err| place.report(errors, || why.to_string())).ok()
}
