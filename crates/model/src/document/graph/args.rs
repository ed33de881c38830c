//! Compiles a node's arguments to canonical JSON and records the offsets of their references.

use crate::document::errors::Errors;
use crate::document::path::Path;
use crate::document::place::Place;
use crate::document::quote::quote;
use crate::document::{Key, Tree, Value, json_string, literal};
use crate::{Args, Placeholder, Reference, Variable, pointer};

use super::reference::Resolver;

const REFERENCE_KEY: &str = "$ref";

/// A special key such as `$item`, the variable that it denotes, and whether the current node may use that variable.
pub(super) type SpecialKey = (&'static str, Variable, bool);

/// Compiles one node's arguments to canonical JSON.
pub(super) struct ArgsCompiler<'c, 't, 'p> {
    json: String,
    references: Vec<Reference>,
    placeholders: Vec<Placeholder>,
    specials: &'c [SpecialKey],
    resolver: Resolver<'c, 't, 'p>,
    errors: &'c mut Errors,
}

impl<'c, 't, 'p> ArgsCompiler<'c, 't, 'p> {
    pub(super) fn compile(
        place: Place<'_, '_>,
        resolver: Resolver<'c, 't, 'p>,
        specials: &'c [SpecialKey],
        errors: &'c mut Errors,
    ) -> (Args, Vec<Placeholder>) {
        let mut compiler =
            Self { json: String::new(), references: Vec::new(), placeholders: Vec::new(), specials, resolver, errors };
        compiler.value(place);
        (Args { json: compiler.json.into(), references: compiler.references }, compiler.placeholders)
    }

    fn value(&mut self, place: Place<'_, '_>) {
        if let Some(content) = literal::content(place.tree) {
            return content.write_json(&mut self.json);
        }
        match &place.tree.value {
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => place.tree.write_json(&mut self.json),
            Value::List(items) => self.list(items, place.path),
            Value::Map(entries) => match entries.iter().find(|(key, _)| key.text == REFERENCE_KEY) {
                Some((_, target)) => self.reference(target, entries.len(), place),
                None => {
                    match self.specials.iter().find(|(name, ..)| entries.iter().any(|(key, _)| key.text == *name)) {
                        Some(special) => self.placeholder(*special, entries, place),
                        None => self.map(entries, place.path),
                    }
                }
            },
        }
    }

    fn list(&mut self, items: &[Tree<'_>], path: &Path<'_>) {
        self.json.push('[');
        for (index, tree) in items.iter().enumerate() {
            if index > 0 {
                self.json.push(',');
            }
            self.value(Place { tree, path: &Path::Index(path, index) });
        }
        self.json.push(']');
    }

    fn map(&mut self, entries: &[(Key<'_>, Tree<'_>)], path: &Path<'_>) {
        self.json.push('{');
        for (index, (key, tree)) in entries.iter().enumerate() {
            if index > 0 {
                self.json.push(',');
            }
            if let Some((name, _)) = key.text.split_once(':').filter(|_| tree.value == Value::Null)
                && self.specials.iter().any(|(special, ..)| *special == name)
            {
                self.errors.add(path, key.position, || format!("a space is missing after \"{name}:\""));
            }
            json_string::write(&mut self.json, &key.text);
            self.json.push(':');
            self.value(Place { tree, path: &Path::Key(path, &key.text) });
        }
        self.json.push('}');
    }

    /// Writes the `null` that stands for `{"$item": "…"}` or `{"$failures": "…"}`.
    fn placeholder(
        &mut self,
        (name, variable, exists): SpecialKey,
        entries: &[(Key<'_>, Tree<'_>)],
        place: Place<'_, '_>,
    ) {
        let at = u32::try_from(self.json.len()).unwrap_or(u32::MAX);
        self.json.push_str(Reference::PLACEHOLDER);
        let [(_, tree)] = entries else {
            return place.report(self.errors, || format!("a map with {name} must have no other key"));
        };
        let target = Place { tree, path: &Path::Key(place.path, name) };
        match &tree.value {
            _ if !exists => target.report(self.errors, || match variable {
                Variable::Item if self.resolver.declared.nesting.depth > 0 => {
                    format!("{name} needs for_each in the same node; a sub-graph gets its item through its node's args")
                }
                Variable::Item => format!("{name} needs for_each in the same node"),
                Variable::Failures => format!("{name} needs when: failure or when: always in the same node"),
            }),
            Value::String(text) => match pointer::check(text) {
                Ok(()) => self.placeholders.push(Placeholder { at, variable, pointer: text.as_ref().into() }),
                Err(why) => target.report(self.errors, || format!("{}: {why}", quote(text))),
            },
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::List(_) | Value::Map(_) => {
                target.wrong_type(self.errors, "\"\" for the whole value, or a JSON pointer such as /name");
            }
        }
    }

    /// Writes the `null` that stands for a reference. `$ref` must be the only key in its map.
    fn reference(&mut self, target: &Tree<'_>, keys: usize, place: Place<'_, '_>) {
        let at = self.json.len();
        self.json.push_str(Reference::PLACEHOLDER);
        if keys > 1 {
            place.report(self.errors, || {
                format!(
                    "a reference must have no key other than {REFERENCE_KEY}; move the others out of it; {}",
                    literal::HINT
                )
            });
        }
        let path = Path::Key(place.path, REFERENCE_KEY);
        let target = Place { tree: target, path: &path };
        let Some(text) = target.text(self.errors) else { return };
        // A `$ref` to a fragment or URL is probably JSON Schema or OpenAPI data, so the error explains how to escape
        // it.
        if text.starts_with('#') || text.split('#').next().is_some_and(|name| name.contains(['/', ':'])) {
            return target.report(self.errors, || {
                format!("{} is not a reference such as fetch#/rows; {}", quote(text), literal::HINT)
            });
        }
        let Some((of, pointer)) = self.resolver.reference(target, text, self.errors) else { return };
        // Saturating is safe: a node with more than 4 GiB of arguments is refused as too large anyway.
        let at = u32::try_from(at).unwrap_or(u32::MAX);
        self.references.push(Reference { at, of, pointer });
    }
}
