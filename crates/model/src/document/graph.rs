//! Compiles a document to a checked [`GraphDefinition`]: resolves names to numbers and reports every error.
//!
//! The first pass declares all nodes (name, number, size), since a node may refer to a later one. The second compiles
//! each node against the declarations, and the last checks for cycles. The time is linear in the size of the document,
//! except for sorting names.

mod args;
mod control;
mod cycles;
mod declared;
pub(super) mod files;
mod inputs;
mod node;
mod reference;
mod requires;
pub(super) mod run;
mod shell;

use super::errors::Errors;
use super::fields::Fields;
use super::path::Path;
use super::place::{Place, parsed};
use super::{MAX_LIMIT, ReadOptions, Tree, expansion, lint, read};
use crate::{ContentDigest, Fault, GraphDefinition, Limits, Name, OnDeadline, OnFailure, Span};
use declared::Declarations;
pub use files::declared_files;
pub(super) use files::no_bundle;
use node::Compiler;
use shell::Shell;

/// The maximum number of retries that a node or a manifest may specify.
pub const MAX_RETRIES: u32 = 1_000;

/// Reads a graph: parses, expands, compiles and validates it. Does not check that the graph's tools exist.
#[doc(hidden)]
pub fn read_graph(bytes: &[u8], limits: &Limits, options: &ReadOptions) -> Result<GraphDefinition, Vec<Fault>> {
    let (tree, errors) = expanded(bytes, limits, options, |_| ())?;
    compile(&tree, limits, Bundle::Submitted(options.bundle), errors)
}

/// Like [`read_graph`], but also returns warnings about text that is valid but probably not meant. They are in addition
/// to [`GraphDefinition::warnings`].
#[doc(hidden)]
pub fn read_graph_with_warnings(
    bytes: &[u8],
    limits: &Limits,
    options: &ReadOptions,
) -> Result<(GraphDefinition, Vec<Fault>), Vec<Fault>> {
    let mut warnings = Vec::new();
    let (tree, errors) = expanded(bytes, limits, options, |written| warnings = lint::warnings(written, &[]))?;
    Ok((compile(&tree, limits, Bundle::Submitted(options.bundle), errors)?, warnings))
}

/// Returns the tree that [`graph_with`](super::graph_with) compiles, with aliases, parameters and the id resolved.
/// Serializing this tree as JSON and reading it without options yields the same graph.
pub fn expand<'a>(bytes: &'a [u8], limits: &Limits, options: &'a ReadOptions) -> Result<Tree<'a>, Vec<Fault>> {
    let (tree, errors) = expanded(bytes, limits, options, |_| ())?;
    if errors.is_empty() { Ok(tree) } else { Err(errors.finish()) }
}

/// The expanded tree, with the errors that do not prevent compiling it. `inspect` sees the tree as written.
fn expanded<'a>(
    bytes: &'a [u8],
    limits: &Limits,
    options: &'a ReadOptions,
    inspect: impl FnOnce(&Tree<'a>),
) -> Result<(Tree<'a>, Errors), Vec<Fault>> {
    let read::Parsed { mut tree, mut errors, is_faithful } =
        read::read(bytes, limits, options.format).map_err(|error| vec![error])?;
    inspect(&tree);
    if is_faithful && expansion::apply(&mut tree, limits, options, &mut errors) {
        Ok((tree, errors))
    } else {
        Err(errors.finish())
    }
}

/// The top-level fields of a graph. Expansion has already removed `params`; it is listed only for error messages.
const FIELDS: [&str; 8] = ["id", "on_failure", "on_deadline", "defaults", "params", "nodes", "max_parallel", "files"];
const ON_FAILURE: [(&str, OnFailure); 2] = [("fail_graph", OnFailure::FailGraph), ("continue", OnFailure::Continue)];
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
    mut errors: Errors,
) -> Result<GraphDefinition, Vec<Fault>> {
    let place = Place { tree, path: &Path::Root };
    let Some(fields) = Fields::read(place, &FIELDS, &mut errors) else { return Err(errors.finish()) };
    let id = fields.required("id", &mut errors, parsed::<Name>);
    let on_failure = fields.optional("on_failure", &mut errors, |place, errors| place.one_of(&ON_FAILURE, errors));
    let on_deadline = fields.optional("on_deadline", &mut errors, |place, errors| place.one_of(&ON_DEADLINE, errors));
    let max_parallel =
        fields.optional("max_parallel", &mut errors, |place, errors| place.whole_number(1..=MAX_LIMIT, errors));
    fields.optional("files", &mut errors, |place, errors| {
        let lacks_bundle = !files::patterns(place, errors)?.is_empty() && matches!(bundle, Bundle::Submitted(None));
        lacks_bundle.then(|| place.report(errors, || no_bundle("submit")))
    });
    let bundle = if let Bundle::Submitted(digest) = bundle { digest } else { None };
    let defaults = fields.optional("defaults", &mut errors, Defaults::read).unwrap_or_default();
    let nodes = fields.required("nodes", &mut errors, |place, errors| {
        let declared = Declarations::read(place, limits, errors)?;
        let mut nodes = Compiler::new(&declared, defaults, limits, errors).nodes()?;
        cycles::check(&nodes, &declared, errors);
        if let Err(added) = control::attach_finalizers(&mut nodes, limits) {
            place.report(errors, || {
                let most = limits.nodes;
                format!("the nodes with when and no after would have {added} dependencies, more than {most}; add after")
            });
        }
        Some(nodes)
    });
    match (id, nodes) {
        (Some(id), Some(nodes)) if errors.is_empty() => {
            let (on_failure, on_deadline) = (on_failure.unwrap_or_default(), on_deadline.unwrap_or_default());
            Ok(GraphDefinition { id, on_failure, on_deadline, max_parallel, bundle, nodes })
        }
        _ => Err(errors.finish()),
    }
}

/// The graph's `defaults`, which apply to nodes that omit these fields.
#[derive(Default, Clone, Copy)]
struct Defaults {
    timeout: Option<Span>,
    retries: Option<u32>,
    shell: Shell,
}

impl Defaults {
    fn read(place: Place<'_, '_>, errors: &mut Errors) -> Option<Self> {
        let fields = Fields::read(place, &["timeout", "retries", "shell"], errors)?;
        Some(Self {
            timeout: fields.optional("timeout", errors, timeout),
            retries: fields.optional("retries", errors, retries),
            shell: fields.optional("shell", errors, Shell::read).unwrap_or_default(),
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
