//! Compiles one node of a document to a [`NodeDefinition`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

use super::args::ArgsCompiler;
use super::control::{self, Moment, Trigger};
use super::declared::{Declarations, Declared, Size};
use super::inputs::Producers;
use super::reference::Resolver;
use super::run::Run;
use super::{Defaults, files, launch, requires, resources, retries, timeout};
use super::{options, sub_graph};
use crate::document::Tree;
use crate::document::Value;
use crate::document::errors::Errors;
use crate::document::fields::Fields;
use crate::document::path::Path;
use crate::document::place::{Place, parsed};
use crate::{
    Action, Args, Dependency, InvalidResource, Labels, Limits, Manifest, Name, NodeDefinition, NodeFiles, NodeOptions,
    Reference, SHELL_TOOL, Variable, When,
};

/// The fields of a node in the list form of `nodes`. In the map form, the key replaces `id`.
const OWN_FIELDS: [&str; 29] = [
    "id",
    "tool",
    "args",
    "after",
    "deadline",
    "not_before",
    "timeout",
    "retries",
    "pin",
    "array",
    "for_each",
    "when",
    "run",
    "shell",
    "output",
    "requires",
    "inputs",
    "outputs",
    "if",
    "graph",
    "approval",
    "optional",
    "backoff",
    "description",
    "resources",
    "effects",
    "cost_class",
    "persistent",
    "near_inputs",
];

static FIELDS: LazyLock<Vec<&str>> = LazyLock::new(|| [&OWN_FIELDS, launch::FIELDS].concat());

/// The number of maximum-size nodes that fit in one Raft entry. Limiting a node's size lets a graph be replicated in
/// chunks of whole nodes.
const NODES_PER_ENTRY: usize = 2;

/// Compiles the nodes of a graph.
///
/// Invalid values are replaced by dummy values, so that the remaining fields can be checked. A graph with errors is
/// never returned to the caller.
pub(super) struct Compiler<'c, 't, 'p> {
    declared: &'c Declarations<'t, 'p>,
    defaults: Defaults,
    /// `defaults` as written, which sub-graphs inherit.
    written_defaults: Option<&'t Tree<'t>>,
    limits: Limits,
    errors: &'c mut Errors,
    /// A cache of validated tool and forager names, which many nodes share.
    names: BTreeMap<&'t str, Name>,
    no_args: Arc<str>,
    dummy_name: Name,
    /// The distinct values of `requires`; many nodes share them.
    label_sets: BTreeSet<Arc<Labels>>,
    /// The distinct combinations of `inputs` and `outputs`.
    file_sets: BTreeSet<Arc<NodeFiles>>,
    producers: Producers,
    /// The variables that this graph can use: `$item` if any node has `for_each`, and `$failures` if any node has
    /// `when`. Otherwise these keys are plain data.
    variables: Vec<(&'static str, Variable)>,
}

impl<'c, 't, 'p> Compiler<'c, 't, 'p> {
    pub(super) fn new(
        declared: &'c Declarations<'t, 'p>,
        defaults: Defaults,
        written_defaults: Option<&'t Tree<'t>>,
        limits: &Limits,
        errors: &'c mut Errors,
    ) -> Self {
        Self {
            declared,
            defaults,
            written_defaults,
            limits: *limits,
            errors,
            names: BTreeMap::new(),
            no_args: "{}".into(),
            dummy_name: Name::new("stand-in").expect("a valid name"),
            label_sets: BTreeSet::new(),
            file_sets: BTreeSet::new(),
            producers: Producers::default(),
            variables: [("for_each", ("$item", Variable::Item)), ("when", ("$failures", Variable::Failures))]
                .into_iter()
                .filter_map(|(field, variable)| declared.has_field(field).then_some(variable))
                .collect(),
        }
    }

