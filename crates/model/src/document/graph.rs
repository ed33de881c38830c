//! Compiles a document to a checked [`GraphDefinition`]: resolves names to numbers and reports every error.
//!
//! The first pass declares all nodes (name, number, size), since a node may refer to a later one. The second compiles
//! each node against the declarations, and the last checks for cycles. The time is linear in the size of the document,
//! except for sorting names.

mod args;
pub(super) mod control;
mod cycles;
mod datasets;
mod deadline;
mod declared;
pub(super) mod files;
mod inputs;
pub(super) mod launch;
mod node;
pub(super) mod options;
mod reference;
pub(super) mod requires;
pub(super) mod resources;
pub(super) mod run;
mod same_work;
pub(super) mod secrets;
mod shell;
mod sub_graph;

use std::cell::Cell;

use super::bare_tags::BareTags;
use super::bounds::Bounds;
use super::conditions::Conditions;
use super::errors::Errors;
use super::fields::{DEFAULT_FIELDS, Fields};
use super::path::Path;
use super::place::{Place, parsed};
use super::{MAX_LIMIT, ReadOptions, Tree, expansion, given_params, lint, read};
use crate::{
    Backoff, ContentDigest, Fault, GivenParams, GraphDefinition, Limits, Name, NodeNo, OnCancel, OnDeadline, OnFailure,
    Resources, SecretNames, Span,
};
use args::ArgsCompiler;
pub use datasets::replace_local_paths;
use declared::Declarations;
pub use files::declared_files;
pub(super) use files::no_bundle;
use node::Compiler;
use reference::Resolver;
pub use same_work::WorkChange;
use shell::Shell;
pub use shell::{arguments_as_written, command_as_written};
use sub_graph::Nesting;
pub use sub_graph::read_child;

/// The maximum number of retries that a node or a manifest may specify.
pub const MAX_RETRIES: u32 = 1_000;

/// Reads a graph: parses, expands, compiles and validates it. Does not check that the graph's tools exist.
#[doc(hidden)]
pub fn read_graph(bytes: &[u8], limits: &Limits, options: &ReadOptions) -> Result<GraphDefinition, Vec<Fault>> {
    let conditions = &Conditions::default();
    let (tree, errors) = expanded(bytes, limits, options, conditions, |_, _| ())?;
    compile(&tree, limits, Bundle::Submitted(options.bundle), conditions, errors)
        .map_err(|errors| options.includes.locate_all(errors))
}

/// Like [`read_graph`], but also returns warnings about text that is valid but probably not meant. They are in addition
/// to [`GraphDefinition::warnings`]. Unlike the other readers, it sets [`GraphDefinition::params`].
#[doc(hidden)]
pub fn read_graph_with_warnings(
    bytes: &[u8],
    limits: &Limits,
    options: &ReadOptions,
) -> Result<(GraphDefinition, Vec<Fault>), Vec<Fault>> {
    let (mut warnings, mut params, conditions) = (Vec::new(), GivenParams::new(), &Conditions::default());
    let (tree, errors) = expanded(bytes, limits, options, conditions, |written, tags| {
        warnings = lint::warnings(written, &[], tags, conditions);
        params = given_params::of(written, options);
    })?;
    let locate = |errors| options.includes.locate_all(errors);
    let graph = compile(&tree, limits, Bundle::Submitted(options.bundle), conditions, errors).map_err(locate)?;
    Ok((GraphDefinition { params, ..graph }, locate(warnings)))
}

/// Returns the tree that [`graph_with`](super::graph_with) compiles, with aliases, parameters and the id resolved.
/// Serializing this tree as JSON and reading it without options yields the same graph.
pub fn expand<'a>(bytes: &'a [u8], limits: &Limits, options: &'a ReadOptions) -> Result<Tree<'a>, Vec<Fault>> {
    let (tree, errors) = expanded(bytes, limits, options, &Conditions::default(), |_, _| ())?;
    if errors.is_empty() {
        Ok(options.includes.flatten(tree))
    } else {
        Err(options.includes.locate_all(errors.finish()))
    }
}

