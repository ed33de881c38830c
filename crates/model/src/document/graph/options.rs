//! Reads a node's `if`, `approval`, `optional`, `backoff`, `resources` and `description`.

use std::sync::Arc;

use super::args::ArgsCompiler;
use super::reference::Resolver;
use crate::document::Value;
use crate::document::errors::Errors;
use crate::document::fields::Fields;
use crate::document::manifest::FACTORS_PERCENT;
use crate::document::path::Path;
use crate::document::place::{Place, parsed};
use crate::document::quote::quote;
use crate::{Action, Approval, Backoff, LaunchOptions, Name, NodeCondition, NodeOptions, RunOptions, Span};

/// The maximum length of a description or a prompt.
const MAX_TEXT_BYTES: usize = 4_096;

/// The maximum number of tokens that an approval names.
const MAX_TOKENS: usize = 64;

/// Reads all options but `graph`, `when` and those of `run`.
pub(super) fn read(fields: &Fields<'_, '_>, resolver: Resolver<'_, '_, '_>, errors: &mut Errors) -> NodeOptions {
    NodeOptions {
        description: fields.optional("description", errors, short_text),
        backoff: fields.optional("backoff", errors, backoff),
        optional: fields.optional("optional", errors, boolean).unwrap_or_default(),
        none_failed: false,
        any_succeeded: false,
        condition: fields.optional("if", errors, |place, errors| condition(place, resolver, errors)),
        action: fields.optional("approval", errors, approval).map(Action::Approval),
        resources: fields.optional("resources", errors, super::resources::read).map(Arc::new),
        run: RunOptions::default(),
        launch: LaunchOptions::default(),
        near_inputs: false,
        datasets: Vec::new(),
    }
}

/// Reports the fields that need a program, in a node whose `action` is `approval` or `graph`.
pub(super) fn refuse_program_fields(fields: &Fields<'_, '_>, action: &str, errors: &mut Errors) {
    let other = if action == "graph" { "approval" } else { "inputs" };
    let fields_of_programs = [
        "tool",
        "run",
        "shell",
        "output",
        "outputs",
        "timeout",
        "retries",
        "backoff",
        "pin",
        "requires",
        "resources",
        "effects",
        "cost_class",
        "persistent",
        "near_inputs",
        other,
    ];
    for field in fields_of_programs.into_iter().chain(super::launch::FIELDS.iter().copied()) {
        let advice = match (action, field) {
            (_, "timeout") => "; use deadline",
            ("graph", "outputs") => "; it has the outputs of the node that the sub-graph's result names",
            ("graph", _) => "; set it on the sub-graph's nodes",
            (_, "secrets") => "; set it on the node with run that uses them",
            _ => "",
        };
        fields.optional(field, errors, |place, errors| {
            place.reject::<()>(errors, || format!("does not apply to a node with {action}{advice}"))
        });
    }
}

fn short_text(place: Place<'_, '_>, errors: &mut Errors) -> Option<Arc<str>> {
    let text = place.text(errors)?;
    if text.trim().is_empty() || text.len() > MAX_TEXT_BYTES {
        return place.reject(errors, || format!("must not be blank, and must have at most {MAX_TEXT_BYTES} bytes"));
    }
    Some(text.into())
}

pub(super) fn boolean(place: Place<'_, '_>, errors: &mut Errors) -> Option<bool> {
    let Value::Bool(value) = place.tree.value else {
        place.wrong_type(errors, "true or false");
        return None;
    };
    Some(value)
}

