//! Warns about a node that expects another type than a result, a parameter or an item has.

use antfarm_condition::{Comparison, Type};

use super::scope::Scope;
use super::{has_items, is_optional, referenced_node};
use crate::document::conditions::{Conditions, Uses};
use crate::document::graph::control::Trigger;
use crate::document::graph::run::is_plain_run;
use crate::document::params::{self, REQUIRED_KEY};
use crate::document::{Tree, Value};

/// Words in a command that show that it deletes something.
const DELETIONS: [&str; 8] = ["rm", "rmdir", "delete", "destroy", "drop", "remove", "terminate", "kill"];

/// The warning about the `if` of `node`.
pub(super) fn about_condition(node: &Tree<'_>, uses: &Uses, scope: &Scope<'_>) -> Option<String> {
    (uses.results.iter().find_map(|(name, _)| scope.null_result(name)))
        .or_else(|| uses.review.warning.map(str::to_owned))
        .or_else(|| uses.review.comparisons.iter().find_map(|comparison| mismatch(comparison, node, scope)))
}

fn mismatch(Comparison { variable, name, literal }: &Comparison, node: &Tree<'_>, scope: &Scope<'_>) -> Option<String> {
    let (path, known) = match *variable {
        "results" => (format!("the result of {name:.128}"), result_type(scope.node(name)?)?),
        "params" => (format!("the parameter {name:.128}"), param_type(scope.declared_params?.field(name)?)?),
        _ => ("the item".to_owned(), item_type(node.field("for_each")?, scope)?),
    };
    if *literal == Type::Null {
        let has_gaps = *variable == "results" && scope.node(name).is_some_and(|it| is_optional(it) && has_items(it));
        return has_gaps.then(|| {
            format!("{path} is a list even if its items fail; write results[\"{name:.128}\"].all(it, it != null)")
        });
    }
    let advice = match (known, literal) {
        (Type::String, Type::Number) => "convert it with int() or double()",
        (Type::String, Type::Bool) => "put the value in quotes",
        (Type::Bool | Type::Number, Type::String) => "remove the quotes",
        _ => "they are never equal",
    };
    (known != *literal).then(|| format!("{path} is {known}, but is compared with {literal}; {advice}"))
}

fn result_type(node: &Tree<'_>) -> Option<Type> {
    match node.field("output").and_then(Tree::as_str) {
        _ if has_items(node) => Some(Type::List),
        Some("lines") => Some(Type::List),
        Some("text") => Some(Type::String),
        _ => None,
    }
}

fn param_type(declaration: &Tree<'_>) -> Option<Type> {
    let Some(required) = declaration.only_field(REQUIRED_KEY) else { return type_of(declaration) };
    match params::TYPES.iter().find(|(name, _)| required.as_str() == Some(name))?.1 {
        params::Type::String => Some(Type::String),
        params::Type::Number => Some(Type::Number),
        params::Type::Boolean => Some(Type::Bool),
        params::Type::List => Some(Type::List),
        params::Type::Map => None,
    }
}

fn item_type(list: &Tree<'_>, scope: &Scope<'_>) -> Option<Type> {
    if let Value::List(items) = &list.value {
        return type_of(items.first()?).filter(|first| items.iter().all(|item| type_of(item) == Some(*first)));
    }
    let source = scope.node(list.only_field("$ref")?.as_str()?)?;
    let of_each = if has_items(source) { "text" } else { "lines" };
    (source.field("output")?.as_str()? == of_each).then_some(Type::String)
}

/// A map may stand for any value, as in `{$param: NAME}`.
fn type_of(tree: &Tree<'_>) -> Option<Type> {
    match tree.value {
        Value::Bool(_) => Some(Type::Bool),
        Value::Number(_) => Some(Type::Number),
        Value::String(_) => Some(Type::String),
        Value::List(_) => Some(Type::List),
        Value::Null | Value::Map(_) => None,
    }
}

/// Finds a `for_each` over results in which `null` stands for the filtered or failed items.
pub(super) fn missing_items(node: &Tree<'_>, scope: &Scope<'_>, conditions: &Conditions) -> Option<String> {
    let filters = |node: &Tree<'_>| {
        node.field("if").and_then(|text| conditions.uses(text.as_str()?).ok()).is_some_and(|uses| uses.item)
    };
    let name = node.field("for_each")?.only_field("$ref")?.as_str()?;
    let source = scope.node(name).filter(|source| has_items(source) && !filters(node))?;
    let why = if filters(source) { "that its if skips" } else { is_optional(source).then_some("that fails")? };
    Some(format!("also runs for each item of {name:.128} {why}, whose result is null; add if: item != null"))
}

/// Finds a clean-up that deletes what a result names, although that result can be missing.
pub(super) fn missing_target(node: &Tree<'_>) -> Option<String> {
    let is_unguarded = Trigger::written_in(node)? == Trigger::Always && node.field("if").is_none();
    let command = node.field("run")?.as_str().filter(|_| is_unguarded && is_plain_run(node))?;
    let command = command.replace("/dev/null", "").to_ascii_lowercase();
    let has = |words: &[&str]| command.split(|c: char| !c.is_ascii_alphanumeric()).any(|word| words.contains(&word));
    let Value::Map(variables) = &node.field("args")?.value else { return None };
    let (variable, target) =
        variables.iter().find_map(|(key, value)| Some((&key.text, value.only_field("$ref")?.as_str()?)))?;
    let name = referenced_node(target);
    (has(&DELETIONS) && !has(&["null"])).then(|| {
        format!(
            "${variable:.64} is the word null if {name:.128} does not succeed; add if: results[\"{name:.128}\"] != null"
        )
    })
}
