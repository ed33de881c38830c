//! Reads `for_each`, `when`, and times that may be relative.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::args::ArgsCompiler;
use super::reference::Resolver;
use crate::document::errors::Errors;
use crate::document::path::Path;
use crate::document::place::{Place, parsed};
use crate::document::quote::quote;
use crate::document::{Tree, Value, literal};
use crate::{Dependency, ForEach, Limits, NodeDefinition, NodeNo, Span, WallTime, When};

/// The maximum size of a literal `for_each` list, which must fit in one snapshot record.
const MAX_LIST_BYTES: usize = 16 << 20;

/// The value of `when`.
#[derive(Clone, Copy, PartialEq, Eq, Default)]
pub(in crate::document) enum Trigger {
    #[default]
    Success,
    Failure,
    Always,
    NoneFailed,
    AnySucceeded,
}

impl Trigger {
    const NAMED: [(&str, Self); 5] = [
        ("success", Self::Success),
        ("failure", Self::Failure),
        ("always", Self::Always),
        ("none_failed", Self::NoneFailed),
        ("any_succeeded", Self::AnySucceeded),
    ];

    pub(super) fn read(place: Place<'_, '_>, errors: &mut Errors) -> Option<Self> {
        if place.tree.as_str().is_some_and(|text| text.contains(['.', '=', '<', '>'])) {
            let message = "takes success, failure, always, none_failed or any_succeeded; a condition goes in if";
            return place.reject(errors, || message.to_owned());
        }
        place.one_of(&Self::NAMED, errors)
    }

    /// The value in a node that is not validated yet. `None` if it is invalid, or a parameter sets it.
    pub(in crate::document) fn written_in(node: &Tree<'_>) -> Option<Self> {
        let Some(when) = node.field("when") else { return Some(Self::Success) };
        Self::NAMED.into_iter().find(|(name, _)| when.as_str() == Some(name)).map(|(_, trigger)| trigger)
    }

    pub(super) fn when(self) -> When {
        match self {
            Self::Success => When::Success,
            Self::Failure => When::Failure,
            Self::Always | Self::NoneFailed | Self::AnySucceeded => When::Always,
        }
    }

    pub(in crate::document) fn is_join(self) -> bool {
        matches!(self, Self::NoneFailed | Self::AnySucceeded)
    }
}

/// The value of `deadline` or `not_before`: an absolute time, or a duration from the submission.
#[derive(Clone, Copy)]
pub(super) enum Moment {
    At(WallTime),
    After(Span),
}

impl Moment {
    pub(super) fn read(place: Place<'_, '_>, errors: &mut Errors) -> Option<Self> {
        const EXPECTED: &str = "a time such as 2026-12-01T06:00:00Z, or a duration such as 2h";
        let (Value::String(text) | Value::Number(text)) = &place.tree.value else {
            place.wrong_type(errors, EXPECTED);
            return None;
        };
        if text.contains(':') && text.trim().chars().all(|c| c.is_ascii_digit() || matches!(c, ':' | '.')) {
            return place
                .reject(errors, || format!("{} could be a time of day or a duration; write {EXPECTED}", quote(text)));
        }
        if let Ok(moment) = text.parse().map(Self::At).or_else(|_| text.parse().map(Self::After)) {
            return Some(moment);
        }
        // The text is neither a time nor a duration. Report the parse error for whichever it resembles.
        match text.trim_start().split_once(|c: char| !c.is_ascii_digit()) {
            Some(("", _)) if !text.contains(':') => {
                place.report(errors, || format!("must be {EXPECTED}, not {}", quote(text)));
            }
            _ if text.contains(['-', '/', ':']) => drop(parsed::<WallTime>(place, errors)),
            _ => drop(parsed::<Span>(place, errors)),
        }
        None
    }

    /// Splits into an absolute and a relative time. At most one of them is `Some`.
    pub(super) fn split(moment: Option<Self>) -> (Option<WallTime>, Option<Span>) {
        match moment {
            Some(Self::At(time)) => (Some(time), None),
            Some(Self::After(span)) => (None, Some(span)),
            None => (None, None),
        }
    }

