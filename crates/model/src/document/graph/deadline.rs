//! Gives the graph's `deadline` to each of its nodes, except alerts and clean-up.

use super::control::Moment;
use crate::document::errors::Errors;
use crate::document::place::Place;
use crate::{NodeDefinition, When};

/// A node's own deadline stays if it is earlier.
pub(super) fn apply(place: Place<'_, '_>, nodes: &mut [NodeDefinition], errors: &mut Errors) -> Option<()> {
    let (deadline, is_handler) = (Moment::read(place, errors)?, handlers(nodes));
    for (node, _) in nodes.iter_mut().zip(is_handler).filter(|(_, is_handler)| !is_handler) {
        match (deadline, node.deadline, node.relative_deadline) {
            (Moment::At(time), own, None) => node.deadline = Some(own.map_or(time, |own| own.min(time))),
            (Moment::After(span), None, own) => node.relative_deadline = Some(own.map_or(span, |own| own.min(span))),
            (Moment::At(_), _, Some(_)) | (Moment::After(_), Some(_), _) => {
                return place.reject(errors, || {
                    format!("cannot be compared with the deadline of {}; write both as times or as durations", node.id)
                });
            }
        }
    }
    Some(())
}

/// Whether each node still runs after a failure: it has `when: always` or `when: failure`, or follows the latter.
fn handlers(nodes: &[NodeDefinition]) -> Vec<bool> {
    let mut successors = vec![Vec::new(); nodes.len()];
    for (at, node) in nodes.iter().enumerate() {
        node.predecessors().for_each(|of| successors[of].push(at));
    }
    let mut is_handler = vec![false; nodes.len()];
    let mut unvisited: Vec<usize> = (0..nodes.len()).filter(|at| nodes[*at].when == When::Failure).collect();
    while let Some(at) = unvisited.pop() {
        if !std::mem::replace(&mut is_handler[at], true) {
            unvisited.extend(&successors[at]);
        }
    }
    for (is_handler, node) in is_handler.iter_mut().zip(nodes) {
        *is_handler |= node.when == When::Always && node.options.as_ref().is_none_or(|options| !options.none_failed);
    }
    is_handler
}