    /// Compiles all nodes. Returns `None` if the error limit was reached, which skips the dependency checks.
    pub(super) fn nodes(mut self) -> Option<Vec<NodeDefinition>> {
        let declared = self.declared;
        // Preallocate only for valid input. Otherwise an invalid node of two bytes would reserve a whole
        // `NodeDefinition`.
        let is_valid =
            self.errors.is_empty() && declared.nodes.iter().all(|node| matches!(node.tree.value, Value::Map(_)));
        let mut nodes = Vec::with_capacity(if is_valid { declared.nodes.len() } else { 0 });
        for number in 0..declared.nodes.len() {
            let node = declared.with_path(number, |path| self.node(number, path));
            if self.errors.is_full() {
                nodes = Vec::new();
            } else {
                nodes.push(node);
            }
        }
        (!self.errors.is_full()).then_some(nodes)
    }

    fn node(&mut self, number: usize, path: &Path<'_>) -> NodeDefinition {
        let declared = self.declared;
        let this = &declared.nodes[number];
        let mut node = self.without_fields(this, path);
        let place = Place { tree: this.tree, path };
        let known = if declared.is_list() { &FIELDS[..] } else { &FIELDS[1..] };
        let errors = &mut *self.errors;
        let Some(fields) = Fields::read(place, known, errors) else { return node };
        let resolver = Resolver { declared, of: declared.number(number) };
        let names = &mut self.names;
        let action = ["graph", "approval"].into_iter().find(|field| this.tree.field(field).is_some());
        let run = if action.is_none() { Run::read(&fields, self.defaults.shell, errors) } else { None };
        if let Some(action) = action {
            options::refuse_program_fields(&fields, action, errors);
        } else if run.is_some() {
            node.tool = names.entry(SHELL_TOOL).or_insert_with(|| Manifest::shell().name).clone();
        } else if let Some(tool) = fields.required("tool", errors, |place, errors| name(place, names, errors)) {
            node.tool = tool;
        }
        node.pin = fields.optional("pin", errors, |place, errors| name(place, names, errors));
        let trigger = fields.optional("when", errors, Trigger::read).unwrap_or_default();
        node.when = trigger.when();
        node.for_each = fields
            .optional("for_each", errors, |place, errors| control::for_each(place, resolver, errors))
            .map(Box::new);
        let has = |variable| match variable {
            Variable::Item => this.tree.field("for_each").is_some(),
            Variable::Failures => node.when != When::Success,
        };
        let specials: Vec<_> = self.variables.iter().map(|&(name, variable)| (name, variable, has(variable))).collect();
        let args = fields
            .optional("args", errors, |place, errors| Some(ArgsCompiler::compile(place, resolver, &specials, errors)));
        (node.args, node.placeholders) = args.unwrap_or((node.args, Vec::new()));
        if let Some(run) = &run {
            run.wrap(&mut node.args, &mut node.placeholders);
        }
        let mut after =
            fields.optional("after", errors, |place, errors| after(place, resolver, errors)).unwrap_or_default();
        let launch = run.as_ref().map(|run| launch::read(place, &fields, &self.defaults, run.options, errors));
        let launch = launch.unwrap_or_default();
        let run = run.map_or_default(|run| run.options);
        let (none_failed, any_succeeded) = (trigger.is_join(), trigger == Trigger::AnySucceeded);
        let mut options =
            NodeOptions { none_failed, any_succeeded, run, launch, ..self.options(place, &fields, resolver) };
        after.extend(options.sources());
        let errors = &mut *self.errors;
        let inputs = fields.optional("inputs", errors, |place, errors| {
            action.is_none().then(|| self.producers.inputs(place, resolver, errors))?
        });
        let (inputs, datasets) = inputs.unwrap_or_default();
        options.datasets.extend(datasets);
        let outputs = fields.optional("outputs", errors, files::patterns);
        let files = NodeFiles { inputs, outputs: outputs.unwrap_or_default() };
        if !files.inputs.is_empty() || !files.outputs.is_empty() {
            after.extend(files.inputs.iter().map(|input| input.of));
            node.files = Some(shared(&mut self.file_sets, files));
        }
        after.retain(|of| (of.node.0 as usize) < declared.nodes.len()); // an import has ended before the child starts
        node.after = without_implied(after, &node.args.references);
        let list = node.for_each.as_ref().and_then(|list| list.source());
        node.after.extend(list.filter(|list| node.dependencies().all(|of| of != *list)));
        let deadline = fields.optional("deadline", errors, Moment::read);
        let not_before =
            fields.optional("not_before", errors, |place, errors| Moment::read_before(place, deadline, errors));
        (node.deadline, node.relative_deadline) = Moment::split(deadline);
        (node.not_before, node.relative_not_before) = Moment::split(not_before);
        node.timeout = fields.optional("timeout", errors, timeout).or(node.timeout);
        node.retries = fields.optional("retries", errors, retries).or(node.retries);
        node.requires =
            fields.optional("requires", errors, requires::read).map(|labels| shared(&mut self.label_sets, labels));
        self.set_options(place, &mut node, options);
        self.check_size(place, &node);
        node
    }

