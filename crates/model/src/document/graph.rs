//! Compiles a document to a checked [`GraphDefinition`]: resolves names to numbers and reports every error.
//!
//! The first pass declares all nodes (name, number, size), since a node may refer to a later one. The second compiles
//! each node against the declarations, and the last checks for cycles. The time is linear in the size of the document,
//! except for sorting names.

mod args;
mod control;
mod cycles;
mod declared;
mod node;
mod reference;
mod requires;
pub(super) mod run;

use super::faults::Faults;
use super::fields::Fields;
use super::path::Path;
use super::place::{Place, parsed};
use super::{MAX_LIMIT, ReadOptions, Tree, expansion, read};
use crate::{Fault, GraphDefinition, Limits, Name, OnDeadline, OnFailure, Span};
use declared::Declarations;
use node::Compiler;

/// The most retries that a node or a manifest may specify.
pub const MAX_RETRIES: u32 = 1_000;

/// Reads a graph: parses, expands, compiles and checks it. It does not check that the tools exist.
#[doc(hidden)]
pub fn read_graph(bytes: &[u8], limits: &Limits, options: &ReadOptions) -> Result<GraphDefinition, Vec<Fault>> {
    let (tree, faults) = expanded(bytes, limits, options)?;
    compile(&tree, limits, faults)
}

/// The tree that [`graph_with`](super::graph_with) compiles, with aliases, parameters and the id resolved. As JSON, it is the same graph
/// without any options.
pub fn expand<'a>(bytes: &'a [u8], limits: &Limits, options: &'a ReadOptions) -> Result<Tree<'a>, Vec<Fault>> {
    let (tree, faults) = expanded(bytes, limits, options)?;
    if faults.is_empty() { Ok(tree) } else { Err(faults.finish()) }
}

/// The expanded tree, with the errors that do not prevent compiling it.
fn expanded<'a>(bytes: &'a [u8], limits: &Limits, options: &'a ReadOptions) -> Result<(Tree<'a>, Faults), Vec<Fault>> {
    let read::Reading { mut tree, mut faults, is_sound } =
        read::read(bytes, limits, options.format).map_err(|fault| vec![fault])?;
    if is_sound && expansion::apply(&mut tree, limits, options, &mut faults) {
        Ok((tree, faults))
    } else {
        Err(faults.finish())
    }
}

/// The top-level fields of a graph. Expansion has already removed `params`; it is listed only for error messages.
const FIELDS: [&str; 7] = ["id", "on_failure", "on_deadline", "defaults", "params", "nodes", "max_parallel"];
const ON_FAILURE: [(&str, OnFailure); 2] = [("fail_graph", OnFailure::FailGraph), ("continue", OnFailure::Continue)];
const ON_DEADLINE: [(&str, OnDeadline); 3] = [
    ("fail_graph", OnDeadline::FailGraph),
    ("skip_successors", OnDeadline::SkipSuccessors),
    ("continue", OnDeadline::Continue),
];

pub(super) fn compile(tree: &Tree<'_>, limits: &Limits, mut faults: Faults) -> Result<GraphDefinition, Vec<Fault>> {
    let place = Place { tree, path: &Path::Root };
    let Some(fields) = Fields::read(place, &FIELDS, &mut faults) else { return Err(faults.finish()) };
    let id = fields.required("id", &mut faults, parsed::<Name>);
    let on_failure = fields.optional("on_failure", &mut faults, |place, faults| place.one_of(&ON_FAILURE, faults));
    let on_deadline = fields.optional("on_deadline", &mut faults, |place, faults| place.one_of(&ON_DEADLINE, faults));
    let max_parallel =
        fields.optional("max_parallel", &mut faults, |place, faults| place.whole_number(1..=MAX_LIMIT, faults));
    let defaults = fields.optional("defaults", &mut faults, Defaults::read).unwrap_or_default();
    let nodes = fields.required("nodes", &mut faults, |place, faults| {
        let declared = Declarations::read(place, limits, faults)?;
        let mut nodes = Compiler::new(&declared, defaults, limits, faults).nodes()?;
        cycles::check(&nodes, &declared, faults);
        if let Err(added) = control::attach_finalizers(&mut nodes, limits) {
            place.fault(faults, || {
                let most = limits.nodes;
                format!("the nodes with when and no after would have {added} dependencies, more than {most}; add after")
            });
        }
        Some(nodes)
    });
    match (id, nodes) {
        (Some(id), Some(nodes)) if faults.is_empty() => {
            let (on_failure, on_deadline) = (on_failure.unwrap_or_default(), on_deadline.unwrap_or_default());
            Ok(GraphDefinition { id, on_failure, on_deadline, max_parallel, nodes })
        }
        _ => Err(faults.finish()),
    }
}

/// The values for fields that a node omits.
#[derive(Default, Clone, Copy)]
struct Defaults {
    timeout: Option<Span>,
    retries: Option<u32>,
}

impl Defaults {
    fn read(place: Place<'_, '_>, faults: &mut Faults) -> Option<Self> {
        let fields = Fields::read(place, &["timeout", "retries"], faults)?;
        Some(Self {
            timeout: fields.optional("timeout", faults, timeout),
            retries: fields.optional("retries", faults, retries),
        })
    }
}

/// Reads a timeout, which must be greater than zero.
fn timeout(place: Place<'_, '_>, faults: &mut Faults) -> Option<Span> {
    let span = parsed::<Span>(place, faults)?;
    if span.0 == 0 {
        place.fault(faults, || "must be greater than zero; omit it to use the tool's timeout".to_owned());
        return None;
    }
    Some(span)
}

/// Reads a retry count.
fn retries(place: Place<'_, '_>, faults: &mut Faults) -> Option<u32> {
    place.whole_number(0..=MAX_RETRIES, faults)
}
