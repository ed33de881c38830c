//! Expands a document's tree for one submission: substitutes the parameters and determines the final id.
//!
//! The expanded tree has no `params` and no `x-` keys. Serializing it as JSON and reading that without options yields
//! the same graph.

mod flow;

use std::borrow::Cow;
use std::fmt::Write as _;

use sha2::{Digest, Sha256};

use crate::{Limits, Name};

use super::bounds::Bounds;
use super::conditions::Conditions;
use super::errors::Errors;
use super::graph::run::{is_code_variable, is_plain_run};
use super::params::Params;
use super::path::Path;
use super::place::Place;
use super::quote::quote;
use super::{Key, Position, ReadOptions, Tree, Value, literal};

const PARAM_KEY: &str = "$param";

/// Fields that decide what runs, where and how. Parameters must not set these fields.
const FIXED_FIELDS: [&str; 7] = ["id", "tool", "run", "pin", "effects", "cost_class", "persistent"];

/// Expands a graph's tree in place. Returns `false` if expansion reported an error, and the tree should then not be
/// compiled.
pub(super) fn apply<'a>(
    tree: &mut Tree<'a>,
    limits: &Limits,
    options: &'a ReadOptions,
    conditions: &Conditions,
    errors: &mut Errors,
) -> bool {
    let position = tree.position;
    let Value::Map(entries) = &mut tree.value else { return true };
    let errors_before = errors.count();
    entries.retain(|(key, _)| !key.text.starts_with("x-") && key.text != "$schema");
    if let Some(id) = &options.id {
        entries.retain(|(key, _)| key.text != "id");
        let value = Value::String(Cow::Borrowed(id.as_str()));
        entries.insert(0, (Key { text: Cow::Borrowed("id"), position }, Tree { value, position }));
    }
    let declared = entries.iter().position(|(key, _)| key.text == "params").map(|index| entries.remove(index).1);
    let has_params = declared.is_some();
    let params = Params::read(declared, &options.params, limits, errors);
    let mut expander = Expander { params: &params, bounds: Some(Bounds::new(limits)), conditions, errors };
    for (key, value) in entries {
        let path = Path::Key(&Path::Root, &key.text);
        match &*key.text {
            "id" => expander.id(value, &path, options.id_suffix.as_ref(), has_params),
            "nodes" if has_params => expander.nodes(value, &path),
            "defaults" if has_params => expander.defaults(value, &path),
            _ if has_params => expander.value(value, &path, 1),
            _ => {}
        }
    }
    errors.count() == errors_before
}

/// Substitutes a sub-graph's parameters. `entries` are its fields without `params`. Returns what is left of `bounds`.
pub(super) fn apply_to_child<'a>(
    entries: &mut [(Key<'a>, Tree<'a>)],
    params: &Params<'a>,
    bounds: Option<Bounds>,
    conditions: &Conditions,
    errors: &mut Errors,
) -> Option<Bounds> {
    let mut expander = Expander { params, bounds, conditions, errors };
    for (key, value) in entries {
        let path = Path::Key(&Path::Root, &key.text);
        match &*key.text {
            "nodes" => expander.nodes(value, &path),
            "defaults" => expander.defaults(value, &path),
            _ => expander.value(value, &path, 1),
        }
    }
    expander.bounds
}

struct Expander<'e, 'a> {
    params: &'e Params<'a>,
    /// The remaining expansion budget. It becomes `None` when exceeded, so that the error is reported only once.
    bounds: Option<Bounds>,
    conditions: &'e Conditions,
    errors: &'e mut Errors,
}

