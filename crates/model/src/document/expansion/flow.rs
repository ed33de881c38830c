//! Applies a graph's parameters to `if`, `approval` and `graph`. They never become part of a condition's text.

use super::{Expander, PARAM_KEY, for_each_child, is_param};
use crate::document::path::Path;
use crate::document::{Key, Tree, Value, literal};

impl<'a> Expander<'_, 'a> {
    /// Turns a condition that reads parameters into `{expression: TEXT, params: VALUES}`.
    pub(super) fn condition(&mut self, tree: &mut Tree<'a>, path: &Path<'_>) {
        let position = tree.position;
        if is_param(tree) || matches!(&tree.value, Value::String(text) if self.params.first_in(text).is_some()) {
            let message = "a parameter is never inserted into a condition; read it as params.NAME";
            return self.errors.add(path, position, || message.to_owned());
        }
        let Value::String(text) = &tree.value else { return };
        let Some(uses) = self.conditions.uses(text).ok().filter(|uses| !uses.params.is_empty()) else { return };
        let entry = |name: &str, value| (Key { text: name.to_owned().into(), position }, Tree { value, position });
        let mut values = Vec::new();
        for (name, _) in &uses.params {
            let (Some(param), Some(bounds)) = (self.params.find(name, path, position, self.errors), &mut self.bounds)
            else {
                return;
            };
            if let Err(error) = bounds.count_copy(param.extent, 5, position) {
                self.bounds = None;
                return self.errors.add(path, position, || error.message);
            }
            values.push(entry(name, param.tree.value.clone()));
        }
        tree.value = Value::Map(vec![entry("expression", tree.value.clone()), entry("params", Value::Map(values))]);
    }

    /// Expands only the prompt, because a parameter must not choose who may answer.
    pub(super) fn approval(&mut self, tree: &mut Tree<'a>, path: &Path<'_>) {
        if self.refuse_param(tree, path, "a whole approval") {
            return;
        }
        for_each_child(tree, path, |field, value, path| match field {
            Some("prompt") => self.value(value, path, 4),
            _ => drop(self.refuse_param(value, path, "who may answer")),
        });
    }

    /// A sub-graph has only its own parameters, so this graph's must not appear in it.
    pub(super) fn check_sub_graph(&mut self, node: &Tree<'_>, graph: &Tree<'_>, path: &Path<'_>) {
        let args = node.field("args");
        if let Some(args) = args {
            self.refuse_param(args, &Path::Key(path, "args"), "the names of a sub-graph's parameters");
        }
        let path = Path::Key(path, "graph");
        if self.refuse_param(graph, &path, "graph") {
            return;
        }
        let is_own = |name: &str| args.into_iter().chain(graph.field("params")).any(|map| map.field(name).is_some());
        let mut unvisited: Vec<&Tree<'_>> =
            ["nodes", "defaults", "result"].iter().filter_map(|it| graph.field(it)).collect();
        while let Some(tree) = unvisited.pop() {
            match &tree.value {
                Value::Map(entries) if literal::content(tree).is_none() => {
                    unvisited.extend(entries.iter().filter(|(key, _)| key.text != "graph").map(|(_, value)| value));
                }
                Value::List(items) => unvisited.extend(items),
                Value::String(text) => {
                    let mut rest = &**text;
                    while let Some((range, _)) = self.params.first_in(rest) {
                        let name = rest[range.clone()].trim_matches(['{', '}', ' ']);
                        if !is_own(name) {
                            self.errors.add(&path, tree.position, || format!("a sub-graph sees only its node's args; add {name:.64}: {{{PARAM_KEY}: {name:.64}}} there"));
                        }
                        rest = &rest[range.end..];
                    }
                }
                Value::Map(_) | Value::Null | Value::Bool(_) | Value::Number(_) => {}
            }
        }
    }
}