    fn options(
        &mut self,
        place: Place<'t, '_>,
        fields: &Fields<'t, '_>,
        resolver: Resolver<'_, '_, '_>,
    ) -> NodeOptions {
        let mut options = options::read(fields, resolver, self.errors);
        if place.tree.field("graph").is_some() {
            let imports =
                fields.optional("inputs", self.errors, |place, errors| self.producers.imports(place, resolver, errors));
            let graph = sub_graph::read(
                place,
                self.written_defaults,
                imports.unwrap_or_default(),
                resolver,
                &self.limits,
                self.errors,
            );
            if let Some((graph, datasets)) = graph {
                (options.action, options.datasets) = (Some(Action::Graph(graph)), datasets);
            }
        } else if options.action.is_none() {
            options.backoff = options.backoff.or(self.defaults.backoff);
            options.near_inputs =
                fields.optional("near_inputs", self.errors, options::boolean).unwrap_or(self.defaults.near_inputs);
            options.resources =
                resources::with_defaults(options.resources.as_deref(), self.defaults.resources.as_ref()).map(Arc::new);
            if options.resources.as_ref().is_some_and(|request| !request.is_valid()) {
                place.report(self.errors, || {
                    format!("resources and defaults together: {}", InvalidResource::TooManyNames)
                });
            }
        }
        options
    }

    fn set_options(&mut self, place: Place<'_, '_>, node: &mut NodeDefinition, options: NodeOptions) {
        if let Some(action) = &options.action {
            (node.tool, node.timeout, node.retries) = (Name::new(action.tool()).expect("a valid name"), None, None);
        }
        if options.none_failed
            && node.dependencies().next().is_none()
            && place.tree.field("after").is_none_or(|it| it.value == Value::List(Vec::new()))
        {
            let when = if options.any_succeeded { "any_succeeded" } else { "none_failed" };
            place.report(self.errors, || format!("when: {when} joins branches; name them in after"));
        }
        node.options = (options != NodeOptions::default()).then(|| Arc::new(options));
    }

    /// A node with the default for every field.
    fn without_fields(&mut self, this: &Declared<'_>, path: &Path<'_>) -> NodeDefinition {
        let args = Args { json: Arc::clone(&self.no_args), references: Vec::new() };
        NodeDefinition {
            timeout: self.defaults.timeout,
            retries: self.defaults.retries,
            array: match this.size {
                Size::Array(count) => Some(count),
                Size::Plain | Size::Invalid | Size::Dynamic => None,
            },
            ..NodeDefinition::new(self.id(this, path), self.dummy_name.clone(), args)
        }
    }

