//! Reads a map as a fixed set of named fields, and reports unknown and missing ones.

use super::errors::Errors;
use super::path::Path;
use super::place::Place;
use super::quote::quote;
use super::{Value, suggestion};

/// Other schedulers' names for Antfarm's fields, used for "did you mean" suggestions.
const SYNONYMS: [(&[&str], &str); 15] = [
    (&["depends", "depends_on", "dependsOn", "needs", "dependencies"], "after"),
    (&["env", "environment"], "args"),
    (&["command", "script"], "run"),
    (&["with_items", "matrix"], "for_each"),
    (&["schedule", "crontab"], "cron"),
    (&["interval"], "every"),
    (&["condition", "only_if", "precondition", "preconditions"], "if"),
    (&["continue_on_error", "continue-on-error", "continueOn", "allow_failure"], "optional"),
    (&["retry_delay", "poke_interval"], "backoff"),
    (&["trigger_rule"], "when"),
    (&["concurrencyPolicy", "concurrency"], "overlap"),
    (&["parallelism", "concurrency", "max_concurrent", "max_active_tasks"], "max_parallel"),
    (&["labels", "runs_on", "node_selector", "constraints"], "requires"),
    (&["artifacts", "produces", "generates"], "outputs"),
    (&["cpu", "cpus", "memory", "gpu", "gpus", "threads"], "resources"),
];

/// The fields of a node that a graph's `defaults` can set.
pub(super) const DEFAULT_FIELDS: [&str; 10] = [
    "timeout",
    "retries",
    "shell",
    "backoff",
    "resources",
    "secrets",
    "read_only_inputs",
    "near_inputs",
    "attachments",
    "fresh_workers",
];

/// The fields of a map. Unknown keys have already been reported as errors.
pub(super) struct Fields<'t, 'p> {
    place: Place<'t, 'p>,
}

impl<'t, 'p> Fields<'t, 'p> {
    /// Reads a map, and reports each key that is not in `known`.
    pub(super) fn read(place: Place<'t, 'p>, known: &[&str], errors: &mut Errors) -> Option<Self> {
        let Value::Map(entries) = &place.tree.value else {
            place.wrong_type(errors, &format!("a map with {}", known.join(", ")));
            return None;
        };
        for (key, _) in entries.iter().filter(|(key, _)| !known.contains(&&*key.text)) {
            errors.add(&Path::Key(place.path, &key.text), key.position, || {
                if let Some((field, _)) = key.text.split_once(':').filter(|(field, _)| known.contains(field)) {
                    return format!("a space is missing after \"{field}:\"");
                }
                if known.contains(&"defaults") && DEFAULT_FIELDS.contains(&&*key.text) {
                    return format!("unknown field {}; put it in a node, or under defaults", quote(&key.text));
                }
                let is_meant = |(names, field): &&(&[&str], &str)| names.contains(&&*key.text) && known.contains(field);
                if let Some((_, field)) = SYNONYMS.iter().find(is_meant) {
                    return format!("unknown field {}; did you mean \"{field}\"?", quote(&key.text));
                }
                let suggestion = suggestion::did_you_mean(&key.text, known.iter().copied());
                let ending =
                    if suggestion.is_empty() { format!("; known fields: {}", known.join(", ")) } else { suggestion };
                format!("unknown field {}{ending}", quote(&key.text))
            });
        }
        Some(Self { place })
    }

    /// Reads an optional field.
    pub(super) fn optional<T>(
        &self,
        field: &str,
        errors: &mut Errors,
        read: impl FnOnce(Place<'t, '_>, &mut Errors) -> Option<T>,
    ) -> Option<T> {
        let tree = self.place.tree.field(field)?;
        read(Place { tree, path: &Path::Key(self.place.path, field) }, errors)
    }

    /// Reads a required field.
    pub(super) fn required<T>(
        &self,
        field: &str,
        errors: &mut Errors,
        read: impl FnOnce(Place<'t, '_>, &mut Errors) -> Option<T>,
    ) -> Option<T> {
        if self.place.tree.field(field).is_none() {
            self.place.report(errors, || format!("is missing the required field {field}"));
        }
        self.optional(field, errors, read)
    }
}