/// Reads a fixed interval, or the fields of a manifest's backoff.
pub(super) fn backoff(place: Place<'_, '_>, errors: &mut Errors) -> Option<Backoff> {
    if !matches!(place.tree.value, Value::Map(_)) {
        return parsed::<Span>(place, errors).map(|wait| Backoff { initial: wait, factor_percent: 100, max: wait });
    }
    let (fields, default) = (Fields::read(place, &["initial", "factor_percent", "max"], errors)?, Backoff::default());
    let max = fields.optional("max", errors, parsed::<Span>);
    let initial =
        fields.optional("initial", errors, parsed::<Span>).unwrap_or(default.initial.min(max.unwrap_or(default.max)));
    let factor = fields.optional("factor_percent", errors, |place, errors| place.whole_number(FACTORS_PERCENT, errors));
    let max = max.unwrap_or(default.max.max(initial));
    if initial > max {
        return place.reject(errors, || format!("initial must not be longer than max; {initial} is longer than {max}"));
    }
    Some(Backoff { initial, factor_percent: factor.unwrap_or(default.factor_percent), max })
}

fn approval(place: Place<'_, '_>, errors: &mut Errors) -> Option<Approval> {
    let fields = Fields::read(place, &["prompt", "tokens"], errors)?;
    let tokens = fields.optional("tokens", errors, tokens).unwrap_or_default();
    Some(Approval { prompt: fields.required("prompt", errors, short_text)?, tokens })
}

pub(in crate::document) fn tokens(place: Place<'_, '_>, errors: &mut Errors) -> Option<Vec<Name>> {
    let Value::List(items) = &place.tree.value else { return Some(vec![parsed::<Name>(place, errors)?]) };
    if items.is_empty() || items.len() > MAX_TOKENS {
        return place.reject(errors, || format!("must name 1 to {MAX_TOKENS} tokens; omit it to allow any"));
    }
    let name = |(index, tree)| parsed(Place { tree, path: &Path::Index(place.path, index) }, errors);
    Some(items.iter().enumerate().filter_map(name).collect())
}

/// Reads an expression, or the map that expansion makes of one with parameters.
fn condition(place: Place<'_, '_>, resolver: Resolver<'_, '_, '_>, errors: &mut Errors) -> Option<NodeCondition> {
    let text = match &place.tree.value {
        Value::Bool(value) => {
            if *value {
                "true"
            } else {
                "false"
            }
        }
        Value::String(text) => text,
        Value::Map(_) if let Some(tree) = place.tree.field("expression") => {
            Fields::read(place, &["expression", "params"], errors);
            Place { tree, ..place }.text(errors)?
        }
        Value::Null | Value::Number(_) | Value::List(_) | Value::Map(_) => {
            place.wrong_type(errors, "a CEL expression such as results.check.rows > 0");
            return None;
        }
    };
    let report = |errors: &mut Errors, (line, column): (u32, u32), message: &str| {
        place.report(errors, || format!("line {line}, column {column} of the condition: {message}"));
    };
    let declared = resolver.declared;
    let uses = declared
        .nesting
        .conditions
        .uses(text)
        .map_err(|why| report(errors, (why.line, why.column), &why.message))
        .ok()?;
    if uses.item && declared.nodes[resolver.of.0 as usize].tree.field("for_each").is_none() {
        place.report(errors, || "item needs for_each in the same node; a sub-graph gets it through args".to_owned());
    }
    let (mut results, mut params) = (Vec::new(), Vec::new());
    for &(ref name, at) in &uses.results {
        match declared.find(name) {
            Some(node) if node == resolver.of => report(errors, at, "a node cannot read its own result"),
            Some(node) => results.extend(Name::new(name).map(|name| (name, node))),
            None if errors.is_full() => report(errors, at, ""),
            None => report(errors, at, &format!("no node is named {}{}", quote(name), declared.suggestion(name))),
        }
    }
    for (name, at) in &uses.params {
        let tree = place.tree.field("params").and_then(|values| values.field(name));
        let value = tree.map(|tree| ArgsCompiler::compile(Place { tree, ..place }, resolver, &[], errors).0);
        match value.filter(|value| value.references.is_empty()) {
            Some(value) => params.push((name.as_str().into(), value.json)),
            None => {
                report(errors, *at, &format!("no parameter is named {}", quote(name)));
            }
        }
    }
    Some(NodeCondition { text: text.into(), results, params, uses_item: uses.item })
}
