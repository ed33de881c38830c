//! Reads a node's `graph`.
//!
//! A sub-graph is compiled twice: at submission, with stand-ins for the arguments that are not known yet, and by the
//! leader for each child, with all of them.

use std::cell::Cell;
use std::collections::BTreeSet;

use super::reference::Resolver;
use super::{Bundle, compile_nested};
use crate::document::bounds::Bounds;
use crate::document::conditions::Conditions;
use crate::document::errors::Errors;
use crate::document::lint::has_items;
use crate::document::params::Params;
use crate::document::path::Path;
use crate::document::place::Place;
use crate::document::quote::quote;
use crate::document::{Format, Key, Tree, Value, expansion, literal, read, written};
use crate::{DatasetInput, Fault, GraphDefinition, Limits, Name, NodeDefinition, NodeNo, SubGraph};

/// The room in a child's names for an index and its dot.
const INDEX_LENGTH: usize = 10;

/// More than the fields of any valid `defaults` or `resources`.
const MAX_INHERITED: usize = 64;

/// Where a graph stands among sub-graphs.
#[derive(Clone, Copy)]
pub(super) struct Nesting<'n> {
    /// 0 for a submitted graph.
    pub(super) depth: usize,
    /// How many characters its parents put before each node's name.
    pub(super) prefix_len: usize,
    pub(super) imports: &'n [(Name, NodeNo)],
    /// What the parameters of all sub-graphs together may still copy.
    pub(super) budget: &'n Cell<Option<Bounds>>,
    pub(super) conditions: &'n Conditions,
}

/// Compiles the child for one instance, whose rendered arguments are `args`.
#[doc(hidden)]
pub fn read_child(graph: &SubGraph, args: &str, limits: &Limits) -> Result<GraphDefinition, Vec<Fault>> {
    let read = || {
        let tree = read::parse_as(graph.document.as_bytes(), limits, Format::Json)?;
        let args = read::parse_as(args.as_bytes(), limits, Format::Json)?.value;
        let args = if let Value::Map(entries) = args { entries } else { Vec::new() };
        let (budget, conditions) = (&Cell::new(Some(Bounds::new(limits))), &Conditions::default());
        let (nesting, mut errors) =
            (Nesting { depth: 1, prefix_len: 0, imports: &graph.imports, budget, conditions }, Errors::default());
        let child = compile(
            tree,
            args.into_iter().map(|(key, value)| (key, Some(value))).collect(),
            nesting,
            limits,
            &mut errors,
        );
        child.filter(|_| errors.is_empty()).ok_or_else(|| errors.finish())
    };
    // The positions are those of the stored JSON, which no user has seen.
    read().map_err(|errors| errors.into_iter().map(|error| Fault { position: None, ..error }).collect())
}

/// Checks the `graph` of `node`. It inherits the `defaults` that it does not set itself. Also returns the
/// datasets that its nodes take.
pub(super) fn read<'t>(
    node: Place<'t, '_>,
    defaults: Option<&'t Tree<'t>>,
    imports: Vec<(Name, NodeNo)>,
    resolver: Resolver<'_, '_, '_>,
    limits: &Limits,
    errors: &mut Errors,
) -> Option<(SubGraph, Vec<DatasetInput>)> {
    let place =
        Place { tree: node.tree.field("graph").filter(|_| !errors.is_full())?, path: &Path::Key(node.path, "graph") };
    let (outer, name) = (resolver.declared.nesting, resolver.declared.nodes[resolver.of.0 as usize].name?);
    if let Value::String(file) = &place.tree.value {
        return place.reject(errors, || {
            format!("{} was not read: only the antfarm command reads files, so put the sub-graph here", quote(file))
        });
    }
    if outer.depth == SubGraph::MAX_DEPTH {
        return place.reject(errors, || format!("sub-graphs may nest at most {} deep", SubGraph::MAX_DEPTH));
    }
    if let Some(other) = resolver.declared.starting_with(&format!("{name}.")) {
        place.report(errors, || format!("its nodes are named {name:.128}.NAME, so rename the node {}", quote(other)));
    }
    let mut entries = place.entries("a graph with nodes, or the name of its file", errors)?.to_vec();
    entries.retain(|(key, _)| !key.text.starts_with("x-") && !matches!(&*key.text, "$schema" | "id"));
    inherit(&mut entries, defaults);
    let (tree, mut document) = (Tree { value: Value::Map(entries), position: place.tree.position }, String::new());
    tree.write_json(&mut document);
    let needs_level_4 = written::level_4_field(&tree).is_some();
    let may_attach = written::first_found(&tree, |map| map.field("attachments").map(drop)).is_some();
    let prefix_len = outer.prefix_len + name.len() + 1 + if has_items(node.tree) { INDEX_LENGTH } else { 0 };
    let (args, nesting) =
        (arguments(node, errors)?, Nesting { depth: outer.depth + 1, prefix_len, imports: &imports, ..outer });
    let child = errors.nested(place.path, |errors| compile(tree, args, nesting, limits, errors))?;
    let tools: BTreeSet<&Name> = child.nodes.iter().flat_map(NodeDefinition::tools).collect();
    let uses_store = child.uses_store()
        || nodes_of(place.tree)
            .any(|(_, node)| ["inputs", "outputs", "keep_on_failure"].iter().any(|field| node.field(field).is_some()));
    let datasets: BTreeSet<_> = child.nodes.iter().flat_map(NodeDefinition::datasets).map(|it| it.dataset).collect();
    let datasets = datasets.into_iter().map(|dataset| DatasetInput { dataset, path: None, place: None }).collect();
    let (document, tools) = (document.into(), tools.into_iter().cloned().collect());
    Some((SubGraph { document, tools, imports, uses_store, needs_level_4, may_attach }, datasets))
}