impl<'a> Expander<'_, 'a> {
    fn nodes(&mut self, nodes: &mut Tree<'a>, path: &Path<'_>) {
        if self.refuse_param(nodes, path, "the nodes") {
            return;
        }
        for_each_child(nodes, path, |_, node, path| {
            if self.refuse_param(node, path, "a whole node") {
                return;
            }
            let has_variables = is_plain_run(node);
            if let Some(graph) = node.field("graph") {
                self.check_sub_graph(node, graph, path);
            }
            for_each_child(node, path, |field, value, path| match field {
                Some("run") if matches!(&value.value, Value::String(text) if self.params.first_in(text).is_some()) => {
                    self.errors.add(path, value.position, || {
                        "a parameter is never inserted into a command; pass it in args and read it as \"$NAME\""
                            .to_owned()
                    });
                }
                Some(field) if FIXED_FIELDS.contains(&field) => drop(self.refuse_param(value, path, field)),
                Some("graph") => {}
                Some("if") => self.condition(value, path),
                Some("approval") => self.approval(value, path),
                Some(field @ ("requires" | "secrets")) => self.fixed_items(value, path, field),
                Some("inputs") => {
                    self.places(value, path);
                    self.value(value, path, 3);
                }
                Some("args") if has_variables => self.variables(value, path),
                _ => self.value(value, path, 3),
            });
        });
    }

    /// Expands the keys in `inputs`, which are paths. Keys elsewhere are never expanded.
    fn places(&mut self, inputs: &mut Tree<'a>, path: &Path<'_>) {
        match &mut inputs.value {
            Value::Map(entries) => {
                for (key, _) in entries {
                    self.interpolate(&mut key.text, path, key.position);
                }
            }
            Value::List(_) => for_each_child(inputs, path, |_, item, path| self.places(item, path)),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
        }
    }

    /// Refuses parameters in `requires` or `secrets`. Like `pin`, these fields decide where a node runs.
    fn fixed_items(&mut self, items: &mut Tree<'a>, path: &Path<'_>, field: &str) {
        if self.refuse_param(items, path, field) {
            return;
        }
        for_each_child(items, path, |_, value, path| {
            if matches!(&value.value, Value::String(text) if self.params.first_in(text).is_some()) {
                self.errors
                    .add(path, value.position, || format!("a parameter cannot set {field}; parameters are only data"));
            }
            self.refuse_param(value, path, field);
        });
    }

    /// A parameter may set all of `defaults`, or any field of it, except `secrets`.
    fn defaults(&mut self, defaults: &mut Tree<'a>, path: &Path<'_>) {
        if is_param(defaults) {
            self.substitute(defaults, path, 1);
            if defaults.field("secrets").is_some() {
                let message = "a parameter cannot set secrets; parameters are only data";
                self.errors.add(path, defaults.position, || message.to_owned());
            }
        } else {
            for_each_child(defaults, path, |field, value, path| {
                if field == Some("secrets") {
                    self.fixed_items(value, path, "secrets");
                }
            });
            self.value(defaults, path, 1);
        }
    }

    /// Expands the `args` of a `run` node, which are environment variables. Parameters may neither choose the
    /// variables' names nor set variables that load code.
    fn variables(&mut self, args: &mut Tree<'a>, path: &Path<'_>) {
        if self.refuse_param(args, path, "the names of environment variables") {
            return;
        }
        for_each_child(args, path, |name, value, path| match name {
            Some(name) if is_code_variable(name) => drop(self.refuse_param(value, path, name)),
            _ => self.value(value, path, 4),
        });
    }

    fn value(&mut self, tree: &mut Tree<'a>, path: &Path<'_>, depth: usize) {
        if is_param(tree) {
            return self.substitute(tree, path, depth);
        }
        if literal::content(tree).is_some() {
            return;
        }
        if let Value::String(text) = &mut tree.value {
            return self.interpolate(text, path, tree.position);
        }
        for_each_child(tree, path, |key, value, path| match key {
            Some(key) if literal::SPECIAL_KEYS.contains(&key) => drop(self.refuse_param(value, path, key)),
            Some(key) if key.starts_with("$param:") && value.value == Value::Null => {
                self.errors.add(path, value.position, || "a space is missing after \"$param:\"".to_owned());
            }
            _ => self.value(value, path, depth + 1),
        });
    }

    /// Replaces a `{$param: NAME}` map with the parameter's value.
    fn substitute(&mut self, tree: &mut Tree<'a>, path: &Path<'_>, depth: usize) {
        let position = tree.position;
        let Value::Map(entries) = &tree.value else { return };
        let [(_, name)] = entries.as_slice() else {
            return self.errors.add(path, position, || format!("{PARAM_KEY} must be the only key in its map"));
        };
        let place = Place { tree: name, path: &Path::Key(path, PARAM_KEY) };
        let name = place.text(self.errors);
        let param = name.and_then(|name| self.params.find(name, place.path, place.tree.position, self.errors));
        let (Some(param), Some(bounds)) = (param, &mut self.bounds) else { return };
        self.errors.unknown.extend((!param.is_known).then_some(position));
        match bounds.count_copy(param.extent, depth, position) {
            Ok(()) => tree.value = param.tree.value.clone(),
            Err(error) => {
                self.bounds = None;
                self.errors.add(path, position, || error.message);
            }
        }
    }

    /// Replaces each `{{ NAME }}` that names a declared parameter. Other braces are left alone, because they may be
    /// templates for the program.
    fn interpolate(&mut self, text: &mut Cow<'a, str>, path: &Path<'_>, position: Position) {
        let (mut filled, mut done) = (String::new(), 0);
        while let Some((range, param)) = self.params.first_in(&text[done..]) {
            let (Some(param), Some(bounds)) = (param, &mut self.bounds) else { return };
            if let Err(error) = bounds.count_copy(param.extent, 1, position) {
                self.bounds = None;
                return self.errors.add(path, position, || error.message);
            }
            self.errors.unknown.extend((!param.is_known).then_some(position));
            filled.push_str(&text[done..done + range.start]);
            match &param.tree.value {
                Value::String(value) => filled.push_str(value),
                Value::Number(_) | Value::Bool(_) => param.tree.write_json(&mut filled),
                value @ (Value::Null | Value::List(_) | Value::Map(_)) => self.errors.add(path, position, || {
                    let name = text[done..][range.clone()].trim_matches(['{', '}', ' ']);
                    format!(
                        "{} cannot be part of a string, but is the value of the parameter {name:.64}; write \
                         {{$param: {name:.64}}} for the whole value",
                        value.kind()
                    )
                }),
            }
            done += range.end;
        }
        if done > 0 {
            *text = Cow::Owned(filled + &text[done..]);
        }
    }

    /// Reports an error if `tree` is a `{$param: NAME}` map, and returns whether it is.
    fn refuse_param(&mut self, tree: &Tree<'_>, path: &Path<'_>, what: &str) -> bool {
        let is_param = is_param(tree);
        if is_param {
            self.errors
                .add(path, tree.position, || format!("a parameter cannot set {what:.64}; parameters are only data"));
        }
        is_param
    }

    fn id(&mut self, tree: &mut Tree<'a>, path: &Path<'_>, suffix: Option<&Name>, has_params: bool) {
        let position = tree.position;
        let Value::String(id) = &mut tree.value else {
            if has_params && is_param(tree) {
                self.errors.add(path, position, || "write a parameter in an id as in etl-{{ date }}".to_owned());
            }
            return;
        };
        if id.contains("{{") {
            *id = Cow::Owned(self.fill(id, path, position));
        }
        if let Some(suffix) = suffix {
            let room = Name::MAX_LENGTH.saturating_sub(suffix.as_str().len() + 1);
            *id = Cow::Owned(format!("{id:.room$}-{suffix}"));
        }
    }

    /// Replaces each `{{ NAME }}` in a graph id with the parameter's value. Stops once the id exceeds the maximum name
    /// length.
    fn fill(&mut self, template: &str, path: &Path<'_>, position: Position) -> String {
        let (mut id, mut rest) = (String::new(), template);
        while let Some((before, after)) = rest.split_once("{{") {
            let Some((name, after)) = after.split_once("}}").filter(|_| id.len() <= Name::MAX_LENGTH) else { break };
            id.push_str(before);
            rest = after;
            match self.params.find(name.trim(), path, position, self.errors).map(|param| &param.tree.value) {
                Some(Value::String(text) | Value::Number(text)) => push_part(&mut id, text),
                Some(Value::Bool(value)) => push_part(&mut id, &value.to_string()),
                Some(value @ (Value::Null | Value::List(_) | Value::Map(_))) => self.errors.add(path, position, || {
                    format!("the parameter {} is {}, which cannot be part of an id", quote(name.trim()), value.kind())
                }),
                None => {}
            }
        }
        id + rest
    }
}

/// Appends `value` to `id`. If `value` has characters that are invalid in names, they become `-` and a hash of `value`
/// is appended, so that different values still give different ids.
fn push_part(id: &mut String, value: &str) {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    id.extend(value.chars().map(|c| if is_allowed(c) { c } else { '-' }));
    if !value.chars().all(is_allowed) {
        id.push('-');
        for byte in &Sha256::digest(value)[..4] {
            let _ = write!(id, "{byte:02x}"); // writing to a String cannot fail
        }
    }
}

fn is_param(tree: &Tree<'_>) -> bool {
    tree.field(PARAM_KEY).is_some()
}

/// Visits the values of a map with their keys, or the items of a list.
fn for_each_child<'a>(
    tree: &mut Tree<'a>,
    path: &Path<'_>,
    mut visit: impl FnMut(Option<&str>, &mut Tree<'a>, &Path<'_>),
) {
    match &mut tree.value {
        Value::Map(entries) => {
            for (key, value) in entries {
                visit(Some(&key.text), value, &Path::Key(path, &key.text));
            }
        }
        Value::List(items) => {
            for (index, item) in items.iter_mut().enumerate() {
                visit(None, item, &Path::Index(path, index));
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}