/// The expanded tree, with the errors that do not prevent compiling it. `inspect` sees the tree as written.
fn expanded<'a>(
    bytes: &'a [u8],
    limits: &Limits,
    options: &'a ReadOptions,
    conditions: &Conditions,
    inspect: impl FnOnce(&Tree<'a>, &BareTags),
) -> Result<(Tree<'a>, Errors), Vec<Fault>> {
    let read::Parsed { mut tree, mut errors, is_faithful, mut tags } =
        read::read(bytes, limits, options.format).map_err(|error| vec![error])?;
    options.includes.insert_into(&mut tree).map_err(|errors| options.includes.locate_all(errors))?;
    tags.0.extend(&options.includes.tags.0);
    tags.refuse_in_conditions(&tree, &mut errors);
    inspect(&tree, &tags);
    if is_faithful && expansion::apply(&mut tree, limits, options, conditions, &mut errors) {
        Ok((tree, errors))
    } else {
        Err(options.includes.locate_all(errors.finish()))
    }
}

/// The top-level fields of a graph. Expansion has already removed `params`; it is listed only for error messages.
const FIELDS: [&str; 11] = [
    "id",
    "on_failure",
    "on_deadline",
    "defaults",
    "params",
    "nodes",
    "max_parallel",
    "files",
    "on_cancel",
    "result",
    "deadline",
];
const ON_FAILURE: [(&str, OnFailure); 2] = [("fail_graph", OnFailure::FailGraph), ("continue", OnFailure::Continue)];
const ON_CANCEL: [(&str, OnCancel); 2] = [("stop", OnCancel::Stop), ("cleanup", OnCancel::Cleanup)];

const ON_DEADLINE: [(&str, OnDeadline); 3] = [
    ("fail_graph", OnDeadline::FailGraph),
    ("skip_successors", OnDeadline::SkipSuccessors),
    ("continue", OnDeadline::Continue),
];

/// Where the bundle for a document's `files` comes from.
#[derive(Clone, Copy)]
pub(super) enum Bundle {
    /// It accompanies the document, and `files` is an error without it.
    Submitted(Option<ContentDigest>),
    /// The schedule holds it, and the caller adds it to the compiled graph.
    OfSchedule,
}

pub(super) fn compile(
    tree: &Tree<'_>,
    limits: &Limits,
    bundle: Bundle,
    conditions: &Conditions,
    mut errors: Errors,
) -> Result<GraphDefinition, Vec<Fault>> {
    let budget = Cell::new(Some(Bounds::new(limits)));
    let graph = compile_nested(
        tree,
        limits,
        bundle,
        Nesting { depth: 0, prefix_len: 0, imports: &[], budget: &budget, conditions },
        &mut errors,
    );
    // A submitted graph may have a `result`, so that a sub-graph's file also runs by itself.
    graph
        .filter(|_| errors.is_empty())
        .map(|graph| GraphDefinition { result: None, ..graph })
        .ok_or_else(|| errors.finish())
}