impl SubGraph {
    /// Whether a rejection inside it fails its node.
    pub(crate) fn has_required_approval(&self) -> bool {
        let mut asks = false;
        self.for_each_node(|node| asks |= node.is_required_approval());
        asks
    }
}

/// The `outputs` of a node. With `graph`, they are those of the single instance that the sub-graph's `result` names.
pub(super) fn outputs_of<'t>(node: &'t Tree<'t>) -> Option<&'t Tree<'t>> {
    let Some(graph) = node.field("graph") else { return node.field("outputs") };
    let Value::String(target) = &graph.field("result")?.only_field("$ref")?.value else { return None };
    let (_, inner) = nodes_of(graph).find(|(name, _)| target.split('#').next() == Some(name))?;
    outputs_of(inner).filter(|_| !has_items(inner))
}

pub(super) fn nodes_of<'t>(graph: &'t Tree<'t>) -> impl Iterator<Item = (&'t str, &'t Tree<'t>)> {
    let nodes = graph.field("nodes").map(|nodes| &nodes.value);
    let named = if let Some(Value::Map(entries)) = nodes { entries.as_slice() } else { &[] };
    let listed = if let Some(Value::List(items)) = nodes { items.as_slice() } else { &[] };
    let with_id =
        |node: &'t Tree<'t>| if let Value::String(id) = &node.field("id")?.value { Some((&**id, node)) } else { None };
    named.iter().map(|(key, node)| (&*key.text, node)).chain(listed.iter().filter_map(with_id))
}

fn inherit<'t>(graph: &mut Vec<(Key<'t>, Tree<'t>)>, defaults: Option<&Tree<'t>>) {
    let Some(outer @ Tree { value: Value::Map(_), position }) = defaults else { return };
    match graph.iter_mut().find(|(key, _)| key.text == "defaults") {
        Some((_, own)) => add_missing(own, outer),
        None => graph.push((Key { text: "defaults".into(), position: *position }, outer.clone())),
    }
}

/// Copies the fields of `outer` that `own` lacks, and likewise the amounts in their `resources`.
fn add_missing<'t>(own: &mut Tree<'t>, outer: &Tree<'t>) {
    let (Value::Map(entries), Value::Map(inherited)) = (&mut own.value, &outer.value) else { return };
    let is_written = |tree: &Tree<'_>| tree.field("$param").is_none();
    for (key, value) in inherited.iter().take(MAX_INHERITED) {
        match entries.iter_mut().find(|(own, _)| own.text == key.text) {
            Some((_, own)) if key.text == "resources" && is_written(own) => add_missing(own, value),
            Some(_) => {}
            None => entries.push((key.clone(), value.clone())),
        }
    }
}

/// The node's arguments, each with its value if that is known already.
fn arguments<'t>(node: Place<'t, '_>, errors: &mut Errors) -> Option<Vec<(Key<'t>, Option<Tree<'t>>)>> {
    let Some(tree) = node.tree.field("args") else { return Some(Vec::new()) };
    let place = Place { tree, path: &Path::Key(node.path, "args") };
    let entries = place.entries("a map of the sub-graph's parameters", errors)?;
    if let Some((key, _)) = entries.iter().find(|(key, _)| key.text.starts_with('$')) {
        return place.reject(errors, || {
            format!("a sub-graph needs a name for each value, as in {{NAME: {{{:.16}: ...}}}}", key.text)
        });
    }
    Some(entries.iter().map(|(key, value)| (key.clone(), is_known(value, errors).then(|| value.clone()))).collect())
}

fn is_known(tree: &Tree<'_>, errors: &Errors) -> bool {
    !errors.unknown.contains(&tree.position)
        && match &tree.value {
            Value::Map(entries) => entries
                .iter()
                .all(|(key, value)| !literal::SPECIAL_KEYS.contains(&&*key.text) && is_known(value, errors)),
            Value::List(items) => items.iter().all(|item| is_known(item, errors)),
            Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => true,
        }
}

fn compile<'t>(
    mut tree: Tree<'t>,
    args: Vec<(Key<'t>, Option<Tree<'t>>)>,
    nesting: Nesting<'_>,
    limits: &Limits,
    errors: &mut Errors,
) -> Option<GraphDefinition> {
    let errors_before = errors.count();
    let params = Params::of_child(tree.field("params"), args, errors);
    let Value::Map(entries) = &mut tree.value else { return None };
    for (key, _) in entries.iter().filter(|(key, _)| matches!(&*key.text, "files" | "max_parallel" | "on_cancel")) {
        let message = "belongs in the submitted graph, where it covers all sub-graphs";
        errors.add(&Path::Key(&Path::Root, &key.text), key.position, || message.to_owned());
    }
    entries.retain(|(key, _)| key.text != "params");
    nesting.budget.set(expansion::apply_to_child(entries, &params, nesting.budget.take(), nesting.conditions, errors));
    (errors.count() == errors_before).then(|| compile_nested(&tree, limits, Bundle::OfSchedule, nesting, errors))?
}
