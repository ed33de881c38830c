//! Warns about text in a graph that is valid but probably not meant.
//!
//! The rules read the tree before parameters are inserted, so they judge only what the author wrote. That tree is not
//! validated yet: the rules ignore what they do not understand, and their cost is bounded like the compiler's.

mod command;
mod files;
mod keys;
mod order;
mod outline;
mod results;
mod scope;
mod script;
mod templates;
mod temporary;

use std::cell::Cell;

use super::bare_tags::BareTags;
use super::conditions::Conditions;
use super::errors::Errors;
use super::graph::run::{is_code_variable, is_plain_run};
use super::path::Path;
use super::{Position, Tree, Value, literal};
use crate::{Fault, GraphDefinition};
use scope::{NodeScope, Parent, Scope, Speller};
use templates::Site;
use temporary::TemporaryPaths;

/// The fields of a node, other than `args`, that hold free text or references.
const DATA_FIELDS: [(&str, Site); 2] = [("for_each", Site::Value), ("approval", Site::Prompt)];

/// Bounds the comparisons of outputs with inputs in one document. Each costs the product of the two lengths.
const PATH_BUDGET: usize = 64 << 20;

/// Returns the first warnings about `graph`. `implied` names the parameters that it gets without declaring them.
pub(super) fn warnings(graph: &Tree<'_>, implied: &[&str], tags: &BareTags, conditions: &Conditions) -> Vec<Fault> {
    let mut warnings = Warnings { found: Errors::default(), tags, conditions, path_budget: Cell::new(PATH_BUDGET) };
    warnings.graph(graph, &Path::Root, implied, None, &Speller::default());
    warnings.found.finish()
}

struct Warnings<'w> {
    found: Errors,
    tags: &'w BareTags,
    conditions: &'w Conditions,
    path_budget: Cell<usize>,
}