    /// Reads `not_before`, which must be earlier than the deadline.
    pub(super) fn read_before(place: Place<'_, '_>, deadline: Option<Self>, errors: &mut Errors) -> Option<Self> {
        let start = Self::read(place, errors)?;
        let too_late = match (start, deadline) {
            (Self::At(start), Some(Self::At(deadline))) if start >= deadline => deadline.to_string(),
            (Self::After(start), Some(Self::After(deadline))) if start >= deadline => deadline.to_string(),
            _ => return Some(start),
        };
        place.reject(errors, || format!("is not before the deadline, {too_late}, so the node could never run"))
    }
}

pub(super) fn for_each(place: Place<'_, '_>, resolver: Resolver<'_, '_, '_>, errors: &mut Errors) -> Option<ForEach> {
    match &place.tree.value {
        Value::List(trees) => {
            let item = |(index, tree)| {
                let place = Place { tree, path: &Path::Index(place.path, index) };
                let (item, _) = ArgsCompiler::compile(place, resolver, &[], errors);
                if !item.references.is_empty() {
                    place.report(errors, || "an item of a literal list cannot contain $ref; put it in args".to_owned());
                }
                item.json
            };
            let items: Vec<Arc<str>> = trees.iter().enumerate().map(item).collect();
            let bytes: usize = items.iter().map(|item| item.len() + 1).sum();
            if bytes > MAX_LIST_BYTES {
                place.report(errors, || format!("has {bytes} bytes; a literal list has at most {MAX_LIST_BYTES}"));
            }
            Some(ForEach::List(items))
        }
        Value::Map(_) if place.tree.field("$ref").is_some() && literal::content(place.tree).is_none() => {
            let reference = ArgsCompiler::compile(place, resolver, &[], errors).0.references.pop()?;
            Some(ForEach::Result { of: reference.of, pointer: reference.pointer.unwrap_or_default() })
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) | Value::Map(_) => {
            place.wrong_type(errors, "a list, or a reference to one such as {$ref: files}");
            None
        }
    }
}

/// Makes each finalizer wait for all nodes except finalizers and their successors. A finalizer is a node with `when:
/// failure` or `when: always` and no dependencies.
///
/// If this would add more than `limits.nodes` dependencies, returns their number as the error.
pub(super) fn attach_finalizers(nodes: &mut [NodeDefinition], limits: &Limits) -> Result<(), usize> {
    let is_finalizer =
        |(_, node): &(NodeNo, &NodeDefinition)| node.when != When::Success && node.dependencies().next().is_none();
    let finalizers: Vec<NodeNo> = (0..).map(NodeNo).zip(&*nodes).filter(is_finalizer).map(|(no, _)| no).collect();
    if finalizers.is_empty() {
        return Ok(());
    }
    let mut successors: Vec<Vec<NodeNo>> = vec![Vec::new(); nodes.len()];
    for (no, node) in (0..).map(NodeNo).zip(&*nodes) {
        node.predecessors().for_each(|of| successors[of].push(no));
    }
    let (mut excluded, mut unvisited) = (BTreeSet::new(), finalizers.clone());
    while let Some(no) = unvisited.pop() {
        if excluded.insert(no) {
            unvisited.extend(&successors[no.0 as usize]);
        }
    }
    // A conditional node also waits for its indirect predecessors, so a finalizer need only depend on the sink nodes.
    let is_last =
        |(no, next): &(NodeNo, &Vec<NodeNo>)| !excluded.contains(no) && next.iter().all(|no| excluded.contains(no));
    let last: Vec<Dependency> =
        (0..).map(NodeNo).zip(&successors).filter(is_last).map(|(node, _)| Dependency { node, index: None }).collect();
    let added = last.len().saturating_mul(finalizers.len());
    if added > limits.nodes as usize {
        return Err(added);
    }
    for no in finalizers {
        nodes[no.0 as usize].after.clone_from(&last);
    }
    Ok(())
}