/// Compiles a graph or a sub-graph. The result is valid only if there are no errors.
fn compile_nested(
    tree: &Tree<'_>,
    limits: &Limits,
    bundle: Bundle,
    nesting: Nesting<'_>,
    errors: &mut Errors,
) -> Option<GraphDefinition> {
    let fields = Fields::read(Place { tree, path: &Path::Root }, &FIELDS, errors)?;
    let id = if nesting.depth == 0 { fields.required("id", errors, parsed::<Name>) } else { Name::new("child").ok() };
    let on_cancel = fields.optional("on_cancel", errors, |place, errors| place.one_of(&ON_CANCEL, errors));
    let on_failure = fields.optional("on_failure", errors, |place, errors| place.one_of(&ON_FAILURE, errors));
    let on_deadline = fields.optional("on_deadline", errors, |place, errors| place.one_of(&ON_DEADLINE, errors));
    let max_parallel =
        fields.optional("max_parallel", errors, |place, errors| place.whole_number(1..=MAX_LIMIT, errors));
    fields.optional("files", errors, |place, errors| {
        let lacks_bundle = !files::patterns(place, errors)?.is_empty() && matches!(bundle, Bundle::Submitted(None));
        lacks_bundle.then(|| place.report(errors, || no_bundle("submit")))
    });
    let bundle = if let Bundle::Submitted(digest) = bundle { digest } else { None };
    let defaults = fields.optional("defaults", errors, Defaults::read).unwrap_or_default();
    let (nodes, result) = fields.required("nodes", errors, |place, errors| {
        let declared = Declarations::read(place, nesting, limits, errors)?;
        let mut nodes = Compiler::new(&declared, defaults, tree.field("defaults"), limits, errors).nodes()?;
        cycles::check(&nodes, &declared, errors);
        if let Err(added) = control::attach_finalizers(&mut nodes, limits) {
            place.report(errors, || {
                let most = limits.nodes;
                format!("the nodes with when and no after would have {added} dependencies, more than {most}; add after")
            });
        }
        fields.optional("deadline", errors, |place, errors| deadline::apply(place, &mut nodes, errors));
        let resolver = Resolver { declared: &declared, of: NodeNo(u32::MAX) };
        Some((
            nodes,
            fields.optional("result", errors, |place, errors| {
                Some(ArgsCompiler::compile(place, resolver, &[], errors).0)
            }),
        ))
    })?;
    let (on_failure, on_deadline, on_cancel) =
        (on_failure.unwrap_or_default(), on_deadline.unwrap_or_default(), on_cancel.unwrap_or_default());
    Some(GraphDefinition {
        on_failure,
        on_deadline,
        max_parallel,
        bundle,
        on_cancel,
        result,
        ..GraphDefinition::new(id?, nodes)
    })
}

/// The graph's `defaults`, which apply to nodes that omit these fields.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "each is a field of the document")]
struct Defaults {
    timeout: Option<Span>,
    retries: Option<u32>,
    shell: Shell,
    backoff: Option<Backoff>,
    resources: Option<Resources>,
    secrets: SecretNames,
    read_only_inputs: bool,
    near_inputs: bool,
    attachments: bool,
    fresh_workers: bool,
}

impl Defaults {
    fn read(place: Place<'_, '_>, errors: &mut Errors) -> Option<Self> {
        let fields = Fields::read(place, &DEFAULT_FIELDS, errors)?;
        Some(Self {
            timeout: fields.optional("timeout", errors, timeout),
            retries: fields.optional("retries", errors, retries),
            shell: fields.optional("shell", errors, Shell::read).unwrap_or_default(),
            backoff: fields.optional("backoff", errors, options::backoff),
            resources: fields.optional("resources", errors, resources::read),
            secrets: fields.optional("secrets", errors, secrets::read).unwrap_or_default(),
            read_only_inputs: fields.optional("read_only_inputs", errors, options::boolean).unwrap_or_default(),
            near_inputs: fields.optional("near_inputs", errors, options::boolean).unwrap_or_default(),
            attachments: fields.optional("attachments", errors, options::boolean).unwrap_or_default(),
            fresh_workers: fields.optional("fresh_workers", errors, options::boolean).unwrap_or_default(),
        })
    }
}

/// Reads a timeout, which must be greater than zero.
fn timeout(place: Place<'_, '_>, errors: &mut Errors) -> Option<Span> {
    let span = parsed::<Span>(place, errors)?;
    if span.0 == 0 {
        return place.reject(errors, || "must be greater than zero; omit it to use the tool's timeout".to_owned());
    }
    Some(span)
}

fn retries(place: Place<'_, '_>, errors: &mut Errors) -> Option<u32> {
    place.whole_number(0..=MAX_RETRIES, errors)
}