    fn id(&mut self, this: &Declared<'_>, path: &Path<'_>) -> Name {
        let Some(name) = this.name else { return self.dummy_name.clone() };
        let room = Name::MAX_LENGTH.saturating_sub(self.declared.nesting.prefix_len);
        if (room + 1..=Name::MAX_LENGTH).contains(&name.len()) {
            self.errors.add(path, this.position, || {
                format!("after the names of its parents, this name has room for {room} characters")
            });
        }
        Name::new(name).unwrap_or_else(|why| {
            let id = Path::Key(path, "id");
            let path = if self.declared.is_list() { &id } else { path };
            self.errors.add(path, this.position, || why.to_string());
            self.dummy_name.clone()
        })
    }

    fn check_size(&mut self, place: Place<'_, '_>, node: &NodeDefinition) {
        let (size, most) = (stored_bytes(node), self.limits.entry_bytes as usize / NODES_PER_ENTRY);
        if size > most {
            place.report(self.errors, || {
                format!("takes about {size} bytes; a node takes at most {most}. Give large arguments by reference, use array nodes instead of many references")
            });
        }
    }
}

/// Returns the copy of `value` in `known`, and adds one if there is none.
fn shared<T: Ord>(known: &mut BTreeSet<Arc<T>>, value: T) -> Arc<T> {
    let shared = known.get(&value).cloned().unwrap_or_else(|| Arc::new(value));
    known.insert(Arc::clone(&shared));
    shared
}

/// Reads a name of a tool or a forager.
fn name<'t>(place: Place<'t, '_>, names: &mut BTreeMap<&'t str, Name>, errors: &mut Errors) -> Option<Name> {
    let text = place.text(errors)?;
    if let Some(name) = names.get(text) {
        return Some(name.clone());
    }
    let name: Name = parsed(place, errors)?;
    names.insert(text, name.clone());
    Some(name)
}

/// Reads a node's `after` field: one node or instance name, or a list of names.
fn after(place: Place<'_, '_>, resolver: Resolver<'_, '_, '_>, errors: &mut Errors) -> Option<Vec<Dependency>> {
    if let Value::String(name) = &place.tree.value {
        return Some(vec![resolver.dependency(place, name, errors)?]);
    }
    let Value::List(items) = &place.tree.value else {
        place.wrong_type(errors, "a list of names of nodes, such as [fetch]");
        return None;
    };
    let read = |(index, tree)| {
        let place = Place { tree, path: &Path::Index(place.path, index) };
        resolver.dependency(place, place.text(errors)?, errors)
    };
    Some(items.iter().enumerate().filter_map(read).collect())
}

/// Sorts `after`, and removes duplicates and the dependencies that `references` already imply.
fn without_implied(mut after: Vec<Dependency>, references: &[Reference]) -> Vec<Dependency> {
    if after.is_empty() {
        return after;
    }
    let mut implied: Vec<Dependency> = references.iter().map(|reference| reference.of).collect();
    implied.sort_unstable();
    after.sort_unstable();
    after.dedup();
    // A dependency on a whole node sorts before those on its instances, and makes them redundant.
    let mut whole = None;
    after.retain(|one| {
        let is_new = whole != Some(one.node);
        if one.index.is_none() {
            whole = Some(one.node);
        }
        is_new && implied.binary_search(one).is_err() && implied.binary_search(&one.all()).is_err()
    });
    after
}

/// An upper bound of a node's stored size.
fn stored_bytes(node: &NodeDefinition) -> usize {
    const FIXED: usize = 64;
    const NUMBERS: usize = 24;
    let pointers: usize = node
        .args
        .references
        .iter()
        .filter_map(|reference| reference.pointer.as_ref())
        .map(|pointer| pointer.len())
        .sum();
    let names =
        node.id.as_str().len() + node.tool.as_str().len() + node.pin.as_ref().map_or(0, |pin| pin.as_str().len());
    let files =
        node.files.as_deref().map_or(0, NodeFiles::bytes) + node.options.as_deref().map_or(0, NodeOptions::bytes);
    FIXED + names + files + node.args.json.len() + pointers + NUMBERS * (node.args.references.len() + node.after.len())
}