impl Warnings<'_> {
    fn graph(
        &mut self,
        graph: &Tree<'_>,
        path: &Path<'_>,
        implied: &[&str],
        parent: Option<Parent<'_>>,
        speller: &Speller,
    ) {
        let Some(nodes) = graph.field("nodes") else { return };
        let scope = Scope::new(graph, nodes, implied, parent, speller);
        let (mut about_order, mut positions) = (order::warnings(nodes, parent.is_some(), self.conditions), 0..);
        let (mut temporary, mut names) = (TemporaryPaths::default(), keys_of(Some(nodes)));
        for_each_child(nodes, &Path::Key(path, "nodes"), |node, path| {
            if self.is_full() {
                return;
            }
            let name = names.next().or_else(|| node.field("id")?.as_str()).unwrap_or_default();
            self.add_to_field(node, path, "run", temporary.warning(name, node, graph.field("defaults")));
            if let Some((field, message)) = positions.next().and_then(|at| about_order.remove(&at)) {
                self.add_to_field(node, path, field, Some(message));
            }
            self.node(node, path, &scope.in_node(node));
            if let Some(child) = node.field("graph") {
                let args: Vec<&str> = keys_of(node.field("args")).collect();
                self.graph(child, &Path::Key(path, "graph"), &args, Some(scope.as_parent(node)), speller);
            }
        });
    }

    fn node(&mut self, node: &Tree<'_>, path: &Path<'_>, scope: &NodeScope<'_, '_>) {
        let run = node.field("run");
        if let Some((run, text)) = run.zip(run.and_then(Tree::as_str)) {
            let dropped = "YAML drops the leading !, so the status is not negated; put the command in quotes";
            self.add(&Path::Key(path, "run"), run.position, self.tags.contains(run).then(|| dropped.to_owned()));
            let template = templates::warning(text, Site::Command, scope);
            for message in command::warnings(text, node, scope).into_iter().chain(template) {
                self.add(&Path::Key(path, "run"), run.position, Some(message));
            }
        }
        if let Some(uses) = node.field("if").and_then(|text| self.conditions.uses(text.as_str()?).ok()) {
            self.add_to_field(node, path, "if", results::about_condition(node, &uses, scope.graph));
        }
        if scope.has_item {
            self.add_to_field(node, path, "for_each", results::missing_items(node, scope.graph, self.conditions));
        }
        if scope.has_when {
            self.add_to_field(node, path, "run", results::missing_target(node));
        }
        if node.field("inputs").is_some() {
            self.add_to_field(node, path, "run", files::text_order(node, scope.graph));
            self.add_to_field(node, path, "outputs", files::captured_input(node, scope.graph, &self.path_budget));
        }
        let args_path = Path::Key(path, "args");
        match node.field("args") {
            Some(Tree { value: Value::Map(variables), .. }) if is_plain_run(node) => {
                for (name, value) in variables {
                    let path = Path::Key(&args_path, &name.text);
                    let site = if is_code_variable(&name.text) { Site::CodeVariable } else { Site::Value };
                    let unexpanded = value.as_str().and_then(|text| {
                        command::unexpanded_secret(&name.text, text, |used| scope.graph.is_secret(node, used))
                            .or_else(|| command::unexpanded(&name.text, text))
                    });
                    self.add(&path, value.position, unexpanded);
                    self.value(value, &path, site, scope);
                }
            }
            Some(args) => self.value(args, &args_path, Site::Value, scope),
            None => {}
        }
        for (field, site) in DATA_FIELDS {
            if let Some(value) = node.field(field) {
                self.value(value, &Path::Key(path, field), site, scope);
            }
        }
    }

    fn value(&mut self, tree: &Tree<'_>, path: &Path<'_>, site: Site, scope: &NodeScope<'_, '_>) {
        if self.is_full() || literal::content(tree).is_some() {
            return;
        }
        self.add(path, tree.position, keys::warning(tree, scope));
        self.add(path, tree.position, tree.as_str().and_then(|text| templates::warning(text, site, scope)));
        if let Value::Map(entries) = &tree.value {
            for (key, _) in entries {
                self.add(path, key.position, templates::warning(&key.text, Site::Key, scope));
            }
        }
        for_each_child(tree, path, |child, path| self.value(child, path, site, scope));
    }

    /// Reports at the field, or at the node if it lacks the field.
    fn add_to_field(&mut self, node: &Tree<'_>, path: &Path<'_>, field: &str, message: Option<String>) {
        match node.field(field) {
            Some(value) => self.add(&Path::Key(path, field), value.position, message),
            None => self.add(path, node.position, message),
        }
    }

    fn add(&mut self, path: &Path<'_>, position: Position, message: Option<String>) {
        if let Some(message) = message.filter(|_| !self.is_full()) {
            self.found.add(path, position, || message);
        }
    }

    fn is_full(&self) -> bool {
        self.found.count() >= GraphDefinition::MAX_WARNINGS
    }
}

fn for_each_child<'t>(tree: &'t Tree<'t>, path: &Path<'_>, mut visit: impl FnMut(&'t Tree<'t>, &Path<'_>)) {
    match &tree.value {
        Value::Map(entries) => entries.iter().for_each(|(key, value)| visit(value, &Path::Key(path, &key.text))),
        Value::List(items) => items.iter().enumerate().for_each(|(index, item)| visit(item, &Path::Index(path, index))),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

fn keys_of<'t>(map: Option<&'t Tree<'t>>) -> impl Iterator<Item = &'t str> {
    let entries = if let Some(Tree { value: Value::Map(entries), .. }) = map { entries.as_slice() } else { &[] };
    entries.iter().map(|(key, _)| &*key.text)
}

/// The node in a reference such as `shard[2]#/row`.
fn referenced_node(target: &str) -> &str {
    target.split(['#', '[']).next().unwrap_or_default()
}

/// Whether the node has `for_each` or `array`.
pub(super) fn has_items(node: &Tree<'_>) -> bool {
    node.field("for_each").or_else(|| node.field("array")).is_some()
}

fn is_optional(node: &Tree<'_>) -> bool {
    node.field("optional").is_some_and(|it| it.value == Value::Bool(true))
}
